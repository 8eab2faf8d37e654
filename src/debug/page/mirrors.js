// The hosts that mirror a folder, as `phalanx mirrors` lists them. cmd/phalanx/shared/mirrors/report.h defines their reports.
// The node adds each report's `lag`, by the code that the CLI uses (src/mirrors).

import { reportScopesOf } from './access.js';
import { byId, setAttributes, setText } from './dom.js';
import { UNKNOWN, count, duration, plural, revisionText } from './format.js';
import { REPORTS, folderEnds, folderLink, foldersOf, keyLink, nameOfHex, percentEncoded, visible } from './names.js';
import { fetchBody, session } from './requests.js';
import { reveal } from './reveal.js';
import { createTable } from './table.js';

const TURNS = '/.phalanx-mirror-turns/'; // its keys are no reports

// More rows would push the other panels off the screen, so the note below the table sums up the rest.
const FOLDED_ROWS_MAX = 3;

// The table lists failures first.
const BAD = { rank: 0, tone: 'bad', mark: '\u2715' };
const BEHIND = { rank: 1, tone: 'warn', mark: '!' };
const OPEN = { rank: 2, mark: '\u25cb' };
const GOOD = { rank: 3, tone: 'good', mark: '\u25cf' };

const STATES = new Map([
  ['pending', { ...OPEN, text: 'loading revision #' }],
  ['loaded', { ...GOOD, text: 'loaded revision #' }],
  ['rejected', { ...BAD, text: 'rejected revision #' }],
  ['reload_failed', { ...BAD, text: 'failed to reload revision #' }],
  ['failed', { ...BAD, text: 'failed to write revision #' }],
  ['duplicate', { ...BAD, text: 'duplicate name' }],
]);

// What has stopped a rollout, for the host that it happened to, and for the others. Any other cause is a rejection.
const CAUSES = new Map([
  ['timed_out', { text: 'timed out with revision #', reason: 'has timed out with it' }],
  ['vanished', { text: 'vanished in its turn with revision #', reason: 'has vanished in its turn' }],
  ['crashed', { text: 'crashed with revision #', reason: 'has crashed with it' }],
]);

// A host that does not know the causes copies them with the name, as in web-1/vanished.
function untriedText(rejecter, cause) {
  const [host, copiedCause] = rejecter.split('/');
  return `not tried, because ${visible(host)} ${CAUSES.get(copiedCause ?? cause)?.reason ?? 'has rejected it'}`;
}

const unknown = (remark) => ({ state: { ...OPEN, text: 'unknown' }, remark });

