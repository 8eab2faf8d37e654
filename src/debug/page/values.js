// The values of a small folder, at a glance.

import { byId } from './dom.js';
import { keyCell, nameOfHex, percentEncoded, visible } from './names.js';
import { createTable } from './table.js';

const SHOWN_CHARACTERS_MAX = 160;

function valueCell({ value, value_is_cut: isCut }) {
  const text = visible(value.slice(0, SHOWN_CHARACTERS_MAX).replace(/\r?\n\s*/g, ' \u21b5 '));
  return isCut || value.length > SHOWN_CHARACTERS_MAX ? `${text}\u2026` : text;
}

const COLUMNS = [
  { name: 'key', head: 'key', cell: (row) => ({ ...keyCell(row), text: nameOfHex(row.key_hex.slice(row.folder.length) || row.key_hex) }) },
  { name: 'value', head: 'value', isKept: true, cell: valueCell },
];

// A panel of the data tab. It is hidden for an empty folder, and for a large one.
export function createValues() {
  const update = createTable(byId('values-table'), COLUMNS, (row) => row.key_hex);
  return {
    ids: ['values'],
    url: ({ hex }) => `debug/data?view=glance&prefix=${percentEncoded(hex)}`,
    show({ items, more }, { hex }) {
      update(more ? [] : items.map((item) => ({ ...item, folder: hex })));
      return more || items.length === 0 ? null : '';
    },
  };
}
