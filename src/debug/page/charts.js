// Figures over time. The line of the node that has most of it stands out, the others lie behind it.

import { byId, element, setAttributes, setText } from './dom.js';
import { bytes, count, milliseconds, perSecond, percent, shortName, timeLabel } from './format.js';
import { lagOf } from './model.js';

const HEIGHT = 118;

// Read at each drawing: the colours follow the reader's theme, and paper is always light.
const style = getComputedStyle(document.documentElement);
const color = (name) => () => style.getPropertyValue(name).trim();

const leaderOf = ({ mesh, leader_id: id }) => mesh.find((member) => member.id === id);

const ofLeader = (read) => (status) => {
  const leader = leaderOf(status);
  return leader ? read(leader, status) : null;
};

// `least` is the height of the scale at least: noise is no mountain. A chart has `lines` of the
// cluster, the main one last, or a line for each node, of which the highest stands out, or the lowest.
// `figure` is that of findings about it.
const CHARTS = [
  { title: 'Writes', unit: perSecond, least: 10, lines: [['leader', ofLeader((node) => node.writes_per_s)]] },
  { title: 'Reads', unit: perSecond, least: 10, ofNode: (node) => node.reads_per_s },
  { title: 'Commit latency', figure: 'commit_p99_ms', unit: milliseconds, least: 1, lines: [
    ['p50', ofLeader((node, status) => (node.self ? status.latency_ms.commit_p50 : null))],
    ['p99', ofLeader((node) => node.commit_p99_ms)]] },
  { title: 'Log fsync latency, p99', figure: 'sync_p99_ms', unit: milliseconds, least: 1, ofNode: (node) => node.sync_p99_ms },
  { title: 'Replication lag, entries', figure: 'log', unit: count, least: 10, ofNode: (node, status) => lagOf(node, leaderOf(status)) },
  { title: 'Errors', unit: perSecond, least: 1, ofNode: (node) => node.errors_per_s },
  { title: 'CPU', figure: 'cpu_cores', unit: percent, least: 10, ofNode: (node) => 100 * node.cpu_cores },
  { title: 'Memory', unit: bytes, least: 1e6, ofNode: (node) => node.memory_bytes },
  { title: 'Store size', figure: 'quota_bytes', unit: bytes, least: 1e6,
    lines: [['used', ({ store }) => (store.state_used_bytes ?? NaN) + store.unflushed_bytes]] },
  { title: 'Free disk space', figure: 'disk_full_in_ms', unit: bytes, least: 1e6, isLowest: true,
    ofNode: (node) => node.disk_free_bytes },
];

// ---- Lines

const known = (value) => (Number.isFinite(value) ? value : null);
const sumOf = (values) => values.reduce((sum, value) => sum + value, 0);

function lineOfNode(id, read, moments) {
  const values = moments.map(({ status }) => {
    const node = status?.mesh.find((member) => member.id === id);
    return node ? known(read(node, status)) : null;
  });
  return { name: shortName(id), values };
}

// The main line comes last, and so lies above the others.
function linesOf({ lines, ofNode, isLowest }, { moments, ids }) {
  if (lines)
    return lines.map(([name, read]) => ({ name, values: moments.map(({ status }) => status && known(read(status))) }));
  const byHeight = ids.map((id) => lineOfNode(id, ofNode, moments))
    .sort((a, b) => sumOf(a.values) - sumOf(b.values));
  return isLowest ? byHeight.reverse() : byHeight;
}

// ---- Drawing

function axes(unit) {
  const common = {
    stroke: color('--dim'), font: `11px ${color('--mono')()}`,
    grid: { stroke: color('--line'), width: 1 }, ticks: { show: false },
  };
  return [
    { ...common, size: 22, space: 80, values: (_, splits) => splits.map((at) => timeLabel(at * 1000, 1000 * (splits[1] - splits[0]))) },
    { ...common, size: 66, space: 34, values: (_, splits) => splits.map((value) => unit(value)) },
  ];
}

// From zero, so that heights can be compared.
const scaleFromZero = (least) => (_, low, high) => [0, Math.max((high ?? 0) * 1.15, least)];

function seriesOf(lines) {
  const main = { stroke: color('--accent'), width: 1.5, fill: color('--accent-faint'), points: { show: false } };
  const other = { stroke: color('--dim'), width: 1, points: { show: false } };
  return [{}, ...lines.map((_, i) => (i === lines.length - 1 ? main : other))];
}

