// Creates, edits, deletes and restores a key. Every change goes through the same steps:
//
//   writing ──► reviewing ──► saving ──► done, with an offer to undo (outcome.js)
//      ▲            │            │
//      └────────────┴────────────┘ back, a refusal, or a conflict that the user has resolved
//
// A draft belongs to a place of the data tab, and lasts until it is saved or discarded. Its `base` is the version that
// the user saw, and the write succeeds only if the key still has that version. `theirs` is a newer one. A draft
// `isInDoubt` once the response to a write on that base was lost.

import { createComparison } from './comparison.js';
import { byId, setAttributes, setText } from './dom.js';
import { formatOf, isBinary, isWholeText, mergeOf, obstacleOf, textOfValue, valueOfText } from './draft.js';
import { isJson, jsonErrorOf, newlyRepeatedName } from './json.js';
import { folderLink, hexOfName, keyLink, nameOfHex, visible } from './names.js';
import { describeChange, describeFailure, describeRefusal } from './outcome.js';
import { ABSENT, fetchVersionAfter, modRevisionOf, sendChange } from './requests.js';

/** @typedef {import('./requests.js').Version} Version */

const KEY_BYTES_MAX = 480;
const VALUE_BYTES_MAX = 256 * 1024; // the most that the page shows in full

const NO_PERMISSION = 'This user may not write a key of this name.';

const isTyped = (draft) => draft.text !== undefined;
const isWriting = (draft) => isTyped(draft) && !draft.isReviewing;
const hexOf = (draft) => draft.hex ?? hexOfName(draft.name);
const isSameValue = (a, b) => a.deleted === b.deleted && a.value === b.value && isWholeText(a);

// The version that the draft would write. Encoding replaces half of a surrogate pair, as sending it would.
function targetOf(draft) {
  if (!isTyped(draft)) return draft.target;
  const encoded = new TextEncoder().encode(valueOfText(draft.text, draft.format));
  return { deleted: false, value: new TextDecoder('utf-8', { ignoreBOM: true }).decode(encoded), value_bytes: encoded.length };
}

const hasWork = (draft) => isTyped(draft) && draft.text !== draft.firstText;

// Why the draft cannot be saved, or ''.
function problemOf(draft, access) {
  const [hex, target] = [hexOf(draft), targetOf(draft)];
  if (hex === '' || (hex === draft.folder && target.value === '')) return 'Enter a name for the key.';
  if (hex.length > 2 * KEY_BYTES_MAX) return `A key has at most ${KEY_BYTES_MAX} bytes.`;
  if (!access.mayWrite(hex)) return NO_PERMISSION;
  if (isBinary(target)) return 'The text contains control characters. Use phalanx put for a binary value.';
  if (target.value_bytes > VALUE_BYTES_MAX) return 'The value is larger than 256 KiB. Use phalanx put or phalanx edit.';
  if (draft.format?.jsonStyle && !isJson(draft.text)) {
    return `This is not a JSON object or array: ${jsonErrorOf(draft.text) || 'it is a single value'}. Correct it, or turn off Indent JSON to save it as typed.`;
  }
  return isSameValue(draft.base, target) ? 'Nothing has changed.' : '';
}

function lockWarningOf({ target }) {
  if (!target?.deleted) return 'This key holds a lock or waits for one. Its owner may no longer recognize it after a change.';
  return 'This key holds a lock or waits for one. If you delete the holder\'s key, the next waiter gets the lock while the ' +
    'holder may still be working, and Undo cannot take it back.';
}

function warningOf(draft) {
  if (draft.base.is_lock) return lockWarningOf(draft);
  const name = nameOfHex(hexOf(draft));
  if (draft.hex === undefined && name.endsWith('/')) return 'The name ends with a slash. Folders need no key of their own.';
  if (draft.hex === undefined && name !== name.trim()) return 'The name begins or ends with a space.';
  const wasJson = isTyped(draft) && isJson(textOfValue(draft.base.value, formatOf(draft.base.value)));
  const error = wasJson && jsonErrorOf(draft.text);
  if (error) return `The value was valid JSON, and no longer is: ${error}.`;
  const repeated = isTyped(draft) && isJson(draft.text) && newlyRepeatedName(draft.text, [draft.base.value]);
  return repeated ? `An object has the name ${visible(repeated)} twice. Most programs read only the last one.` : '';
}

function verbOf(draft) {
  if (!isTyped(draft)) return draft.target.deleted ? 'Delete' : 'Restore';
  return draft.base.deleted ? 'Create' : 'Save';
}

function titleOf(draft) {
  if (!isTyped(draft)) return draft.target.deleted ? 'Delete this key' : `Restore revision ${draft.target.revision}`;
  if (draft.isReviewing) return `Review ${nameOfHex(hexOf(draft))}`;
  return draft.hex === undefined ? 'New key' : 'Edit';
}

