// What changed between two texts, word by word, so that it also works within one long line of JSON.

import { diffArrays } from '../../../third_party/jsdiff/diff/array.js';

// Looking for more inserted and deleted words would stall the page. Then the whole changed part counts as replaced.
const EDITS_MAX = 1000;

const wordsOf = (text) => text.match(/[\p{L}\p{N}_]+|\\x[0-9a-f]{2}|./gsu) ?? [];

export const linesOf = (text) => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

// Pairs of a kind and a text, in order.
function align(old, now) {
  const changes = diffArrays(old, now, { maxEditLength: EDITS_MAX });
  if (!changes) return [['del', old.join('')], ['ins', now.join('')]];
  return changes.map(({ added, removed, value }) => [added ? 'ins' : removed ? 'del' : 'same', value.join('')]);
}

// Parts { kind: 'same', 'del' or 'ins', text }, in order. `split` may be linesOf, to compare whole lines.
export function diffOf(oldText, newText, split = wordsOf) {
  const [old, now] = [split(oldText), split(newText)];
  const parts = [];
  function add(kind, text) {
    if (parts.at(-1)?.kind === kind) parts.at(-1).text += text;
    else if (text) parts.push({ kind, text });
  }
  const shorter = Math.min(old.length, now.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && old[head] === now[head]) head += 1;
  while (head + tail < shorter && old.at(-1 - tail) === now.at(-1 - tail)) tail += 1;
  const [removed, added] = [old, now].map((words) => words.slice(head, words.length - tail));
  add('same', now.slice(0, head).join(''));
  align(removed, added).forEach(([kind, text]) => add(kind, text));
  add('same', now.slice(now.length - tail).join(''));
  return parts;
}
