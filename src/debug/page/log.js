// The last lines of the node's log, asked for while they are in sight.

import { byId, setText } from './dom.js';
import { createLines, isAtLeast } from './lines.js';

const PAUSE_MS = 3000;

async function fetchAfter(id) {
  const answer = await fetch(`debug/log?after=${id}`, { cache: 'no-store' });
  if (!answer.ok) throw new Error(`the node responded with HTTP ${answer.status}`);
  return (await answer.json()).lines;
}

export function createLog(go) {
  const level = byId('log-level');
  const lines = createLines(byId('log'), {
    go,
    textsOf: ({ text }) => ({ text }),
    isWanted: (line) => isAtLeast(line, level.value),
  });
  let isInSight = false;
  let lastId = 0;
  let timer = null;

  async function follow() {
    clearTimeout(timer);
    if (!isInSight || document.hidden) return;
    try {
      const newer = await fetchAfter(lastId);
      newer.forEach(lines.add);
      lastId = newer.at(-1)?.id ?? lastId;
      setText(byId('log-note'), '');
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
  level.addEventListener('change', lines.filter);
  return lines;
}
