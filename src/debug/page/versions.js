// The versions of one key, the newest first: when, by whom, and what changed.

import { createChanges, readableText } from './changes.js';
import { byId, element, keep, setAttributes, setText } from './dom.js';
import { isBinary } from './draft.js';
import { bytes, iso } from './format.js';
import { clientOf } from './locks.js';
import { keyArgument, keyLink, percentEncoded } from './names.js';

const DELETIONS = { 'lease-expired': 'deleted: lease expired', 'lease-revoked': 'deleted: lease revoked' };

function undoOf({ revision, cause }, hex) {
  return DELETIONS[cause] ? [] : [element('pre', {}, `phalanx undo ${keyArgument(hex)} -revisions ${revision}`)];
}

// How the value differs from the version before, and the value itself on request.
function bodyOf(version, older, hex) {
  if (version.deleted) return undoOf(version, hex);
  const whole = element('details', {}, element('summary', { class: 'dim' }, 'Value'), element('pre', {}, readableText(version.value)));
  if (!older || older.deleted) return [whole];
  if (older.value !== version.value) return [createChanges(older.value, version.value), whole];
  return [element('p', { class: 'dim' }, version.value_is_cut ? 'No change in the part that is shown.' : 'Same value.'), whole];
}

function actionOf({ deleted, cause, version }) {
  if (deleted) return DELETIONS[cause] ?? 'deleted';
  return version === 1 ? 'created' : 'updated';
}

function createRestoreButton(restore) {
  const problem = element('span', { 'data-tone': 'bad', role: 'alert' });
  const button = element('button', { type: 'button', class: 'for-editing' }, 'Restore\u2026');
  button.addEventListener('click', () => restore().catch((error) => setText(problem, `Not restored: ${error.message}`)));
  return [button, problem];
}

// The time is in UTC, as `phalanx get -time` takes it.
function createVersion({ version, older, hex, at }, restore) {
  const size = `${bytes(version.value_bytes)}${version.value_is_cut ? ', only the first 16 kB are shown' : ''}`;
  const canRestore = at !== null && !version.deleted && !isBinary(version);
  const head = element(
    'p',
    {},
    element('b', {}, `revision ${version.revision}`),
    element('span', { 'data-tone': version.deleted ? 'warn' : null }, actionOf(version)),
    element('time', {}, iso(version.at_ms) || 'time unknown'),
    element('span', {}, clientOf(version)),
    version.deleted ? null : element('span', { class: 'dim' }, size),
    ...(canRestore ? createRestoreButton(() => restore(version.revision, at)) : []),
  );
  return element('li', {}, head, ...bodyOf(version, older, hex));
}

// Calls restore() with a version's revision, and the last revision at which the key had that version. A compaction may
// have removed the first, and still keep the version.
export function createVersions(restore) {
  return {
    ids: ['versions'],
    url: ({ hex, before }) => `debug/data?view=versions&prefix=${percentEncoded(hex)}&before=${encodeURIComponent(before)}`,
    show({ versions, more }, { hex, before }) {
      const lastRevisionOf = (i) => (i > 0 ? versions[i - 1].revision - 1 : before ? before - 1 : null);
      // The last one is only compared with. The next page begins with it.
      const rows = versions.map((version, i) => ({ version, older: versions[i + 1], hex, at: lastRevisionOf(i) })).slice(0, more ? -1 : undefined);
      keep(byId('versions-list'), rows, ({ version, at }) => `${hex} ${version.revision} ${at}`, (row) => createVersion(row, restore), () => {});
      setAttributes(byId('versions-older'), { hidden: !more, href: more && `${keyLink(hex)}&before=${rows.at(-1).version.revision}` });
      setAttributes(byId('versions-newest'), { hidden: !before, href: keyLink(hex) });
      return versions.length === 0 ? 'No versions of this key are retained.' : '';
    },
  };
}
