// The versions of one key, the newest first: when, by whom, and what changed.

import { readableText } from './changes.js';
import { fetchWhole, loadComparison } from './comparison.js';
import { byId, element, keep, setText } from './dom.js';
import { isBinary } from './draft.js';
import { bytes, iso } from './format.js';
import { clientOf, createMessage } from './locks.js';
import { keyArgument } from './names.js';
import { fetchBody, viewUrl } from './requests.js';
import { reveal } from './reveal.js';

const DELETIONS = { 'lease-expired': 'deleted: lease expired', 'lease-revoked': 'deleted: lease revoked' };

function undoOf({ revision, cause }, hex) {
  return DELETIONS[cause] ? [] : [element('pre', {}, `phalanx undo ${keyArgument(hex)} -revisions ${revision}`)];
}

/** @type {(version: {cause: string}) => string} */
export const deletionOf = ({ cause }) => DELETIONS[cause] ?? 'deleted';

/** @type {(subject: string) => HTMLElement} */
export const createHiddenNote = (subject) => element('p', { class: 'dim' }, `${subject} hidden from this user.`);

function createDetails(version, hex) {
  const text = element('pre');
  const details = element('details', {}, element('summary', { class: 'dim' }, 'Value'), text);
  const show = ({ value, value_is_cut: isCut }) => setText(text, `${readableText(value)}${isCut ? '\n[\u2026] The rest is not shown.' : ''}`);
  show(version);
  details.addEventListener('toggle', () => fetchWhole(hex, version).catch(() => version).then(show));
  return details;
}

// How the value differs from the version before, and the value itself on request.
function bodyOf(version, older, hex) {
  if (version.deleted) return older?.hidden || older?.has_lease_ended ? [] : undoOf(version, hex);
  if (version.hidden) return [createHiddenNote('The value is')];
  if (version.value_is_withheld) return [];
  return [...(older && !older.deleted && !older.hidden ? [loadComparison(hex, older, version)] : []), createDetails(version, hex)];
}

function actionOf(version) {
  if (version.deleted) return deletionOf(version);
  return version.version === 1 ? 'created' : 'updated';
}

function createRestoreButton(restore) {
  const problem = element('span', { 'data-tone': 'bad', role: 'alert' });
  const button = element('button', { type: 'button', class: 'for-editing for-writing' }, 'Restore\u2026');
  button.addEventListener('click', () => restore().catch((error) => setText(problem, `Not restored: ${error.message}`)));
  return [button, problem];
}

// The time is in UTC, as `phalanx get -time` takes it.
function createVersion({ version, older, newer, hex, lacksLease }, restore) {
  const hasValue = !version.deleted && !version.hidden;
  const canRestore = hasValue && !isBinary(version) && !lacksLease;
  const head = element(
    'p',
    {},
    element('b', {}, `revision ${version.revision}`),
    element('span', { 'data-tone': version.deleted ? 'warn' : null }, actionOf(version)),
    element('time', {}, iso(version.at_ms) || 'time unknown'),
    element('span', {}, clientOf(version)),
    createMessage(version),
    hasValue ? element('span', { class: 'dim' }, bytes(version.value_bytes)) : null,
    lacksLease ? element('span', { class: 'dim' }, 'its lease has ended') : null,
    ...(canRestore ? createRestoreButton(() => restore({ ...version, last_revision: newer ? newer.revision - 1 : version.revision })) : []),
  );
  return element('li', {}, head, ...bodyOf(version, older, hex));
}

const urlOf = (hex, before = '') => `${viewUrl('versions', hex, reveal.showsHistory(hex))}&before=${before}`;

// A row is drawn again if any of this changes.
const stateOfRow = ({ hex, version, older, lacksLease }) => [hex, version.value_is_withheld, version.hidden, older?.hidden, older?.has_lease_ended, lacksLease, version.revision].join(' ');

// A key's first version has the number 1.
function noteOnVersions({ versions, more }) {
  if (versions.length === 0) return 'The history has no key of exactly this name.';
  return more || versions.at(-1).version === 1 ? '' : 'Older versions were compacted.';
}

// Calls restore() with a version of the list, and withdraw() with the key and the revisions that cannot be restored.
export function createVersions(restore, withdraw) {
  let newest = null; // { hex, versions, more }
  let extended = null; // likewise, once the user has asked for older versions
  let isLoading = false;

  // An extended list takes new versions only if none is missing between them. Otherwise, it stays as the user reads it.
  function takeNewVersions() {
    const joint = newest.versions.findIndex(({ revision }) => revision === extended.versions[0]?.revision);
    if (joint >= 0) extended.versions = [...newest.versions, ...extended.versions.slice(newest.versions.length - joint)];
    return joint >= 0;
  }

  // Returns the note.
  function draw() {
    const isCurrent = !extended || takeNewVersions();
    const { hex, versions, more } = extended ?? newest;
    // A deleted key is restored with its old lease, and an existing one keeps its own.
    const rowOf = (version, i) => ({ version, older: versions[i + 1], newer: versions[i - 1], hex, lacksLease: version.has_lease_ended && newest.versions[0]?.deleted });
    // The last one is only compared with, until the next page is loaded.
    const rows = versions.map(rowOf).slice(0, more ? -1 : undefined);
    const update = (item, row) => item.classList.toggle('is-current', row === rows[0] && isCurrent);
    keep(byId('versions-list'), rows, stateOfRow, (row) => createVersion(row, restore), update);
    withdraw(hex, rows.filter((row) => row.version.hidden || row.lacksLease).map(({ version }) => version.revision));
    byId('versions-older').hidden = !more;
    byId('versions-newest').hidden = isCurrent;
    return noteOnVersions({ versions, more });
  }

  async function loadOlder(list) {
    const { versions, more } = await fetchBody(urlOf(list.hex, list.versions.at(-1).revision));
    Object.assign(list, { versions: [...list.versions, ...versions], more });
  }

  async function extend(load) {
    if (isLoading) return;
    const list = extended ?? { ...newest };
    [extended, isLoading] = [list, true];
    const problem = await load(list).then(() => '', (error) => `Failed to load: ${error.message}.`);
    isLoading = false;
    if (list !== extended) return;
    const note = draw();
    setText(byId('versions-note'), problem || note);
  }

  // The older pages may be hidden or compacted by now. After a failure, the list has only what was loaded again.
  async function loadAgain(list) {
    const fresh = { ...newest };
    try {
      while (fresh.more && fresh.versions.length < list.versions.length) await loadOlder(fresh);
    } finally {
      Object.assign(list, fresh);
    }
  }

  // Goes back to the first page.
  function fold() {
    extended = null;
    byId('versions-list').replaceChildren();
  }

  byId('versions-older').addEventListener('click', () => extend(loadOlder));
  byId('versions-newest').addEventListener('click', () => {
    fold();
    setText(byId('versions-note'), draw());
  });

  return {
    ids: ['versions'],
    url: ({ hex }) => urlOf(hex),
    show({ versions, more }, { hex }) {
      newest = { hex, versions, more };
      return draw();
    },
    fold,
    refresh: () => extended && extend(loadAgain),
  };
}
