// What fills a prefix: its folders and its largest keys, as `phalanx du` lists them.

import { byId } from './dom.js';
import { bytes, count, plural } from './format.js';
import { folderLink, keyCell, nameOfHex, percentEncoded } from './names.js';
import { createTable } from './table.js';

const sizeOf = (row) => row.live_bytes + row.history_bytes;

const SIZES = [
  { name: 'live', head: 'live', isNumber: true, cell: (row) => bytes(row.live_bytes) },
  { name: 'history', head: 'history', isNumber: true, cell: (row) => bytes(row.history_bytes) },
];

const FOLDER_COLUMNS = [
  { name: 'folder', head: 'folder', cell: (row) => row.label ?? { text: nameOfHex(row.key_hex), href: folderLink(row.key_hex) } },
  { name: 'keys', head: 'keys', isNumber: true, cell: (row) => count(row.keys) },
  ...SIZES,
];

const KEY_COLUMNS = [
  { name: 'key', head: 'key', cell: (row) => keyCell(row, row.keys === 0 ? ' (deleted)' : '') },
  { name: 'versions', head: 'versions', isNumber: true, cell: (row) => count(row.keys + row.old_versions) },
  ...SIZES,
];

// Behind each name is a bar for its share of the total.
function createSizes(id, columns) {
  const update = createTable(byId(id), columns, (row) => row.id, (row) => ({ class: row.label ? 'is-sum' : null }));
  return (rows, total) => {
    update(rows.map((row, i) => ({ ...row, id: row.label || row.key_is_cut ? `row ${i}` : row.key_hex })));
    [...byId(id).tBodies[0].rows].forEach(({ style }, i) => style.setProperty('--share', rows[i].label ? 0 : sizeOf(rows[i]) / sizeOf(total)));
  };
}

export function createFolders() {
  const showFolders = createSizes('folders-table', FOLDER_COLUMNS);
  const showKeys = createSizes('largest-table', KEY_COLUMNS);
  return {
    ids: ['folders', 'largest'],
    url: ({ hex }) => `debug/data?view=usage&prefix=${percentEncoded(hex)}`,
    show(usage) {
      const rest = [
        { ...usage.other_folders, label: plural(usage.other_folder_count, 'more folder') },
        { ...usage.no_folder, label: 'in no folder' },
      ].filter(sizeOf);
      showFolders([...usage.folders, ...rest, { ...usage.total, label: usage.more ? 'scanned' : 'total' }], usage.total);
      showKeys(usage.largest_keys, usage.total);
      return usage.more ? 'Partial result: the scan reached its time limit. Use a longer prefix, or run phalanx du.' : '';
    },
  };
}
