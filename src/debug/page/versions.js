// The versions of one key, the newest first: when, by whom, and what changed.

import { diffOf } from './diff.js';
import { byId, element, keep, setAttributes } from './dom.js';
import { bytes, iso } from './format.js';
import { clientOf } from './locks.js';
import { keyLink, nameOfHex, percentEncoded, visible } from './names.js';

// Characters of unchanged text that stay on each side of a change.
const CONTEXT = 120;

const DELETIONS = { 'lease-expired': 'deleted: lease expired', 'lease-revoked': 'deleted: lease revoked' };

const readable = (text) => visible(text, '\n\t');

function partOf({ kind, text }) {
  if (kind !== 'same') return element(kind, {}, readable(text));
  return readable(text.length > 3 * CONTEXT ? `${text.slice(0, CONTEXT)} [\u2026] ${text.slice(-CONTEXT)}` : text);
}

// A key that a shell might misread is written in hexadecimal.
function undoOf({ revision, cause }, hex) {
  if (DELETIONS[cause]) return [];
  const name = nameOfHex(hex);
  const key = /^[\w/][\w/.:@-]*$/.test(name) ? name : `-hex ${hex}`;
  return [element('pre', {}, `phalanx undo ${key} -revisions ${revision}`)];
}

// The value, or how it differs from the version before.
function bodyOf(version, older, hex) {
  if (version.deleted) return undoOf(version, hex);
  if (!older || older.deleted) return [element('pre', {}, readable(version.value))];
  const whole = element('details', {}, element('summary', { class: 'dim' }, 'Value'), element('pre', {}, readable(version.value)));
  const parts = diffOf(older.value, version.value);
  if (parts.some(({ kind }) => kind !== 'same')) return [element('pre', {}, ...parts.map(partOf)), whole];
  return [element('p', { class: 'dim' }, version.value_is_cut ? 'No change in the part that is shown.' : 'Same value.'), whole];
}

function actionOf({ deleted, cause, version }) {
  if (deleted) return DELETIONS[cause] ?? 'deleted';
  return version === 1 ? 'created' : 'updated';
}

// The time is in UTC, as `phalanx get -time` takes it.
function createVersion({ version, older, hex }) {
  const size = `${bytes(version.value_bytes)}${version.value_is_cut ? ', only the first 16 kB are shown' : ''}`;
  const head = element(
    'p',
    {},
    element('b', {}, `revision ${version.revision}`),
    element('span', { 'data-tone': version.deleted ? 'warn' : null }, actionOf(version)),
    element('time', {}, iso(version.at_ms) || 'time unknown'),
    element('span', {}, clientOf(version)),
    version.deleted ? null : element('span', { class: 'dim' }, size),
  );
  return element('li', {}, head, ...bodyOf(version, older, hex));
}

export function createVersions() {
  return {
    ids: ['versions'],
    url: ({ hex, before }) => `debug/data?view=versions&prefix=${percentEncoded(hex)}&before=${encodeURIComponent(before)}`,
    show({ versions, more }, { hex }) {
      // The last one is only compared with. The next page begins with it.
      const rows = versions.map((version, i) => ({ version, older: versions[i + 1], hex })).slice(0, more ? -1 : undefined);
      keep(byId('versions-list'), rows, ({ version }) => `${hex} ${version.revision}`, createVersion, () => {});
      setAttributes(byId('versions-older'), { hidden: !more, href: more && `${keyLink(hex)}&before=${rows.at(-1).version.revision}` });
      return versions.length === 0 ? 'This key does not exist, and no versions of it are retained.' : '';
    },
  };
}
