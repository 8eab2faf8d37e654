// The data tab: a tree of the keys, beside the panels of the selected folder or key, as this node has them.
//
// A panel is { ids, url(place), show(body, place) }, where show() returns the note below it, or null to hide the panel.
// A panel that needs several requests has fetch(place) in place of url(). One with isAllowed(place) is left out for
// users who may not read its keys, and one with isScan is paced by scans.js.

import { createAccess } from './access.js';
import { createActions } from './actions.js';
import { byId, element, setAttributes, setText } from './dom.js';
import { createEditor } from './editor.js';
import { keepFocusIn } from './focus.js';
import { createFolders } from './folders.js';
import { clock, iso } from './format.js';
import { createLeases, createLocks } from './locks.js';
import { createMirrors, createMirrorsAlert } from './mirrors.js';
import { folderLink, foldersOf, keyLink, nameOfHex, readPlace } from './names.js';
import { createOutcome } from './outcome.js';
import { fetchBody, fetchVersionAfter, session } from './requests.js';
import { createValuesSwitch, reveal } from './reveal.js';
import { createReview } from './review.js';
import { createRevisions } from './revisions.js';
import { createRollback } from './rollback.js';
import { OLD_MS, createScans } from './scans.js';
import { createSearch } from './search.js';
import { createTree } from './tree.js';
import { createValue } from './value.js';
import { createValues } from './values.js';
import { createVersions } from './versions.js';

// Usage and locks need a scan of the whole folder. In a store with more versions, they are loaded only on request.
const SCANNED_VERSIONS_MAX = 500000;

// While the store changes, the tab waits this many times as long as its last load took, before the next one.
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 2000;

/**
 * @typedef {object} State  The store between two changes. There is one object for each, so they compare by identity.
 * @property {string} id
 * @property {number} seenAtMs  when a status last reported it, by performance.now()
 */

/** @type {(last: ?State, status: object) => State} */
function stateOf(last, { store }) {
  const id = `${store.revision} ${store.compact_revision} ${store.leases}`;
  return Object.assign(last?.id === id ? last : { id }, { seenAtMs: performance.now() });
}

function showCrumbs({ hex, isKey }) {
  const ends = [...new Set([0, ...foldersOf(hex).map((folder) => folder.length), hex.length])];
  byId('crumbs').replaceChildren(...ends.map((end, i) => element(
    'a',
    { href: isKey && end === hex.length ? null : folderLink(hex.slice(0, end)) },
    i === 0 ? 'All keys' : nameOfHex(hex.slice(ends[i - 1], end)),
  )));
}

// The tab reads this node's own copy, in which no lease expires without a leader.
function showStaleness({ node, verdicts: { serves_reads: reads } }) {
  byId('data-stale').hidden = reads.ok;
  setText(byId('data-stale'), reads.ok ? '' : `This data is stale: ${reads.reason}. Keys, mirrors and locks are shown as ` +
    `node ${node.id} last knew them.`);
}

function showTab(isData) {
  document.body.classList.toggle('is-data', isData);
  byId('data').hidden = !isData;
  setAttributes(byId('tab-data'), { 'aria-current': isData ? 'page' : null });
  setAttributes(byId('tab-overview'), { 'aria-current': isData ? null : 'page' });
  document.querySelector('.skip').hidden = isData;
}

// Shows a panel's note, and its first section. The others appear only with a response.
function showNote({ ids }, text, hasBody) {
  ids.forEach((id, i) => { byId(id).hidden = text === null || (i > 0 && !hasBody); });
  byId(ids[0]).classList.toggle('is-empty', !hasBody);
  setText(byId(`${ids[0]}-note`), text ?? '');
}

function showAsOf(revision) {
  const nowMs = Date.now();
  setText(byId('data-as-of'), `revision ${revision}, loaded at ${clock(nowMs)}`);
  byId('data-as-of').dateTime = iso(nowMs);
}