// The moment that the page shows, if it is of the past.
function drawMoment(plot, atMs) {
  if (atMs === null) return;
  const x = Math.round(plot.valToPos(atMs / 1000, 'x', true));
  plot.ctx.fillStyle = color('--text')();
  plot.ctx.fillRect(x, plot.bbox.top, devicePixelRatio, plot.bbox.height);
}

// ---- The figures above a chart: those under the pointer, or else of the moment that is shown

function textOfOthers(values, { unit, isLowest }) {
  return isLowest ? `others from ${unit(Math.min(...values))}` : `others up to ${unit(Math.max(...values))}`;
}

function textsAt(lines, chart, index) {
  const { unit } = chart;
  const main = lines.at(-1);
  const others = lines.slice(0, -1).map(({ name, values }) => [name, values[index] ?? null])
    .filter(([, value]) => value !== null);
  const texts = [`${main.name} ${unit(main.values[index])}`];
  if (others.length === 1) texts.push(`${others[0][0]} ${unit(others[0][1])}`);
  if (others.length > 1) texts.push(textOfOthers(others.map(([, value]) => value), chart));
  return texts;
}

function createChart(chart, go) {
  const title = element('h3');
  const readout = element('p', { class: 'readout' }, element('span'), element('span'));
  const canvas = element('div', { class: 'chart-canvas', role: 'img' });
  const box = element('div', { class: 'chart' }, element('div', { class: 'chart-head' }, title, readout), canvas);
  byId('charts').append(box);
  let plot = null;
  let lines = [];
  let shown = null;

  function showReadout() {
    const isPointedAt = plot.cursor.idx !== null && plot.cursor.idx !== undefined;
    const texts = textsAt(lines, chart, isPointedAt ? plot.cursor.idx : shown.index);
    [...readout.children].forEach((span, i) => setText(span, texts[i] ?? ''));
    readout.classList.toggle('is-pointed-at', isPointedAt);
    setAttributes(canvas, { 'aria-label': `${chart.title}: ${texts.join(', ')}` });
  }

  function plotOf(data) {
    const made = new uPlot({
      width: Math.max(canvas.clientWidth, 100),
      height: HEIGHT,
      padding: [10, null, 0, 0],
      tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), 'Etc/UTC'),
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, sync: { key: 'charts' } },
      scales: {
        x: { range: () => [shown.fromMs / 1000, shown.untilMs / 1000] },
        y: { range: scaleFromZero(chart.least) },
      },
      axes: axes(chart.unit),
      series: seriesOf(lines),
      hooks: { setCursor: [() => plot && showReadout()], draw: [(drawn) => drawMoment(drawn, shown.atMs)] },
    }, data, canvas);
    made.over.addEventListener('click', () => go(1000 * made.posToVal(made.cursor.left, 'x')));
    return made;
  }

  new ResizeObserver(() => plot?.setSize({ width: canvas.clientWidth, height: HEIGHT })).observe(canvas);

  function showFinding({ findings }) {
    const finding = chart.figure && findings.find(({ figure }) => figure === chart.figure);
    setText(title, finding ? `! ${chart.title}` : chart.title);
    setAttributes(title, { 'data-tone': finding ? 'warn' : null, title: finding?.text });
  }

  return function update(stretch) {
    shown = stretch;
    showFinding(stretch);
    lines = linesOf(chart, stretch);
    box.hidden = lines.every(({ values }) => values.every((value) => value === null));
    if (box.hidden) return;
    const data = [stretch.moments.map(({ atMs }) => atMs / 1000), ...lines.map(({ values }) => values)];
    if (plot && plot.series.length !== data.length) {
      plot.destroy();
      plot = null;
    }
    if (plot) plot.setData(data);
    else plot = plotOf(data);
    showReadout();
  };
}

// ---- All of it

// The canvases do not follow the style sheet by themselves.
const THEMES = ['(prefers-color-scheme: light)', 'print'];

// Calls go(atMs) when a moment is clicked.
export function createCharts(go) {
  const updates = CHARTS.map((chart) => createChart(chart, go));
  let shown = null;
  const redraw = () => shown && updates.forEach((update) => update(shown));
  THEMES.forEach((theme) => matchMedia(theme).addEventListener('change', redraw));
  document.addEventListener('visibilitychange', () => document.hidden || redraw());
  return function show(stretch) {
    shown = stretch;
    if (!document.hidden) redraw();
  };
}
