// The bar that reports this page's last change, and offers to undo it. Undo is a compare-and-swap too, so it never
// overwrites a later change.

import { byId, element, setAttributes } from './dom.js';
import { dayAndClock } from './format.js';
import { clientOf } from './locks.js';
import { keyLink, nameOfHex } from './names.js';
import { fetchVersionAfter, sendChange } from './requests.js';

/** @typedef {import('./requests.js').Version} Version */

/**
 * A sentence that says who wrote a version, and when.
 * @type {(version: ?Version) => string}
 */
export function describeChange(version) {
  if (!version?.revision) return 'It was deleted.';
  if (version.cause?.startsWith('lease-')) return `Its lease ended in revision ${version.revision}.`;
  const client = clientOf(version);
  const when = version.at_ms ? ` on ${dayAndClock(version.at_ms)}` : '';
  return `It was ${version.deleted ? 'deleted' : 'written'}${client && ` by ${client}`}${when}, in revision ${version.revision}.`;
}

/** @type {(error: Error & {isInDoubt: boolean}) => string} */
export const describeFailure = ({ isInDoubt, message }) => `${isInDoubt ? 'The write may or may not have been applied' : 'Nothing was written'}: ${message}.`;

const verbOf = ({ before, after }) => (after.deleted ? 'Deleted' : before.deleted ? 'Created' : 'Saved');

/**
 * Returns a function that reports a change. Calls undone() with the version that an undo has written.
 * @param {(hex: string, version: Version) => void} undone
 */
export function createOutcome(undone) {
  let undoable = null;
  let isUndoing = false;

  function say(hex, lead, rest, { offer = null, tone = null } = {}) {
    undoable = offer;
    setAttributes(byId('outcome'), { hidden: false, 'data-tone': tone });
    byId('outcome-text').replaceChildren(`${lead} `, element('a', { href: keyLink(hex) }, nameOfHex(hex)), rest);
    byId('outcome-undo').hidden = offer === null;
  }

  async function undo(change) {
    const { hex, before, after } = change;
    try {
      const { isConflict, revision } = await sendChange({ hex, base: after, target: before, at: after.revision - 1 });
      if (isConflict) {
        const body = await fetchVersionAfter(hex, revision);
        say(hex, 'Not undone:', ` has changed again. ${body ? describeChange(body.version) : ''}`, { tone: 'bad' });
      } else {
        say(hex, 'Undid the change of', ` in revision ${revision}.`);
        undone(hex, { ...before, revision, at_ms: null });
      }
    } catch (error) {
      say(hex, 'Undo of', ` failed. ${describeFailure(error)}`, { offer: change, tone: 'bad' });
    }
  }

  byId('outcome-undo').addEventListener('click', async () => {
    if (isUndoing) return;
    isUndoing = true;
    await undo(undoable);
    isUndoing = false;
    if (undoable === null) byId('outcome-close').focus();
  });
  byId('outcome-close').addEventListener('click', () => {
    byId('outcome').hidden = true;
    byId('crumbs').focus({ preventScroll: true });
  });

  return function report(change) {
    if (change.isOwn) say(change.hex, verbOf(change), ` in revision ${change.after.revision}.`, { offer: change });
    else say(change.hex, 'The change is applied to', `. ${describeChange(change.after)}`);
  };
}
