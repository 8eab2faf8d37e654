// What the cluster was like: a status for each moment of a stretch of time. The server has kept the
// past ones (/debug/history), the stream adds the new ones.

import { asPast, findingsAt } from './findings.js';
import { SILENT_MS } from './model.js';

const POINTS = 500;
const RETRY_MS = 10000;
const SHOWN_MS_MIN = 60000;

// ---- The status of a moment, from the columns that the server sends

// An array has a value for each moment.
function valueAt(column, i) {
  if (Array.isArray(column)) return column[i];
  if (column === null || typeof column !== 'object') return column;
  return Object.fromEntries(Object.entries(column).map(([name, inner]) => [name, valueAt(inner, i)]));
}

// Of one that was not heard only its place is known, as in a status.
function memberAt(columns, i, now) {
  const { id, identity, region, self, voter, connected, ...said } = valueAt(columns, i);
  const address = now.mesh.find((member) => member.identity === identity)?.http_address;
  const member = { id, identity, region, self, voter, connected, http_address: address };
  return said.state === null ? { ...member, age_ms: null } : { ...member, ...said, age_ms: 0 };
}

// Null while the node did not run. `now` is the newest status: it has what seldom changes.
export function statusAt({ at_ms: times, mesh: columns, loads, findings, timeline, ...cluster }, i, now) {
  const mesh = columns.map((member) => memberAt(member, i, now)).filter(({ voter }) => voter !== null);
  const self = mesh.find((member) => member.self);
  if (!self) return null;
  const others = mesh.filter((member) => !member.self);
  const figures = valueAt(cluster, i);
  return {
    is_past: true,
    as_of_ms: times[i],
    term: self.term,
    leader_id: self.leader_id ?? '',
    findings: findingsAt([...findings, ...asPast(now)], times[i]),
    reads: [],
    load: loads.find(({ at_ms: atMs }) => atMs >= times[i])?.load ?? null,
    placement: { mode: 'auto', held: '', better: null, places: [] },
    latency_ms: figures.latency_ms,
    node: { ...now.node, sound: true, ready: self.ready, waiting_for: [] },
    store: { ...figures.store, keys: self.keys, damaged_records: 0 },
    cluster: {
      ...now.cluster,
      ...figures.cluster,
      members: mesh.length,
      voters: mesh.filter(({ voter }) => voter).length,
      learners: mesh.filter(({ voter }) => !voter).length,
      joint: false,
    },
    raft: { peers: others.map(({ id, connected }) => ({ id, connected, rtt_ms: self.rtt_ms?.[id] ?? null })) },
    mesh,
  };
}

// A status of the stream in the same shape: a member that is not heard now tells nothing, and what is
// over is not wrong.
function momentOf(status) {
  const connected = new Map(status.raft.peers.map((peer) => [peer.id, peer.connected]));
  const mesh = status.mesh.map((member) => {
    const { id, identity, region, self, voter, age_ms: ageMs } = member;
    const isHeard = self || (connected.get(id) && ageMs !== null && ageMs <= SILENT_MS);
    return { ...(isHeard ? member : { id, identity, region, self, voter }), connected: self || connected.get(id) };
  });
  const findings = (status.findings ?? []).filter(({ over_ms: overMs }) => !overMs);
  return { atMs: status.as_of_ms, status: { ...status, mesh, findings } };
}

async function fetchHistory(fromMs, untilMs) {
  const query = `from_ms=${Math.round(fromMs)}&until_ms=${Math.round(untilMs)}&points=${POINTS}`;
  const answer = await fetch(`debug/history?${query}`, { cache: 'no-store' });
  if (!answer.ok) throw new Error(`the node responded with HTTP ${answer.status}`);
  return answer.json();
}

// Of a young cluster there is less, and so it can be finer.
async function fetchFinest(fromMs, untilMs) {
  const kept = await fetchHistory(fromMs, untilMs);
  const isYoung = kept.oldest_ms > (fromMs + untilMs) / 2 && kept.oldest_ms < untilMs;
  return isYoung ? fetchHistory(kept.oldest_ms, untilMs) : kept;
}

