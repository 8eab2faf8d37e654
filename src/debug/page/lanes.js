// The way back in time: a lane that says when something was wrong, for each node one that says
// when it led and when it was away, a line of events, and a slider over them.

import { downTimesOf } from './cluster.js';
import { byId, drawing, element, keep, setAttributes, setText } from './dom.js';
import { clock, dayAndClock, plural, timeLabel } from './format.js';
import { followPointer } from './pointer.js';

// Drawn in thousandths of the width, and tenths of a lane's height.
const WIDTH = 1000;

// Full, narrow or hollow: the shape says the same as the colour.
const STATES = {
  leader: { y: 0, height: 10 },
  follower: { y: 3.5, height: 3 },
  away: { y: 0.5, height: 9 },
  critical: { y: 0, height: 10 },
  warning: { y: 3.5, height: 3 },
};

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;

// Between two times below the lanes.
const STEPS_MS = [1 / 6, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880]
  .map((minutes) => minutes * MINUTE_MS);
const TICK_PIXELS = 90;

// ---- Lanes

// Where each state begins and ends.
function runsOf(stateOf, moments, untilMs) {
  const runs = [];
  moments.forEach(({ atMs, status }, i) => {
    const state = status && stateOf(status);
    const last = runs.at(-1);
    const endMs = moments[i + 1]?.atMs ?? untilMs;
    if (last && last.state === state) last.endMs = endMs;
    else runs.push({ state, startMs: atMs, endMs });
  });
  return runs;
}

const runOf = (state, { from_ms: fromMs, until_ms: untilMs }) => ({ state, startMs: fromMs, endMs: untilMs ?? Infinity });

function stateOfNode(id, { mesh, leader_id: leader }) {
  const member = mesh.find((other) => other.id === id);
  if (!member) return null;
  if (!member.connected) return 'away';
  return id === leader ? 'leader' : 'follower';
}

const overlapOf = (run, other) => ({ ...run, startMs: Math.max(run.startMs, other.startMs), endMs: Math.min(run.endMs, other.endMs) });

// As this node saw it. Where it saw nothing, the member tells when it was not running.
function laneOfNode(id, { moments, untilMs, cluster }) {
  const seen = runsOf((status) => stateOfNode(id, status), moments, untilMs);
  const down = downTimesOf(cluster, id).map((time) => runOf('away', time));
  const told = seen.filter(({ state }) => !state).flatMap((gap) => down.map((run) => overlapOf(run, gap)));
  return { name: id, runs: [...seen, ...told.filter(({ startMs, endMs }) => startMs < endMs)] };
}

const laneOfHealth = ({ cluster }) => ({ name: 'health', isHealth: true, runs: cluster.alerts.map((alert) => runOf(alert.severity, alert)) });

function gapText({ cluster, fromMs }) {
  const self = cluster.members.find((member) => member.self);
  const times = (self?.down ?? []).filter(({ until_ms: untilMs }) => untilMs > fromMs);
  if (times.length === 0) return '';
  const last = `from ${dayAndClock(times.at(-1).from_ms)} to ${clock(times.at(-1).until_ms)}`;
  const earlier = times.length > 1 ? `, and ${plural(times.length - 1, 'time')} before` : '';
  return `This node, ${self.id}, was not running ${last}${earlier}. Its charts and timeline have a gap there.`;
}

function pathOf(runs, state, place) {
  const { y, height } = STATES[state];
  return runs.filter((run) => run.state === state)
    .map(({ startMs, endMs }) => [place(startMs), place(endMs)])
    .map(([x, end]) => `M${x} ${y}H${Math.max(end, x + 1.5)}v${height}H${x}z`)
    .join('');
}

function createLane() {
  const picture = drawing('svg', { viewBox: `0 0 ${WIDTH} 10`, preserveAspectRatio: 'none', 'aria-hidden': 'true' });
  picture.append(...Object.keys(STATES).map((state) => drawing('path', { class: state })));
  return element('div', { class: 'lane' }, element('span', { class: 'lane-name' }), picture);
}

function updateLane(lane, { name, isHealth, runs: all }, { fromMs, untilMs, place }) {
  const runs = all.filter(({ startMs, endMs }) => endMs >= fromMs && startMs <= untilMs);
  setText(lane.firstChild, name);
  lane.firstChild.classList.toggle('dim', Boolean(isHealth));
  Object.keys(STATES).forEach((state, i) => {
    setAttributes(lane.lastChild.children[i], { d: pathOf(runs, state, place) });
  });
}

