// Finds keys by a part of their name, and on request deleted ones. The matches take the place of the tree while the field has text.

import { byId, setText } from './dom.js';
import { count, shortName } from './format.js';
import { foldersOf, hexOfName, keyLink, nameOfHex, percentEncoded, visible } from './names.js';
import { fetchBody } from './requests.js';
import { createRows } from './rows.js';
import { detailOf } from './tree.js';

const TYPING_PAUSE_MS = 200;

const lowerCase = (text) => text.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

// Text that is pasted often has a space or a line ending around it.
const soughtIn = (text) => text.trim() || text;

function describe({ entries, scanned, next, error, isRunning, isDeleted }) {
  if (error) return `The search failed: ${error.message}.`;
  if (isRunning) return 'Searching\u2026';
  const matches = `${count(entries.length)} ${entries.length === 1 ? 'match' : 'matches'}`;
  const keys = `${count(scanned)} ${isDeleted ? 'deleted ' : ''}${scanned === 1 ? 'key' : 'keys'}`;
  const limit = isDeleted ? ' Keys that were deleted before the last compaction are not found.' : '';
  return next ? `${matches} so far. The search stopped early, after ${keys}.` : `${matches} in ${keys}.${limit}`;
}

/** @param {(link: string) => boolean} hasDraft */
export function createSearch(hasDraft) {
  const [field, isScoped] = [byId('search-text'), byId('search-is-scoped')];
  const show = createRows(byId('matches'), { toggle: () => {}, leaveUpward: () => field.focus() });
  let selected = { hex: '', isKey: false };
  let folder = ''; // of the selection, when the search began
  let search = null; // { text, prefix, isDeleted, entries, scanned, next, pageCount, error, isRunning }
  let timer = 0;

  function rowOf(entry) {
    const [name, href] = [nameOfHex(entry.key_hex), keyLink(entry.key_hex)];
    const start = lowerCase(name).lastIndexOf(lowerCase(search.text));
    const match = start < 0 ? [0, 0] : [start, start + search.text.length];
    const isSelected = selected.isKey && selected.hex === entry.key_hex;
    const author = entry.at_ms ? shortName(visible(entry.user) || entry.address) : '';
    const detail = search.isDeleted ? 'deleted' : [author, detailOf(entry)].filter(Boolean).join(', ');
    return { id: href, kind: 'key', level: 1, name, href, match, detail, isSelected, hasDraft: hasDraft(href) };
  }

  function draw() {
    byId('tree-pane').hidden = search !== null;
    byId('search-pane').hidden = search === null;
    if (search === null) return;
    show(search.entries.map(rowOf));
    setText(byId('search-note'), describe(search));
    byId('search-more').hidden = !search.next;
    byId('search-scope').hidden = folder === '';
    setText(byId('search-folder'), nameOfHex(folder));
    setText(byId('search-deleted'), search.isDeleted ? 'Look for an existing key' : 'Look for a deleted key');
  }

  async function fetchMatches(current) {
    const [prefix, text, start] = [current.prefix, hexOfName(current.text), current.next].map(percentEncoded);
    try {
      const page = await fetchBody(`debug/data?view=${current.isDeleted ? 'deleted' : 'search'}&prefix=${prefix}&text=${text}&start=${start}`);
      Object.assign(current, { entries: [...current.entries, ...page.entries], scanned: current.scanned + page.scanned, next: page.next_hex });
      current.pageCount += 1;
    } catch (error) {
      current.error = error;
    }
  }

  async function proceed(current) {
    Object.assign(current, { isRunning: true, error: null });
    draw();
    await fetchMatches(current);
    current.isRunning = false;
    draw();
  }

  // Loads as many pages as before. The old matches stay until the new ones are there, and so does the focus.
  async function repeat() {
    const old = search;
    if (old === null || old.isRunning) return;
    const fresh = { ...old, entries: [], scanned: 0, next: '', pageCount: 0, error: null };
    do await fetchMatches(fresh);
    while (search === old && fresh.next && !fresh.error && fresh.pageCount < old.pageCount);
    if (search === old && !old.isRunning) search = fresh;
    draw();
  }

  async function begin(isDeleted = search?.isDeleted ?? false) {
    clearTimeout(timer);
    if (search === null) folder = foldersOf(selected.hex).at(-1) ?? '';
    const [text, prefix] = [soughtIn(field.value), isScoped.checked ? folder : ''];
    search = text === '' ? null : { text, prefix, isDeleted, entries: [], scanned: 0, next: '', pageCount: 0 };
    if (search === null) draw();
    else await proceed(search);
  }

  const firstRow = () => byId(search ? 'matches' : 'tree').firstElementChild;

  field.addEventListener('input', () => {
    clearTimeout(timer);
    timer = setTimeout(() => begin(), field.value === '' ? 0 : TYPING_PAUSE_MS);
  });
  field.addEventListener('keydown', async (event) => {
    if (event.isComposing || !['ArrowDown', 'Enter', 'Escape'].includes(event.key)) return;
    event.preventDefault();
    if (event.key === 'Escape') field.value = '';
    if (soughtIn(field.value) !== (search?.text ?? '') || event.key === 'Enter') await begin();
    if (event.key !== 'Escape') firstRow()?.focus();
  });
  isScoped.addEventListener('change', () => begin());
  byId('search-deleted').addEventListener('click', () => begin(!search.isDeleted));
  byId('search-more').addEventListener('click', () => search.isRunning || proceed(search));

  return {
    draw,
    repeat,
    // A key that has come back is no longer among the deleted ones.
    followRestore: () => (search?.isDeleted ? begin(false) : repeat()),
    select(place) {
      selected = place;
      draw();
    },
  };
}
