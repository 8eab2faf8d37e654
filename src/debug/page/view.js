// What is looked at, as the page's address says it, so that it can be sent to others:
// ?at=2026-12-23T04:12:07Z is a moment of the past, ?range=6h how much the charts show.

const MINUTE_MS = 60000;

export const RANGES = {
  '10m': 10 * MINUTE_MS,
  '1h': 60 * MINUTE_MS,
  '6h': 360 * MINUTE_MS,
  '1d': 1440 * MINUTE_MS,
  '7d': 10080 * MINUTE_MS,
};
const RANGE = '1h';

export function readView(search) {
  const query = new URLSearchParams(search);
  const atMs = Date.parse(query.get('at'));
  const range = query.get('range');
  return { atMs: Number.isNaN(atMs) ? null : atMs, range: Object.hasOwn(RANGES, range) ? range : RANGE };
}

// To the second, as people write it.
export function searchOf({ atMs, range }) {
  const query = new URLSearchParams();
  if (atMs !== null) query.set('at', new Date(atMs).toISOString().replace(/\.\d+Z$/, 'Z'));
  if (range !== RANGE) query.set('range', range);
  const text = query.toString().replaceAll('%3A', ':');
  return text && `?${text}`;
}

const wholeSecond = (atMs) => (atMs === null ? null : Math.ceil(atMs / 1000) * 1000);

// Calls changed() for each new view, also when the reader goes back or forward.
export function createView(changed) {
  let view = readView(location.search);

  function turnTo(changes) {
    view = { ...view, ...changes };
    view.atMs = wholeSecond(view.atMs);
  }

  function navigate(changes, isStep) {
    turnTo(changes);
    const search = searchOf(view);
    const method = isStep && history.state?.isStep ? 'replaceState' : 'pushState';
    if (search !== location.search) history[method]({ isStep }, '', location.pathname + search + location.hash);
    changed();
  }

  window.addEventListener('popstate', () => {
    view = readView(location.search);
    changed();
  });

  return {
    get: () => view,
    // For a moment, as while a slider is moved: the address stays as it is.
    glance(changes) {
      turnTo(changes);
      changed();
    },
    go: (changes) => navigate(changes, false),
    // Steps in a row, as with the arrow keys, share one entry of the browser's history.
    step: (changes) => navigate(changes, true),
  };
}
