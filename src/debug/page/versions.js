// The versions of one key, the newest first: when, by whom, and what changed.

import { readableText } from './changes.js';
import { fetchWhole, loadComparison } from './comparison.js';
import { byId, element, keep, setText } from './dom.js';
import { isBinary } from './draft.js';
import { bytes, iso } from './format.js';
import { clientOf, createMessage } from './locks.js';
import { keyArgument, percentEncoded } from './names.js';
import { fetchBody } from './requests.js';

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
  if (version.deleted) return older?.hidden ? [] : undoOf(version, hex);
  if (version.hidden) return [createHiddenNote('The value is')];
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
function createVersion({ version, older, hex }, restore) {
  const hasValue = !version.deleted && !version.hidden;
  const canRestore = hasValue && !isBinary(version);
  const head = element(
    'p',
    {},
    element('b', {}, `revision ${version.revision}`),
    element('span', { 'data-tone': version.deleted ? 'warn' : null }, actionOf(version)),
    element('time', {}, iso(version.at_ms) || 'time unknown'),
    element('span', {}, clientOf(version)),
    createMessage(version),
    hasValue ? element('span', { class: 'dim' }, bytes(version.value_bytes)) : null,
    ...(canRestore ? createRestoreButton(() => restore(version)) : []),
  );
  return element('li', {}, head, ...bodyOf(version, older, hex));
}

const urlOf = (hex, before = '') => `debug/data?view=versions&prefix=${percentEncoded(hex)}&before=${before}`;

// Calls restore() with a version of the list.
export function createVersions(restore) {
  let newest = null; // { hex, versions, more }
  let extended = null; // likewise, once the user has asked for older versions
  let isLoading = false;

  // An extended list takes new versions only if none is missing between them. Otherwise, it stays as the user reads it.
  function takeNewVersions() {
    const joint = newest.versions.findIndex(({ revision }) => revision === extended.versions[0].revision);
    if (joint >= 0) extended.versions = [...newest.versions.slice(0, joint), ...extended.versions];
    return joint >= 0;
  }

  // Returns the note.
  function draw() {
    const isCurrent = !extended || takeNewVersions();
    const { hex, versions, more } = extended ?? newest;
    // The last one is only compared with, until the next page is loaded.
    const rows = versions.map((version, i) => ({ version, older: versions[i + 1], hex })).slice(0, more ? -1 : undefined);
    const update = (item, row) => item.classList.toggle('is-current', row === rows[0] && isCurrent);
    keep(byId('versions-list'), rows, ({ version }) => `${hex} ${version.revision}`, (row) => createVersion(row, restore), update);
    byId('versions-older').hidden = !more;
    byId('versions-newest').hidden = isCurrent;
    return versions.length === 0 ? 'The history has no key of exactly this name.' : '';
  }

  async function loadOlder(list) {
    const { versions, more } = await fetchBody(urlOf(list.hex, list.versions.at(-1).revision));
    Object.assign(list, { versions: [...list.versions, ...versions], more });
  }

  async function extend() {
    if (isLoading) return;
    const list = extended ?? { ...newest };
    [extended, isLoading] = [list, true];
    const problem = await loadOlder(list).then(() => '', (error) => `Failed to load: ${error.message}.`);
    isLoading = false;
    if (list !== extended) return;
    draw();
    setText(byId('versions-note'), problem);
  }

  // Goes back to the first page.
  function fold() {
    extended = null;
  }

  byId('versions-older').addEventListener('click', extend);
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
  };
}
