// Lays out JSON by changing only the whitespace between its tokens. Parsing and printing it would round large numbers,
// drop duplicate names, reorder numeric names and rewrite escapes.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;

// The indentation of deeper values would take far more space than their text.
const DEPTH_MAX = 32;

const opens = (token) => token === '{' || token === '[';
const closes = (token) => token === '}' || token === ']';

/**
 * Why a text is not JSON, or '' if it is.
 * @param {string} text
 * @returns {string}
 */
export function jsonErrorOf(text) {
  try {
    JSON.parse(text);
    return '';
  } catch (error) {
    return error.message;
  }
}

/**
 * Only objects and arrays count, since a plain value such as 42 is rarely meant as JSON.
 * @param {string} text
 * @returns {boolean}
 */
export const isJson = (text) => /^\s*[{[]/.test(text) && jsonErrorOf(text) === '';

/**
 * Returns the text unchanged if it is not JSON, or is nested too deeply.
 * @param {string} text
 * @returns {string}
 */
export function indentedJson(text) {
  if (!isJson(text)) return text;
  const tokens = text.match(TOKEN);
  let depth = 0;
  let result = '';
  for (const [i, token] of tokens.entries()) {
    const previous = tokens[i - 1];
    if (closes(token)) depth -= 1;
    if (opens(previous) !== closes(token) || previous === ',') result += `\n${'  '.repeat(depth)}`;
    result += token === ':' ? ': ' : token;
    if (opens(token)) depth += 1;
    if (depth > DEPTH_MAX) return text;
  }
  return result;
}

/** @typedef {{space: string, end: string}} JsonStyle  What follows each colon and comma, and the last token. */

/**
 * @param {string} text  valid JSON
 * @param {JsonStyle} style
 * @returns {string}
 */
export function oneLineJson(text, { space, end }) {
  return text.match(TOKEN).map((token) => (token === ':' || token === ',' ? token + space : token)).join('') + end;
}

/**
 * The style with which oneLineJson() gives exactly this text, if there is one.
 * @param {string} text
 * @returns {?JsonStyle}
 */
export function jsonStyleOf(text) {
  if (!isJson(text)) return null;
  const end = text.endsWith('\n') ? '\n' : '';
  return ['', ' '].map((space) => ({ space, end })).find((style) => oneLineJson(text, style) === text) ?? null;
}

// How often each name occurs again within one object. The text may be unfinished.
function repeatsOf(text) {
  const repeats = new Map();
  const scopes = []; // the names of each open object or array
  const tokens = text.match(TOKEN) ?? [];
  for (const [i, token] of tokens.entries()) {
    if (opens(token)) scopes.push(new Set());
    if (closes(token)) scopes.pop();
    if (tokens[i + 1] !== ':' || scopes.length === 0 || jsonErrorOf(token)) continue;
    const name = JSON.stringify(JSON.parse(token)); // escapes can spell one name in several ways
    if (scopes.at(-1).has(name)) repeats.set(name, (repeats.get(name) ?? 0) + 1);
    scopes.at(-1).add(name);
  }
  return repeats;
}

/**
 * A name, in quotes, that an object of the text repeats more often than any of the originals does, or ''.
 * @type {(text: string, originals: string[]) => string}
 */
export function newlyRepeatedName(text, originals) {
  const known = originals.map(repeatsOf);
  return [...repeatsOf(text)].find(([name, times]) => known.every((repeats) => times > (repeats.get(name) ?? 0)))?.[0] ?? '';
}

/**
 * Splits valid JSON for highlighting.
 * @param {string} text
 * @returns {{kind: 'name' | 'literal' | 'plain', text: string}[]}
 */
export function jsonPartsOf(text) {
  const parts = [];
  let end = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === ':') parts.at(-1).kind = 'name';
    if ('{}[],:'.includes(token)) continue;
    parts.push({ kind: 'plain', text: text.slice(end, index) }, { kind: 'literal', text: token });
    end = index + token.length;
  }
  return [...parts, { kind: 'plain', text: text.slice(end) }];
}
