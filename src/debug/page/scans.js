// Paces the panels that need a scan, so that an open page costs a node little however large its store is. A panel that
// has to wait long for its next scan is marked as old.

import { byId, element, setText } from './dom.js';
import { clock } from './format.js';

// The pause after a scan is this many times as long as the scan.
const PAUSE_FACTOR = 20;

// The node ends a scan by then. The rest of a longer request was spent waiting.
const SCAN_MS_MAX = 3000;

// A remaining TTL changes although the store does not.
const TTL_PAUSE_MS = 2000;

export const OLD_MS = 5000;

export function createScans() {
  const scans = new Map(); // by panel, at this place: { state, endedAtMs, dueAtMs, asOf }

  function isBehind(panel, state) {
    const scan = scans.get(panel);
    return scan.state !== state || (Boolean(panel.hasTtl?.()) && performance.now() - scan.endedAtMs >= TTL_PAUSE_MS);
  }

  const isDue = (panel, state) => isBehind(panel, state) && performance.now() >= scans.get(panel).dueAtMs;

  function mark({ ids }, text) {
    for (const section of ids.map(byId)) {
      const head = section.querySelector('.head');
      setText(head.querySelector('.old') ?? head.appendChild(element('span', { class: 'old', 'data-tone': 'warn' })), text);
      section.classList.toggle('is-old', text !== '');
    }
  }

  return {
    has: (panel) => scans.has(panel),
    isDue,
    isAnyDue: (state) => [...scans.keys()].some((panel) => isDue(panel, state)),
    // `state` is that of the store before the scan, and `revision` that of its result. A failed scan has neither,
    // and is repeated with the tab's next load.
    record(panel, beganAtMs, { state = null, revision = null }) {
      const endedAtMs = performance.now();
      const scanMs = state === null ? 0 : Math.min(endedAtMs - beganAtMs, SCAN_MS_MAX);
      const asOf = revision && `Out of date: as of revision ${revision}, at ${clock(Date.now())}. Refresh updates it.`;
      scans.set(panel, { state, endedAtMs, dueAtMs: endedAtMs + PAUSE_FACTOR * scanMs, asOf });
      mark(panel, '');
    },
    markOld(state) {
      for (const [panel, { dueAtMs, endedAtMs, asOf }] of scans) {
        const isWaiting = dueAtMs - endedAtMs > OLD_MS && performance.now() < dueAtMs;
        if (asOf && isWaiting && isBehind(panel, state)) mark(panel, asOf);
      }
    },
    clear() {
      scans.forEach((scan, panel) => mark(panel, ''));
      scans.clear();
    },
  };
}
