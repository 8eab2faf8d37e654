// Keys are bytes. The data tab keeps them as hexadecimal digits, and this file turns those into text
// and links.

const hexByte = (byte) => byte.toString(16).padStart(2, '0');
const pairsOf = (hex) => hex.match(/../g) ?? [];
const utf8Hex = (text) => [...new TextEncoder().encode(text)].map(hexByte).join('');

// Control characters, and those that hide or reorder text, are shown like bytes that are not text: \xNN.
const HIDDEN = /[\p{Cc}\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/gu;
const escaped = (hex) => hex.replace(/../g, '\\x$&');

// `kept` are characters that stay as they are.
export const visible = (text, kept = '') => text.replace(HIDDEN, (one) => (kept.includes(one) ? one : escaped(utf8Hex(one))));

// hexOfName() reads it back.
export function nameOfHex(hex) {
  const bytes = Uint8Array.from(pairsOf(hex), (pair) => parseInt(pair, 16));
  const decoded = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
  const isText = utf8Hex(decoded) === hex;
  const text = isText ? decoded : String.fromCharCode(...bytes);
  const plain = text.replace(/\\(?=x[0-9a-f]{2})/gi, '\\x5c');
  return visible(isText ? plain : plain.replace(/[\x80-\xff]/g, (one) => escaped(hexByte(one.charCodeAt(0)))));
}

// `escape` finds the bytes that are written as two digits.
function hexOfEscaped(text, escape) {
  return text.split(escape).map((part, i) => (i % 2 ? part.toLowerCase() : utf8Hex(part))).join('');
}

export const hexOfName = (text) => hexOfEscaped(text, /\\x([0-9a-f]{2})/i);

export function percentEncoded(hex) {
  const characterOf = (pair) => String.fromCharCode(parseInt(pair, 16));
  return pairsOf(hex).map((pair) => (/[\w/.-]/.test(characterOf(pair)) ? characterOf(pair) : `%${pair}`)).join('');
}

// Where the folders of a key end, in digits.
export const folderEnds = (hex) => pairsOf(hex).flatMap((pair, i) => (pair === '2f' && i > 0 ? [2 * i + 2] : []));

// The folders that contain a key or a prefix, from the top, as the tree has them. A leading slash is a folder too.
export const foldersOf = (hex) => pairsOf(hex).flatMap((pair, i) => (pair === '2f' ? [hex.slice(0, 2 * i + 2)] : []));

// The folder of the hosts' reports.
export const REPORTS = hexOfName('.phalanx-mirrors/');

// For a command of the CLI. A key that might be misread even in quotes is written in hexadecimal.
export function keyArgument(hex) {
  const name = nameOfHex(hex);
  if (/^-|['\\]/.test(name)) return `-hex ${hex}`;
  return /^[\w/.:@-]+$/.test(name) ? name : `'${name}'`;
}

// ---- The page's address: #data?prefix=P shows a folder and its changes, #data?key=K a key and its versions

export const folderLink = (hex) => (hex ? `#data?prefix=${percentEncoded(hex)}` : '#data');
export const keyLink = (hex) => `#data?key=${percentEncoded(hex)}`;

// null: the address is not of the data tab.
export function readPlace(hash) {
  if (!/^#data(\?|$)/.test(hash)) return null;
  const parameter = (name) => new RegExp(`[?&]${name}=([^&]*)`).exec(hash)?.[1] ?? '';
  const hex = hexOfEscaped(parameter('key') || parameter('prefix'), /%([0-9a-f]{2})/i);
  return { hex, isKey: parameter('key') !== '' };
}

// A table's cell. Keys that the node has shortened have no link.
export function keyCell({ key_hex: hex, key_is_cut: isCut }, suffix = '') {
  return { text: `${nameOfHex(hex)}${isCut ? '\u2026' : ''}${suffix}`, href: isCut ? null : keyLink(hex) };
}