function parseOrNull(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

// Only a mirror that has loaded a revision, or is loading one, has a `lag`, and only if the user may read its folder.
function judged(state, words, lag) {
  if (['recent', 'overdue'].includes(lag)) {
    const advice = 'the folder has changed since; check that the mirror runs, and may read the folder and write its report';
    return { state: { ...BEHIND, text: `behind: ${state.text}` }, remark: advice };
  }
  const isUnchecked = state.rank === GOOD.rank && !lag;
  return { state: isUnchecked ? { ...state, tone: null, mark: OPEN.mark, title: 'not compared with the folder' } : state, ...words };
}

function reportOf({ value, has_lease: hasLease, lag }) {
  if (!hasLease) return unknown('the report has no lease, so no mirror keeps it; delete its key');
  const { state: name, revision, target_revision: target, keys, verdict_at_ms: atMs, rejected_by: rejecter, cause, group, output } = parseOrNull(value) ?? {};
  const state = STATES.get(name);
  if (!state || ![revision, target, keys].every(Number.isInteger) || typeof output !== 'string') {
    return unknown('the key holds no report that this version understands');
  }
  const isUntried = name === 'rejected' && typeof rejecter === 'string';
  const ownText = (name === 'rejected' && CAUSES.get(cause)?.text) || state.text;
  const text = isUntried ? untriedText(rejecter, cause) : ownText.replace('#', revisionText(target));
  const words = ['pending', 'duplicate'].includes(name) ? { remark: output } : { output }; // only the output of a command may quote a value
  return { ...judged({ ...state, text }, words, lag), lag, isUntried, takesTurns: Boolean(group), keys, revision, atMs: Number.isInteger(atMs) ? atMs : null };
}

function rowOf(item) {
  const hex = item.key_hex;
  const nameAt = folderEnds(hex).at(-1);
  return { hex, host: hex.slice(nameAt), prefix: hex.slice(REPORTS.length, nameAt), ...reportOf(item) };
}

const rowsOf = ({ items }) => items.filter(({ key }) => !key.includes(TURNS)).map(rowOf);

// The host that has rejected a change has the reason, so it comes before those that have not tried it.
const worstFirst = (a, b) => a.state.rank - b.state.rank || Boolean(a.isUntried) - Boolean(b.isUntried);

const COLUMNS = [
  { name: 'host', head: 'host', cell: ({ hex, host }) => ({ text: nameOfHex(host), href: keyLink(hex) }) },
  { name: 'prefix', head: 'prefix', cell: ({ prefix }) => ({ text: nameOfHex(prefix), href: folderLink(prefix) }) },
  { name: 'revision', head: 'in place', isNumber: true, isKept: true, cell: ({ revision }) => (revision ? revisionText(revision) : UNKNOWN) },
  { name: 'state', head: 'state', cell: ({ state }) => state },
  { name: 'age', head: 'age', title: 'of the verdict', isNumber: true, cell: ({ ageMs }) => duration(ageMs) },
  { name: 'output', head: 'last output', cell: ({ output, remark }) => visible(output ?? remark, '\n\t') || UNKNOWN },
];

const hasFailed = ({ state, isUntried }) => state.rank === BAD.rank && !isUntried;
const hasNotTried = ({ isUntried }) => isUntried;
const isMarkedBehind = ({ state }) => state.rank === BEHIND.rank;
const hasLoaded = ({ state }) => state.rank === GOOD.rank;

// Its grace period ends without any change in the store.
const isInGrace = ({ lag }) => ['busy', 'recent'].includes(lag);

// ---- The hosts of a place

const urlOf = (scope) => `debug/data?view=mirrors&prefix=${percentEncoded(scope)}`;

// The folders above a place whose hosts get its keys too. The hosts of `run KEY` report on the folder KEY/.
function outerFoldersOf({ hex, isKey }) {
  if (hex.startsWith(REPORTS)) return [];
  return isKey ? foldersOf(`${hex}2f`) : foldersOf(hex).filter((folder) => folder !== hex);
}

// The readable reports of a folder and its subfolders. A folder of reports shows the same as the one that they are about.
function innerScopesOf({ hex, isKey }) {
  if (isKey) return [];
  const own = hex.startsWith(REPORTS) ? hex : REPORTS + hex;
  return mayRead(own) ? [own] : session.reportScopes.filter((scope) => scope.startsWith(own));
}

const mayRead = (scope) => session.reportScopes.some((readable) => scope.startsWith(readable));

// The node compares a host of `run KEY` with the empty folder KEY/, so its `lag` says nothing about the key.
async function fetchOuterHosts(folder, isOfKey) {
  const { items, more } = await fetchBody(urlOf(REPORTS + folder));
  const rows = rowsOf({ items: isOfKey ? items.map((item) => ({ ...item, lag: null })) : items });
  return { rows: rows.filter(({ prefix, keys }) => prefix === folder && (!isOfKey || keys === 0)), more };
}

// Reports are compared with their folders, which needs scans. So a listing first finds the outer folders that have any.
async function fetchHosts(place) {
  const pages = [];
  for (const folder of outerFoldersOf(place).filter((hex) => mayRead(REPORTS + hex))) {
    const { entries, more } = await fetchBody(`debug/data?view=tree&prefix=${percentEncoded(REPORTS + folder)}`);
    if (entries.length === 0) break;
    if (!more && entries.every((entry) => entry.is_folder)) continue;
    pages.push(await fetchOuterHosts(folder, !place.hex.startsWith(folder)));
  }
  for (const scope of innerScopesOf(place)) {
    const body = await fetchBody(urlOf(scope));
    pages.push({ rows: rowsOf(body), more: body.more });
  }
  return { rows: pages.flatMap(({ rows }) => rows), more: pages.some(({ more }) => more) };
}

const isInSubfolder = (place, { prefix }) => foldersOf(place.hex).some((folder) => folder !== prefix && folder.startsWith(prefix));

// ---- The table

// A stale report loses the mark that says that all is well.
function asShown(row, { nowMs, isStale }, isWithheld) {
  const state = isStale ? { ...row.state, text: `stale: ${row.state.text}` } : row.state;
  return {
    ...row,
    state: isStale && hasLoaded(row) ? { ...state, tone: null, mark: OPEN.mark } : state,
    output: isWithheld && row.output ? 'not shown' : row.output,
    ageMs: row.atMs ? Math.max(0, nowMs - row.atMs) : null,
  };
}

function rangeText(numbers, format) {
  const [least, most] = [Math.min(...numbers), Math.max(...numbers)].map(format);
  return least === most ? least : `${least} to ${most}`;
}

function loadedText(hosts) {
  const ages = hosts.map(({ ageMs }) => ageMs);
  const when = ages.includes(null) ? '' : ` (${rangeText(ages, duration)} ago)`;
  return `${count(hosts.length)} loaded revision ${rangeText(hosts.map(({ revision }) => revision), revisionText)}${when}`;
}

// As in the CLI, a host with several mirrors counts once, by its worst state. The rows are sorted by rank.
function summaryOf(rows) {
  const hosts = [...new Map([...rows].reverse().map((row) => [row.host, row])).values()];
  const [failed, untried, behind, loaded] = [hasFailed, hasNotTried, isMarkedBehind, hasLoaded].map((test) => hosts.filter(test));
  const openCount = hosts.length - failed.length - untried.length - behind.length - loaded.length;
  const parts = [plural(hosts.length, 'host'), `${count(failed.length)} failed`];
  if (untried.length > 0) parts.push(`${count(untried.length)} did not try the change`);
  if (behind.length > 0) parts.push(`${count(behind.length)} behind`);
  if (openCount > 0) parts.push(`${count(openCount)} without a verdict`);
  if (loaded.length > 0) parts.push(loadedText(loaded));
  return `${parts.join(', ')}.`;
}

// present() returns { nowMs, isStale }. Call redraw() when that changes.
export function createMirrors(present) {
  const update = createTable(byId('mirrors-table'), COLUMNS, ({ hex }) => hex);
  const toggle = byId('mirrors-toggle');
  let reports = [];
  let remark = '';
  let isExpanded = false;
  let isOutputShown = false;

  // Returns the note.
  function draw() {
    const now = present();
    const isWithheld = !isOutputShown && !reveal.showsAll();
    const rows = reports.map((row) => asShown(row, now, isWithheld)).sort(worstFirst);
    const isShort = rows.length <= FOLDED_ROWS_MAX;
    update(isShort || isExpanded ? rows : rows.filter((row) => !hasLoaded(row)).slice(0, FOLDED_ROWS_MAX));
    byId('mirrors-show').hidden = !isWithheld || !rows.some(({ output }) => output);
    toggle.hidden = isShort;
    setText(toggle, isExpanded ? 'Show fewer' : `Show all ${count(rows.length)} mirrors`);
    setAttributes(toggle, { 'aria-expanded': String(isExpanded) });
    if (rows.length === 0) return null;
    return `${now.isStale ? 'Stale: ' : ''}${summaryOf(rows)}${remark}`;
  }

  function redraw() {
    if (!byId('mirrors').matches('[hidden], .is-empty')) setText(byId('mirrors-note'), draw());
  }

  toggle.addEventListener('click', () => {
    isExpanded = !isExpanded;
    draw();
  });
  byId('mirrors-show').addEventListener('click', () => {
    isOutputShown = true;
    draw();
  });
  return {
    ids: ['mirrors'],
    fetch: fetchHosts,
    show({ rows, more }, place) {
      const mayBeLeftOut = rows.some((row) => row.takesTurns && isInSubfolder(place, row));
      reports = rows;
      remark = `${mayBeLeftOut ? ' Hosts of phalanx run leave out subfolders.' : ''}${more ? ' There are more: run phalanx mirrors.' : ''}`;
      return draw();
    },
    redraw,
    hideOutput() {
      isOutputShown = false;
    },
    isInGrace: () => !byId('mirrors').hidden && reports.some(isInGrace),
  };
}

// ---- The overview

const ALERT_PAUSE_MS = 5000;

async function fetchRows() {
  const { readable } = await fetchBody('debug/data?view=readable');
  const rows = [];
  for (const scope of reportScopesOf(readable)) rows.push(...rowsOf(await fetchBody(urlOf(scope))));
  return rows;
}

function showAlert(failed, behind, total) {
  const [worst] = [...failed, ...behind].sort(worstFirst);
  byId('mirrors-alert').hidden = !worst;
  if (!worst) return;
  const what = failed.length > 0 ? 'failed' : 'behind';
  const number = count(failed.length || behind.length);
  setText(byId('mirrors-link'), `${number} of ${plural(total, 'mirror')} ${what}. ${nameOfHex(worst.host)}: ${worst.state.text}`);
  byId('mirrors-link').href = folderLink(REPORTS + worst.prefix);
}

// Returns a function that brings the overview's line about mirrors up to a revision of the store.
export function createMirrorsAlert() {
  let shownRevision = null;
  let isPaused = false;

  // Returns whether it is final.
  async function look() {
    const rows = await fetchRows();
    showAlert(rows.filter(hasFailed), rows.filter((row) => row.lag === 'overdue' || hasNotTried(row)), rows.length);
    return !rows.some(isInGrace);
  }

  return async function update(revision) {
    if (isPaused || revision === shownRevision) return;
    isPaused = true;
    shownRevision = await look().catch(() => false) ? revision : null;
    setTimeout(() => { isPaused = false; }, ALERT_PAUSE_MS);
  };
}
