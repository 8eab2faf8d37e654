// The keys of a small folder at a glance, with their values if the user wants them.

import { byId, setText } from './dom.js';
import { UNKNOWN, bytes } from './format.js';
import { clientOf } from './locks.js';
import { keyCell, nameOfHex, percentEncoded, visible } from './names.js';
import { reveal } from './reveal.js';
import { createTable } from './table.js';

const SHOWN_CHARACTERS_MAX = 160;

function valueCell({ value, value_is_cut: isCut }) {
  const text = visible(value.slice(0, SHOWN_CHARACTERS_MAX).replace(/\r?\n\s*/g, ' \u21b5 '));
  return isCut || value.length > SHOWN_CHARACTERS_MAX ? `${text}\u2026` : text;
}

const COLUMNS = [
  { name: 'key', head: 'key', cell: (row) => ({ ...keyCell(row), text: nameOfHex(row.key_hex.slice(row.folder.length) || row.key_hex) }) },
  { name: 'value', head: 'value', cell: (row) => (row.value === undefined ? UNKNOWN : valueCell(row)) },
  { name: 'author', head: 'written by', cell: (row) => (row.at_ms ? clientOf(row) : '') || UNKNOWN },
  { name: 'size', head: 'size', isNumber: true, cell: (row) => bytes(row.value_bytes) },
];

// A panel of the data tab. It is hidden for an empty folder, and for a large one.
export function createValues() {
  const update = createTable(byId('values-table'), COLUMNS, (row) => row.key_hex);
  return {
    ids: ['values'],
    url: ({ hex }) => `debug/data?view=${reveal.showsAll() ? 'glance' : 'keys'}&prefix=${percentEncoded(hex)}`,
    show({ entries, items = entries, more }, { hex }) {
      setText(byId('values-title'), reveal.showsAll() ? 'Values' : 'Keys');
      update(more ? [] : items.map((item) => ({ ...item, folder: hex })));
      return more || items.length === 0 ? null : '';
    },
  };
}
