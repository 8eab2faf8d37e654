// The incidents before the moment that is shown: each led by its worst fact, with a link to that time.

import { gapsOf } from './cluster.js';
import { byId, element, keep, setAttributes, setText } from './dom.js';
import { DAY_MS, clock, dayAndClock, duration, plural } from './format.js';
import { searchOf } from './view.js';

const SHOWN_MAX = 4;

const isSameDay = (a, b) => Math.floor(a / DAY_MS) === Math.floor(b / DAY_MS);

function timeOf({ from_ms: fromMs, until_ms: untilMs }, nowMs) {
  const from = isSameDay(fromMs, nowMs) ? clock(fromMs) : dayAndClock(fromMs);
  return `for ${duration(untilMs - fromMs)}, ${from} to ${clock(untilMs)}, ${duration(Math.max(nowMs - untilMs, 0))} ago`;
}

function createIncident() {
  return element('li', {}, element('span', { class: 'mark', 'aria-hidden': 'true' }), element('a'),
    element('span', { class: 'dim' }), element('p', { class: 'note' }));
}

const alsoOn = ({ also_on: names }) => (names.length > 0 ? [`also on ${[...new Set(names)].join(', ')}`] : []);

function relatedText(fact) {
  const length = fact.until_ms === null ? 'not over yet' : duration(fact.until_ms - fact.from_ms);
  return [`${fact.text} (${length})`, ...alsoOn(fact)].join(', ');
}

function incidentNote({ facts: [worst, ...others] }) {
  const related = others.length > 0 ? [`at the same time: ${others.map(relatedText).join('; ')}`] : [];
  return [...alsoOn(worst), ...related].join('; ');
}

function cutsOf({ members }) {
  const ids = members.filter(({ is_cut: isCut }) => isCut).map(({ id }) => id);
  return ids.length > 0 ? [`The oldest records of ${ids.join(', ')} are omitted.`] : [];
}

function updateIncident(item, incident, { nowMs, range }) {
  const [worst] = incident.facts;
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

  // `cluster` is from cluster.js.
  return function show({ cluster, atMs, nowMs, range }) {
    const incidents = cluster.incidents.filter(({ facts: [worst] }) => atMs === null || worst.until_ms < atMs);
    const more = Math.max(incidents.length - SHOWN_MAX, 0) + cluster.incident_count - cluster.incidents.length;
    const gaps = [...gapsOf(cluster, 'records'), ...cutsOf(cluster)];
    byId('earlier').hidden = incidents.length === 0 && gaps.length === 0;
    keep(list, incidents.slice(0, SHOWN_MAX), ({ facts: [worst] }) => `${worst.name} ${worst.about} ${worst.from_ms}`,
      createIncident, (item, incident) => updateIncident(item, incident, { nowMs, range }));
    setText(byId('incidents-more'), more > 0 ? `${plural(more, 'more is', 'more are')} in the timeline` : '');
    setText(byId('incidents-gaps'), gaps.join(' '));
  };
}
