// Rolls a folder back to a revision, after a review of the whole diff. `phalanx dashboard -edit` finds and commits the
// changes as `phalanx cp -rev -delete` does, and only if they are still those of the review.

import { createChanges } from './changes.js';
import { byId, setAttributes, setText } from './dom.js';
import { count, plural } from './format.js';
import { keyArgument, nameOfHex } from './names.js';
import { describeFailure } from './outcome.js';
import { fetchRollback, sendRollback } from './requests.js';
import { createKeyChange } from './revisions.js';

const actionOf = (change) => (change.new === null ? 'delete' : change.old === null ? 'create' : 'update');

function summaryOf({ changes, kept_count: keptCount, skipped_count: skippedCount }) {
  const counts = ['update', 'create', 'delete']
    .map((action) => [action, changes.filter((change) => actionOf(change) === action).length])
    .filter(([, number]) => number > 0)
    .map(([action, number]) => `${count(number)} to ${action}`);
  return [
    changes.length === 0 ? 'The folder already has these values.' : `This changes ${plural(changes.length, 'key')} in one revision: ${counts.join(', ')}.`,
    keptCount + skippedCount > 0 && 'Keys with a lease belong to running programs, and are neither brought back nor deleted.',
  ].filter(Boolean).join(' ');
}

const createRow = (change) => createKeyChange(change, actionOf(change), createChanges(change.old ?? '', change.new ?? ''));

/**
 * Calls done() after the commit, with the folder, the revision that it went back to, and the new revision.
 * @param {(hex: string, at: number, revision: number) => void} done
 */
export function createRollback(done) {
  let current = null; // { hex, at, plan, problem, isSaving, opener }

  function draw() {
    byId('rollback').hidden = current === null;
    byId('data').classList.toggle('has-rollback', current !== null);
    if (current === null) return;
    const { hex, at, plan, problem, isSaving } = current;
    const folder = keyArgument(hex);
    setText(byId('rollback-title'), `Roll ${nameOfHex(hex)} back to revision ${at}`);
    setText(byId('rollback-summary'), plan ? summaryOf(plan) : problem ? '' : 'Comparing\u2026');
    setText(byId('rollback-command'), `phalanx cp ${folder} ${folder} -rev ${at} -delete`);
    byId('rollback-command').parentNode.hidden = folder.startsWith('-hex');
    setText(byId('rollback-problem'), problem);
    setText(byId('rollback-next'), isSaving ? 'Rolling back\u2026' : 'Roll back');
    setAttributes(byId('rollback-next'), { 'aria-disabled': isSaving || !plan?.changes.length });
  }

  async function review(rollback, problem) {
    Object.assign(rollback, { plan: null, problem });
    draw();
    byId('rollback-changes').replaceChildren();
    byId('rollback').focus({ preventScroll: true });
    window.scrollTo(0, 0);
    try {
      rollback.plan = await fetchRollback(rollback.hex, rollback.at);
    } catch (error) {
      rollback.problem = `The folder cannot be rolled back: ${error.message}.`;
    }
    if (rollback !== current) return;
    byId('rollback-changes').replaceChildren(...(rollback.plan?.changes ?? []).map(createRow));
    draw();
  }

  function end() {
    current = null;
    draw();
    byId('rollback-changes').replaceChildren();
  }

  async function commit() {
    const rollback = current;
    if (rollback.isSaving || !rollback.plan?.changes.length) return;
    Object.assign(rollback, { isSaving: true, problem: '' });
    draw();
    const { isConflict, revision, error } = await sendRollback(rollback.hex, rollback.at, rollback.plan.digest).catch((error) => ({ error }));
    rollback.isSaving = false;
    if (!error && !isConflict) {
      end();
      done(rollback.hex, rollback.at, revision);
    } else if (isConflict) {
      review(rollback, 'Nothing was written, because the folder has changed since the review. This is the new diff.');
    } else {
      rollback.problem = describeFailure(error);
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
  byId('rollback').addEventListener('keydown', (event) => event.key === 'Escape' && cancel());

  return {
    /** @type {(hex: string, at: number) => void} */
    begin(hex, at) {
      current = { hex, at, isSaving: false, opener: document.activeElement };
      review(current, '');
    },
    // A commit in flight stays on the screen, so that its result is seen.
    leave: () => current?.isSaving || end(),
  };
}
