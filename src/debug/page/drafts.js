// The drafts of this tab. They are reviewed together (review.js), and saved in one revision or not at all.
//
// A draft belongs to a place of the data tab, and lasts until it is saved or discarded. editor.js is its form, and
// rules.js has its fields.

import { commitChanges, differsFrom, investigate } from './commit.js';
import { createSizeChange, loadComparison } from './comparison.js';
import { byId, element, keep, setText } from './dom.js';
import { count, plural } from './format.js';
import { keyLink, nameOfHex } from './names.js';
import { UNKNOWN_CHANGE, describeChange, describeFailure, describeRefusal } from './outcome.js';
import { reveal } from './reveal.js';
import { changeActionOf, createKeyChange, describeChanges } from './review.js';
import { changeOfDraft, hasTyping, hasWork, hexOf, hintOf, isTyped, problemOf, warningOf } from './rules.js';

const MORE_KEYS_HINT = 'To change more keys in the same revision, open them before you save. Drafts are kept.';

const nameOf = (draft) => nameOfHex(hexOf(draft)) || 'a new key';
const isDeletion = ({ target }) => Boolean(target?.deleted);

/** @type {(draft: object) => string} */
export function draftTitleOf(draft) {
  if (isTyped(draft)) return draft.name === undefined ? 'Edit' : 'New key';
  return draft.target.deleted ? 'Delete this key' : `Restore revision ${draft.target.revision}`;
}

/** @type {(draft: object) => string} */
export const discardTextOf = (draft) => (hasTyping(draft) ? 'Discard draft' : 'Cancel');

function saveVerbOf(list) {
  const [first] = list;
  const deletedCount = list.filter(isDeletion).length;
  if (deletedCount === list.length) return deletedCount > 1 ? `Delete ${plural(deletedCount, 'key')}` : 'Delete';
  if (list.length > 1) return `Save ${plural(list.length - deletedCount, 'key')}${deletedCount > 0 ? ` and delete ${count(deletedCount)}` : ''}`;
  if (!isTyped(first)) return 'Restore';
  return first.base.deleted ? 'Create' : 'Save';
}

/**
 * @param {import('./access.js').Access} access
 * @param {import('./review.js').Review} review
 * @param {object} handlers
 * @param {() => void} handlers.changed  a draft has begun, ended or changed
 * @param {(written: import('./commit.js').Written) => void} handlers.saved
 * @param {(draft: object, problem?: string) => void} handlers.open  go to the draft's form
 * @param {() => void} handlers.showConflict  that of the current draft
 */
