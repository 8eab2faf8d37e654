// The bar that reports this page's last change, follows it to the hosts (rollout.js), and offers to undo it. Undo is one
// guarded transaction too, so it never overwrites a later change, and reverts all keys or none.

import { commitChanges, differsFrom } from './commit.js';
import { byId, element, setAttributes } from './dom.js';
import { count, dayAndClock } from './format.js';
import { clientOf } from './locks.js';
import { folderLink, keyLink, nameOfHex, visible } from './names.js';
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

export const UNKNOWN_CHANGE = 'This node cannot show that change yet.';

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

function verbOf(keys) {
  if (keys.every(({ after }) => after.deleted)) return 'Deleted';
  return keys.every(({ before }) => before.deleted) ? 'Created' : 'Saved';
}

const linkTo = (href, hex) => element('a', { href }, nameOfHex(hex));

function linksTo(keys) {
  const links = keys.slice(0, BAR_NAMES_MAX).flatMap(({ hex }, i) => [i > 0 ? ', ' : '', linkTo(keyLink(hex), hex)]);
  return keys.length > BAR_NAMES_MAX ? [...links, `, and ${count(keys.length - BAR_NAMES_MAX)} more`] : links;
}

/** @param {(written: import('./commit.js').Written) => void} undone */
export function createOutcome(undone) {
  const rollout = createRollout();
  let offered = null; // what Undo does
  let isUndoing = false;

  // `revision` is that of the write whose hosts the bar follows.
  function say(lead, links, rest, { offer = null, tone = null, revision = null } = {}) {
    offered = offer;
    rollout.follow(revision);
    setAttributes(byId('outcome'), { hidden: false, 'data-tone': tone });
    byId('outcome-text').replaceChildren(`${lead} `, ...links, rest);
    byId('outcome-undo').hidden = offer === null;
  }

  function sayUndone(written) {
    const { keys, revision, isOwn } = written;
    const lock = keys.some(({ before, after }) => after.is_lock && before.deleted) ? ' If others wait for this lock, the key is now behind them.' : '';
    if (isOwn) say('Undid the change of', linksTo(keys), ` in revision ${revision}.${lock}`, { revision });
    else say('The change of', linksTo(keys), ` is undone. ${describeChange(keys[0].after)}`, { revision });
    undone(written);
  }

  function sayNotUndone(changes, { versions, isInDoubt }) {
    const index = Math.max(versions?.findIndex((version, i) => differsFrom(version, changes[i].base)) ?? 0, 0);
    const links = linksTo(versions ? [changes[index]] : changes);
    const rest = versions ? describeChange(versions[index]) : UNKNOWN_CHANGE;
    const others = changes.length > 1 && !isInDoubt ? ' No key was changed back.' : '';
    say(isInDoubt ? 'The earlier attempt may have been applied:' : 'Not undone:', links, ` has changed again. ${rest}${others}`, { tone: 'bad' });
  }

  async function undo(written, wasInDoubt = false) {
    const changes = written.keys.map(({ hex, before, after }) => ({ hex, base: after, target: { ...before, last_revision: written.revision - 1 } }));
    try {
      const verdict = await commitChanges(changes, { isInDoubt: wasInDoubt });
      if (verdict.written) sayUndone(verdict.written);
      else sayNotUndone(changes, verdict);
    } catch ({ message, isInDoubt: isNowInDoubt }) {
      const isInDoubt = wasInDoubt || isNowInDoubt;
      say('Undo of', linksTo(changes), ` failed. ${describeFailure({ isInDoubt, message })}`, { offer: () => undo(written, isInDoubt), tone: 'bad' });
    }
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
    followSwitch: rollout.followSwitch,
    // Undo then follows the key's link. It does not get the focus itself, or a second Enter would undo the change.
    focus: () => byId('outcome-text').focus({ preventScroll: true }),
    /** @param {import('./commit.js').Written} written */
    saved(written) {
      const { revision, isOwn } = written;
      const { put, deleted } = Object.groupBy(written.keys, ({ after }) => (after.deleted ? 'deleted' : 'put'));
      const keys = put ?? deleted;
      const links = [...linksTo(keys), ...(put && deleted ? [isOwn ? ' and deleted ' : ', and has deleted ', ...linksTo(deleted)] : [])];
      const options = { offer: () => undo(written), revision };
      if (isOwn) say(verbOf(keys), links, ` in revision ${revision}.`, options);
      else say('The change is applied to', links, `. ${describeChange(keys[0].after)}`, options);
    },
    /** @type {(result: import('./rollback.js').Result, offer: () => void) => void} */
    rolledBack({ hex, at, until, revision, differing, author }, offer) {
      const isPartial = differing.length > 0;
      const lead = until ? `${isPartial ? 'Partly undid' : 'Undid'} revision ${until} of` : isPartial ? 'Partly rolled' : 'Rolled';
      const target = until ? '' : ` back to revision ${at}`;
      const sentences = [author ? `${target}. ${author}` : `${target}, in revision ${revision}.`, ...describeDiffering(differing, BAR_NAMES_MAX)];
      say(lead, [linkTo(folderLink(hex), hex)], sentences.join(' '), { offer: author ? null : offer, tone: isPartial ? 'warn' : null, revision });
    },
  };
}
