// The data tab: a tree of the keys, beside the panels of the selected folder or key, as this node has them.
//
// A panel is { ids, url(place), show(body, place) }, where show() returns the note below it, or null to hide the panel.
// A panel with isAllowed(place, readable) is left out for users who may not read its keys.

import { createActions } from './actions.js';
import { byId, element, setAttributes, setText } from './dom.js';
import { createEditor } from './editor.js';
import { createFolders } from './folders.js';
import { clock, iso } from './format.js';
import { createLeases, createLocks } from './locks.js';
import { createMirrors, createMirrorsAlert } from './mirrors.js';
import { folderLink, foldersOf, keyLink, nameOfHex, readPlace } from './names.js';
import { createOutcome } from './outcome.js';
import { fetchBody, fetchVersionAfter, session } from './requests.js';
import { createSearch } from './search.js';
import { createTree } from './tree.js';
import { createValue } from './value.js';
import { createVersions } from './versions.js';

// Usage and locks need a scan of the whole folder. They follow changes only in a store with few versions, and in a
// very large one they are loaded only on request.
const FOLLOWED_VERSIONS_MAX = 10000;
const SCANNED_VERSIONS_MAX = 500000;

// While the store changes, the tab waits this many times as long as its last load took, before the next one.
const PAUSE_FACTOR = 4;

function showCrumbs({ hex, isKey }) {
  const ends = [...new Set([0, ...foldersOf(hex).map((folder) => folder.length), hex.length])];
  byId('crumbs').replaceChildren(...ends.map((end, i) => element(
    'a',
    { href: isKey && end === hex.length ? null : folderLink(hex.slice(0, end)) },
    i === 0 ? 'All keys' : nameOfHex(hex.slice(ends[i - 1], end)),
  )));
}

const linkOf = ({ key_hex: hex, is_prefix: isPrefix }) => (isPrefix ? folderLink(hex) : keyLink(hex));

