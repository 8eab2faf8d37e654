// The incidents before the moment that is shown: each led by its worst fact, with a link to that time.

import { gapsOf } from './cluster.js';
import { byId, element, keep, setAttributes, setText } from './dom.js';
import { isFailover } from './findings.js';
import { focusSection } from './focus.js';
import { DAY_MS, clock, dayAndClock, duration } from './format.js';
import { searchOf } from './view.js';

const FOLDED_MAX = 4;

const isSameDay = (a, b) => Math.floor(a / DAY_MS) === Math.floor(b / DAY_MS);

function timeOf(fact, nowMs) {
  const { from_ms: fromMs, until_ms: untilMs } = fact;
  const from = isSameDay(fromMs, nowMs) ? clock(fromMs) : dayAndClock(fromMs);
  const span = isFailover(fact) ? `at ${from}` : `for ${duration(untilMs - fromMs)}, ${from} to ${clock(untilMs)}`;
  return `${span}, ${duration(Math.max(nowMs - untilMs, 0))} ago`;
}

const endOf = ({ facts }) => Math.max(...facts.map((fact) => fact.until_ms));

// The worst come first, but the newest must not be folded away behind them.
function withNewestInSight(incidents) {
  const ends = incidents.map(endOf);
  const index = ends.indexOf(Math.max(...ends));
  return index < FOLDED_MAX ? incidents : [incidents[index], ...incidents.toSpliced(index, 1)];
}

function createIncident() {
  return element('li', {}, element('span', { class: 'mark', 'aria-hidden': 'true' }), element('a'),
    element('span', { class: 'dim' }), element('p', { class: 'note' }));
}

const alsoOn = ({ also_on: names }) => (names.length > 0 ? [`also on ${[...new Set(names)].join(', ')}`] : []);

function relatedText(fact) {
  const length = isFailover(fact) ? '' : `${duration(fact.until_ms - fact.from_ms)} `;
  return [`${fact.text} (${length}from ${clock(fact.from_ms)})`, ...alsoOn(fact)].join(', ');
}

function incidentNote({ facts: [worst, ...others] }) {
  const related = others.length > 0 ? [`at the same time: ${others.map(relatedText).join('; ')}`] : [];
  return [...alsoOn(worst), ...related].join('; ');
}

function cutsOf({ members, incidents, incident_count: total }) {
  const ids = members.filter(({ is_cut: isCut }) => isCut).map(({ id }) => id);
  return [
    ids.length > 0 && `The oldest records of ${ids.join(', ')} are omitted.`,
    total > incidents.length && `These are the newest and the worst of ${total} incidents. Choose a shorter time to see the others.`,
  ].filter(Boolean);
}

function updateIncident(item, incident, { nowMs, range }) {
  const [worst] = incident.facts;
  const [mark, link, time, then] = item.children;
  // The timeline has a failover from its end on, and the address has whole seconds.
  const atMs = isFailover(worst) ? Math.ceil(worst.until_ms / 1000) * 1000 : (worst.from_ms + worst.until_ms) / 2;
  setText(mark, worst.severity === 'critical' ? '\u2715' : '!');
  setText(link, worst.text);
  setAttributes(link, { href: `${searchOf({ atMs, range })}#${worst.section}`, 'data-at-ms': Math.round(atMs) });
  setText(time, `${timeOf(worst, nowMs)} [${worst.name}]`);
  setText(then, incidentNote(incident));
}

// Calls go(atMs) for the time of the one that is clicked.
export function createIncidents(go) {
  const list = byId('incidents');
  const toggle = byId('incidents-more');
  let shown = null;
  let isExpanded = false;

  list.addEventListener('click', (event) => {
    const link = event.target.closest('a');
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    go(Number(link.dataset.atMs));
    location.replace(link.hash);
    focusSection(link.hash.slice(1));
  });

  function draw() {
    const { cluster, atMs, nowMs, range } = shown;
    const incidents = withNewestInSight(cluster.incidents.filter(({ facts: [worst] }) => atMs === null || worst.until_ms < atMs));
    const gaps = [...gapsOf(cluster, 'records'), ...cutsOf(cluster)];
    byId('earlier').hidden = incidents.length === 0 && gaps.length === 0;
    keep(list, isExpanded ? incidents : incidents.slice(0, FOLDED_MAX), ({ facts: [worst] }) => `${worst.name} ${worst.about} ${worst.from_ms}`,
      createIncident, (item, incident) => updateIncident(item, incident, { nowMs, range }));
    setAttributes(toggle, { hidden: incidents.length <= FOLDED_MAX, 'aria-expanded': String(isExpanded) });
    setText(toggle, isExpanded ? 'Show fewer' : `Show all ${incidents.length} incidents`);
    setText(byId('incidents-gaps'), gaps.join(' '));
  }

  toggle.addEventListener('click', () => {
    isExpanded = !isExpanded;
    draw();
  });

  // `present` has the `cluster` from cluster.js, `atMs`, `nowMs` and `range`.
  return function show(present) {
    shown = present;
    draw();
  };
}
