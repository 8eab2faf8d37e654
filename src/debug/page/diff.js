// What changed between two texts, word by word, so that it also works within one long line of JSON.

// Comparing more pairs of words would stall the page. Then the whole changed part counts as replaced.
const PAIRS_MAX = 1 << 20;

const wordsOf = (text) => text.match(/[\p{L}\p{N}_]+|\\x[0-9a-f]{2}|./gsu) ?? [];

export const linesOf = (text) => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

// By their longest common subsequence.
function align(old, now, add) {
  const width = now.length + 1;
  const common = new Uint16Array((old.length + 1) * width); // of the rests from i and k on
  for (let i = old.length - 1; i >= 0; i -= 1) {
    for (let k = now.length - 1; k >= 0; k -= 1) {
      const at = i * width + k;
      common[at] = old[i] === now[k] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  for (let i = 0, k = 0; i < old.length || k < now.length;) {
    const at = i * width + k;
    const isRemoved = k === now.length || (i < old.length && common[at + width] >= common[at + 1]);
    const kind = old[i] === now[k] ? 'same' : isRemoved ? 'del' : 'ins';
    add(kind, kind === 'ins' ? now[k] : old[i]);
    if (kind !== 'ins') i += 1;
    if (kind !== 'del') k += 1;
  }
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
  if (removed.length * added.length <= PAIRS_MAX) {
    align(removed, added, add);
  } else {
    add('del', removed.join(''));
    add('ins', added.join(''));
  }
  add('same', now.slice(now.length - tail).join(''));
  return parts;
}
