// The form of the draft at the selected place: it creates, edits, deletes or restores one key, and resolves a conflict
// with a colleague's change.
//
//   form ──► review of all drafts ──► saving ──► done, with an offer to undo (outcome.js)
//     ▲            │                    │
//     └────────────┴────────────────────┘ back, a refusal, or a conflict

import { createComparison, createSizeChange } from './comparison.js';
import { byId, setText } from './dom.js';
import { formatOf, isWholeText, mergeOf, obstacleOf, textOfValue, valueOfText } from './draft.js';
import { createDrafts, discardTextOf, draftTitleOf } from './drafts.js';
import { folderLink, keyLink, nameOfHex, visible } from './names.js';
import { describeChange } from './outcome.js';
import { ABSENT } from './requests.js';
import { reveal } from './reveal.js';
import { NO_PERMISSION, hasTyping, hexOf, hintOf, isTyped } from './rules.js';

// The draft's text with the other change in it, as mergeOf() returns it.
function mergeInto(draft) {
  const { base, theirs, text, format } = draft;
  if (!isTyped(draft) || base.deleted || theirs.deleted || obstacleOf(theirs) || obstacleOf(base)) return {};
  return mergeOf(textOfValue(base.value, format), text, textOfValue(theirs.value, formatOf(theirs.value)));
}

// Draws again only for other versions, so that the diff keeps its scroll position and the focus.
function drawTheirChange(draft) {
  const { base, theirs } = draft;
  const isEdited = isTyped(draft) && draft.name === undefined;
  const isShown = (isEdited || reveal.showsHistory(hexOf(draft))) && !base.value_is_withheld && !theirs.value_is_withheld;
  const state = [draft.link, base.revision, theirs.revision, isShown].join(' ');
  if (byId('conflict-diff').dataset.state === state) return;
  byId('conflict-diff').dataset.state = state;
  byId('conflict-diff').replaceChildren(isShown ? createComparison(hexOf(draft), base, theirs) : createSizeChange(base, theirs));
}

function drawConflict(draft, isInDoubt) {
  const { base, theirs } = draft;
  byId('conflict').hidden = !theirs;
  if (!theirs) return;
  const lead = draft.name !== undefined && base.deleted ? 'This key already exists.' : 'This key has changed.';
  const { text, obstacle } = mergeInto(draft);
  const fate = isInDoubt ? 'Your earlier attempt may have been applied.' : !isTyped(draft) && 'Nothing was written.';
  setText(byId('conflict-text'), [lead, describeChange(theirs), fate, isTyped(draft) && 'Your draft is kept below.'].filter(Boolean).join(' '));
  setText(byId('conflict-obstacle'), obstacle ? `The changes cannot be merged, because ${visible(obstacle)}.` : '');
  drawTheirChange(draft);
  byId('conflict-merge').hidden = text === undefined;
  byId('conflict-proceed').hidden = isTyped(draft) ? !isWholeText(theirs) && !theirs.value_is_withheld : theirs.deleted && draft.target.deleted;
  setText(byId('conflict-proceed'), isTyped(draft) ? `${theirs.deleted ? 'Create it again' : 'Overwrite it'} with my draft\u2026` : 'Review again');
}

function drawFields(draft) {
  const hasField = isTyped(draft);
  setText(byId('editor-title'), draftTitleOf(draft));
  byId('editor-name-label').hidden = draft.hex !== undefined;
  byId('editor-text').hidden = !hasField;
  if (draft.hex === undefined && byId('editor-name').value !== draft.name) byId('editor-name').value = draft.name;
  if (hasField && byId('editor-text').value !== draft.text) byId('editor-text').value = draft.text;
  if (hasField) byId('editor-text').rows = Math.min(Math.max(draft.text.split('\n').length + 1, 6), 24);
  byId('editor-indent-label').hidden = !draft.jsonStyle;
  byId('editor-indent').checked = Boolean(draft.format?.jsonStyle);
  setText(byId('editor-problem'), draft.problem ?? '');
  setText(byId('editor-hint'), hasField ? hintOf(draft) : 'This is a draft until you review and save it.');
  setText(byId('editor-next'), draft.theirs ? 'Show the conflict' : 'Review changes');
  setText(byId('editor-cancel'), discardTextOf(draft));
}

// Someone who is typing keeps the focus, so that their next keys press no button.
function showConflict() {
  if (!document.activeElement.matches('textarea, input')) byId('conflict').focus({ preventScroll: true });
  byId('conflict').scrollIntoView({ block: 'nearest' });
}

function typedDraft(base) {
  const format = formatOf(base.value);
  const text = textOfValue(base.value, format);
  return { base, text, firstText: text, format, jsonStyle: format.jsonStyle };
}

