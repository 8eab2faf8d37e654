// Says that the page shows a moment of the past, and leads back to now.

import { byId, setText } from './dom.js';
import { dayAndClock, duration } from './format.js';

export function createBanner(goNow) {
  byId('to-now').addEventListener('click', goNow);
  // `isKnown`: there is a status of that moment, or there may be.
  return function show({ atMs, nowMs, isKnown }) {
    const isPast = atMs !== null;
    document.body.classList.toggle('is-past', isPast);
    document.body.classList.toggle('is-blank', isPast && !isKnown);
    byId('past').hidden = !isPast;
    if (!isPast) return;
    setText(byId('past-when'), dayAndClock(atMs));
    setText(byId('past-ago'), isKnown ? `${duration(nowMs - atMs)} ago` : 'this node has no data for that time');
  };
}
