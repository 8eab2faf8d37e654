// Commits the changes of drafts or of their undo, and finds out what has happened if that is refused.

import { fetchWhole } from './comparison.js';
import { isWholeText } from './draft.js';
import { fetchVersionAfter, modRevisionOf, sendChanges } from './requests.js';

/** @typedef {import('./requests.js').Version} Version */
/** @typedef {import('./review.js').Change} Change */

/**
 * @typedef {object} Written
 * @property {{hex: string, before: Version, after: Version}[]} keys
 * @property {number} revision
 * @property {boolean} isOwn  false: the keys were found with the new values, and their writer is unknown
 */

/**
 * It has `written`, or else `versions`.
 * @typedef {object} Verdict
 * @property {Written} [written]
 * @property {?Version[]} [versions]  the newest of each key; null: this node cannot show them yet
 * @property {boolean} [isInDoubt]  an earlier attempt may have been applied
 */

/** @type {(a: Version, b: Version) => boolean} */
export const isSameValue = (a, b) => a.deleted === b.deleted && a.value === b.value && isWholeText(a) && isWholeText(b);

/** @type {(version: Version, base: Version) => boolean} */
export const differsFrom = (version, base) => modRevisionOf(version) !== modRevisionOf(base);

function versionAfter({ base, target }, revision, message) {
  const lease = base.deleted ? target.lease : base.lease;
  return { ...target, revision, message, lease, at_ms: null, is_lock: !target.deleted && (base.deleted ? target : base).is_lock };
}

const writtenOf = (changes, versions, isOwn) => ({
  keys: changes.map(({ hex, base }, i) => ({ hex, before: base, after: versions[i] })),
  revision: versions[0].revision,
  isOwn,
});

/**
 * Reads the keys as of that revision or later. After a lost response, their values tell whether the write was applied,
 * so it also reads those that are not shown.
 * @param {Change[]} changes
 * @param {{revision: number, isInDoubt: boolean, isShown: (change: Change) => boolean}} options
 * @returns {Promise<Verdict>}
 */
export async function investigate(changes, { revision, isInDoubt, isShown }) {
  const [versions, targets] = [[], []];
  for (const change of changes) {
    const target = isInDoubt ? await fetchWhole(change.hex, change.target).catch(() => change.target) : change.target;
    const isCompared = isInDoubt && !target.deleted && isWholeText(target);
    const version = await fetchVersionAfter(change.hex, revision, isCompared || isShown(change));
    if (version === null) return { versions: null, isInDoubt };
    versions.push(version);
    targets.push(target);
  }
  const isApplied = ({ base }, i) => differsFrom(versions[i], base) && isSameValue(versions[i], targets[i]) && versions[i].revision === versions[0].revision;
  return isInDoubt && changes.every(isApplied) ? { written: writtenOf(changes, versions, false) } : { versions, isInDoubt };
}

/**
 * Throws an error that has `isInDoubt`, if there is no verdict.
 * @param {Change[]} changes
 * @param {{message?: string, isInDoubt: boolean, isShown?: (change: Change) => boolean}} options
 * @returns {Promise<Verdict>}
 */
export async function commitChanges(changes, { message = '', isInDoubt, isShown = () => false }) {
  const { isConflict, revision, is_in_doubt: wasRepeated = false } = await sendChanges(changes, message);
  if (isConflict) return investigate(changes, { revision, isInDoubt: isInDoubt || wasRepeated, isShown });
  return { written: writtenOf(changes, changes.map((change) => versionAfter(change, revision, message)), true) };
}
