// The buttons and shortcuts that start a change. Without `phalanx dashboard -edit`, the page names that command instead.

import { fetchWhole } from './comparison.js';
import { byId, setText } from './dom.js';
import { isWholeText, obstacleOf } from './draft.js';
import { folderLink, foldersOf, keyArgument } from './names.js';
import { session } from './requests.js';

const SHORTCUTS = { '/': 'search-text', n: 'key-new', e: 'value-edit' };

function onShortcut(event) {
  const isTyping = event.target.matches('input:not([type=checkbox]), textarea, select');
  if (isTyping || event.ctrlKey || event.metaKey || event.altKey || !Object.hasOwn(SHORTCUTS, event.key)) return;
  const control = byId(SHORTCUTS[event.key]);
  if (control.offsetParent === null) return; // it is hidden
  event.preventDefault();
  if (control.matches('input')) control.focus();
  else control.click();
}

const folderOf = (place) => foldersOf(place.hex).at(-1) ?? '';

/**
 * @param {ReturnType<import('./editor.js').createEditor>} editor
 * @param {import('./access.js').Access} access
 */
export function createActions(editor, access) {
  let place = null;
  let version = null; // the selected key's, once it is loaded

  // The user learns of a missing permission before typing anything.
  function drawPermission() {
    const mayWrite = place.isKey ? access.mayWrite(place.hex) : access.mayWriteSome(place.hex);
    const where = place.isKey ? 'this key' : place.hex === '' ? 'any key' : 'this folder';
    byId('data').classList.toggle('may-write', mayWrite);
    byId('key-new').hidden = !access.mayWriteSome(folderOf(place));
    byId('edit-denied').hidden = mayWrite || !access.isKnown();
    setText(byId('edit-denied'), `Read-only: this user has no write permission for ${where}.`);
  }

  function draw() {
    const { canEdit } = session;
    document.body.classList.toggle('can-edit', canEdit === true);
    byId('edit-off').hidden = canEdit !== false;
    setText(byId('footer-mode'), canEdit ? 'Editing is on: the Data tab writes with your credentials.' : 'Read-only: nothing on this page changes the cluster.');
    byId('value-edit').hidden = version === null || obstacleOf(version) !== '';
    setText(byId('value-edit'), version?.deleted ? 'Create' : 'Edit');
    byId('value-delete').hidden = version === null || version.deleted;
    if (place) drawPermission();
  }

  // The list has only the beginning of a long value, and the review needs all of it.
  async function restore(listed) {
    const [{ hex }, base] = [place, version];
    const old = await fetchWhole(hex, listed);
    if (!isWholeText(old)) throw new Error(`the page cannot show all of it. To read it, run: phalanx history ${keyArgument(hex)}`);
    if (place?.hex === hex && base !== null) editor.restore(hex, base, old);
  }

  byId('key-new').addEventListener('click', () => {
    const folder = folderOf(place);
    location.hash = folderLink(folder);
    editor.create(folder);
  });
  byId('value-edit').addEventListener('click', () => editor.edit(place.hex, version));
  byId('value-delete').addEventListener('click', () => editor.remove(place.hex, version));
  document.addEventListener('keydown', onShortcut);

  return {
    draw,
    restore,
    select(newPlace) {
      [place, version] = [newPlace, null];
      draw();
    },
    see(newVersion) {
      version = newVersion;
      draw();
    },
  };
}
