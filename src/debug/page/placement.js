// What is said of the leader's place: what was decided, or what a move would save.

import { duration } from './format.js';

function wayOf({ moves_in_ms: ms }) {
  if (ms === null) return 'The transfer is blocked.';
  // A number stays with its unit.
  return ms > 0 ? `Leadership moves in ${duration(ms).replaceAll(' ', '\u00a0')}.` : 'Leadership is moving.';
}

function gainOf({ places, better }, leader) {
  const costOf = (id) => places.find((place) => place.id === id)?.cost_ms ?? NaN;
  const gain = costOf(leader) - costOf(better.id);
  return gain > 0 ? `would save ${Math.round(gain)} ms per request` : 'is preferred';
}

export function adviceOf({ placement, leader_id: leader, mesh }) {
  const { mode, pinned, held, better } = placement;
  if (!leader) return '';
  if (better) {
    const region = mesh.find((member) => member.id === better.id)?.region;
    return `${region || better.id} ${gainOf(placement, leader)}. ${wayOf(better)}`;
  }
  if (mode === 'off') return 'Automatic placement is off.';
  if (held) return 'Transferred manually: placement is paused for an hour.';
  return mode === 'pinned' ? `Pinned to ${pinned.replaceAll(',', ', ')}.` : '';
}
