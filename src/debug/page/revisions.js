// A folder's recent changes, as `phalanx log` lists them: the newest revision first, and each change with its diff.

import { createSizeChange, loadComparison } from './comparison.js';
import { byId, element, keep, setText } from './dom.js';
import { count, iso } from './format.js';
import { clientOf, createMessage } from './locks.js';
import { percentEncoded } from './names.js';
import { PART_ROWS, moreText } from './parts.js';
import { ABSENT, fetchBody, viewUrl } from './requests.js';
import { reveal } from './reveal.js';
import { createKeyChange } from './review.js';
import { createHiddenNote, deletionOf } from './versions.js';

// The old value was in force until the revision before.
function createChange(change) {
  const older = change.old ? { ...change.old, revision: change.revision - 1 } : ABSENT;
  const newer = change.new ? { ...change.new, revision: change.revision } : ABSENT;
  const action = change.new ? (change.old ? 'updated' : 'created') : deletionOf(change);
  if (change.hidden) return createKeyChange(change, action, createHiddenNote('The values are'));
  if (!reveal.showsAll()) return createKeyChange(change, action, createSizeChange(older, newer));
  const diff = change.key_is_cut ? element('p', { class: 'dim' }, 'The key is too long for this page.') : loadComparison(change.key_hex, older, newer);
  return createKeyChange(change, action, diff);
}

// ---- Pages

const urlOf = (hex, query = '') => viewUrl('changes', hex, reveal.showsAll()) + query;
const startQueryOf = (body) => `&start=${percentEncoded(body.next_hex)}`;

// A page as { rows, older }. A row is { revision, changes, restCount, rest }. `older` and `rest` are the queries that
// continue the list and the row, and `older` is null at the end.
function pageOfChanges(body) {
  const rows = [];
  for (const change of body.changes) {
    if (rows.at(-1)?.revision !== change.revision) rows.push({ revision: change.revision, changes: [], restCount: 0 });
    rows.at(-1).changes.push(change);
  }
  if (!body.rest_count) return { rows, older: body.more ? startQueryOf(body) : null };
  Object.assign(rows.at(-1), { restCount: body.rest_count, rest: startQueryOf(body) });
  return { rows, older: `&before=${rows.at(-1).revision}` };
}

async function loadRest(hex, row, wanted = row.changes.length + PART_ROWS) {
  while (row.restCount > 0 && row.changes.length < wanted) {
    const [part] = pageOfChanges(await fetchBody(urlOf(hex, row.rest))).rows;
    if (part?.revision !== row.revision) throw new Error('that revision is no longer in the history');
    Object.assign(row, part, { changes: [...row.changes, ...part.changes] });
  }
}

// ---- The list

function createButton(attributes, text, act) {
  const button = element('button', { type: 'button', ...attributes }, text);
  button.addEventListener('click', act);
  return button;
}

function createRevision({ revision, changes, restCount }, { rollBack, showRest }) {
  const [first] = changes;
  const total = changes.length + restCount;
  const head = element(
    'p',
    {},
    element('b', {}, `revision ${revision}`),
    element('span', {}, total > 1 ? `${count(total)} keys` : ''),
    element('time', {}, iso(first.at_ms) || 'time unknown'),
    element('span', {}, clientOf(first)),
    createMessage(first),
    createButton({ class: 'for-editing' }, 'Roll back to before this\u2026', rollBack),
  );
  return element('li', {}, head, element('div'), createButton({}, '', showRest));
}

function updateRevision(item, { changes, restCount }, mayRollBack) {
  const [list, more] = [...item.children].slice(-2);
  item.querySelector('.for-editing').hidden = !mayRollBack;
  keep(list, [...changes.entries()], ([i, { hidden }]) => `${i} ${hidden}`, ([, change]) => createChange(change), () => {});
  more.hidden = restCount === 0;
  setText(more, moreText(restCount));
}

function noteOn({ rows, older }, compacted) {
  if (older) return rows.length === 0 ? 'None among the newest changes of the store.' : '';
  if (compacted > 0) return `The changes up to revision ${compacted} are compacted.`;
  return rows.length === 0 ? 'None.' : '';
}

/**
 * A panel of the data tab. Calls rollBack() with a folder, and the revision whose state it should get.
 * @param {(hex: string, revision: number) => void} rollBack
 * @param {(hex: string) => boolean} mayRollBack
 */
export function createRevisions(rollBack, mayRollBack) {
  let newest = null; // { hex, body }
  let extended = null; // the list as a page, once the user has asked for more than the first one
  let isLoading = false;

  const listed = () => extended ?? pageOfChanges(newest.body);

  // An extended list takes new rows only if no change is missing between them. Otherwise, it stays as the user reads it.
  function takeNewRows() {
    const { rows, older } = pageOfChanges(newest.body);
    const newer = rows.filter(({ revision }) => revision > (extended.rows[0]?.revision ?? 0));
    const hasGap = older !== null && newer.length > 0 && newer.length === rows.length;
    if (!hasGap) extended.rows = [...newer, ...extended.rows];
    return !hasGap;
  }

  // Returns the note.
  function draw() {
    const { hex, body } = newest;
    byId('revisions-newest').hidden = !extended || takeNewRows();
    const list = listed();
    const rows = list.rows.filter(({ revision }) => revision > body.compacted_revision);
    const actionsOf = ({ revision }) => ({
      rollBack: () => rollBack(hex, revision - 1),
      showRest: () => extend((page) => loadRest(hex, page.rows.find((row) => row.revision === revision))),
    });
    keep(
      byId('revisions-list'),
      rows,
      ({ revision }) => `${hex} ${revision}`,
      (row) => createRevision(row, actionsOf(row)),
      (item, row) => updateRevision(item, row, hex.endsWith('2f') && mayRollBack(hex)), // the whole store is no folder
    );
    byId('revisions-older').hidden = list.older === null;
    return noteOn(list, body.compacted_revision);
  }

  async function extend(load) {
    if (isLoading) return;
    const page = listed();
    [extended, isLoading] = [page, true];
    const problem = await load(page).then(() => '', (error) => `Failed to load: ${error.message}.`);
    isLoading = false;
    if (page !== extended) return;
    const note = draw();
    setText(byId('revisions-note'), problem || note);
  }

  async function loadOlder(page) {
    const { rows, older } = pageOfChanges(await fetchBody(urlOf(newest.hex, page.older)));
    Object.assign(page, { rows: [...page.rows, ...rows], older });
  }

  // The other pages may be hidden by now. After a failure, the list has only what was loaded again.
  async function loadAgain(page) {
    const fresh = pageOfChanges(newest.body);
    const counts = new Map(page.rows.map(({ revision, changes }) => [revision, changes.length]));
    try {
      while (fresh.older !== null && fresh.rows.length < page.rows.length) await loadOlder(fresh);
      for (const row of fresh.rows) await loadRest(newest.hex, row, counts.get(row.revision) ?? 0);
    } finally {
      Object.assign(page, fresh);
    }
  }

  // Goes back to the first page.
  function fold() {
    extended = null;
    byId('revisions-list').replaceChildren();
  }

  byId('revisions-older').addEventListener('click', () => extend(loadOlder));
  byId('revisions-newest').addEventListener('click', () => {
    fold();
    setText(byId('revisions-note'), draw());
  });

  return {
    ids: ['revisions'],
    url: ({ hex }) => urlOf(hex),
    show(body, { hex }) {
      newest = { hex, body };
      return draw();
    },
    fold,
    refresh: () => extended && extend(loadAgain),
  };
}