// ---- Events and times below them

const MARKS = { info: { y: 6, height: 4 }, warn: { y: 0, height: 10 }, error: { y: 0, height: 10 } };

function createEvents() {
  const picture = drawing('svg', { viewBox: `0 0 ${WIDTH} 10`, preserveAspectRatio: 'none', 'aria-hidden': 'true' });
  picture.append(...Object.keys(MARKS).map((level) => drawing('path', { class: `mark-${level}` })));
  return picture;
}

function updateEvents(picture, { events, fromMs, untilMs, place }) {
  const shown = events.filter(({ at_ms: atMs }) => atMs >= fromMs && atMs <= untilMs);
  Object.entries(MARKS).forEach(([level, { y, height }], i) => {
    const marks = shown.filter((entry) => entry.level === level).map(({ at_ms: atMs }) => `M${place(atMs)} ${y}v${height}`);
    setAttributes(picture.children[i], { d: marks.join('') });
  });
}

// Whole minutes, hours or days.
function ticksOf({ fromMs, untilMs }, width) {
  const wanted = ((untilMs - fromMs) * TICK_PIXELS) / Math.max(width, 2 * TICK_PIXELS);
  const stepMs = STEPS_MS.find((step) => step >= wanted) ?? STEPS_MS.at(-1);
  const first = Math.ceil(fromMs / stepMs) * stepMs;
  const times = [];
  for (let atMs = first; atMs <= untilMs; atMs += stepMs) times.push({ atMs, stepMs });
  return times.filter(({ atMs }) => Math.min(atMs - fromMs, untilMs - atMs) > stepMs / 3); // or texts are cut
}

function updateTick(tick, { atMs, stepMs }, { place }) {
  setText(tick, timeLabel(atMs, stepMs));
  tick.style.left = `${place(atMs) / (WIDTH / 100)}%`;
}

// ---- All of it

// Calls glance(atMs) during a drag, go(atMs) at its end, and step(atMs) for a key. The right end is
// now, which is null.
export function createLanes({ glance, go, step }) {
  const slider = byId('slider');
  const lanes = byId('lanes');
  const ticks = byId('ticks');
  const marks = createEvents();
  byId('lane-events').append(marks);

  const chosen = () => (slider.value === slider.max ? null : Number(slider.value));

  function timeAt(share) {
    slider.value = Number(slider.min) + share * (slider.max - slider.min);
    return chosen();
  }

  slider.addEventListener('change', () => step(chosen()));
  followPointer(slider.parentNode, slider, {
    move: (share) => glance(timeAt(share)),
    drop(share) {
      go(timeAt(share));
      slider.focus({ preventScroll: true });
    },
  });

  function updateSlider({ fromMs, untilMs, atMs }) {
    const seconds = (ms) => Math.ceil(ms / SECOND_MS) * SECOND_MS;
    setAttributes(slider, { min: seconds(fromMs), max: seconds(untilMs) });
    slider.value = seconds(atMs ?? untilMs);
    setAttributes(slider, { 'aria-valuetext': atMs === null ? 'now' : dayAndClock(atMs) });
  }

  // `stretch` is what dashboard.js makes of history.js and view.js.
  return function update(stretch) {
    const { fromMs, untilMs, ids } = stretch;
    const share = (atMs) => Math.min(Math.max((atMs - fromMs) / (untilMs - fromMs), 0), 1);
    const drawn = { ...stretch, place: (atMs) => Number((WIDTH * share(atMs)).toFixed(1)) };
    keep(lanes, [laneOfHealth(stretch), ...ids.map((id) => laneOfNode(id, stretch))], ({ name, isHealth }) => (isHealth ? '' : name), createLane,
      (lane, shown) => updateLane(lane, shown, drawn));
    updateEvents(marks, drawn);
    keep(ticks, ticksOf(stretch, ticks.clientWidth), ({ atMs }) => String(atMs), () => element('span'),
      (tick, time) => updateTick(tick, time, drawn));
    updateSlider(stretch);
    setText(byId('lanes-gap'), gapText(stretch));
  };
}
