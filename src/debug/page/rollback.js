// Rolls a folder back to a revision, after a review of the whole diff. `phalanx dashboard -edit` finds and commits the
// changes as `phalanx cp -rev -delete` does, and only if they are still those of the review.

import { createChanges } from './changes.js';
import { createComparison } from './comparison.js';
import { byId, element, setAttributes, setText } from './dom.js';
import { count, plural } from './format.js';
import { keyArgument, nameOfHex } from './names.js';
import { describeDiffering, describeFailure, describeRefusal, fetchAuthor } from './outcome.js';
import { PART_ROWS, showInParts } from './parts.js';
import { ABSENT, fetchRollback, sendRollback } from './requests.js';
import { createKeyChange } from './revisions.js';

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

const actionOf = (change) => (change.new === null ? 'delete' : change.old === null ? 'create' : 'update');

function summaryOf({ changes, differing }) {
  const counts = ['update', 'create', 'delete']
    .map((action) => [action, changes.filter((change) => actionOf(change) === action).length])
    .filter(([, number]) => number > 0)
    .map(([action, number]) => `${count(number)} to ${action}`);
  const nothing = differing.length > 0 ? 'This can change no key.' : 'The folder already has these values.';
  const lead = changes.length === 0 ? nothing : `This changes ${plural(changes.length, 'key')} in one revision: ${counts.join(', ')}.`;
  return [lead, ...describeDiffering(differing, PART_ROWS)].join(' ');
}

const createDiff = (change) => (change.old === change.new
  ? element('p', { class: 'dim' }, 'The value stays, and the key becomes permanent again.')
  : createChanges(change.old ?? '', change.new ?? ''));

const createRow = (change) => createKeyChange(change, actionOf(change), createDiff(change));

// ---- What has happened since a review

const byKey = (keys) => new Map(keys.map((key) => [key.key_hex, key]));

// The keys that were written between two plans, each with the value that it had at the first.
function writtenBetween(reviewed, plan) {
  const [before, now] = [byKey(reviewed.changes), byKey(plan.changes)];
  return [
    ...reviewed.changes.filter(({ key_hex: hex, revision }) => now.get(hex)?.revision !== revision).map(({ key_hex: hex, old }) => ({ hex, value: old })),
    ...plan.changes.filter(({ key_hex: hex }) => !before.has(hex)).map((change) => ({ hex: change.key_hex, value: change.new })),
  ];
}

function isApplied(reviewed, plan) {
  const open = byKey([...plan.changes, ...plan.differing]);
  return !reviewed.changes.some(({ key_hex: hex }) => open.has(hex));
}

async function addAuthors(rows, keys, revision) {
  for (const [i, { hex, value }] of keys.entries()) {
    const { version, author } = await fetchAuthor(hex, revision);
    if (!rows[i].isConnected) return;
    const older = value === null ? ABSENT : { ...ABSENT, deleted: false, value };
    rows[i].replaceWith(createKeyChange({ key_hex: hex }, author, version ? createComparison(hex, older, version) : null));
  }
}

// The names appear at once, and the authors one request at a time.
function showWritten(keys, revision) {
  setText(byId('rollback-since-title'), `${plural(keys.length, 'key has', 'keys have')} changed since your review:`);
  showInParts(byId('rollback-since-changes'), keys, (part) => {
    const rows = part.map(({ hex }) => createKeyChange({ key_hex: hex }, '', element('div')));
    addAuthors(rows, part, revision);
    return rows;
  });
}

// ---- The review

