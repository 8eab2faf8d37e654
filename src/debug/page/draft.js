// Converts between a value and the text in the editor, so that a save changes only what the user changed.
//
// A textarea turns every line ending into LF, and hides a byte order mark. JSON on one line is hard to edit. A value's
// format records all three, and the text gets that format back when it is saved.

import { diffOf, linesOf } from './diff.js';
import { indentedJson, isJson, jsonStyleOf, newlyRepeatedName, oneLineJson } from './json.js';

/** @typedef {import('./requests.js').Version} Version */
/** @typedef {{hasBom: boolean, isCrlf: boolean, jsonStyle: ?import('./json.js').JsonStyle}} Format */

const BOM = '\ufeff';

const hasControls = (text) => /[^\P{Cc}\t\n\r]/u.test(text);

/** @type {(version: Version) => boolean} */
export const isBinary = (version) => version.value_is_utf8 === false || hasControls(version.value);

/** @type {(version: Version) => boolean} */
export const isWholeText = (version) => !version.value_is_cut && !isBinary(version);

/** @type {(value: string) => Format} */
export function formatOf(value) {
  const format = { hasBom: value.startsWith(BOM), isCrlf: value.includes('\r\n') && !/(^|[^\r])\n/.test(value), jsonStyle: null };
  return { ...format, jsonStyle: jsonStyleOf(textOfValue(value, format)) };
}

/** @type {(value: string, format: Format) => string} */
export function textOfValue(value, { hasBom, isCrlf, jsonStyle }) {
  const bare = hasBom && value.startsWith(BOM) ? value.slice(1) : value;
  const text = isCrlf ? bare.replaceAll('\r\n', '\n') : bare;
  return jsonStyle ? indentedJson(text) : text;
}

/** @type {(text: string, format: Format) => string} */
export function valueOfText(text, { hasBom, isCrlf, jsonStyle }) {
  const laidOut = jsonStyle && isJson(text) ? oneLineJson(text, jsonStyle) : text;
  return (hasBom ? BOM : '') + (isCrlf ? laidOut.replaceAll('\n', '\r\n') : laidOut);
}

/**
 * Why the editor could not return this value unchanged, or '' if it can.
 * @type {(version: Version) => string}
 */
export function obstacleOf(version) {
  if (isBinary(version)) return 'is binary';
  if (version.value_is_cut) return 'is shown only in part';
  return textOfValue(version.value, formatOf(version.value)).includes('\r') ? 'has mixed line endings' : '';
}

// The changed lines, as replacements of the characters `from` up to `to` of the old text.
function editsOf(oldText, newText) {
  const edits = [];
  let at = 0;
  for (const { kind, text } of diffOf(oldText, newText, linesOf)) {
    if (kind !== 'same' && edits.at(-1)?.to !== at) edits.push({ from: at, to: at, text: '' });
    if (kind === 'ins') edits.at(-1).text += text;
    else at += text.length;
    if (kind === 'del') edits.at(-1).to = at;
  }
  return edits;
}

// Returns null if both changed the same line, or inserted at the same place.
function mergedLines(base, mine, theirs) {
  const edits = [...editsOf(base, mine), ...editsOf(base, theirs)].sort((a, b) => a.from - b.from);
  let merged = '';
  let last = { from: -1, to: 0 };
  for (const edit of edits) {
    if (edit.from === last.from && edit.to === last.to && edit.text === last.text) continue;
    if (edit.from === last.from || edit.from < last.to) return null;
    merged += base.slice(last.to, edit.from);
    if (edit.text !== '' && /[^\n]$/.test(merged)) return null; // one of them removed the final newline
    merged += edit.text;
    last = edit;
  }
  return merged + base.slice(last.to);
}

/**
 * Applies two people's changes to the text that both started from, or says why that is impossible.
 * @type {(base: string, mine: string, theirs: string) => {text?: string, obstacle?: string}}
 */
export function mergeOf(base, mine, theirs) {
  const text = mergedLines(base, mine, theirs);
  if (text === null) return { obstacle: 'they touch the same lines' };
  if (!isJson(theirs)) return { text };
  const name = newlyRepeatedName(text, [mine, theirs]);
  if (name) return { obstacle: `both add the name ${name}` };
  return isJson(mine) && !isJson(text) ? { obstacle: 'the result would not be valid JSON' } : { text };
}
