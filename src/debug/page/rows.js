// A list of folders and keys that the keyboard can walk through, as WAI-ARIA's tree pattern describes it.

import { element, keep, setAttributes, setText } from './dom.js';

/**
 * @typedef {object} Row
 * @property {string} id
 * @property {'folder' | 'key' | 'more' | 'note'} kind
 * @property {number} level  1 at the top
 * @property {string} name
 * @property {string} [href]
 * @property {string} [detail]  shown at the right
 * @property {number[]} [match]  the start and end of the characters to mark in the name
 * @property {boolean} [isOpen]
 * @property {boolean} [isSelected]
 * @property {boolean} [hasDraft]
 */

function createRow() {
  return element(
    'a',
    { role: 'treeitem', tabindex: -1 },
    element('span', { class: 'twisty', 'aria-hidden': 'true' }),
    element('span', { class: 'name' }, element('span'), element('mark'), element('span')),
    element('span', { class: 'detail' }),
  );
}

function updateRow(node, { kind, level, name, href, detail = '', match = [0, 0], isOpen, isSelected, hasDraft }) {
  setAttributes(node, {
    href,
    'data-kind': kind,
    'data-has-draft': hasDraft,
    'aria-level': level,
    'aria-expanded': kind === 'folder' ? String(isOpen) : null,
    'aria-selected': isSelected,
  });
  node.style.setProperty('--level', level);
  [name.slice(0, match[0]), name.slice(...match), name.slice(match[1])].forEach((text, i) => setText(node.children[1].children[i], text));
  setText(node.lastChild, hasDraft ? 'draft' : detail);
}

/**
 * Returns a function that shows rows. toggle() opens or closes a folder, or loads more rows.
 * @param {HTMLElement} list
 * @param {{toggle: (row: Row) => void, leaveUpward: () => void}} handlers
 * @returns {(rows: Row[]) => void}
 */
export function createRows(list, { toggle, leaveUpward }) {
  let rows = [];
  const indexOf = (node) => [...list.children].indexOf(node.closest('[role=treeitem]'));
  const focus = (index) => list.children[index]?.focus();

  // Tab reaches one row of the list.
  function setTabStop(index) {
    list.querySelector('[tabindex="0"]')?.setAttribute('tabindex', -1);
    list.children[Math.max(index, 0)]?.setAttribute('tabindex', 0);
  }

  const parentOf = (index) => rows.findLastIndex(({ level }, i) => i < index && level < rows[index].level);
  const moves = {
    ArrowDown: (index) => focus(index + 1),
    ArrowUp: (index) => (index === 0 ? leaveUpward() : focus(index - 1)),
    ArrowRight: (index, row) => row.kind === 'folder' && (row.isOpen ? focus(index + 1) : toggle(row)),
    ArrowLeft: (index, row) => (row.isOpen ? toggle(row) : focus(parentOf(index))),
    Home: () => focus(0),
    End: () => focus(rows.length - 1),
    Enter: (index) => list.children[index].click(),
    ' ': (index) => list.children[index].click(),
  };

  list.addEventListener('keydown', (event) => {
    const index = indexOf(event.target);
    if (index < 0 || !Object.hasOwn(moves, event.key) || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    moves[event.key](index, rows[index]);
  });
  list.addEventListener('focusin', (event) => setTabStop(indexOf(event.target)));
  list.addEventListener('click', (event) => {
    const row = rows[indexOf(event.target)];
    const isFolderToggled = row?.kind === 'folder' && (row.isSelected || event.target.matches('.twisty'));
    if (!isFolderToggled && row?.kind !== 'more') return;
    event.preventDefault();
    toggle(row);
  });

  return function show(newRows) {
    const focused = list.contains(document.activeElement) ? indexOf(document.activeElement) : -1;
    const focusedId = rows[focused]?.id;
    rows = newRows;
    keep(list, rows, ({ id }) => id, createRow, updateRow);
    if (focused < 0) {
      setTabStop(rows.findIndex(({ isSelected }) => isSelected));
    } else if (!list.contains(document.activeElement)) { // the row was moved, or its successor takes over
      const index = rows.findIndex(({ id }) => id === focusedId);
      list.children[index >= 0 ? index : Math.min(focused, rows.length - 1)]?.focus({ preventScroll: true });
    }
  };
}
