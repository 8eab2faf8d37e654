// A folder's recent changes, as `phalanx log` lists them: the newest revision first, and each change with its diff.

import { loadComparison } from './comparison.js';
import { byId, element, keep, setAttributes } from './dom.js';
import { iso } from './format.js';
import { clientOf } from './locks.js';
import { folderLink, keyCell, percentEncoded } from './names.js';
import { ABSENT } from './requests.js';
import { createHiddenNote, deletionOf } from './versions.js';

/**
 * One key's change, under a line that names it.
 * @type {(change: {key_hex: string, key_is_cut?: boolean}, action: string, diff: HTMLElement) => HTMLElement}
 */
export function createKeyChange(change, action, diff) {
  const { text, href } = keyCell(change);
  const name = element('p', {}, element('a', { href }, text), element('span', { class: 'dim' }, action));
  return element('div', { class: 'change' }, name, diff);
}

// The old value was in force until the revision before.
function createChange(change) {
  const older = change.old ? { ...change.old, revision: change.revision - 1 } : ABSENT;
  const newer = change.new ? { ...change.new, revision: change.revision } : ABSENT;
  const action = change.new ? (change.old ? 'updated' : 'created') : deletionOf(change);
  if (change.hidden) return createKeyChange(change, action, createHiddenNote('The values are'));
  const diff = change.key_is_cut ? element('p', { class: 'dim' }, 'The key is too long for this page.') : loadComparison(change.key_hex, older, newer);
  return createKeyChange(change, action, diff);
}

function createButton(text, act) {
  const button = element('button', { type: 'button', class: 'for-editing for-writing' }, text);
  button.addEventListener('click', act);
  return button;
}

function createRevision(changes, rollBack) {
  const [first] = changes;
  const head = element(
    'p',
    {},
    element('b', {}, `revision ${first.revision}`),
    element('time', {}, iso(first.at_ms) || 'time unknown'),
    element('span', {}, clientOf(first)),
    createButton('Roll back to here\u2026', () => rollBack(first.revision)),
    createButton('Roll back to before this\u2026', () => rollBack(first.revision - 1)),
  );
  return element('li', {}, head, ...changes.map(createChange));
}

function groupedByRevision(changes) {
  const groups = [];
  for (const change of changes) {
    if (groups.at(-1)?.[0].revision === change.revision) groups.at(-1).push(change);
    else groups.push([change]);
  }
  return groups;
}

function noteOn({ changes, more, compacted_revision: compacted }) {
  if (more) return changes.length === 0 ? 'None among the newest changes of the store.' : '';
  if (compacted > 0) return `The changes up to revision ${compacted} are compacted.`;
  return changes.length === 0 ? 'None.' : '';
}

/**
 * A panel of the data tab. Calls rollBack() with a folder, and the revision whose state it should get.
 * @param {(hex: string, revision: number) => void} rollBack
 */
export function createRevisions(rollBack) {
  return {
    ids: ['revisions'],
    url: ({ hex, start }) => `debug/data?view=changes&prefix=${percentEncoded(hex)}&start=${percentEncoded(start)}`,
    show(body, { hex, start }) {
      const groups = groupedByRevision(body.changes);
      const isFolder = hex.endsWith('2f'); // the whole store is none
      keep(
        byId('revisions-list'),
        groups,
        ([first, ...others]) => `${hex} ${first.revision} ${first.key_hex} ${others.length}`,
        (changes) => createRevision(changes, (revision) => rollBack(hex, revision)),
        (item, changes) => {
          const [toHere, toBefore] = item.firstChild.querySelectorAll('button');
          // The newest revision is the folder's present.
          toHere.hidden = !isFolder || (changes === groups[0] && !start);
          // After a push of many keys, the revision before it is many pages away.
          toBefore.hidden = !isFolder || changes !== groups.at(-1) || !body.more;
        },
      );
      const older = `${folderLink(hex)}${hex ? '&' : '?'}start=${body.next_hex}`;
      setAttributes(byId('revisions-older'), { hidden: !body.more, href: body.more && older });
      setAttributes(byId('revisions-newest'), { hidden: !start, href: folderLink(hex) });
      return noteOn(body);
    },
  };
}
