// Says that the page shows a moment of the past, how the cluster is now, and leads back to now.

import { byId, element, keep, setAttributes, setText } from './dom.js';
import { dateAndClock, duration } from './format.js';
import { pageOf } from './model.js';

// Through `phalanx dashboard`, the nodes have no links.
function showWitnesses(nodes) {
  byId('past-elsewhere').hidden = nodes.length === 0;
  keep(byId('past-witnesses'), nodes, ({ id }) => id, ({ id }) => element('a', {}, id), (link, node) => setAttributes(link, { href: pageOf(node) }));
}

export function createBanner(goNow) {
  byId('to-now').addEventListener('click', () => {
    goNow();
    byId('slider').focus({ preventScroll: true }); // the button is gone
  });
  // `gap` says why there is no status of that moment, or is null. `health` is the present one.
  return function show({ atMs, nowMs, gap, health }) {
    const isPast = atMs !== null;
    document.body.classList.toggle('is-past', isPast);
    document.body.classList.toggle('is-blank', isPast && gap !== null);
    byId('past').hidden = !isPast;
    if (!isPast) return;
    setText(byId('past-when'), dateAndClock(atMs));
    setText(byId('past-ago'), gap?.text ?? `${duration(Math.max(nowMs - atMs, 0))} ago`);
    showWitnesses(gap?.witnesses ?? []);
    setText(byId('past-health'), `Now: ${health.word}`);
    setAttributes(byId('past-health'), { 'data-tone': health.tone, title: health.text });
  };
}
