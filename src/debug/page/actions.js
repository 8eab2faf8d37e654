// The buttons and shortcuts that start a change. Without `phalanx dashboard -edit`, the page names that command instead.

import { byId, setText } from './dom.js';
import { isWholeText, obstacleOf } from './draft.js';
import { folderLink, foldersOf, keyArgument } from './names.js';
import { fetchBody, session, versionUrl } from './requests.js';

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

/** @param {ReturnType<import('./editor.js').createEditor>} editor */
export function createActions(editor) {
  let place = null;
  let version = null; // the selected key's, once it is loaded

  function draw() {
    const { canEdit } = session;
    document.body.classList.toggle('can-edit', canEdit === true);
    byId('edit-off').hidden = canEdit !== false;
    setText(byId('footer-mode'), canEdit ? 'Editing is on: the Data tab writes with your credentials.' : 'Read-only: nothing on this page changes the cluster.');
    byId('value-edit').hidden = version === null || obstacleOf(version) !== '';
    setText(byId('value-edit'), version?.deleted ? 'Create' : 'Edit');
    byId('value-delete').hidden = version === null || version.deleted;
  }

  // The list has only the beginning of a long value, and the review needs all of it.
  async function restore(revision, at) {
    const [{ hex }, base] = [place, version];
    const { version: old } = await fetchBody(versionUrl(hex, revision + 1));
    if (old?.revision !== revision) throw new Error('that version is no longer in the history');
    if (!isWholeText(old)) throw new Error(`the page cannot show all of it. To read it, run: phalanx get ${keyArgument(hex)} -rev ${at}`);
    if (place?.hex === hex && base !== null) editor.restore(hex, base, old, at);
  }

  byId('key-new').addEventListener('click', () => {
    const folder = foldersOf(place.hex).at(-1) ?? '';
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
    },
    see(newVersion) {
      version = newVersion;
      draw();
    },
  };
}
