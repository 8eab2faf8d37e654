// Rolls a folder back to a revision, after a review of the whole diff. `phalanx dashboard -edit` finds and commits the
// changes as `phalanx cp -rev -delete` does, and only if they are still those of the review.

import { createChanges } from './changes.js';
import { createComparison, createSizeChange } from './comparison.js';
import { byId, element, setText } from './dom.js';
import { plural } from './format.js';
import { keyArgument, nameOfHex } from './names.js';
import { UNKNOWN_CHANGE, describeChange, describeDiffering, describeFailure, describeRefusal } from './outcome.js';
import { PART_ROWS, showInParts } from './parts.js';
import { ABSENT, fetchRollback, fetchVersionAfter, sendRollback } from './requests.js';
import { changeActionOf, createKeyChange, describeChanges } from './review.js';

/**
 * @typedef {object} Goal
 * @property {string} hex  the folder
 * @property {number} at  the revision whose values it should get
 * @property {number} [until]  revert only the changes up to this revision, and none that was overwritten since
 */

/**
 * With an `author`, the folder was found rolled back after a lost response, and the sentence says by whom.
 * @typedef {Goal & {revision: number, differing: object[], author?: string}} Result
 */

// ---- The plan

const sideOf = (value, size) => (value === null ? ABSENT : { ...ABSENT, deleted: false, value, value_bytes: size });

async function fetchPlan(goal, hasValues) {
  const plan = await fetchRollback(goal, hasValues);
  const changeOf = (one) => ({ hex: one.key_hex, revision: one.revision, base: sideOf(one.old, one.old_bytes), target: sideOf(one.new, one.new_bytes) });
  return { ...plan, hasValues, changes: plan.changes.map(changeOf) };
}

function summaryOf({ changes, differing }) {
  const nothing = differing.length > 0 ? 'This can change no key.' : 'The folder already has these values.';
  return [changes.length === 0 ? nothing : describeChanges(changes), ...describeDiffering(differing, PART_ROWS)].join(' ');
}

function createDiff({ base, target }, hasValues) {
  if (!hasValues) return createSizeChange(base, target);
  const isSame = base.deleted === target.deleted && base.value === target.value;
  return isSame ? element('p', { class: 'dim' }, 'The value stays, and the key becomes permanent again.') : createChanges(base.value, target.value);
}

function rollbackViewOf({ goal: { hex, at, until }, plan, problem, isSaving }) {
  const folder = keyArgument(hex);
  const wouldFail = Boolean(until || plan?.is_emptying) || folder.startsWith('-hex') || problem.includes('hidden from this user');
  return {
    title: until ? `Undo revision ${until} of ${nameOfHex(hex)}` : `Roll ${nameOfHex(hex)} back to revision ${at}`,
    summary: plan ? summaryOf(plan) : problem ? '' : 'Comparing\u2026',
    command: wouldFail ? '' : `phalanx cp ${folder} ${folder} -rev ${at} -delete`,
    verb: isSaving ? 'Rolling back\u2026' : 'Roll back',
    cancel: 'Cancel',
    problem,
    isSaving,
    isDanger: true,
    isBlocked: !plan?.changes.length,
    hasWithheld: plan?.changes.length > 0 && !plan.hasValues,
  };
}

// ---- What has happened since a review

const byKey = (changes) => new Map(changes.map((change) => [change.hex, change]));

// The keys that were written between two plans, each with the version that it had at the first.
function writtenBetween(reviewed, plan) {
  const [before, now] = [byKey(reviewed.changes), byKey(plan.changes)];
  return [
    ...reviewed.changes.filter(({ hex, revision }) => now.get(hex)?.revision !== revision).map(({ hex, base }) => ({ hex, older: base })),
    ...plan.changes.filter(({ hex }) => !before.has(hex)).map(({ hex, target }) => ({ hex, older: target })),
  ];
}

function isApplied(reviewed, plan) {
  const open = new Set([...plan.changes.map(({ hex }) => hex), ...plan.differing.map(({ key_hex: hex }) => hex)]);
  return !reviewed.changes.some(({ hex }) => open.has(hex));
}

const authorOf = (version) => (version ? describeChange(version) : UNKNOWN_CHANGE);

