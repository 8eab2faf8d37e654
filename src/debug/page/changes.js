// Shows how two values differ: the changed lines with their neighbors, and the changed words within them.

import { diffOf, linesOf } from './diff.js';
import { element } from './dom.js';
import { formatOf, textOfValue } from './draft.js';
import { plural } from './format.js';
import { visible } from './names.js';

// The unchanged text that stays on each side of a change.
const CONTEXT_LINES = 3;
const CONTEXT_CHARACTERS = 120;

/** @type {(text: string) => string} */
export const readableText = (text) => visible(text, '\n\t');

function shortened(text) {
  if (text.length <= 3 * CONTEXT_CHARACTERS) return text;
  return `${text.slice(0, CONTEXT_CHARACTERS)} [\u2026] ${text.slice(-CONTEXT_CHARACTERS)}`;
}

// Splits parts into one element for each line. A changed line ending gets a symbol, or it would be invisible.
function rowsOf(kind, parts) {
  const rows = [];
  let row = null;
  for (const part of parts) {
    for (const line of linesOf(part.text)) {
      if (row === null) rows.push(row = element('div', { class: `row is-${kind}` }));
      const text = line.replace(/\n$/, '');
      if (part.kind === 'same') row.append(readableText(kind === 'same' || parts.length > 1 ? shortened(text) : text));
      else row.append(element(part.kind, {}, `${readableText(text)}${text === line ? '' : '\u21b5'}`));
      if (text !== line) row = null;
    }
  }
  return rows;
}

const plainRows = (kind, text) => rowsOf(kind, [{ kind: 'same', text }]);

function unchangedRows(text, isFirst, isLast) {
  const lines = linesOf(text);
  const [head, tail] = [isFirst ? 0 : CONTEXT_LINES, isLast ? 0 : CONTEXT_LINES];
  const hiddenCount = lines.length - head - tail;
  if (hiddenCount <= 1) return plainRows('same', text);
  return [
    ...plainRows('same', lines.slice(0, head).join('')),
    element('div', { class: 'row dim' }, `\u22ef ${plural(hiddenCount, 'unchanged line')}`),
    ...plainRows('same', lines.slice(lines.length - tail).join('')),
  ];
}

function changedRows(removed, added) {
  if (removed === '' || added === '') return [...plainRows('del', removed), ...plainRows('ins', added)];
  const words = diffOf(removed, added);
  return ['del', 'ins'].flatMap((side) => rowsOf(side, words.filter(({ kind }) => kind === side || kind === 'same')));
}

// Values of one format are compared as the editor shows them, which hides no difference.
function comparable(oldValue, newValue) {
  const formats = [oldValue, newValue].filter(Boolean).map(formatOf);
  const isAlike = formats.length > 0 && JSON.stringify(formats[0]) === JSON.stringify(formats.at(-1));
  return [oldValue, newValue].map((value) => (isAlike ? textOfValue(value, formats[0]) : value));
}

// A program may take a final newline as a part of a name or a password, and whole new lines have no symbol for it.
function endingNoteOf(oldValue, newValue) {
  const [had, has] = [oldValue, newValue].map((value) => value.endsWith('\n'));
  if (had === has || newValue === '') return '';
  return has ? '\u21b5 The new value ends with a newline.' : 'The new value no longer ends with a newline.';
}

/** @type {(oldValue: string, newValue: string) => HTMLElement} */
export function createChanges(oldValue, newValue) {
  const parts = diffOf(...comparable(oldValue, newValue), linesOf);
  const view = element('div', { class: 'diff' });
  const hunk = { del: '', ins: '' };
  parts.forEach(({ kind, text }, i) => {
    const isLast = i === parts.length - 1;
    if (kind === 'same') {
      unchangedRows(text, i === 0, isLast).forEach((row) => view.append(row));
      return;
    }
    hunk[kind] += text;
    if (!isLast && parts[i + 1].kind !== 'same') return;
    changedRows(hunk.del, hunk.ins).forEach((row) => view.append(row));
    Object.assign(hunk, { del: '', ins: '' });
  });
  const note = parts.length === 0 ? 'The value is empty.' : endingNoteOf(oldValue, newValue);
  if (note) view.append(element('div', { class: 'row dim' }, note));
  return view;
}
