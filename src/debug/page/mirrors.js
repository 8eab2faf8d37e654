// The hosts that mirror a folder, as `phalanx mirrors` lists them. cmd/phalanx/mirror/report.h defines their reports.

import { byId, setText } from './dom.js';
import { UNKNOWN, count, plural, revisionText } from './format.js';
import { folderEnds, folderLink, hexOfName, keyLink, nameOfHex, percentEncoded, visible } from './names.js';
import { createTable } from './table.js';

const REPORTS = hexOfName('.phalanx-mirrors/');

// The table lists failures first.
const BAD = { rank: 0, tone: 'bad', mark: '\u2715' };
const OPEN = { rank: 1, mark: '\u25cb' };
const GOOD = { rank: 2, tone: 'good', mark: '\u25cf' };

const STATES = new Map([
  ['pending', { ...OPEN, text: 'loading revision #' }],
  ['loaded', { ...GOOD, text: 'loaded revision #' }],
  ['rejected', { ...BAD, text: 'rejected revision #' }],
  ['reload_failed', { ...BAD, text: 'failed to reload revision #' }],
  ['failed', { ...BAD, text: 'failed to write revision #' }],
  ['duplicate', { ...BAD, text: 'duplicate name' }],
]);

const unknown = (output) => ({ state: { ...OPEN, text: 'unknown' }, output });

function parseOrNull(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function reportOf({ value, has_lease: hasLease }) {
  if (!hasLease) return unknown('the report has no lease, so no mirror keeps it; delete its key');
  const { state: name, revision, target_revision: target, output } = parseOrNull(value) ?? {};
  const state = STATES.get(name);
  if (!state || ![revision, target].every(Number.isInteger) || typeof output !== 'string') {
    return unknown('the key holds no report that this version understands');
  }
  return { state: { ...state, text: state.text.replace('#', revisionText(target)) }, revision, output };
}

function rowOf(item) {
  const hex = item.key_hex;
  const nameAt = folderEnds(hex).at(-1);
  return { hex, host: hex.slice(nameAt), prefix: hex.slice(REPORTS.length, nameAt), ...reportOf(item) };
}

const COLUMNS = [
  { name: 'host', head: 'host', cell: ({ hex, host }) => ({ text: nameOfHex(host), href: keyLink(hex) }) },
  { name: 'prefix', head: 'prefix', cell: ({ prefix }) => ({ text: nameOfHex(prefix), href: folderLink(prefix) }) },
  { name: 'revision', head: 'in place', isNumber: true, isKept: true, cell: ({ revision }) => (revision ? revisionText(revision) : UNKNOWN) },
  { name: 'state', head: 'state', cell: ({ state }) => state },
  { name: 'output', head: 'last output', cell: ({ output }) => visible(output, '\n\t') || UNKNOWN },
];

// A folder of reports shows the same table as the folder that they are about.
const scopeOf = ({ hex }) => (hex.startsWith(REPORTS) ? hex : REPORTS + hex);

const urlOf = (scope) => `debug/data?view=values&prefix=${percentEncoded(scope)}`;
const hasFailed = ({ state }) => state.rank === BAD.rank;

export function createMirrors() {
  const update = createTable(byId('mirrors-table'), COLUMNS, ({ hex }) => hex);
  return {
    ids: ['mirrors'],
    isAllowed: (place, readable) => readable.some((span) => span.is_prefix && scopeOf(place).startsWith(span.key_hex)),
    url: (place) => urlOf(scopeOf(place)),
    show({ items, more }) {
      const rows = items.map(rowOf).sort((a, b) => a.state.rank - b.state.rank);
      const failed = rows.filter(hasFailed).length;
      update(rows);
      if (rows.length === 0) return null;
      return `${plural(rows.length, 'host')}, ${count(failed)} failed.${more ? ' There are more: run phalanx mirrors.' : ''}`;
    },
  };
}

// ---- The overview

const ALERT_PAUSE_MS = 5000;

// The prefixes of the reports that the user may read. None includes another.
function scopesOf(readable) {
  const prefixes = [...new Set(readable.filter((span) => span.is_prefix).map((span) => span.key_hex))];
  if (prefixes.some((hex) => REPORTS.startsWith(hex))) return [REPORTS];
  return prefixes.filter((hex) => hex.startsWith(REPORTS) && !prefixes.some((other) => other !== hex && hex.startsWith(other)));
}

async function showAlert(fetchBody) {
  const { readable } = await fetchBody('debug/data?view=readable');
  const rows = [];
  for (const scope of scopesOf(readable)) rows.push(...(await fetchBody(urlOf(scope))).items.map(rowOf));
  const failed = rows.filter(hasFailed);
  byId('mirrors-alert').hidden = failed.length === 0;
  if (failed.length === 0) return;
  const [{ host, prefix, state }] = failed;
  setText(byId('mirrors-link'), `${count(failed.length)} of ${plural(rows.length, 'mirror')} failed. ${nameOfHex(host)}: ${state.text}`);
  byId('mirrors-link').href = folderLink(REPORTS + prefix);
}

// Returns a function that brings the overview's line about failed mirrors up to a revision of the store.
export function createMirrorsAlert(fetchBody) {
  let shownRevision = null;
  let isPaused = false;
  return async function update(revision) {
    if (isPaused || revision === shownRevision) return;
    isPaused = true;
    shownRevision = await showAlert(fetchBody).then(() => revision, () => null);
    setTimeout(() => { isPaused = false; }, ALERT_PAUSE_MS);
  };
}