async function addAuthors(rows, keys, { revision, hasValues }) {
  for (const [i, { hex, older }] of keys.entries()) {
    const version = await fetchVersionAfter(hex, revision, hasValues);
    if (!rows[i].isConnected) return;
    const diff = version && (hasValues ? createComparison(hex, older, version) : createSizeChange(older, version));
    rows[i].replaceWith(createKeyChange({ key_hex: hex }, authorOf(version), diff));
  }
}

// The names appear at once, and the authors one request at a time.
function showWritten(reviewed, plan) {
  const keys = writtenBetween(reviewed, plan);
  setText(byId('review-since-title'), `${plural(keys.length, 'key has', 'keys have')} changed since your review:`);
  showInParts(byId('review-since-changes'), keys, (part) => {
    const rows = part.map(({ hex }) => createKeyChange({ key_hex: hex }, ''));
    addAuthors(rows, part, { revision: plan.revision, hasValues: reviewed.hasValues && plan.hasValues });
    return rows;
  });
}

// ---- The job of the review

/**
 * @param {import('./review.js').Review} review
 * @param {(result: Result) => void} done  called after the commit
 */
export function createRollback(review, done) {
  let current = null; // a job of the review, with { goal, plan, problem, isSaving, isInDoubt, comparisonCount }

  // Returns false if the review has moved on meanwhile.
  async function compare(rollback) {
    const number = rollback.comparisonCount + 1;
    Object.assign(rollback, { plan: null, problem: '', comparisonCount: number });
    review.open(rollback);
    window.scrollTo(0, 0);
    const { plan = null, error } = await fetchPlan(rollback.goal, review.showsValues()).then((plan) => ({ plan }), (error) => ({ error }));
    if (!review.isOf(rollback) || rollback.comparisonCount !== number) return false;
    Object.assign(rollback, { plan, problem: error ? `The folder cannot be rolled back: ${error.message}.` : '' });
    const createRow = (change) => createKeyChange({ key_hex: change.hex }, changeActionOf(change), createDiff(change, plan.hasValues));
    showInParts(byId('review-changes'), plan?.changes ?? [], (part) => part.map(createRow));
    review.draw();
    return plan !== null;
  }

  // The write that is in the way may be an earlier attempt, whose response was lost.
  async function compareAgain(rollback, reviewed) {
    if (!await compare(rollback)) return;
    const { goal, plan, isInDoubt } = rollback;
    if (isInDoubt && isApplied(reviewed, plan)) {
      review.close(rollback);
      const version = await fetchVersionAfter(reviewed.changes[0].hex, plan.revision, false);
      done({ ...goal, revision: version?.revision || plan.revision, differing: plan.differing, author: authorOf(version) });
      return;
    }
    rollback.problem = describeRefusal(isInDoubt, 'the folder has changed since the review');
    review.draw();
    showWritten(reviewed, plan);
  }

  async function commit(rollback, message) {
    const { goal, plan } = rollback;
    Object.assign(rollback, { isSaving: true, problem: '' });
    review.draw();
    const { isConflict, revision, differing, error } = await sendRollback(goal, plan.digest, message).catch((error) => ({ error }));
    rollback.isSaving = false;
    if (!error && !isConflict) {
      review.close(rollback);
      done({ ...goal, revision, differing });
    } else if (isConflict) {
      compareAgain(rollback, plan);
    } else {
      rollback.isInDoubt ||= error.isInDoubt;
      rollback.problem = describeFailure({ isInDoubt: rollback.isInDoubt, message: error.message });
      review.draw();
    }
  }

  return {
    /** @param {Goal} goal */
    begin(goal) {
      const opener = document.activeElement;
      const rollback = { goal, message: '', isSaving: false, isInDoubt: false, comparisonCount: 0 };
      const cancel = () => {
        review.close(rollback);
        opener.focus();
      };
      current = Object.assign(rollback, {
        view: () => rollbackViewOf(rollback),
        commit: (message) => commit(rollback, message),
        showAgain: () => compare(rollback),
        escape: cancel,
        cancel,
      });
      compare(rollback);
      byId('review').focus({ preventScroll: true });
    },
    // The review has old values, which may be hidden by now.
    refresh: () => current === null || !review.isOf(current) || current.isSaving || current.isInDoubt || compare(current),
  };
}
