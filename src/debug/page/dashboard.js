// The page: one stream in, one model of the moment that is shown, a function for each panel.

import { showBackup } from './backup.js';
import { createBanner } from './banner.js';
import { createCharts } from './charts.js';
import { createClients } from './clients.js';
import { createData } from './data.js';
import { byId } from './dom.js';
import { asPast } from './findings.js';
import { showDoubt, showGlance, showLive, showLost } from './glance.js';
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
const go = (atMs) => view.go({ atMs });
const glance = (atMs) => view.glance({ atMs });

const panels = [showGlance, createTopology(), createMatrix(), createSpans(), createPeers(), createLogs(), createClients()];
const panelsOfNow = [showStart, showProtections, createReads(), showStore, createGossip()];
const stretches = [createLanes({ glance, go }), createCharts(go)];
const showIncidents = createIncidents(go);
const showBanner = createBanner(() => go(null));
const timeline = createTimeline(go);
const log = createLog(go);
const data = createData(showAll);

let newest = null; // status
let shown = null; // model
let lostBy = null; // why the stream has ended

function namesIn(moments) {
  const ids = new Set(moments.flatMap(({ status }) => (status ? status.mesh.map(({ id }) => id) : [])));
  return [...ids].sort(inOrder);
}

function showMoment(status, isNow) {
  shown = modelOf(status);
  panels.forEach((show) => show(shown));
  if (isNow) panelsOfNow.forEach((show) => show(shown));
}

function showAll() {
  if (!newest) return;
  if (data.isOpen()) {
    showGlance(modelOf(newest));
    return;
  }
  const { atMs, range } = view.get();
  past.look(RANGES[range], atMs);
  const { moments, past: wrong, ...edges } = past.stretch();
  const index = indexAt(moments, atMs);
  const status = atMs === null ? newest : moments[index]?.status;
  if (status) showMoment(status, atMs === null);
  const stretch = { ...edges, moments, index, atMs, ids: namesIn([...moments, { status: newest }]), findings: shown?.findings ?? [], events: timeline.lines() };
  stretches.forEach((show) => show(stretch));
  showBackup(newest, stretch);
  showIncidents({ past: [...wrong, ...asPast(newest)], atMs, range, nowMs: newest.as_of_ms });
  [timeline, log].forEach(({ look }) => look(view.get()));
  if (lostBy && atMs === null) showDoubt(lostBy, shown);
  showBanner({ atMs, nowMs: newest.as_of_ms, isKnown: Boolean(status) || !edges.isComplete });
  byId('range').value = range;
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
}

function createRanges() {
  const choice = byId('range');
  choice.addEventListener('change', () => view.go({ range: choice.value }));
}

createRanges();
openStream('debug/events', {
  event(type, value) {
    if (type === 'status') takeStatus(value);
    else if (type === 'timeline') timeline.add(value);
  },
  lost(reason) {
    lostBy = reason;
    showLost(newest?.as_of_ms ?? null);
    if (view.get().atMs === null) showDoubt(reason, shown);
  },
});
