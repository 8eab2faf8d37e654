// The page: one stream in, one model of the moment that is shown, a function for each panel.

import { showBackup } from './backup.js';
import { createBanner } from './banner.js';
import { createCharts } from './charts.js';
import { createClients } from './clients.js';
import { createCluster, downTimesOf } from './cluster.js';
import { createData } from './data.js';
import { byId } from './dom.js';
import { keepFocusIn } from './focus.js';
import { showDoubt, showGlance, showLive, showLost, showNoData } from './glance.js';
import { createGossip } from './gossip.js';
import { createHistory, indexAt } from './history.js';
import { createIncidents } from './incidents.js';
import { createLanes } from './lanes.js';
import { createLog } from './log.js';
import { createLogs } from './logs.js';
import { createMatrix } from './matrix.js';
import { inOrder, modelOf } from './model.js';
import { createPeers } from './peers.js';
import { showProtections } from './protections.js';
import { createReads } from './reads.js';
import { createSpans } from './spans.js';
import { showStart } from './start.js';
import { showStore } from './store.js';
import { openStream } from './stream.js';
import { createTimeline } from './timeline.js';
import { createTopology } from './topology.js';
import { RANGES, createView } from './view.js';

const view = createView(showAll);
const past = createHistory({ tell: (event) => timeline.add(event), changed: showAll });
const cluster = createCluster(showAll);
const go = (atMs) => view.go({ atMs });
const glance = (atMs) => view.glance({ atMs });
const step = (atMs) => view.step({ atMs });

const panels = [showGlance, createTopology(), createMatrix(), createSpans(), createPeers(), createLogs(), createClients()];
const panelsOfNow = [showStart, showProtections, createReads(), showStore, createGossip()];
const stretches = [createLanes({ glance, go, step }), createCharts(go)];
const showIncidents = createIncidents(go);
const showBanner = createBanner(() => go(null));
const timeline = createTimeline(go);
const log = createLog(go);
const data = createData(showAll);

let newest = null; // status
let shown = null; // model
let lostBy = null; // why the stream has ended
let gap = null; // why the moment that is shown has no status

function namesIn(moments) {
  const ids = new Set(moments.flatMap(({ status }) => (status ? status.mesh.map(({ id }) => id) : [])));
  return [...ids].sort(inOrder);
}

function showMoment(status, isNow) {
  shown = modelOf(status, isNow ? cluster.get() : null);
  panels.forEach((show) => show(shown));
  if (isNow) panelsOfNow.forEach((show) => show(shown));
}

function whyNoStatus(atMs) {
  const { id } = newest.node;
  const wasDown = downTimesOf(cluster.get(), id).some((time) => time.from_ms <= atMs && atMs <= time.until_ms);
  return wasDown ? `${id} was not running: open another node's page` : 'this node has no data for that time';
}

// What follows the stream even while the page shows the past.
function showPresent() {
  const { atMs, range } = view.get();
  if (lostBy && atMs === null) showDoubt(lostBy, shown);
  if (!newest || data.isOpen()) return;
  const health = lostBy ? { word: 'Unknown', tone: 'warn', text: lostBy } : modelOf(newest).health;
  showBanner({ atMs, nowMs: newest.as_of_ms, gap, health });
  const { untilMs } = past.stretch();
  if (!lostBy) cluster.look(untilMs - RANGES[range], untilMs);
}

function showOverview() {
  const { atMs, range } = view.get();
  past.look(RANGES[range], atMs);
  const { moments, ...edges } = past.stretch();
  const index = indexAt(moments, atMs);
  const status = atMs === null ? newest : moments[index]?.status;
  if (status) showMoment(status, atMs === null);
  gap = status || !edges.isComplete ? null : whyNoStatus(atMs);
  if (gap) showNoData(gap);
  const ids = namesIn([...moments, { status: newest }]);
  const stretch = { ...edges, moments, index, atMs, ids, cluster: cluster.get(), findings: shown?.findings ?? [], events: timeline.lines() };
  stretches.forEach((show) => show(stretch));
  showBackup(newest, stretch);
  showIncidents({ cluster: cluster.get(), atMs, range, nowMs: newest.as_of_ms });
  [timeline, log].forEach(({ look }) => look(view.get()));
  showPresent();
  byId('range').value = range;
}

function showAll() {
  if (!newest) return;
  if (data.isOpen()) showGlance(modelOf(newest));
  else showOverview();
}

function takeStatus(status) {
  const isFirst = newest === null;
  newest = status;
  lostBy = null;
  past.add(status);
  showLive(status.as_of_ms);
  data.show(status);
  // A moment of the past stands still.
  if (isFirst || view.get().atMs === null) showAll();
  else showPresent();
}

function createRanges() {
  const choice = byId('range');
  choice.addEventListener('change', () => view.go({ range: choice.value }));
}

createRanges();
document.querySelectorAll('.answers, #main').forEach((root) => keepFocusIn(root));
openStream('debug/events', {
  event(type, value) {
    if (type === 'status') takeStatus(value);
    else if (type === 'timeline') timeline.add(value);
  },
  lost(reason) {
    lostBy = reason;
    showLost(newest?.as_of_ms ?? null);
    showPresent();
  },
});