/**
 * Calls changed() when a draft may have begun or ended, saved() after a write, and visit() to go to a draft's place.
 * @param {import('./access.js').Access} access
 * @param {import('./review.js').Review} review
 * @param {{changed: () => void, saved: (written: import('./commit.js').Written) => void, visit: (link: string) => void}} handlers
 */
export function createEditor(access, review, { changed, saved, visit }) {
  const drafts = createDrafts(access, review, { changed: draw, saved, open, showConflict });
  const { current } = drafts;

  // A conflict appears above an open review, so that the message stays where the user is typing it.
  function draw() {
    const draft = current();
    byId('editor').hidden = !draft || (drafts.isInReview() ? !draft.theirs : !byId('review').hidden);
    byId('data').classList.toggle('has-draft', Boolean(draft));
    if (draft) drawConflict(draft, drafts.isInDoubt(draft));
    if (draft) drawFields(draft);
    changed();
  }

  // Moves the focus to what the user needs next.
  function open(draft, problem = '') {
    if (draft !== current() || location.hash !== draft.link) visit(draft.link);
    Object.assign(draft, { problem });
    drafts.draw();
    const isNaming = draft.hex === undefined && (draft.name === '' || hexOf(draft) === draft.folder);
    if (draft.theirs) byId('conflict').focus();
    else byId(!isTyped(draft) ? 'editor-next' : isNaming ? 'editor-name' : 'editor-text').focus();
  }

  function begin(draft) {
    drafts.add(draft);
    open(current());
    byId('editor-text').setSelectionRange(0, 0);
    byId('editor-text').scrollTop = 0;
    if (!isTyped(current())) drafts.review();
  }

  function merge() {
    const format = formatOf(current().theirs.value);
    drafts.rebase(current(), { text: mergeInto(current()).text, format, jsonStyle: format.jsonStyle });
    drafts.review();
  }

  function overwrite() {
    drafts.rebase(current());
    drafts.review();
  }

  function indent(isOn) {
    const { text, format, jsonStyle } = current();
    const newFormat = { ...format, jsonStyle: isOn ? jsonStyle : null };
    open(Object.assign(current(), { text: textOfValue(valueOfText(text, format), newFormat), format: newFormat }));
  }

  // The browser's own undo also changes a hidden field, whose draft is under review or has ended.
  function type(changes) {
    if (!current() || !byId('editor-text').checkVisibility()) return;
    const draft = Object.assign(current(), changes, { wasReviewed: false });
    draft.problem = access.mayWriteSome(hexOf(draft)) ? '' : NO_PERMISSION;
    review.leave();
    drafts.draw();
  }

  const next = () => (current().theirs ? showConflict() : drafts.review());
  const cancel = () => drafts.discard(current());

  byId('editor-text').addEventListener('input', ({ target }) => type({ text: target.value }));
  byId('editor-name').addEventListener('input', ({ target }) => current()?.hex === undefined && type({ name: target.value, base: ABSENT, theirs: null }));
  byId('data').addEventListener('beforeinput', (event) => event.target.checkVisibility() || event.preventDefault());
  byId('editor-name').addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || event.isComposing) return;
    event.preventDefault();
    byId('editor-text').focus();
  });
  byId('editor-indent').addEventListener('change', ({ target }) => indent(target.checked));
  const actions = { 'editor-next': next, 'editor-cancel': cancel, 'conflict-merge': merge, 'conflict-proceed': overwrite };
  Object.entries(actions).forEach(([id, action]) => byId(id).addEventListener('click', (event) => event.detail <= 1 && action()));
  byId('editor').addEventListener('keydown', (event) => {
    const isNext = event.key === 'Enter' && (event.ctrlKey || event.metaKey);
    if (event.key === 'Enter' && event.repeat && event.target !== byId('editor-text')) event.preventDefault();
    if (event.repeat || event.isComposing || (!isNext && event.key !== 'Escape')) return;
    event.preventDefault();
    if (isNext) next();
    else if (!hasTyping(current())) cancel();
  });

  return {
    draw,
    select: drafts.select,
    see: drafts.see,
    withdraw: drafts.withdraw,
    hasDraft: (link) => drafts.at(link) !== undefined,
    isEditing: (hex) => drafts.at(keyLink(hex))?.text !== undefined && drafts.at(keyLink(hex)).name === undefined,
    create: (folder) => begin({ link: folderLink(folder), folder, name: nameOfHex(folder), ...typedDraft(ABSENT) }),
    edit: (hex, base) => begin({ link: keyLink(hex), hex, ...typedDraft(base) }),
    remove: (hex, base) => begin({ link: keyLink(hex), hex, base, target: ABSENT }),
    restore: (hex, base, target) => begin({ link: keyLink(hex), hex, base, target }),
  };
}
