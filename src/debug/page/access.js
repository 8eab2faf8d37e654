// What the user may read and write, so that the page offers only what the servers would accept.

import { byId, element, keep, setText } from './dom.js';
import { REPORTS, folderLink, keyLink, nameOfHex } from './names.js';
import { fetchBody, session } from './requests.js';

const linkOf = ({ key_hex: hex, is_prefix: isPrefix }) => (isPrefix ? folderLink(hex) : keyLink(hex));

// Hexadecimal digits sort as their bytes do. An empty end is the end of all keys.
const covers = (span, hex) => span.key_hex <= hex && (span.end_hex === '' || hex < span.end_hex);

// Lists what a user without access to all keys may read. A name such as `shop` grants that key and the folder shop/.
function showReadable(spans) {
  const folders = new Set(spans.filter((span) => span.is_prefix).map((span) => span.key_hex));
  const readable = spans.filter((span) => span.is_prefix || !folders.has(`${span.key_hex}2f`));
  byId('readable').hidden = readable[0]?.key_hex === '';
  setText(byId('readable-lead'), readable.length > 0 ? 'This user may read:' : 'This user may not read any key.');
  keep(byId('readable-spans'), readable, linkOf, (span) => element('a', { href: linkOf(span) }, nameOfHex(span.key_hex)), () => {});
}

// The prefixes of the reports that the user may read. None includes another.
export function reportScopesOf(readable) {
  const prefixes = [...new Set(readable.filter((span) => span.is_prefix).map((span) => span.key_hex))];
  if (prefixes.some((hex) => REPORTS.startsWith(hex))) return [REPORTS];
  return prefixes.filter((hex) => hex.startsWith(REPORTS) && !prefixes.some((other) => other !== hex && hex.startsWith(other)));
}

export function createAccess() {
  let spans = null; // { readable, writable, more }

  // If a list is incomplete, only the servers can tell.
  const isWritable = (isWanted) => spans !== null && (spans.more || spans.writable.some(isWanted));

  return {
    isKnown: () => spans !== null,
    async load() {
      spans = await fetchBody('debug/data?view=readable');
      showReadable(spans.readable);
      session.reportScopes = reportScopesOf(spans.readable);
    },
    /** @type {(prefix: string) => boolean} */
    mayReadAll: (prefix) => spans.readable.some((span) => span.is_prefix && prefix.startsWith(span.key_hex)),
    /** @type {(prefix: string) => boolean} */
    mayReadSome: (prefix) => spans.more || spans.readable.some((span) => covers(span, prefix) || span.key_hex.startsWith(prefix)),
    /** @type {(hex: string) => boolean} */
    mayWrite: (hex) => isWritable((span) => covers(span, hex)),
    /** @type {(prefix: string) => boolean} */
    mayWriteAll: (prefix) => isWritable((span) => covers(span, prefix) && !span.end_hex.startsWith(prefix)),
    /** @type {(prefix: string) => boolean} */
    mayWriteSome: (prefix) => isWritable((span) => covers(span, prefix) || span.key_hex.startsWith(prefix)),
  };
}

/** @typedef {ReturnType<createAccess>} Access */