function hintOf({ base, format, target }) {
  const hasLease = !base.deleted && /[^0]/.test(base.lease ?? '');
  return [
    format?.jsonStyle && 'The JSON is saved on one line, as before.',
    format?.isCrlf && 'Lines keep their CRLF endings.',
    hasLease && (target?.deleted ? 'The key has a lease, so it may belong to a running program.' : 'The key keeps its lease.'),
  ].filter(Boolean).join(' ');
}

// The draft's text with the other change in it, as mergeOf() returns it.
function mergeInto(draft) {
  const { base, theirs, text, format } = draft;
  if (!isTyped(draft) || base.deleted || theirs.deleted || obstacleOf(theirs)) return {};
  return mergeOf(textOfValue(base.value, format), text, textOfValue(theirs.value, formatOf(theirs.value)));
}

// Draws again only for other versions, so that a diff keeps its scroll position and the focus.
const drawnVersions = new WeakMap();
function drawDiff(node, hex, older, newer) {
  const [drawnOlder, drawnNewer] = drawnVersions.get(node) ?? [];
  if (drawnOlder === older && drawnNewer?.value === newer?.value && drawnNewer?.revision === newer?.revision) return;
  drawnVersions.set(node, [older, newer]);
  node.replaceChildren(...(newer ? [createComparison(hex, older, newer)] : []));
}

function drawConflict(draft) {
  const { base, theirs } = draft;
  byId('conflict').hidden = !theirs;
  if (!theirs) return;
  const lead = draft.hex === undefined ? 'This key already exists.' : 'This key has changed.';
  const { text, obstacle } = mergeInto(draft);
  const fate = draft.isInDoubt ? 'Your earlier attempt may have been applied.' : !isTyped(draft) && 'Nothing was written.';
  setText(byId('conflict-text'), [lead, describeChange(theirs), fate, isTyped(draft) && 'Your draft is kept below.'].filter(Boolean).join(' '));
  setText(byId('conflict-obstacle'), obstacle ? `The changes cannot be merged, because ${visible(obstacle)}.` : '');
  drawDiff(byId('conflict-diff'), hexOf(draft), base, theirs);
  byId('conflict-merge').hidden = text === undefined;
  byId('conflict-proceed').hidden = isTyped(draft) ? !isWholeText(theirs) : theirs.deleted && draft.target.deleted;
  setText(byId('conflict-proceed'), isTyped(draft) ? `${theirs.deleted ? 'Create it again' : 'Overwrite it'} with my draft\u2026` : 'Review again');
}

function drawDraft(draft) {
  const hasField = isWriting(draft);
  const isDecisive = draft.isReviewing && !draft.theirs;
  const warning = isDecisive ? warningOf(draft) : '';
  setText(byId('editor-title'), titleOf(draft));
  drawConflict(draft);
  byId('editor-name-label').hidden = !hasField || draft.hex !== undefined;
  byId('editor-text').hidden = !hasField;
  if (draft.hex === undefined && byId('editor-name').value !== draft.name) byId('editor-name').value = draft.name;
  if (hasField && byId('editor-text').value !== draft.text) byId('editor-text').value = draft.text;
  if (hasField) byId('editor-text').rows = Math.min(Math.max(draft.text.split('\n').length + 1, 6), 24);
  byId('editor-indent-label').hidden = !hasField || !draft.jsonStyle;
  byId('editor-indent').checked = Boolean(draft.format?.jsonStyle);
  byId('editor-message-label').hidden = !isDecisive;
  if (byId('editor-message').value !== (draft.message ?? '')) byId('editor-message').value = draft.message ?? '';
  drawDiff(byId('editor-diff'), hexOf(draft), draft.base, isDecisive ? targetOf(draft) : null);
  setText(byId('editor-problem'), draft.problem || warning);
  setText(byId('editor-hint'), hintOf(draft));
  const verb = draft.isSaving ? 'Saving\u2026' : `${verbOf(draft)}${warning ? ' anyway' : ''}`;
  // The button stays during a conflict, so that no other takes its place under the pointer.
  setText(byId('editor-next'), draft.theirs ? 'Show the conflict' : draft.isReviewing ? verb : 'Review changes');
  setAttributes(byId('editor-next'), { 'aria-disabled': draft.isSaving, 'data-is-danger': draft.target?.deleted && !draft.theirs });
  setAttributes(byId('editor-back'), { hidden: !isTyped(draft) || !draft.isReviewing, disabled: draft.isSaving });
  setText(byId('editor-cancel'), hasWork(draft) ? 'Discard draft' : 'Cancel');
  byId('editor-cancel').disabled = Boolean(draft.isSaving);
}

