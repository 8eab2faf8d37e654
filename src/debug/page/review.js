// The review before a write: all changed keys, one message, and one button. The drafts (editor.js) and a folder's
// rollback (rollback.js) both end here. Each is a job, and the review shows one at a time.

import { byId, element, setAttributes, setText } from './dom.js';
import { count, plural } from './format.js';
import { keyCell } from './names.js';
import { reveal } from './reveal.js';

/**
 * @typedef {object} Job
 * @property {() => ReviewView} view
 * @property {(message: string) => void} commit
 * @property {() => void} cancel
 * @property {() => void} escape
 * @property {() => void} [back]
 * @property {() => void} showAgain  the user wants other values shown than before
 * @property {string} message  the review keeps it up to date
 */

/**
 * @typedef {object} ReviewView
 * @property {string} title
 * @property {string} summary
 * @property {string} problem
 * @property {string} verb  of the button that commits
 * @property {string} cancel  of that button; '': there is none
 * @property {boolean} isSaving
 * @property {boolean} isDanger
 * @property {boolean} hasWithheld  a value is not shown
 * @property {boolean} [isBlocked]  there is nothing to commit
 * @property {string} [hint]
 * @property {string} [command]  that does the same
 */

/** @typedef {{hex: string, base: import('./requests.js').Version, target: import('./requests.js').Version}} Change */

/** @type {(change: Change) => string} */
export const changeActionOf = ({ base, target }) => (target.deleted ? 'delete' : base.deleted ? 'create' : 'update');

/** @type {(changes: Change[]) => string} */
export function describeChanges(changes) {
  const counts = ['update', 'create', 'delete']
    .map((action) => [action, changes.filter((change) => changeActionOf(change) === action).length])
    .filter(([, number]) => number > 0)
    .map(([action, number]) => `${count(number)} to ${action}`);
  return `This changes ${plural(changes.length, 'key')} in one revision: ${counts.join(', ')}.`;
}

/**
 * One key's change, under a line that names it.
 * @type {(change: {key_hex: string, key_is_cut?: boolean}, action: string, ...details: ?HTMLElement[]) => HTMLElement}
 */
export function createKeyChange(change, action, ...details) {
  const { text, href } = keyCell(change);
  const name = element('p', {}, element('a', { href }, text), element('span', { class: 'dim' }, action));
  return element('div', { class: 'change' }, name, ...details);
}

/** @param {() => void} toggled  called when a review opens or closes */
export function createReview(toggled) {
  const field = byId('review-message');
  let job = null;
  let isShown = false; // the user has asked for the values of this review

  function draw() {
    byId('review').hidden = job === null;
    byId('data').classList.toggle('has-review', job !== null);
    if (job === null) return;
    const { title, summary, problem, verb, cancel, isSaving, isDanger, isBlocked, hasWithheld, hint = '', command = '' } = job.view();
    const texts = { title, summary, problem, hint, command, cancel, next: verb };
    Object.entries(texts).forEach(([name, text]) => setText(byId(`review-${name}`), text));
    byId('review-command').parentNode.hidden = command === '';
    byId('review-show').hidden = !hasWithheld || isSaving;
    setAttributes(byId('review-next'), { 'aria-disabled': isSaving || isBlocked, 'data-is-danger': isDanger });
    setAttributes(byId('review-back'), { hidden: !job.back, disabled: isSaving });
    setAttributes(byId('review-cancel'), { hidden: cancel === '', disabled: isSaving });
  }

  function open(newJob) {
    if (newJob !== job) isShown = false;
    job = newJob;
    field.value = job?.message ?? '';
    ['review-changes', 'review-since-changes'].forEach((id) => byId(id).replaceChildren());
    draw();
    toggled();
  }

  function act(name) {
    if (job === null || job.view().isSaving) return;
    if (name !== 'commit') job[name]();
    else if (!job.view().isBlocked) job.commit(job.message);
  }

  field.addEventListener('input', () => job && Object.assign(job, { message: field.value }));
  Object.entries({ next: 'commit', back: 'back', cancel: 'cancel' }).forEach(([id, name]) => {
    byId(`review-${id}`).addEventListener('click', (event) => event.detail <= 1 && act(name)); // a double click must not skip the review
  });
  byId('review-show').addEventListener('click', () => {
    isShown = true;
    job.showAgain();
  });
  byId('review').addEventListener('keydown', (event) => {
    const isCommit = event.key === 'Enter' && (event.ctrlKey || event.metaKey || event.target === field);
    if (event.key === 'Enter' && event.repeat) event.preventDefault();
    if (event.repeat || event.isComposing || (!isCommit && event.key !== 'Escape')) return;
    event.preventDefault();
    act(isCommit ? 'commit' : 'escape');
  });

  return {
    draw,
    /** @type {(job: Job) => void} */
    open,
    /** @type {(job: Job) => void} */
    close: (some) => some === job && open(null),
    /** @type {(job: Job) => boolean} */
    isOf: (some) => some === job,
    showsValues: () => isShown || reveal.showsAll(),
    followSwitch() {
      isShown = false;
      job?.showAgain();
    },
    // A commit in flight stays on the screen, so that its result is seen.
    leave: () => job === null || job.view().isSaving || open(null),
  };
}

/** @typedef {ReturnType<createReview>} Review */
