// The bar that reports this page's last change, follows it to the hosts (rollout.js), and offers to undo it. Undo is a
// compare-and-swap too, so it never overwrites a later change.

import { byId, element, setAttributes } from './dom.js';
import { count, dayAndClock } from './format.js';
import { clientOf } from './locks.js';
import { folderLink, keyLink, nameOfHex, visible } from './names.js';
import { ABSENT, fetchVersionAfter, sendChange } from './requests.js';
import { createRollout } from './rollout.js';

/** @typedef {import('./requests.js').Version} Version */

/**
 * A sentence that says who wrote a version, when, and why.
 * @type {(version: ?Version) => string}
 */
export function describeChange(version) {
  if (!version?.revision) return 'It was deleted.';
  if (version.cause?.startsWith('lease-')) return `Its lease ended in revision ${version.revision}.`;
  const client = clientOf(version);
  const when = version.at_ms ? ` on ${dayAndClock(version.at_ms)}` : '';
  const why = version.message ? `, with the message \u201c${visible(version.message)}\u201d` : '';
  return `It was ${version.deleted ? 'deleted' : 'written'}${client && ` by ${client}`}${when}, in revision ${version.revision}${why}.`;
}

// Returns the key's newest version, or null if the node cannot show it, and a sentence about its author.
export async function fetchAuthor(hex, revision) {
  const body = await fetchVersionAfter(hex, revision);
  const version = body && (body.version ?? ABSENT);
  return { version, author: version ? describeChange(version) : 'This node cannot show that change yet.' };
}

/** @type {(error: Error & {isInDoubt: boolean}) => string} */
export const describeFailure = ({ isInDoubt, message }) => `${isInDoubt ? 'The write may or may not have been applied' : 'Nothing was written'}: ${message}.`;

/**
 * For a write that another one has prevented. With `isInDoubt`, the response to an earlier attempt was lost.
 * @type {(isInDoubt: boolean, reason: string) => string}
 */
export const describeRefusal = (isInDoubt, reason) => `${isInDoubt ? 'The earlier attempt may have been applied, but' : 'Nothing was written, because'} ${reason}.`;

// The bar stays on the screen, so it must not grow with the folder.
const BAR_NAMES_MAX = 5;

const REASONS = {
  lease: 'Keys that have or had a lease belong to running programs, so these still differ',
  changed: 'These keys were changed again, and keep their newer values',
};

/**
 * Sentences that name the keys which a rollback leaves different, at most `most` for each reason.
 * @type {(differing: {key_hex: string, reason: string}[], most: number) => string[]}
 */
export const describeDiffering = (differing, most) => Object.entries(REASONS).flatMap(([reason, lead]) => {
  const names = differing.filter((key) => key.reason === reason).map(({ key_hex: hex }) => nameOfHex(hex));
  const rest = names.length > most ? `, and ${count(names.length - most)} more` : '';
  return names.length > 0 ? [`${lead}: ${names.slice(0, most).join(', ')}${rest}.`] : [];
});

const hasValueOf = (version, other) => (other.deleted ? version.deleted : !version.deleted && version.value === other.value && version.value_bytes === other.value_bytes);

const verbOf = ({ before, after }) => (after.deleted ? 'Deleted' : before.deleted ? 'Created' : 'Saved');

/**
 * Calls undone() with the version that an undo has written.
 * @param {(hex: string, version: Version) => void} undone
 */