// Calls leftTab() when the overview is shown again.
export function createData(leftTab) {
  const access = createAccess();
  const outcome = createOutcome(showWrite);
  const review = createReview(() => editor.draw());
  const editor = createEditor(access, review, { changed: () => lists.forEach((list) => list.draw()), saved: onSaved, visit });
  const rollback = createRollback(review, onRolledBack);
  const actions = createActions(editor, access, () => loadPanel(value, newest));
  const [tree, search] = [createTree(editor.hasDraft, () => present), createSearch(editor.hasDraft)];
  const lists = [tree, search];
  const value = createValue((hex, version, revision) => {
    actions.see(version);
    editor.see(hex, version, revision);
  });
  const versions = createVersions(actions.restore, editor.withdraw);
  const values = { ...createValues(), isAllowed: ({ hex }) => access.mayReadAll(hex) };
  const mayRollBack = (hex) => access.mayReadAll(hex) && access.mayWriteAll(hex);
  const revisions = { ...createRevisions((hex, at) => rollback.begin({ hex, at }), mayRollBack), isScan: true, isAllowed: ({ hex }) => access.mayReadSome(hex) };
  const [folders, locks, leases] = [createFolders(), createLocks(), createLeases()].map((panel) => ({ ...panel, isScan: true, isAllowed: values.isAllowed }));
  const scans = createScans();
  const mirrors = createMirrors(() => ({ nowMs: status.as_of_ms, isStale: hasFailed || !status.verdicts.serves_reads.ok }));
  const updateAlert = createMirrorsAlert();
  let place = null;
  let status = null;
  let present = null; // the state of the store
  let shown = null; // its state when the panels were loaded; null: nothing is
  let hasFailed = false; // the last load
  let dueAtMs = Infinity; // the earliest time for the next automatic load
  let newest = 0; // of the loads; an older one stops

  function panelsHere(isScanWanted) {
    if (place.isKey) return [value, mirrors, versions];
    const isScanned = isScanWanted || scans.has(folders) || status.store.versions <= SCANNED_VERSIONS_MAX;
    return [mirrors, values, revisions, ...(isScanned ? [folders, locks] : []), ...(isScanned && place.hex === '' ? [leases] : [])];
  }

  // The panel that says that the place is loading, or why it cannot be.
  const firstPanel = () => (place.isKey ? value : revisions);

  async function loadAccess() {
    await access.load();
    if (status.protections.authentication) session.isLoggedIn = true;
    byId('explorer').hidden = false;
    showAsOf(status.store.revision);
    actions.draw();
  }

  async function loadPanel(panel, number) {
    if (number !== newest) return null;
    if (panel.isAllowed?.(place) === false) {
      showNote(panel, null, false);
      return null;
    }
    const [beganAtMs, state, url] = [performance.now(), present, panel.url?.(place)];
    const { body, error } = await (panel.fetch?.(place) ?? fetchBody(url)).then((body) => ({ body }), (error) => ({ error }));
    if (number !== newest || url !== panel.url?.(place)) return null; // or the user has asked for other values
    if (panel.isScan) scans.record(panel, beganAtMs, error ? {} : { state, revision: body.revision });
    if (error) {
      showNote(panel, `Failed to load: ${error.message}.`, false);
      return error;
    }
    showNote(panel, panel.show(body, place), true);
    if (body.revision) showAsOf(body.revision);
    return null;
  }

  // One request at a time, so that the status gets through between them. What the user waits for comes first.
  // An automatic load leaves out the scans that are not due.
  async function load({ isRefresh = false, isAutomatic = false, isScanWanted = false } = {}) {
    newest += 1;
    const number = newest;
    const beganAtMs = performance.now();
    const state = present;
    const { isKey } = place;
    const panels = panelsHere(isScanWanted).filter((panel) => !isAutomatic || !scans.has(panel) || scans.isDue(panel, state));
    shown ??= state;
    dueAtMs = Infinity;
    // A permission that was granted meanwhile changes no revision.
    const needsAccess = isRefresh || !access.isKnown() || (session.canEdit && !access.mayWrite(place.hex));
    const failure = needsAccess && await loadAccess().catch((error) => error);
    if (number !== newest) return;
    byId('data-failed').hidden = !failure;
    setText(byId('data-failed'), failure ? `Failed to load: ${failure.message}.` : '');
    if (failure && byId(firstPanel().ids[0]).matches('.is-empty')) showNote(firstPanel(), `Failed to load: ${failure.message}.`, false);
    const errors = failure ? [failure] : [];
    if (!failure) {
      const loadTree = isAutomatic ? tree.catchUp : isRefresh ? tree.refresh : tree.reveal;
      const steps = panels.map((panel) => () => loadPanel(panel, number));
      for (const step of isKey || isRefresh ? [...steps, loadTree] : [loadTree, ...steps]) errors.push(await step());
    }
    if (number !== newest) return;
    if (isRefresh) shown = state;
    hasFailed = errors.some(Boolean) || (hasFailed && !isRefresh);
    byId('scan').hidden = isKey || Boolean(failure) || !byId('folders').hidden || !access.mayReadAll(place.hex);
    // Waiting for an unreachable node has cost it nothing, so its next status starts the next load.
    const isUnreachable = errors.some((error) => error && [undefined, 502].includes(error.status));
    const pauseMs = isUnreachable ? 0 : Math.min(PAUSE_FACTOR * (performance.now() - beganAtMs), PAUSE_MS_MAX);
    // A refused request is not repeated: the browser would ask for a password again, and the audit log would fill.
    if (!errors.some((error) => [401, 403].includes(error?.status))) dueAtMs = performance.now() + pauseMs;
  }

  function update() {
    if (!place || !status) return;
    byId('data-off').hidden = status.key_browser;
    byId('location').hidden = !status.key_browser;
    if (!status.key_browser) return;
    showStaleness(status);
    mirrors.redraw();
    scans.markOld(present);
    const isOutdated = () => hasFailed || shown !== present || scans.isAnyDue(present) || mirrors.isInGrace() || tree.outdated().length > 0;
    if (shown === null) load();
    else if (performance.now() >= dueAtMs && isOutdated()) load({ isRefresh: true, isAutomatic: true });
  }

  // How far the oldest part in sight lags behind the store, or 0 if that is not worth telling.
  function lagMs() {
    if (!place || shown === null) return 0;
    const states = [shown, ...tree.outdated().filter(({ isInSight }) => isInSight).map(({ state }) => state)];
    const ms = present.seenAtMs - Math.min(...states.map(({ seenAtMs }) => seenAtMs));
    return ms >= OLD_MS ? ms : 0;
  }

  // Loads everything again, once this node has applied the revision.
  async function showRevision(hex, revision, mayRestore) {
    newest += 1;
    dueAtMs = Infinity;
    await fetchVersionAfter(hex, revision, false);
    if (place) await load({ isRefresh: true });
    await tree.reveal();
    await (mayRestore ? search.followRestore : search.repeat)();
  }

  // Shows the written version at once.
  function showWrite(written) {
    const { keys, revision } = written;
    value.noteWrite(written);
    if (place?.isKey && keys.some(({ hex }) => hex === place.hex)) showNote(value, value.show({ revision: 0 }, place), true);
    showRevision(keys[0].hex, revision, keys.some(({ before }) => before.deleted));
  }

  // A hiding changes no revision, so only this finds it. It also loads what the user has added to the lists.
  async function refresh() {
    rollback.refresh();
    await load({ isRefresh: true });
    for (const loadAgain of [versions.refresh, revisions.refresh, search.repeat]) await loadAgain();
  }

  function visit(link) {
    if (location.hash !== link) history.pushState(null, '', link);
    follow();
  }

  // A new key's form is at its folder. The user has typed that value, so its page shows it.
  function onSaved(written) {
    const [{ hex, before }] = written.keys;
    if (written.keys.length === 1 && before.deleted && place && !place.isKey && written.isOwn) {
      if (!written.keys[0].after.value_is_withheld) reveal.showValue(hex);
      visit(keyLink(hex));
    }
    outcome.saved(written);
    if (written.isOwn || !document.activeElement.matches('textarea, input')) outcome.focus();
    showWrite(written);
  }

  // Undo is another rollback, of that one revision, with its own review.
  function onRolledBack(result) {
    const { hex, revision } = result;
    outcome.rolledBack(result, () => rollback.begin({ hex, at: revision - 1, until: revision }));
    outcome.focus();
    revisions.fold();
    showRevision(hex, revision, true);
  }

  function enter(wasOpen) {
    showCrumbs(place);
    byId('tab-data').href = location.hash;
    byId('data').classList.toggle('has-key', place.isKey);
    editor.select(place.isKey ? keyLink(place.hex) : folderLink(place.hex));
    actions.select(place);
    lists.forEach((list) => list.select(place));
    // The link that was followed may be gone or hidden now, and the keyboard's focus with it.
    const keepsFocus = document.activeElement.closest('#explorer, #editor, #review') && document.activeElement.offsetParent !== null;
    if (wasOpen && !keepsFocus) byId('crumbs').focus();
    window.scrollTo(0, 0);
  }

  // Takes all that was loaded off the screen at once, because its values may no longer be wanted.
  function loadPlace() {
    newest += 1;
    scans.clear();
    revisions.fold();
    versions.fold();
    mirrors.hideOutput();
    ['scan', ...[mirrors, values, revisions, folders, locks, leases, value, versions].flatMap(({ ids }) => ids)].forEach((id) => { byId(id).hidden = true; });
    if (!place) return;
    if (place.isKey && editor.isEditing(place.hex)) reveal.showValue(place.hex);
    if (status?.key_browser) showNote(firstPanel(), 'Loading\u2026', false);
    if (status?.key_browser && shown !== null) load();
    else update();
  }

  function follow() {
    const wasOpen = place !== null;
    place = readPlace(location.hash);
    reveal.hideOtherKeys(place?.isKey ? place.hex : null);
    review.leave();
    showTab(place !== null);
    if (place) {
      enter(wasOpen);
    } else if (wasOpen) {
      leftTab();
      byId(location.hash.slice(1))?.scrollIntoView();
    }
    loadPlace();
  }

  createValuesSwitch(() => {
    review.followSwitch();
    outcome.followSwitch();
    editor.draw();
    loadPlace();
  });
  byId('value-show').addEventListener('click', () => {
    reveal.showHistory(place.hex);
    versions.fold();
    load();
  });
  byId('data-refresh').addEventListener('click', refresh);
  byId('scan-start').addEventListener('click', () => load({ isScanWanted: true }));
  window.addEventListener('hashchange', follow);
  keepFocusIn(byId('data'));
  follow();

  return {
    isOpen: () => place !== null,
    lagMs,
    show(newStatus) {
      status = newStatus;
      present = stateOf(present, status);
      outcome.see(present);
      if (!place && status.key_browser && (session.isLoggedIn || !status.protections.authentication)) updateAlert(status.store.revision);
      actions.draw();
      update();
    },
  };
}
