// The page: one stream in, one model of the moment that is shown, a function for each panel.

import { showBackup } from './backup.js';
import { createBanner } from './banner.js';
import { createCharts } from './charts.js';
import { createClients } from './clients.js';
import { createCluster, wasDown } from './cluster.js';
import { createData } from './data.js';
import { byId } from './dom.js';
import { keepFocusIn } from './focus.js';
import { showDoubt, showGlance, showLive, showLost, showNoData, showTitle } from './glance.js';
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
let gap = null; // { text, witnesses }: why the moment that is shown has no status, and which nodes may have one

function namesIn(moments) {
  const ids = new Set(moments.flatMap(({ status }) => (status ? status.mesh.map(({ id }) => id) : [])));
  return [...ids].sort(inOrder);
}

function showMoment(status, isNow) {
  shown = modelOf(status, cluster.get(), isNow);
  panels.forEach((show) => show(shown));
  if (isNow) panelsOfNow.forEach((show) => show(shown));
}

// The history has no time before 1970 or after now. The page's address rounds up to the second.
const isAhead = (atMs) => atMs > newest.as_of_ms + 1000;
const isOnRecord = ({ atMs, range }) => atMs !== null && atMs > RANGES[range] && !isAhead(atMs);

function gapAt(atMs, isComplete) {
  const known = cluster.get();
  if (isAhead(atMs)) return { text: 'no data: that time is in the future', witnesses: [] };
  if (!isComplete) return { text: 'the history is not loaded yet', witnesses: [] };
  if (!wasDown(known, newest.node.id, atMs)) return { text: 'this node has no data for that time', witnesses: [] };
  const witnesses = newest.mesh.filter(({ id }) => known.members.some((member) => member.id === id && !member.problem) && !wasDown(known, id, atMs));
  return { text: `${newest.node.id} was not running`, witnesses };
}

// What follows the stream even while the page shows the past.
function showPresent() {
  const { atMs, range } = view.get();
  if (lostBy && atMs === null) showDoubt(lostBy, shown);
  if (!newest) return;
  const health = lostBy ? { word: 'Unknown', tone: 'warn', text: lostBy } : modelOf(newest).health;
  showTitle(newest, health);
  if (data.isOpen()) return;
  showBanner({ atMs, nowMs: newest.as_of_ms, gap, health });
  const { untilMs } = past.stretch();
  if (!lostBy) cluster.look(untilMs - RANGES[range], untilMs);
}

function showOverview() {
  const { atMs, range } = view.get();
  const isPast = isOnRecord(view.get());
  past.look(RANGES[range], isPast ? Math.min(atMs, newest.as_of_ms) : null);
  const { moments, ...edges } = past.stretch();
  const index = isPast || atMs === null ? indexAt(moments, atMs) : -1;
  const status = atMs === null ? newest : moments[index]?.status;
  if (status) showMoment(status, atMs === null);
  gap = status ? null : gapAt(atMs, edges.isComplete);
  if (gap) showNoData(gap.text);
  const ids = namesIn([...moments, { status: newest }]);
  const stretch = { ...edges, moments, index, atMs, ids, cluster: cluster.get(), findings: shown?.findings ?? [], events: timeline.lines() };
  stretches.forEach((show) => show(stretch));
  showBackup(newest, stretch);
  showIncidents({ cluster: cluster.get(), atMs, range, nowMs: newest.as_of_ms });
  [timeline, log].forEach(({ look }) => look(view.get()));
  byId('range').value = range;
}

function showAll() {
  if (!newest) return;
  if (data.isOpen()) showGlance(modelOf(newest));
  else showOverview();
  showPresent();
}

function takeStatus(status) {
  const isFirst = newest === null;
  newest = status;
  lostBy = null;
  past.add(status);
  data.show(status);
  showLive(status.as_of_ms, data.lagMs());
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