export function createOutcome(undone) {
  const rollout = createRollout();
  let offered = null; // what Undo does
  let isUndoing = false;

  // `revision` is that of the write whose hosts the bar follows.
  function say(link, lead, rest, { offer = null, tone = null, revision = null } = {}) {
    offered = offer;
    rollout.follow(revision ? { hex: link.hex, revision } : null);
    setAttributes(byId('outcome'), { hidden: false, 'data-tone': tone });
    byId('outcome-text').replaceChildren(`${lead} `, element('a', { href: link.href }, nameOfHex(link.hex) || 'a new key'), rest);
    byId('outcome-undo').hidden = offer === null;
  }

  const sayOfKey = (hex, ...words) => say({ hex, href: keyLink(hex) }, ...words);

  // The write that is in the way may be an earlier attempt, whose response was lost.
  async function explainConflict({ hex, before }, revision, isInDoubt) {
    const { version, author } = await fetchAuthor(hex, revision);
    if (version && hasValueOf(version, before)) {
      sayOfKey(hex, 'The change of', ` is undone. ${author}`, { revision: version.revision });
      undone(hex, version);
    } else {
      sayOfKey(hex, isInDoubt ? 'The earlier attempt may have been applied:' : 'Not undone:', ` has changed again. ${author}`, { tone: 'bad' });
    }
  }

  async function undo(change, wasInDoubt = false) {
    const { hex, before, after } = change;
    try {
      const { isConflict, revision } = await sendChange({ hex, base: after, target: before, at: after.revision - 1 });
      if (isConflict) {
        await explainConflict(change, revision, wasInDoubt);
      } else {
        const lock = before.is_lock && after.deleted ? ' If others wait for this lock, the key is now behind them.' : '';
        sayOfKey(hex, 'Undid the change of', ` in revision ${revision}.${lock}`, { revision });
        undone(hex, { ...before, revision, at_ms: null, message: '' });
      }
    } catch ({ message, isInDoubt: isNowInDoubt }) {
      const isInDoubt = wasInDoubt || isNowInDoubt;
      sayOfKey(hex, 'Undo of', ` failed. ${describeFailure({ isInDoubt, message })}`, { offer: () => undo(change, isInDoubt), tone: 'bad' });
    }
  }

  // The draft may have to wait for another one at its place.
  function revive({ hex, link, bringBack }) {
    const offer = () => revive({ hex, link, bringBack });
    if (bringBack()) byId('outcome').hidden = true;
    else say({ hex, href: link }, 'Save or discard the newer draft of', ' first.', { offer, tone: 'bad' });
  }

  byId('outcome-undo').addEventListener('click', async (event) => {
    if (isUndoing || event.detail > 1) return; // a double click was meant for what was here before
    isUndoing = true;
    await offered();
    isUndoing = false;
  });
  byId('outcome-close').addEventListener('click', () => {
    byId('outcome').hidden = true;
    rollout.follow(null);
    byId('crumbs').focus({ preventScroll: true });
  });

  return {
    see: rollout.see,
    // Undo then follows the key's link. It does not get the focus itself, or a second Enter would undo the change.
    focus: () => byId('outcome-text').focus({ preventScroll: true }),
    /** @param {import('./editor.js').Change} change */
    saved(change) {
      const { revision } = change.after;
      if (change.isOwn) sayOfKey(change.hex, verbOf(change), ` in revision ${revision}.`, { offer: () => undo(change), revision });
      else sayOfKey(change.hex, 'The change is applied to', `. ${describeChange(change.after)}`, { revision });
    },
    /** @param {import('./editor.js').Discarded} draft */
    discarded: (draft) => say({ hex: draft.hex, href: draft.link }, 'Discarded the draft of', '.', { offer: () => revive(draft) }),
    /** @type {(result: import('./rollback.js').Result, offer: () => void) => void} */
    rolledBack({ hex, at, until, revision, differing, author }, offer) {
      const isPartial = differing.length > 0;
      const lead = until ? `${isPartial ? 'Partly undid' : 'Undid'} revision ${until} of` : isPartial ? 'Partly rolled' : 'Rolled';
      const target = until ? '' : ` back to revision ${at}`;
      const sentences = [author ? `${target}. ${author}` : `${target}, in revision ${revision}.`, ...describeDiffering(differing, BAR_NAMES_MAX)];
      say({ hex, href: folderLink(hex) }, lead, sentences.join(' '), { offer: author ? null : offer, tone: isPartial ? 'warn' : null, revision });
    },
  };
}