/**
 * @typedef {object} Change
 * @property {string} hex
 * @property {Version} before
 * @property {Version} after
 * @property {boolean} isOwn  false: the key was found with the draft's value, and its writer is unknown
 * @property {boolean} wasInSight  the user has not left the draft's place
 */

/**
 * @typedef {object} Discarded
 * @property {string} hex
 * @property {string} link  of the draft's place
 * @property {() => boolean} bringBack  false: the place has another draft by now
 */

/**
 * Calls changed() when a draft begins or ends, saved() after a write, and visit() to go to a draft's place.
 * @param {import('./access.js').Access} access
 * @param {{changed: () => void, saved: (change: Change) => void, discarded: (draft: Discarded) => void,
 *   visit: (link: string) => void}} handlers
 */
export function createEditor(access, { changed, saved, discarded, visit }) {
  const drafts = new Map(); // by the link of their place
  let link = null;
  const current = () => drafts.get(link);

  function draw() {
    byId('editor').hidden = !current();
    byId('data').classList.toggle('has-draft', Boolean(current()));
    if (current()) drawDraft(current());
    else ['editor-diff', 'conflict-diff'].forEach((id) => drawDiff(byId(id)));
  }

  // Changes the current draft, and moves the focus to what the user needs next.
  function step(changes) {
    const draft = Object.assign(current(), { problem: '' }, changes);
    draw();
    const isNaming = draft.hex === undefined && (draft.name === '' || hexOf(draft) === draft.folder);
    byId(draft.isReviewing ? 'editor-next' : isNaming ? 'editor-name' : 'editor-text').focus();
  }

  // Someone who is typing keeps the focus, so that their next keys press no button.
  function showConflict() {
    if (!document.activeElement.matches('#editor-text, #editor-name, #editor-message')) byId('conflict').focus({ preventScroll: true });
    byId('conflict').scrollIntoView({ block: 'nearest' });
  }

  function begin(draft) {
    if (!drafts.has(draft.link)) drafts.set(draft.link, draft);
    link = draft.link;
    changed();
    step({});
    byId('editor-text').setSelectionRange(0, 0);
    byId('editor-text').scrollTop = 0;
  }

  function end(draft) {
    drafts.delete(draft.link);
    draw();
    changed();
  }

  function finish(draft, after, isOwn) {
    end(draft);
    saved({ hex: hexOf(draft), before: draft.base, after, isOwn, wasInSight: draft.link === link });
  }

  // Takes note of the key's newest version. A write that was in doubt may turn out to be applied.
  function compare(draft, version) {
    if (modRevisionOf(version) === modRevisionOf(draft.base)) draft.theirs = null;
    else if (draft.wasSent && isSameValue(version, targetOf(draft))) finish(draft, version, false);
    else Object.assign(draft, { theirs: version, isReviewing: !isTyped(draft), problem: '' });
  }

  async function save(draft) {
    const [hex, target] = [hexOf(draft), targetOf(draft)];
    step({ isSaving: true, wasSent: true });
    try {
      const { isConflict, revision } = await sendChange({ hex, base: draft.base, target, message: draft.message });
      if (isConflict) {
        const body = await fetchVersionAfter(hex, revision);
        draft.problem = `${describeRefusal(draft.isInDoubt, 'the key has changed')} This node cannot show that change yet.`;
        if (body) compare(draft, body.version ?? ABSENT);
      } else {
        const { deleted, value, value_bytes: size } = target;
        finish(draft, { revision, deleted, value, value_bytes: size, message: draft.message, lease: draft.base.deleted ? target.lease : draft.base.lease, is_lock: !deleted && draft.base.is_lock }, true);
      }
    } catch (error) {
      draft.isInDoubt ||= error.isInDoubt;
      draft.problem = `${describeFailure({ isInDoubt: draft.isInDoubt, message: error.message })}${isTyped(draft) ? ' Your draft is kept.' : ''}`;
    }
    draft.isSaving = false;
    draw();
    if (draft === current() && draft.theirs) showConflict();
  }

  function review() {
    const problem = problemOf(current(), access);
    step({ problem, isReviewing: problem === '' || !isTyped(current()) });
  }

  function next() {
    const draft = current();
    if (draft.isSaving) return;
    if (draft.theirs) showConflict();
    else if (draft.isReviewing && problemOf(draft, access) === '') save(draft);
    else review();
  }

  // The place is loaded again, which finds a change that happened meanwhile.
  function bringBack(draft) {
    if (drafts.has(draft.link) && hasWork(drafts.get(draft.link))) return false;
    drafts.set(draft.link, draft);
    visit(draft.link);
    changed();
    step({ isReviewing: false });
    return true;
  }

  function cancel() {
    const draft = current();
    end(draft);
    byId('crumbs').focus();
    if (hasWork(draft)) discarded({ hex: hexOf(draft), link: draft.link, bringBack: () => bringBack(draft) });
  }

  function back() {
    const draft = current();
    if (draft.isSaving) return;
    if (isTyped(draft) && draft.isReviewing) step({ isReviewing: false });
    else if (!hasWork(draft)) cancel();
  }

  function merge() {
    const { theirs } = current();
    const format = formatOf(theirs.value);
    step({ text: mergeInto(current()).text, base: theirs, theirs: null, isInDoubt: false, format, jsonStyle: format.jsonStyle });
    review();
  }

  function overwrite() {
    step({ base: current().theirs, theirs: null, isInDoubt: false });
    review();
  }

  function indent(isOn) {
    const { text, format, jsonStyle } = current();
    const newFormat = { ...format, jsonStyle: isOn ? jsonStyle : null };
    step({ text: textOfValue(valueOfText(text, format), newFormat), format: newFormat });
  }

  // The browser's own undo also changes a hidden field, whose draft is under review or has ended.
  function type(changes) {
    if (!current() || !isWriting(current())) return;
    const draft = Object.assign(current(), changes);
    draft.problem = access.mayWriteSome(hexOf(draft)) ? '' : NO_PERMISSION;
    draw();
  }

  byId('editor-text').addEventListener('input', ({ target }) => type({ text: target.value }));
  byId('editor-name').addEventListener('input', ({ target }) => current()?.hex === undefined && type({ name: target.value, base: ABSENT, theirs: null }));
  byId('editor-message').addEventListener('input', ({ target }) => current() && Object.assign(current(), { message: target.value }));
  byId('editor').addEventListener('beforeinput', (event) => event.target.checkVisibility() || event.preventDefault());
  byId('editor-name').addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || event.isComposing) return;
    event.preventDefault();
    byId('editor-text').focus();
  });
  byId('editor-indent').addEventListener('change', ({ target }) => indent(target.checked));
  const actions = { 'editor-next': next, 'editor-back': back, 'editor-cancel': cancel, 'conflict-merge': merge, 'conflict-proceed': overwrite };
  Object.entries(actions).forEach(([id, action]) => byId(id).addEventListener('click', (event) => {
    if (event.detail <= 1) action(); // a double click must not skip the review
  }));
  byId('editor').addEventListener('keydown', (event) => {
    const isNext = event.key === 'Enter' && (event.ctrlKey || event.metaKey || event.target === byId('editor-message'));
    if (event.key === 'Enter' && event.repeat && event.target !== byId('editor-text')) event.preventDefault();
    if (event.repeat || event.isComposing || (!isNext && event.key !== 'Escape')) return;
    event.preventDefault();
    (isNext ? next : back)();
  });
  window.addEventListener('beforeunload', (event) => [...drafts.values()].some(hasWork) && event.preventDefault());

  function typedDraft(base) {
    const format = formatOf(base.value);
    const text = textOfValue(base.value, format);
    return { base, text, firstText: text, format, jsonStyle: format.jsonStyle };
  }

  return {
    hasDraft: (placeLink) => drafts.has(placeLink),
    // Drafts without any typing end when the user leaves their place.
    select(placeLink) {
      const left = current();
      if (left && placeLink !== link && !hasWork(left) && !left.isSaving) drafts.delete(link);
      link = placeLink;
      draw();
    },
    see(hex, version, revision) {
      const draft = drafts.get(keyLink(hex));
      const isKnown = draft?.theirs?.revision === version.revision;
      if (!draft || draft.isSaving || isKnown || revision < (draft.theirs ?? draft.base).revision) return;
      if (!draft.theirs && modRevisionOf(version) === modRevisionOf(draft.base)) return;
      compare(draft, version);
      draw();
      if (draft === current() && draft.theirs) showConflict();
    },
    // Ends the review of a restore, if that version can no longer be restored.
    withdraw(hex, revisions) {
      const draft = drafts.get(keyLink(hex));
      if (draft && !draft.isSaving && !draft.isInDoubt && revisions.includes(draft.target?.revision)) end(draft);
    },
    create: (folder) => begin({ link: folderLink(folder), folder, name: nameOfHex(folder), ...typedDraft(ABSENT) }),
    edit: (hex, base) => begin({ link: keyLink(hex), hex, ...typedDraft(base) }),
    remove: (hex, base) => begin({ link: keyLink(hex), hex, base, target: ABSENT, isReviewing: true }),
    restore: (hex, base, target) => begin({ link: keyLink(hex), hex, base, target, isReviewing: true }),
  };
}
