// What was wrong before the moment that is shown: each cause once, with what followed from it, and
// the way to that time.

import { byId, element, keep, setAttributes, setText } from './dom.js';
import { incidentsOf } from './findings.js';
import { DAY_MS, clock, dayAndClock, duration, plural } from './format.js';
import { searchOf } from './view.js';

const SHOWN_MAX = 4;

const isSameDay = (a, b) => Math.floor(a / DAY_MS) === Math.floor(b / DAY_MS);

function timeOf({ from_ms: fromMs, until_ms: untilMs }, nowMs) {
  const from = isSameDay(fromMs, nowMs) ? clock(fromMs) : dayAndClock(fromMs);
  return `${from} to ${clock(untilMs)}, ${duration(nowMs - untilMs)} ago`;
}

function createIncident() {
  return element('li', {}, element('span', { class: 'mark', 'aria-hidden': 'true' }), element('a'),
    element('span', { class: 'dim' }), element('p', { class: 'note' }));
}

function incidentNote({ cause, effects, members }) {
  const others = [...members].filter((name) => name && name !== cause.about);
  const notes = [];
  if (others.length > 0) notes.push(`also on ${others.join(', ')}`);
  if (effects.length > 0) notes.push(`at the same time: ${effects.map(({ text }) => text).join('; ')}`);
  return notes.join('; ');
}

function updateIncident(item, incident, { nowMs, range }) {
  const { cause } = incident;
  const [mark, link, time, then] = item.children;
  const atMs = (cause.from_ms + cause.until_ms) / 2;
  setText(mark, cause.severity === 'critical' ? '\u2715' : '!');
  setText(link, cause.text);
  setAttributes(link, { href: `${searchOf({ atMs, range })}#${cause.section}`, 'data-at-ms': Math.round(atMs) });
  setText(time, timeOf(cause, nowMs));
  setText(then, incidentNote(incident));
}

// Calls go(atMs) for the time of the one that is clicked.
export function createIncidents(go) {
  const list = byId('incidents');

  list.addEventListener('click', (event) => {
    const link = event.target.closest('a');
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    go(Number(link.dataset.atMs));
    location.replace(link.hash);
  });

  // `past` as in findings.js.
  return function show({ past, atMs, nowMs, range }) {
    const incidents = incidentsOf(past, atMs ?? nowMs);
    const hidden = incidents.length - SHOWN_MAX;
    byId('earlier').hidden = incidents.length === 0;
    keep(list, incidents.slice(0, SHOWN_MAX), ({ cause }) => `${cause.name} ${cause.about} ${cause.from_ms}`,
      createIncident, (item, incident) => updateIncident(item, incident, { nowMs, range }));
    setText(byId('incidents-more'), hidden > 0 ? `${plural(hidden, 'more is', 'more are')} in the timeline` : '');
  };
}
