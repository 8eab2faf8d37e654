// The data tab: a folder or a key, as this node has it. Each of its panels is { ids, url(place), show(body,
// place) }, where show() returns the note below it, or null to hide the panel. A panel with isAllowed(place, readable)
// is left out for users who may not read its keys.

import { byId, element, setAttributes, setText } from './dom.js';
import { createFolders } from './folders.js';
import { clock, iso } from './format.js';
import { createKeys } from './keys.js';
import { createLeases, createLocks } from './locks.js';
import { createMirrors, createMirrorsAlert } from './mirrors.js';
import { folderEnds, folderLink, hexOfName, keyLink, nameOfHex, readPlace } from './names.js';
import { createVersions } from './versions.js';

// Every load scans the prefix, so only a store with few versions is followed automatically.
const FOLLOWED_VERSIONS_MAX = 10000;

// Reports are cheap to read, so a larger store still follows them, at this interval.
const MIRRORS_PAUSE_MS = 5000;

// The overview must not ask for a password. `phalanx dashboard` logs in by itself, and its path is a token.
let isLoggedIn = /^\/[0-9a-f]{32}\//.test(location.pathname);

async function fetchBody(url) {
  const response = await fetch(url, { cache: 'no-store' });
  if (response.status === 401) isLoggedIn = false;
  if (!response.ok) throw new Error((await response.text()).trim());
  return response.json();
}

function showCrumbs({ hex, isKey }) {
  const ends = [...new Set([0, ...folderEnds(hex), hex.length])];
  byId('crumbs').replaceChildren(...ends.map((end, i) => element(
    'a',
    { href: isKey && end === hex.length ? null : folderLink(hex.slice(0, end)) },
    i === 0 ? 'All keys' : nameOfHex(hex.slice(ends[i - 1], end)),
  )));
  byId('keys-prefix').value = nameOfHex(hex);
}

const linkOf = ({ key_hex: hex, is_prefix: isPrefix }) => (isPrefix ? folderLink(hex) : keyLink(hex));

// Lists what a user without access to all keys may read. Returns the link to the first of it, or else null.
function showReadable(readable) {
  const isRestricted = readable[0]?.key_hex !== '';
  byId('readable').hidden = !isRestricted;
  byId('readable').replaceChildren(
    readable.length > 0 ? 'This user may read:' : 'This user may not read any key.',
    ...readable.map((span) => element('a', { href: linkOf(span) }, nameOfHex(span.key_hex))),
  );
  return isRestricted && readable.length > 0 ? linkOf(readable.find((span) => span.is_prefix) ?? readable[0]) : null;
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

// Calls leftTab() when the overview is shown again.
export function createData(leftTab) {
  const [folders, locks, leases, versions] = [createFolders(), createLocks(), createLeases(), createVersions()];
  const mirrors = createMirrors(() => ({ nowMs: status.as_of_ms, isStale: hasFailed || !status.verdicts.serves_reads.ok }));
  const updateAlert = createMirrorsAlert(fetchBody);
  const keys = createKeys((after) => {
    place = { ...place, after };
    load([keys]);
  });
  let place = null;
  let status = null;
  let shown = null; // the state of the store when it was loaded; null: nothing is
  let isIdle = false; // and the last load succeeded. A failed one may have asked for a password
  let hasFailed = false; // the last load
  let loadedAtMs = 0;
  let newest = 0; // of the loads; an older one stops

  const stateOf = ({ store }) => `${store.revision} ${store.compact_revision} ${store.leases}`;

  function panelsHere() {
    if (place.isKey) return [versions];
    return place.hex === '' ? [keys, mirrors, folders, locks, leases] : [keys, mirrors, folders, locks];
  }

  // One request at a time, so that the status gets through between them.
  async function load(panels = panelsHere()) {
    newest += 1;
    const number = newest;
    shown = stateOf(status);
    isIdle = false;
    hasFailed = false;
    loadedAtMs = performance.now();
    const { readable } = await fetchBody('debug/data?view=readable').catch(() => ({})); // the first panel reports a failure
    if (number !== newest) return;
    if (readable && status.protections.authentication) isLoggedIn = true;
    const start = readable && showReadable(readable);
    if (start && place.hex === '') {
      location.replace(start);
      return;
    }
    for (const panel of panels) {
      if (readable && panel.isAllowed?.(place, readable) === false) continue;
      const result = await fetchBody(panel.url(place)).then((body) => ({ body }), (error) => ({ error }));
      if (number !== newest) return;
      if (result.error) {
        showNote(panel, `Failed to load: ${result.error.message}.`, false);
        hasFailed = true;
        if (panel === panels[0]) return; // the others would fail alike
        continue;
      }
      showNote(panel, panel.show(result.body, place), true);
      if (!result.body.revision) continue;
      const nowMs = Date.now();
      setText(byId('data-as-of'), `revision ${result.body.revision}, loaded at ${clock(nowMs)}`);
      byId('data-as-of').dateTime = iso(nowMs);
    }
    isIdle = !hasFailed;
  }

  function update() {
    if (!place || !status) return;
    byId('data-off').hidden = status.key_browser;
    byId('location').hidden = !status.key_browser;
    if (!status.key_browser) return;
    if (shown === null) showNote(panelsHere()[0], 'Loading\u2026', false);
    showStaleness(status);
    mirrors.redraw();
    const hasChanged = isIdle && shown !== stateOf(status);
    if (shown === null || (hasChanged && status.store.versions <= FOLLOWED_VERSIONS_MAX)) load();
    else if (hasChanged && !byId('mirrors').hidden && performance.now() - loadedAtMs >= MIRRORS_PAUSE_MS) load([mirrors]);
  }

  function follow() {
    const wasOpen = place !== null;
    place = readPlace(location.hash);
    shown = null;
    newest += 1;
    [mirrors, folders, locks, leases, versions, keys].flatMap(({ ids }) => ids).forEach((id) => { byId(id).hidden = true; });
    showTab(place !== null);
    if (place) {
      showCrumbs(place);
      // The link that was followed is gone or hidden now, and the keyboard's focus with it.
      if (wasOpen && !byId('keys-form').contains(document.activeElement)) byId('crumbs').focus();
      window.scrollTo(0, 0);
      update();
    } else if (wasOpen) {
      leftTab();
      byId(location.hash.slice(1))?.scrollIntoView();
    }
  }

  byId('keys-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const link = folderLink(hexOfName(byId('keys-prefix').value));
    if (link === location.hash) follow();
    else location.hash = link;
  });
  byId('data-refresh').addEventListener('click', () => load());
  window.addEventListener('hashchange', follow);
  follow();

  return {
    isOpen: () => place !== null,
    show(newStatus) {
      status = newStatus;
      if (!place && status.key_browser && (isLoggedIn || !status.protections.authentication)) updateAlert(status.store.revision);
      update();
    },
  };
}
