// Shows how two versions of a key differ. Lists have only the beginning of a long value, and a diff of those would show
// untouched lines as changed. So the whole values are loaded first.

import { createChanges } from './changes.js';
import { element } from './dom.js';
import { bytes } from './format.js';
import { keyArgument } from './names.js';
import { fetchBody, viewUrl } from './requests.js';

/** @typedef {import('./requests.js').Version} Version */

const wholes = new WeakMap(); // by the shortened version; neighbors in a key's history share one
let queue = Promise.resolve(); // one request at a time, so that the status gets through between them

/**
 * The version with as much of its value as the node sends. Throws if it cannot be loaded.
 * @type {(hex: string, version: Version) => Promise<Version>}
 */
export async function fetchWhole(hex, version) {
  if (!version.value_is_cut) return version;
  if (!wholes.has(version)) {
    const { version: whole } = await fetchBody(`${viewUrl('version', hex, true)}&before=${version.revision + 1}`);
    if (!whole || whole.deleted) throw new Error('that version is no longer in the history');
    if (whole.hidden) throw new Error('that version is hidden from this user');
    wholes.set(version, whole);
  }
  return wholes.get(version);
}

const noteOf = (...parts) => element('p', { class: 'dim' }, ...parts);

/**
 * In place of a comparison whose values the user has not asked for.
 * @type {(older: Version, newer: Version) => HTMLElement}
 */
export function createSizeChange(older, newer) {
  const sizes = [older, newer].filter(({ deleted }) => !deleted).map(({ value_bytes: size }) => bytes(size));
  return noteOf(`${sizes.join(' \u2192 ')}, not shown`);
}

/**
 * For versions that have as much of their values as the node sends.
 * @type {(hex: string, older: Version, newer: Version) => HTMLElement}
 */
export function createComparison(hex, older, newer) {
  if (!older.value_is_cut && !newer.value_is_cut) {
    const isSame = !older.deleted && !newer.deleted && older.value === newer.value;
    return isSame ? noteOf('Same value.') : createChanges(older.value, newer.value);
  }
  if (older.deleted || newer.deleted) {
    return element('div', {}, createChanges(older.value, newer.value), noteOf('Only the first 256 KiB of the value are shown.'));
  }
  const command = element('code', {}, `phalanx log ${keyArgument(hex)} -diff -rev ${Math.max(newer.revision ?? 0, older.revision)}`);
  return noteOf('The page does not compare values over 256 KiB. Run: ', command);
}

/**
 * For versions from a list. The element must be on the page before the current task ends.
 * @type {(hex: string, older: Version, newer: Version) => HTMLElement}
 */
export function loadComparison(hex, older, newer) {
  if (!older.value_is_cut && !newer.value_is_cut) return createComparison(hex, older, newer);
  const placeholder = noteOf('Loading the whole value\u2026');
  queue = queue.then(async () => {
    if (placeholder.isConnected) placeholder.replaceWith(createComparison(hex, await fetchWhole(hex, older), await fetchWhole(hex, newer)));
  }).catch((error) => {
    const again = element('button', { type: 'button' }, 'Try again');
    again.addEventListener('click', () => placeholder.replaceWith(loadComparison(hex, older, newer)));
    placeholder.replaceChildren(`Failed to load the whole value: ${error.message}. `, again);
  });
  return placeholder;
}
