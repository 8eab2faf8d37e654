// A long list that grows on request, because a browser needs seconds to draw thousands of diffs.

import { element, setText } from './dom.js';
import { count } from './format.js';

// One click shows at most so many more rows.
export const PART_ROWS = 100;

/** @type {(restCount: number) => string} */
export const moreText = (restCount) => (restCount > PART_ROWS ? `Show ${PART_ROWS} of ${count(restCount)} more` : `Show ${restCount} more`);

/**
 * Replaces the children of `list`.
 * @template Item
 * @param {HTMLElement} list
 * @param {Item[]} items
 * @param {(part: Item[]) => HTMLElement[]} createRows
 */
export function showInParts(list, items, createRows) {
  const more = element('button', { type: 'button', class: 'more' });
  let shownCount = 0;

  function addPart() {
    more.before(...createRows(items.slice(shownCount, shownCount + PART_ROWS)));
    shownCount += PART_ROWS;
    if (shownCount >= items.length) more.remove();
    else setText(more, moreText(items.length - shownCount));
  }

  more.addEventListener('click', addPart);
  list.replaceChildren(more);
  addPart();
}