/** @param {(result: Result) => void} done  called after the commit */
export function createRollback(done) {
  let current = null; // { goal, plan, problem, isSaving, isInDoubt, opener }

  function draw() {
    byId('rollback').hidden = current === null;
    byId('data').classList.toggle('has-rollback', current !== null);
    if (current === null) return;
    const { goal: { hex, at, until }, plan, problem, isSaving } = current;
    const folder = keyArgument(hex);
    setText(byId('rollback-title'), until ? `Undo revision ${until} of ${nameOfHex(hex)}` : `Roll ${nameOfHex(hex)} back to revision ${at}`);
    setText(byId('rollback-summary'), plan ? summaryOf(plan) : problem ? '' : 'Comparing\u2026');
    setText(byId('rollback-command'), `phalanx cp ${folder} ${folder} -rev ${at} -delete`);
    const wouldFail = Boolean(until || plan?.is_emptying) || folder.startsWith('-hex') || problem.includes('hidden from this user');
    byId('rollback-command').parentNode.hidden = wouldFail;
    setText(byId('rollback-problem'), problem);
    setText(byId('rollback-next'), isSaving ? 'Rolling back\u2026' : 'Roll back');
    setAttributes(byId('rollback-next'), { 'aria-disabled': isSaving || !plan?.changes.length });
  }

  function clear() {
    ['rollback-changes', 'rollback-since-changes'].forEach((id) => byId(id).replaceChildren());
    draw();
  }

  async function review(rollback) {
    Object.assign(rollback, { plan: null, problem: '' });
    clear();
    byId('rollback').focus({ preventScroll: true });
    window.scrollTo(0, 0);
    try {
      rollback.plan = await fetchRollback(rollback.goal);
    } catch (error) {
      rollback.problem = `The folder cannot be rolled back: ${error.message}.`;
    }
    if (rollback !== current) return;
    showInParts(byId('rollback-changes'), rollback.plan?.changes ?? [], (part) => part.map(createRow));
    draw();
  }

  // The write that is in the way may be an earlier attempt, whose response was lost.
  async function reviewAgain(rollback) {
    const reviewed = rollback.plan;
    await review(rollback);
    const { goal, plan, isInDoubt } = rollback;
    if (rollback !== current || !plan) return;
    if (isInDoubt && isApplied(reviewed, plan)) {
      end();
      const { version, author } = await fetchAuthor(reviewed.changes[0].key_hex, plan.revision);
      done({ ...goal, revision: version?.revision || plan.revision, differing: plan.differing, author });
      return;
    }
    rollback.problem = describeRefusal(isInDoubt, 'the folder has changed since the review');
    draw();
    showWritten(writtenBetween(reviewed, plan), plan.revision);
  }

  function end() {
    current = null;
    clear();
  }

  async function commit() {
    const rollback = current;
    if (rollback.isSaving || !rollback.plan?.changes.length) return;
    Object.assign(rollback, { isSaving: true, problem: '' });
    draw();
    const message = byId('rollback-message').value;
    const { isConflict, revision, differing, error } = await sendRollback(rollback.goal, rollback.plan.digest, message).catch((error) => ({ error }));
    rollback.isSaving = false;
    if (!error && !isConflict) {
      end();
      done({ ...rollback.goal, revision, differing });
    } else if (isConflict) {
      reviewAgain(rollback);
    } else {
      rollback.isInDoubt ||= error.isInDoubt;
      rollback.problem = describeFailure({ isInDoubt: rollback.isInDoubt, message: error.message });
      draw();
      byId('rollback-problem').scrollIntoView({ block: 'nearest' });
    }
  }

  function cancel() {
    if (current.isSaving) return;
    const { opener } = current;
    end();
    opener.focus();
  }

  byId('rollback-next').addEventListener('click', (event) => event.detail <= 1 && commit());
  byId('rollback-cancel').addEventListener('click', cancel);
  byId('rollback').addEventListener('keydown', (event) => {
    if (event.repeat || event.isComposing) return;
    if (event.key === 'Escape') cancel();
    if (event.key === 'Enter' && event.target === byId('rollback-message')) commit();
  });

  return {
    /** @param {Goal} goal */
    begin(goal) {
      current = { goal, isSaving: false, isInDoubt: false, opener: document.activeElement };
      byId('rollback-message').value = '';
      review(current);
    },
    // The review has old values, which may be hidden by now.
    refresh: () => current === null || current.isSaving || current.isInDoubt || review(current),
    // A commit in flight stays on the screen, so that its result is seen.
    leave: () => current?.isSaving || end(),
  };
}