// Lists what a user without access to all keys may read.
function showReadable(readable) {
  const isRestricted = readable[0]?.key_hex !== '';
  byId('readable').hidden = !isRestricted;
  byId('readable').replaceChildren(
    readable.length > 0 ? 'This user may read:' : 'This user may not read any key.',
    ...readable.map((span) => element('a', { href: linkOf(span) }, nameOfHex(span.key_hex))),
  );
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

const mayReadAll = ({ hex }, readable) => readable.some((span) => span.is_prefix && hex.startsWith(span.key_hex));

function showAsOf(revision) {
  const nowMs = Date.now();
  setText(byId('data-as-of'), `revision ${revision}, loaded at ${clock(nowMs)}`);
  byId('data-as-of').dateTime = iso(nowMs);
}

// Calls leftTab() when the overview is shown again.
export function createData(leftTab) {
  const editor = createEditor({ changed: () => lists.forEach((list) => list.draw()), saved: onSaved });
  const actions = createActions(editor);
  const [tree, search] = [createTree(editor.hasDraft), createSearch(editor.hasDraft)];
  const lists = [tree, search];
  const report = createOutcome(showWrite);
  const value = createValue((hex, version, revision) => {
    actions.see(version);
    editor.see(hex, version, revision);
  });
  const versions = createVersions(actions.restore);
  const [folders, locks, leases] = [createFolders(), createLocks(), createLeases()].map((panel) => ({ ...panel, isScan: true, isAllowed: mayReadAll }));
  const mirrors = createMirrors(() => ({ nowMs: status.as_of_ms, isStale: hasFailed || !status.verdicts.serves_reads.ok }));
  const updateAlert = createMirrorsAlert(fetchBody);
  let place = null;
  let status = null;
  let readable = null; // the spans of keys that the user may read
  let shown = null; // the state of the store when it was loaded; null: nothing is
  let hasFailed = false; // the last load
  let dueAtMs = Infinity; // the earliest time for the next automatic load
  let newest = 0; // of the loads; an older one stops

  const stateOf = ({ store }) => `${store.revision} ${store.compact_revision} ${store.leases}`;

  // The panels that scan are included if the store has at most so many versions.
  function panelsHere(versionsMax) {
    if (place.isKey) return [value, versions];
    if (status.store.versions > versionsMax) return [mirrors];
    return place.hex === '' ? [mirrors, folders, locks, leases] : [mirrors, folders, locks];
  }

  async function loadReadable() {
    ({ readable } = await fetchBody('debug/data?view=readable'));
    if (status.protections.authentication) session.isLoggedIn = true;
    byId('explorer').hidden = false;
    showReadable(readable);
    showAsOf(status.store.revision);
    actions.draw();
  }

  async function loadPanel(panel, number) {
    if (number !== newest || panel.isAllowed?.(place, readable) === false) return null;
    const { body, error } = await fetchBody(panel.url(place)).then((body) => ({ body }), (error) => ({ error }));
    if (number !== newest) return null;
    if (error) {
      showNote(panel, `Failed to load: ${error.message}.`, false);
      return error;
    }
    const note = panel.show(body, place);
    const isFollowed = !panel.isScan || status.store.versions <= FOLLOWED_VERSIONS_MAX;
    showNote(panel, isFollowed ? note : `${note} As of revision ${body.revision}; Refresh updates this.`.trim(), true);
    if (body.revision) showAsOf(body.revision);
    return null;
  }

  // One request at a time, so that the status gets through between them. What the user waits for comes first.
  async function load(versionsMax, isRefresh) {
    newest += 1;
    const number = newest;
    const beganAtMs = performance.now();
    const state = stateOf(status);
    const { isKey } = place;
    const panels = panelsHere(versionsMax);
    shown ??= state;
    dueAtMs = Infinity;
    const failure = (isRefresh || readable === null) && await loadReadable().catch((error) => error);
    if (number !== newest) return;
    byId('data-failed').hidden = !failure;
    setText(byId('data-failed'), failure ? `Failed to load: ${failure.message}.` : '');
    const errors = failure ? [failure] : [];
    if (!failure) {
      const loadTree = () => (isRefresh ? tree.refresh() : tree.reveal());
      const steps = panels.map((panel) => () => loadPanel(panel, number));
      for (const step of isKey ? [...steps, loadTree] : [loadTree, ...steps]) errors.push(await step());
    }
    if (number !== newest) return;
    if (isRefresh) shown = state;
    hasFailed = errors.some(Boolean) || (hasFailed && !isRefresh);
    byId('scan').hidden = isKey || Boolean(failure) || !byId('folders').hidden || !mayReadAll(place, readable);
    // A refused request is not repeated: the browser would ask for a password again, and the audit log would fill.
    if (!errors.some((error) => [401, 403].includes(error?.status))) dueAtMs = performance.now() + PAUSE_FACTOR * (performance.now() - beganAtMs);
  }

  function update() {
    if (!place || !status) return;
    byId('data-off').hidden = status.key_browser;
    byId('location').hidden = !status.key_browser;
    if (!status.key_browser) return;
    showStaleness(status);
    mirrors.redraw();
    if (shown === null) load(SCANNED_VERSIONS_MAX, false);
    else if (performance.now() >= dueAtMs && (hasFailed || shown !== stateOf(status))) load(FOLLOWED_VERSIONS_MAX, true);
  }

  // Shows the written version at once, and the rest when this node has applied it.
  async function showWrite(hex, version) {
    value.noteWrite(hex, version);
    newest += 1;
    dueAtMs = Infinity;
    if (place?.isKey && place.hex === hex) showNote(value, value.show({ revision: 0 }, place), true);
    await fetchVersionAfter(hex, version.revision);
    if (place) await load(FOLLOWED_VERSIONS_MAX, true);
    await tree.reveal();
    search.repeat();
  }

  function onSaved(change) {
    report(change);
    if (change.wasInSight && place && location.hash !== keyLink(change.hex)) {
      history.pushState(null, '', keyLink(change.hex));
      follow();
    }
    if (change.wasInSight) byId('crumbs').focus();
    showWrite(change.hex, change.after);
  }

  function enter(wasOpen) {
    showCrumbs(place);
    byId('data').classList.toggle('has-key', place.isKey);
    editor.select(place.isKey ? keyLink(place.hex) : folderLink(place.hex));
    actions.select(place);
    lists.forEach((list) => list.select(place));
    // The link that was followed may be gone or hidden now, and the keyboard's focus with it.
    const keepsFocus = document.activeElement.closest('#explorer, #editor') && document.activeElement.offsetParent !== null;
    if (wasOpen && !keepsFocus) byId('crumbs').focus();
    window.scrollTo(0, 0);
    if (status?.key_browser && shown !== null) load(SCANNED_VERSIONS_MAX, false);
    else update();
  }

  function follow() {
    const wasOpen = place !== null;
    place = readPlace(location.hash);
    newest += 1;
    ['scan', ...[mirrors, folders, locks, leases, value, versions].flatMap(({ ids }) => ids)].forEach((id) => { byId(id).hidden = true; });
    showTab(place !== null);
    if (place) {
      enter(wasOpen);
    } else if (wasOpen) {
      leftTab();
      byId(location.hash.slice(1))?.scrollIntoView();
    }
  }

  byId('data-refresh').addEventListener('click', () => load(byId('folders').hidden ? SCANNED_VERSIONS_MAX : Infinity, true).then(search.repeat));
  byId('scan-start').addEventListener('click', () => load(Infinity, false));
  window.addEventListener('hashchange', follow);
  follow();

  return {
    isOpen: () => place !== null,
    show(newStatus) {
      status = newStatus;
      if (!place && status.key_browser && (session.isLoggedIn || !status.protections.authentication)) updateAlert(status.store.revision);
      actions.draw();
      update();
    },
  };
}
