// What one draft would write, and what its user must know before that.
//
// A draft's `base` is the version that the user saw, and `theirs` a newer one. It has either the `text` that is being
// typed, or a `target`: a deletion, or an old version. A new key has a `name`, and no `hex` while that can change.

import { isSameValue } from './commit.js';
import { formatOf, isBinary, textOfValue, valueOfText } from './draft.js';
import { isJson, jsonErrorOf, newlyRepeatedName } from './json.js';
import { hexOfName, nameOfHex, visible } from './names.js';

const KEY_BYTES_MAX = 480;
const VALUE_BYTES_MAX = 256 * 1024; // the most that the page shows in full

export const NO_PERMISSION = 'This user may not write a key of this name.';

/** @type {(draft: object) => boolean} */
export const isTyped = (draft) => draft.text !== undefined;

/** @type {(draft: object) => string} */
export const hexOf = (draft) => draft.hex ?? hexOfName(draft.name);

/** @type {(draft: object) => boolean} */
export const hasTyping = (draft) => isTyped(draft) && (draft.text !== draft.firstText || (draft.folder !== undefined && hexOf(draft) !== draft.folder));

/** @type {(draft: object) => boolean} */
export const hasWork = (draft) => hasTyping(draft) || !isTyped(draft) || Boolean(draft.wasReviewed);

// Encoding replaces half of a surrogate pair, as sending it would.
function targetOf(draft) {
  if (!isTyped(draft)) return draft.target;
  const encoded = new TextEncoder().encode(valueOfText(draft.text, draft.format));
  return { deleted: false, value: new TextDecoder('utf-8', { ignoreBOM: true }).decode(encoded), value_bytes: encoded.length };
}

/** @type {(draft: object) => import('./review.js').Change} */
export const changeOfDraft = (draft) => ({ hex: hexOf(draft), base: draft.base, target: targetOf(draft) });

/**
 * Why the draft cannot be saved, or ''.
 * @type {(draft: object, access: import('./access.js').Access) => string}
 */
export function problemOf(draft, access) {
  const [hex, target] = [hexOf(draft), targetOf(draft)];
  if (hex === '' || (hex === draft.folder && target.value === '')) return 'Enter a name for the key.';
  if (hex.length > 2 * KEY_BYTES_MAX) return `A key has at most ${KEY_BYTES_MAX} bytes.`;
  if (!access.mayWrite(hex)) return NO_PERMISSION;
  if (isBinary(target)) return 'The text contains control characters. Use phalanx put for a binary value.';
  if (target.value_bytes > VALUE_BYTES_MAX) return 'The value is larger than 256 KiB. Use phalanx put or phalanx edit.';
  if (draft.format?.jsonStyle && !isJson(draft.text)) {
    return `This is not a JSON object or array: ${jsonErrorOf(draft.text) || 'it is a single value'}. Correct it, or turn off Indent JSON to save it as typed.`;
  }
  return isSameValue(draft.base, target) ? 'Nothing has changed.' : '';
}

function lockWarningOf({ target }) {
  if (!target?.deleted) return 'This key holds a lock or waits for one. Its owner may no longer recognize it after a change.';
  return 'This key holds a lock or waits for one. If you delete the holder\'s key, the next waiter gets the lock while the ' +
    'holder may still be working, and Undo cannot take it back.';
}

/** @type {(draft: object) => string} */
export function warningOf(draft) {
  if (draft.base.is_lock) return lockWarningOf(draft);
  const name = nameOfHex(hexOf(draft));
  if (draft.name !== undefined && name.endsWith('/')) return 'The name ends with a slash. Folders need no key of their own.';
  if (draft.name !== undefined && name !== name.trim()) return 'The name begins or ends with a space.';
  const wasJson = isTyped(draft) && isJson(textOfValue(draft.base.value, formatOf(draft.base.value)));
  const error = wasJson && jsonErrorOf(draft.text);
  if (error) return `The value was valid JSON, and no longer is: ${error}.`;
  const repeated = isTyped(draft) && isJson(draft.text) && newlyRepeatedName(draft.text, [draft.base.value]);
  return repeated ? `An object has the name ${visible(repeated)} twice. Most programs read only the last one.` : '';
}

/** @type {(draft: object) => string} */
export function hintOf({ base, format, target }) {
  const hasLease = !base.deleted && /[^0]/.test(base.lease ?? '');
  return [
    format?.jsonStyle && 'The JSON is saved on one line, as before.',
    format?.isCrlf && 'Lines keep their CRLF endings.',
    hasLease && (target?.deleted ? 'The key has a lease, so it may belong to a running program.' : 'The key keeps its lease.'),
  ].filter(Boolean).join(' ');
}
