// The last lines of the node's log, asked for while they are in sight.

import { byId, setText } from './dom.js';
import { plural } from './format.js';
import { createLines, isAtLeast } from './lines.js';

const PAUSE_MS = 3000;

async function fetchAfter(id) {
  const answer = await fetch(`debug/log?after=${id}`, { cache: 'no-store' });
  if (!answer.ok) throw new Error(`the node responded with HTTP ${answer.status}`);
  return (await answer.json()).lines;
}

// Each word of the search is somewhere in the text, in any case. So pasted spaces do not matter.
const hasWords = (text, search) => search.toLowerCase().split(/\s+/).every((word) => text.toLowerCase().includes(word));

export function createLog(go) {
  const level = byId('log-level');
  const search = byId('log-search');
  const lines = createLines(byId('log'), {
    go,
    textsOf: ({ text }) => ({ text }),
    isWanted: (line) => isAtLeast(line, level.value) && hasWords(`${line.level === 'warn' ? 'warning' : line.level} ${line.text}`, search.value),
  });
  let isInSight = false;
  let lastId = 0;
  let timer = null;

  function showMatches() {
    const matches = byId('log').querySelectorAll('li:not([hidden])').length;
    setText(byId('log-note'), search.value.trim() ? `${matches} of the last ${plural(lines.lines().length, 'line')}` : '');
  }

  function filter() {
    lines.filter();
    showMatches();
  }

  async function follow() {
    clearTimeout(timer);
    if (!isInSight || document.hidden) return;
    try {
      const newer = await fetchAfter(lastId);
      newer.forEach(lines.add);
      lastId = newer.at(-1)?.id ?? lastId;
      showMatches();
    } catch (error) {
      setText(byId('log-note'), `failed to load: ${error.message}`);
    }
    clearTimeout(timer);
    timer = setTimeout(follow, PAUSE_MS);
  }

  new IntersectionObserver(([{ isIntersecting }]) => {
    isInSight = isIntersecting;
    follow();
  }).observe(byId('log').closest('section'));
  document.addEventListener('visibilitychange', follow);
  level.addEventListener('change', filter);
  search.addEventListener('input', filter);
  return lines;
}
