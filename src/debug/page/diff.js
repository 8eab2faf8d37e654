// What changed between two texts, word by word, so that it also works within one long line of JSON.

// Looking for more inserted and deleted words would stall the page. Then the whole changed part counts as replaced.
const EDITS_MAX = 1000;

const wordsOf = (text) => text.match(/[\p{L}\p{N}_]+|\\x[0-9a-f]{2}|./gsu) ?? [];

export const linesOf = (text) => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

// Myers' algorithm, whose time follows the number of edits. In each round one more edit is allowed, and
// reaches[round][i] is how many old words the best path has passed after i deletions and round - i insertions.
// Returns those with the deletions of the path that ends, or null if there are too many edits.
function shortestPathOf(old, now) {
  const reaches = [];
  for (let round = 0; round <= EDITS_MAX; round += 1) {
    const reach = new Int32Array(round + 1);
    reaches.push(reach);
    for (let i = 0; i <= round; i += 1) {
      const shift = round - 2 * i; // from a position in `old` to that in `now`
      let at = round === 0 ? 0 : lastEditOf(reaches[round - 1], i).at;
      while (at < old.length && old[at] === now[at + shift]) at += 1;
      reach[i] = at;
      if (at === old.length && at + shift === now.length) return { reaches, deletions: i };
    }
  }
  return null;
}

// The better way to a path with i deletions from the round before, and the position in `old` after that edit.
function lastEditOf(reach, i) {
  const isDeletion = i === reach.length || (i > 0 && reach[i - 1] >= reach[i]);
  return { isDeletion, at: isDeletion ? reach[i - 1] + 1 : reach[i] };
}

// Pairs of a kind and a text, in order. The first words of both lists differ.
function align(old, now) {
  const found = shortestPathOf(old, now);
  if (!found) return [['del', old.join('')], ['ins', now.join('')]];
  const steps = [];
  for (let round = found.reaches.length - 1, i = found.deletions; round > 0; round -= 1) {
    const { isDeletion, at } = lastEditOf(found.reaches[round - 1], i);
    steps.push(['same', old.slice(at, found.reaches[round][i]).join('')]);
    steps.push(isDeletion ? ['del', old[at - 1]] : ['ins', now[at + round - 2 * i - 1]]);
    if (isDeletion) i -= 1;
  }
  return steps.reverse();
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
