// The buttons and shortcuts that start a change. Without `phalanx dashboard -edit`, the page names that command instead.

import { fetchWhole } from './comparison.js';
import { byId, setText } from './dom.js';
import { isWholeText, obstacleOf } from './draft.js';
import { foldersOf, keyArgument } from './names.js';
import { session } from './requests.js';
import { reveal } from './reveal.js';
import { listenForShortcuts } from './shortcuts.js';

const SHORTCUTS = { '/': 'search-text', n: 'key-new', e: 'value-edit' };

const folderOf = (place) => foldersOf(place.hex).at(-1) ?? '';

/**
 * @param {ReturnType<import('./editor.js').createEditor>} editor
 * @param {import('./access.js').Access} access
 * @param {() => Promise<void>} loadValue  loads the selected key again
 */
export function createActions(editor, access, loadValue) {
  const expectTyping = listenForShortcuts(SHORTCUTS);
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
    byId('edit-off').hidden = canEdit !== false || session.isOtherRelease;
    byId('edit-other-release').hidden = !session.isOtherRelease;
    setText(byId('footer-mode'), canEdit ? 'Editing is on: the Data tab writes with your credentials.' : 'Read-only: nothing on this page changes the cluster.');
    byId('value-edit').hidden = version === null || (!version.value_is_withheld && obstacleOf(version) !== '');
    setText(byId('value-edit'), version?.deleted ? 'Create' : 'Edit');
    byId('value-delete').hidden = version === null || version.deleted;
    if (place) drawPermission();
  }

  // The list has only the beginning of a long value, and the review needs all of it.
  async function restore(listed) {
    const [{ hex }, base] = [place, version];
    const old = listed.value_is_withheld ? listed : await fetchWhole(hex, listed);
    if (!old.value_is_withheld && !isWholeText(old)) throw new Error(`the page cannot show all of it. To read it, run: phalanx history ${keyArgument(hex)}`);
    if (place?.hex === hex && base !== null) editor.restore(hex, base, old);
  }

  // Editing a key shows it. Only then does the page know whether it can edit that value.
  async function edit() {
    const { hex } = place;
    reveal.showValue(hex);
    if (version.value_is_withheld && !version.deleted) {
      expectTyping();
      byId('crumbs').focus(); // where a space or Enter presses nothing
      await loadValue();
    }
    if (place.hex === hex && version !== null && obstacleOf(version) === '') editor.edit(hex, version);
  }

  byId('key-new').addEventListener('click', () => editor.create(folderOf(place)));
  byId('value-edit').addEventListener('click', edit);
  byId('value-delete').addEventListener('click', () => editor.remove(place.hex, version));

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