export function createDrafts(access, review, { changed, saved, open, showConflict }) {
  const drafts = new Map(); // by the link of their place
  let link = null;
  let discarded = null; // the last draft that had typing
  let doubted = null; // { list, changes } of a write whose response was lost
  let [problem, isSaving] = ['', false];

  const current = () => drafts.get(link);
  const listed = () => [...drafts.values()].filter(hasWork);
  const job = { message: '', view, commit: save, back, escape, cancel: () => discard(listed()[0]), showAgain: draw };

  // Editing a key shows it, but a new key's name may turn out to be that of a value which the user has not seen.
  function isShown(draft) {
    const isEdited = isTyped(draft) && (draft.name === undefined || draft.base.deleted);
    return isEdited || reveal.showsHistory(hexOf(draft)) || (review.isOf(job) && review.showsValues());
  }

  // ---- Drawing

  function view() {
    const list = listed();
    const [first] = list;
    const isOne = list.length === 1;
    const hasConflict = list.some(({ theirs }) => theirs);
    const warnings = hasConflict ? [] : list.filter(warningOf).map((draft) => (isOne ? '' : `${nameOf(draft)}: `) + warningOf(draft));
    const verb = `${saveVerbOf(list)}${warnings.length > 0 ? ' anyway' : ''}`;
    return {
      title: isOne ? isTyped(first) ? `Review ${nameOf(first)}` : draftTitleOf(first) : `Review ${list.length} drafts`,
      summary: isOne ? '' : describeChanges(list.map(changeOfDraft)),
      problem: problem || warnings.join(' '),
      hint: isOne ? MORE_KEYS_HINT : '',
      // The button stays during a conflict, so that no other takes its place under the pointer.
      verb: isSaving ? 'Saving\u2026' : hasConflict ? 'Show the conflict' : verb,
      cancel: isOne ? discardTextOf(first) : '',
      isSaving,
      isDanger: !hasConflict && list.some(isDeletion),
      hasWithheld: list.some((draft) => !draft.theirs && !isShown(draft)),
    };
  }

  function createDiscard(draft) {
    const button = element('button', { type: 'button', 'aria-label': `Discard the draft of ${nameOf(draft)}` }, 'Discard');
    button.addEventListener('click', () => isSaving || discard(draft));
    return button;
  }

  function createRow(draft, isOne) {
    const change = changeOfDraft(draft);
    const { hex, base, target } = change;
    const conflict = draft.theirs && element('p', { 'data-tone': 'bad' }, `This key has changed. ${describeChange(draft.theirs)}`);
    const diff = conflict || (isShown(draft) ? loadComparison(hex, base, target) : createSizeChange(base, target));
    const row = createKeyChange({ key_hex: hex }, changeActionOf(change), diff, element('p', { class: 'dim' }, hintOf(draft)));
    row.querySelector('a').href = draft.link;
    if (!isOne) row.firstChild.append(createDiscard(draft));
    return row;
  }

  function drawBar(list) {
    const others = list.filter((draft) => draft !== current());
    byId('drafts').hidden = others.length === 0;
    setText(byId('drafts-lead'), `${plural(list.length, 'unsaved draft')}:`);
    const labelOf = (draft) => `${nameOf(draft)}${isDeletion(draft) ? ' (to delete)' : ''}`;
    keep(byId('drafts-links'), list, (draft) => draft.link, (draft) => element('a', { href: draft.link }), (node, draft) => setText(node, labelOf(draft)));
    byId('discarded').hidden = discarded === null;
    if (discarded === null) return;
    const isBlocked = drafts.has(discarded.link) && hasWork(drafts.get(discarded.link));
    const advice = isBlocked ? ' To bring it back, save or discard the newer one.' : '';
    setText(byId('discarded-text'), `Discarded the draft of ${nameOf(discarded)}.${advice}`);
    byId('discarded-revive').hidden = isBlocked;
  }

  // A row is drawn again only for other versions, so that a diff keeps its scroll position and the focus.
  function draw() {
    const list = listed();
    if (list.length === 0) review.close(job);
    drawBar(list);
    if (review.isOf(job)) {
      const stateOf = (draft) => [list.length === 1, draft.base.revision, draft.theirs?.revision, isShown(draft), draft.link].join(' ');
      keep(byId('review-changes'), list, stateOf, (draft) => createRow(draft, list.length === 1), () => {});
      review.draw();
    }
    changed();
  }

  // ---- From the review to the write

  function problemAmong(draft, list) {
    const hasTwin = draft.hex === undefined && list.some((other) => other !== draft && hexOf(other) === hexOf(draft));
    return hasTwin ? 'Another draft changes the key of this name.' : problemOf(draft, access);
  }

  // Opens the form of the first draft that cannot be saved, and returns whether there is one.
  function openProblem(list) {
    const draft = list.find((one) => !one.theirs && problemAmong(one, list));
    if (!draft) return false;
    review.close(job);
    open(draft, problemAmong(draft, list));
    return true;
  }

  function beginReview() {
    // A draft without typing may still create an empty key, or undo a colleague's change.
    const isWanted = (draft) => hasWork(draft) || listed().length === 0 || !problemOf(draft, access);
    const list = [...drafts.values()].filter(isWanted);
    if (isSaving || openProblem(list)) return;
    list.forEach((draft) => Object.assign(draft, { wasReviewed: true, problem: '' }));
    problem = '';
    review.open(job);
    draw();
    byId('review-next').focus();
  }

  function end(list) {
    list.filter((draft) => drafts.get(draft.link) === draft).forEach((draft) => drafts.delete(draft.link));
    if (listed().length === 0) [job.message, doubted] = ['', null];
    draw();
  }

  function finish(list, written) {
    // What was typed after a lost response stays a draft, on top of that write.
    const isRetyped = (draft, i) => isTyped(draft) && changeOfDraft(draft).target.value !== written.keys[i].after.value;
    const retyped = list.filter((draft, i) => isRetyped(draft, i) && hexOf(draft) === written.keys[i].hex);
    retyped.forEach((draft) => Object.assign(draft, { base: written.keys[list.indexOf(draft)].after, theirs: null }));
    [job.message, doubted, discarded] = ['', null, null];
    // An untouched form behind the review would come back, and hide the result.
    const untouched = review.isOf(job) && current() && !hasWork(current()) ? [current()] : [];
    review.close(job);
    end([...untouched, ...list.filter((draft, i) => !retyped.includes(draft) && hexOf(draft) === written.keys[i].hex)]);
    saved(written);
  }

  /** @type {(list: object[], verdict: import('./commit.js').Verdict) => void} */
  function takeVerdict(list, { written, versions, isInDoubt }) {
    if (written) {
      finish(list, written);
      return;
    }
    const refusal = describeRefusal(isInDoubt, list.length === 1 ? 'the key has changed' : 'a key has changed');
    problem = `${refusal} ${versions ? 'Your drafts are kept.' : UNKNOWN_CHANGE}`;
    versions?.forEach((version, i) => Object.assign(list[i], { theirs: differsFrom(version, list[i].base) ? version : null }));
    draw();
    if (current()?.theirs) showConflict();
  }

  const needsValue = (list) => ({ hex }) => list.some((draft) => hexOf(draft) === hex && ((isTyped(draft) && draft.name === undefined) || reveal.showsHistory(hex)));

  async function save(message) {
    const list = listed();
    const conflicted = [current(), ...list].find((draft) => draft?.theirs);
    if (conflicted) open(conflicted);
    if (conflicted || openProblem(list)) return;
    const changes = list.map(changeOfDraft);
    [problem, isSaving] = ['', true];
    draw();
    const options = { message, isInDoubt: doubted !== null, isShown: needsValue(list) };
    const verdict = await commitChanges(changes, options).catch((error) => ({ error, isInDoubt: error.isInDoubt }));
    isSaving = false;
    if (verdict.isInDoubt) doubted = { list, changes };
    if (verdict.error) {
      const kept = list.length > 1 ? 'Your drafts are kept.' : 'Your draft is kept.';
      problem = `${describeFailure({ isInDoubt: doubted !== null, message: verdict.error.message })} ${kept}`;
      draw();
    } else {
      takeVerdict(list, verdict);
    }
  }

  // A key of a write that is in doubt has changed, so that write may be applied.
  async function settleDoubt(revision) {
    const attempt = doubted;
    const verdict = await investigate(attempt.changes, { revision, isInDoubt: true, isShown: needsValue(attempt.list) });
    if (attempt === doubted && !isSaving && verdict.written) finish(attempt.list, verdict.written);
  }

  // ---- Leaving

  function discard(draft) {
    if (hasTyping(draft)) discarded = draft;
    problem = '';
    end([draft]);
    (review.isOf(job) ? byId('review') : byId('crumbs')).focus();
  }

  function back() {
    review.close(job);
    if (current()) open(current());
    else byId('crumbs').focus();
  }

  function escape() {
    if (!current() || isTyped(current())) back();
    else discard(current());
  }

  // Its place is loaded again, which finds a change that happened meanwhile.
  function revive() {
    const draft = discarded;
    discarded = null;
    drafts.set(draft.link, draft);
    open(draft);
  }

  byId('drafts-review').addEventListener('click', beginReview);
  byId('discarded-revive').addEventListener('click', revive);
  window.addEventListener('beforeunload', (event) => listed().length > 0 && event.preventDefault());

  return {
    current,
    draw,
    discard,
    review: beginReview,
    isInReview: () => review.isOf(job),
    isInDoubt: (draft) => Boolean(doubted?.list.includes(draft)),
    /** @type {(link: string) => ?object} */
    at: (placeLink) => drafts.get(placeLink),
    // A folder has the form of one new key. The one before it moves to the place of its name.
    add(draft) {
      const old = drafts.get(draft.link);
      const isMoved = old?.folder !== undefined && old.hex === undefined && !problemAmong(old, listed());
      if (isMoved) drafts.set(keyLink(hexOf(old)), Object.assign(old, { hex: hexOf(old), link: keyLink(hexOf(old)) }));
      if (!old || isMoved) drafts.set(draft.link, draft);
      link = draft.link;
    },
    // A draft without any work ends when the user leaves its place.
    select(placeLink) {
      if (current() && placeLink !== link && !hasWork(current())) drafts.delete(link);
      link = placeLink;
      draw();
    },
    // Takes note of a key's newest version.
    see(hex, version, revision) {
      const draft = drafts.get(keyLink(hex));
      if (!draft || isSaving || revision < (draft.theirs ?? draft.base).revision) return;
      const theirs = differsFrom(version, draft.base) ? version : null;
      if (theirs?.revision === draft.theirs?.revision && theirs?.value === draft.theirs?.value) return;
      Object.assign(draft, { theirs, problem: '' });
      draw();
      if (theirs && draft === current()) showConflict();
      if (theirs && doubted?.list.includes(draft)) settleDoubt(revision);
    },
    // The user has dealt with the draft's conflict, and so with an earlier attempt.
    rebase(draft, changes = {}) {
      Object.assign(draft, { base: draft.theirs, theirs: null }, changes);
      if (doubted?.list.includes(draft)) doubted = null;
    },
    // Ends the draft of a restore, if that version can no longer be restored.
    withdraw(hex, revisions) {
      const draft = drafts.get(keyLink(hex));
      if (draft && !isSaving && !doubted?.list.includes(draft) && revisions.includes(draft.target?.revision)) end([draft]);
    },
  };
}
