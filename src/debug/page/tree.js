// The folder tree. It lists one level at a time, so its cost follows the rows that it shows.

import { byId, setText } from './dom.js';
import { bytes, count } from './format.js';
import { folderLink, foldersOf, keyLink, nameOfHex, percentEncoded } from './names.js';
import { fetchBody } from './requests.js';
import { createRows } from './rows.js';

const fetchPage = (hex, start) => fetchBody(`debug/data?view=tree&prefix=${percentEncoded(hex)}&start=${percentEncoded(start)}`);

/** @type {(entry: {value_bytes?: number, has_lease?: boolean}) => string} */
export const detailOf = ({ value_bytes: size, has_lease: hasLease }) => (size === undefined ? '' : `${hasLease ? 'lease, ' : ''}${bytes(size)}`);

// How long the tree may reload folders before the panels have their next turn.
const CATCH_UP_MS = 1000;

/**
 * @param {(link: string) => boolean} hasDraft
 * @param {() => import('./data.js').State} present
 */
export function createTree(hasDraft, present) {
  const list = byId('tree');
  const listings = new Map(); // by folder: { entries, next, pageCount, hasLongKeys, error, state }
  let rows = [];
  const open = new Set(['']);
  const closedSinceSelection = new Set(); // a slow response must not open these again
  let selected = { hex: '', isKey: false };
  const show = createRows(list, { toggle, leaveUpward: () => byId('search-text').focus() });

  function rowsOfEntry(entry, parent, level) {
    const { key_hex: hex, is_folder: isFolder } = entry;
    const href = isFolder ? folderLink(hex) : keyLink(hex);
    const row = {
      id: href,
      kind: isFolder ? 'folder' : 'key',
      hex,
      href,
      level,
      name: hex === parent ? `(key ${nameOfHex(hex)})` : nameOfHex(hex.slice(parent.length)),
      detail: detailOf(entry),
      isOpen: isFolder && open.has(hex),
      isSelected: hex === selected.hex && isFolder !== selected.isKey,
      hasDraft: hasDraft(href),
    };
    return row.isOpen ? [row, ...rowsOfFolder(hex, level + 1)] : [row];
  }

  // The way to the selection is shown even if it lies beyond the pages that are loaded.
  function entriesBeyond(folder, next) {
    if (!selected.hex.startsWith(folder)) return [];
    const subfolder = foldersOf(selected.hex).find((hex) => hex.length > folder.length);
    const entry = { key_hex: subfolder ?? selected.hex, is_folder: subfolder !== undefined };
    return entry.key_hex >= next && (entry.is_folder || selected.isKey) ? [entry] : [];
  }

  function rowsOfFolder(hex, level) {
    const listing = listings.get(hex);
    const note = (name) => ({ id: `note ${hex}`, kind: 'note', level, name });
    if (!listing) return [note('Loading\u2026')];
    const { entries, next, error } = listing;
    const rowsOf = (some) => some.flatMap((entry) => rowsOfEntry(entry, hex, level));
    const more = { id: `more ${hex} ${next}`, kind: 'more', hex, level, name: 'Show more', detail: `${count(entries.length)} so far` };
    return [
      ...(error && hex !== '' ? [note(`Failed to load: ${error.message}.`)] : []),
      ...rowsOf(entries),
      ...(listing.hasLongKeys ? [{ ...note('Keys over 480 bytes are not shown; phalanx ls lists them.'), id: `long ${hex}` }] : []),
      ...(next ? [more, ...rowsOf(entriesBeyond(hex, next))] : []),
    ];
  }

  function draw() {
    const { entries, hasLongKeys, error } = listings.get('') ?? {};
    const note = entries?.length === 0 && !hasLongKeys ? 'There are no keys yet.' : '';
    rows = rowsOfFolder('', 1);
    show(rows);
    setText(byId('tree-note'), error ? `Failed to load: ${error.message}.` : note);
  }

  // Loads as many pages as the folder had, or else one more.
  async function load(hex, addsPage = false) {
    const old = listings.get(hex) ?? { entries: [], next: '', pageCount: 1, state: present() };
    const listing = addsPage ? { ...old, error: null } : { entries: [], next: '', pageCount: 0, state: present() };
    try {
      do {
        const page = await fetchPage(hex, listing.next);
        Object.assign(listing, { entries: [...listing.entries, ...page.entries], next: page.next_hex, pageCount: listing.pageCount + 1 });
        listing.hasLongKeys ||= page.has_long_keys;
      } while (listing.next && listing.pageCount < (listings.get(hex)?.pageCount ?? 1));
      listings.set(hex, listing);
    } catch (error) {
      listings.set(hex, { ...old, error });
    }
    draw();
  }

  // A folder that holds only a subfolder opens that too, such as / and /registry/.
  async function expand(hex) {
    open.add(hex);
    draw();
    await refresh(hex);
    const { entries } = listings.get(hex);
    if (entries.length === 1 && entries[0].is_folder && open.has(hex) && !open.has(entries[0].key_hex)) await expand(entries[0].key_hex);
  }

  function toggle({ kind, hex, isOpen }) {
    if (kind === 'more') {
      load(hex, true);
    } else if (isOpen) {
      open.delete(hex);
      closedSinceSelection.add(hex);
      draw();
    } else {
      expand(hex);
    }
  }

  // Reloads the open folders from the top, so that deleted and hidden ones are skipped. Returns the first error.
  async function refresh(hex) {
    await load(hex);
    const { entries, next, error } = listings.get(hex);
    if (error) return error;
    const errors = [];
    for (const entry of [...entries, ...(next ? entriesBeyond(hex, next) : [])]) {
      if (entry.is_folder && open.has(entry.key_hex)) errors.push(await refresh(entry.key_hex));
    }
    return errors.find(Boolean);
  }

  function rowsInSight() {
    const frame = list.getBoundingClientRect();
    const [top, bottom] = [Math.max(frame.top, 0), Math.min(frame.bottom, innerHeight)];
    return rows.filter((row, i) => {
      const box = list.children[i].getBoundingClientRect();
      return box.bottom > top && box.top < bottom;
    });
  }

  // The open folders that were loaded from an earlier state of the store: those in sight first, and then the oldest.
  function outdated() {
    const seen = new Set(rowsInSight().flatMap(({ hex = '' }) => ['', ...foldersOf(hex)]));
    return ['', ...rows.filter(({ isOpen }) => isOpen).map(({ hex }) => hex)]
      .map((hex) => ({ hex, isInSight: seen.has(hex), ...listings.get(hex) }))
      .filter(({ state, error }) => state && (state !== present() || error))
      .sort((a, b) => b.isInSight - a.isInSight || a.state.seenAtMs - b.state.seenAtMs);
  }

  // Reloads as many outdated folders as the time allows. Returns the first error.
  async function catchUp() {
    const untilMs = performance.now() + CATCH_UP_MS;
    const errors = [];
    for (const { hex } of outdated()) {
      if (performance.now() > untilMs) break;
      await load(hex);
      errors.push(listings.get(hex).error);
    }
    return errors.find(Boolean);
  }

  return {
    draw,
    outdated,
    catchUp,
    refresh: () => refresh(''),
    select(place) {
      selected = place;
      closedSinceSelection.clear();
      draw();
    },
    // Opens the folders on the way to the selection, and scrolls to it. Returns the error of the top folder.
    async reveal() {
      for (const hex of ['', ...foldersOf(selected.hex)]) {
        if (!open.has(hex) && closedSinceSelection.has(hex)) break;
        if (!open.has(hex) || !listings.get(hex)?.entries.length) await expand(hex);
        if (listings.get(hex).error) break;
      }
      const row = list.querySelector('[aria-selected]');
      const isInSight = !row || (row.offsetTop >= list.scrollTop && row.offsetTop + row.offsetHeight <= list.scrollTop + list.clientHeight);
      if (!isInSight) list.scrollTop = row.offsetTop - list.clientHeight / 3;
      return listings.get('').error;
    },
  };
}
