// What was wrong before the moment that is shown: each incident once, led by its worst fact, and the
// way to that time.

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

function incidentNote({ cause, effects, members, worst }) {
  const others = [...members].filter((name) => name && name !== cause.about);
  const alsoOn = others.length > 0 ? [`also on ${others.join(', ')}`] : [];
  const ledByCause = worst === cause;
  const texts = effects.filter((effect) => effect !== worst).map(({ text }) => text);
  if (!ledByCause) texts.unshift([cause.text, ...alsoOn].join(', '));
  const concurrent = texts.length > 0 ? [`at the same time: ${texts.join('; ')}`] : [];
  return [...(ledByCause ? alsoOn : []), ...concurrent].join('; ');
}

function updateIncident(item, incident, { nowMs, range }) {
  const { worst } = incident;
  const [mark, link, time, then] = item.children;
  const atMs = (worst.from_ms + worst.until_ms) / 2;
  setText(mark, worst.severity === 'critical' ? '\u2715' : '!');
  setText(link, worst.text);
  setAttributes(link, { href: `${searchOf({ atMs, range })}#${worst.section}`, 'data-at-ms': Math.round(atMs) });
  setText(time, `${timeOf(worst, nowMs)} [${worst.name}]`);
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