// ---- All of it

// Whatever comes later than this after the moment before may have been missed, and the server knows it.
const GAP_MS = 3500;

// Calls changed() when the server has sent older moments, and before that tell(event) for what happened then.
export function createHistory({ tell, changed }) {
  let moments = []; // { atMs, status }, the oldest first; status is null while the node did not run
  let span = null; // { rangeMs, endMs }; endMs is null where it follows the stream
  let newest = null; // status
  let isComplete = false;
  let triedAtMs = -Infinity;

  const untilMs = () => span.endMs ?? newest.as_of_ms;
  const fromMs = () => untilMs() - span.rangeMs;
  // Where nothing is known yet, nothing is drawn.
  const firstMs = () => Math.max(fromMs(), Math.min(moments[0]?.atMs ?? 0, untilMs() - SHOWN_MS_MIN));

  async function load() {
    const wanted = span;
    triedAtMs = performance.now();
    const kept = await fetchFinest(fromMs(), untilMs()).catch(() => null);
    if (wanted !== span || !kept) return; // add() asks again
    const older = kept.at_ms.map((atMs, i) => ({ atMs, status: statusAt(kept, i, newest) }));
    const lastMs = older.at(-1)?.atMs ?? 0;
    moments = wanted.endMs ? older : [...older, ...moments.filter(({ atMs }) => atMs > lastMs)];
    kept.timeline.forEach(tell);
    isComplete = true;
    changed();
  }

  function turnTo(wanted) {
    span = wanted;
    isComplete = false;
    if (wanted.endMs) moments = [];
    else if (moments.length === 0) append(momentOf(newest));
    load();
  }

  // As many as the server would send: the newest replaces one that it follows closely.
  function append(moment) {
    const isClose = moments.length > 1 && moment.atMs - moments.at(-2).atMs < (untilMs() - firstMs()) / POINTS;
    if (isClose) moments.pop();
    moments.push(moment);
    moments.splice(0, moments.findIndex(({ atMs }) => atMs >= fromMs()));
  }

  function noteGap(lastMs) {
    if (newest.as_of_ms < lastMs) moments = []; // a clock was set back
    if (newest.as_of_ms < lastMs || newest.as_of_ms > lastMs + GAP_MS) isComplete = false;
  }

  return {
    // A status of the stream.
    add(status) {
      const lastMs = newest?.as_of_ms ?? 0;
      newest = status;
      if (!span) return;
      noteGap(lastMs);
      if (!span.endMs) append(momentOf(status));
      if (!isComplete && performance.now() - triedAtMs > RETRY_MS) load();
    },
    // So much of the time until now; or else a stretch that stands still, with this moment in it.
    // After the first status.
    look(rangeMs, atMs) {
      const isSame = span?.rangeMs === rangeMs;
      const isCovered = isSame && atMs >= fromMs() && atMs <= untilMs();
      if (atMs === null) {
        if (!isSame || span.endMs) turnTo({ rangeMs, endMs: null });
      } else if (!isCovered) {
        turnTo({ rangeMs, endMs: Math.min(atMs + rangeMs / 2, newest.as_of_ms) });
      } else if (!span.endMs) {
        span = { rangeMs, endMs: newest.as_of_ms };
        if (!isComplete) load();
      }
    },
    stretch: () => ({ moments, isComplete, fromMs: firstMs(), untilMs: untilMs() }),
  };
}

// The index of the first moment from then on, which shows what an event led to; or of the last one.
// -1: the moments begin later.
export function indexAt(moments, atMs) {
  const index = atMs === null ? -1 : moments.findIndex((moment) => moment.atMs >= atMs);
  if (index < 0) return moments.length - 1;
  const stepMs = (moments[1] ?? moments[0]).atMs - moments[0].atMs;
  if (atMs < moments[0].atMs - stepMs) return -1;
  return index > 0 && moments[index - 1].status === null ? index - 1 : index;
}
