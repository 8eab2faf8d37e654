// What the panels show, worked out from one status (src/debug/debug.h tells what its fields mean).

import { findingsOf } from './findings.js';
import { plural } from './format.js';

// A node says how it is once a second.
export const SILENT_MS = 3000;

// A node that has just started finds the others, and their leader, within this time.
const CONNECTING_MS = 5000;

// The same moment on the node's own page; null for the one that sent this page, and where none is known.
// Through `phalanx dashboard`, whose path is a token, the other nodes' pages are out of reach.
export const pageOf = ({ self, http_address: address }) => (self || !address || location.pathname !== '/' ? null : `http://${address}/${location.search}`);

// How this node stands with another one: a word, a mark of its own shape, and a tone.
export const LINKS = {
  self: { word: 'this node', mark: '\u25c6', tone: 'good' },
  ok: { word: 'connected', mark: '\u25cf', tone: 'good' },
  silent: { word: 'not reporting', mark: '\u25d0', tone: 'warn' },
  detour: { word: 'link broken', mark: '\u21b7', tone: 'warn' },
  lost: { word: 'unreachable', mark: '\u2715', tone: 'bad' },
};

function linkOf(member, peer) {
  if (member.self) return 'self';
  if (!peer || !peer.connected) return 'lost';
  return member.age_ms === null || member.age_ms > SILENT_MS ? 'silent' : 'ok';
}

// The role of an unreachable voter is not known: it may have been the leader.
function roleOf(member, leader, link) {
  if (member.id === leader) return 'leader';
  if (!member.voter) return 'learner';
  if (link === 'lost') return 'voter';
  return member.state === 'CANDIDATE' ? 'candidate' : 'follower';
}

function nodeOf(member, status, peers) {
  const peer = peers.get(member.id);
  const link = linkOf(member, peer);
  return {
    ...member,
    peer,
    link,
    isUp: link === 'self' || link === 'ok',
    isLeader: member.id === status.leader_id,
    isReader: member.id !== status.leader_id && status.reads.some(({ readers }) => readers.includes(member.id)),
    role: roleOf(member, status.leader_id, link),
  };
}

// Entries by which a node is behind the leader, in what it has or in what it has applied, from what both
// last reported. They report at different moments of a second, so what the leader writes in a second does
// not count.
export function lagOf(node, leader) {
  if (!node.log || !leader?.log) return null;
  const behind = Math.max(leader.log.last - node.log.last, leader.log.applied - node.log.applied);
  return Math.max(Math.round(behind - (leader.writes_per_s ?? 0)), 0);
}

// ---- Edges

// Both ends measure; the mean of what they say, null without a connection, undefined if neither
// end was heard lately.
function roundTrip(a, b) {
  const known = [[a, b], [b, a]]
    .filter(([from]) => from.rtt_ms && (from.self || from.age_ms <= SILENT_MS))
    .map(([from, to]) => from.rtt_ms[to.id])
    .filter((value) => value !== undefined);
  if (known.length === 0) return undefined;
  const measured = known.filter((value) => value !== null);
  if (measured.length < known.length) return null;
  return measured.reduce((sum, value) => sum + value, 0) / measured.length;
}

// The member that relays between two nodes whose link is broken; undefined if there is none.
export const relayOf = (a, b) => (a.isUp && b.isUp ? a.detours?.[b.id] ?? b.detours?.[a.id] : undefined);

function edgeOf(a, b) {
  const rttMs = roundTrip(a, b);
  const relay = relayOf(a, b);
  const link = relay ? 'detour' : { undefined: 'silent', null: 'lost' }[String(rttMs)] ?? 'ok';
  return { key: `${a.id}\n${b.id}`, a, b, rttMs, link, relay, isLeaders: a.isLeader || b.isLeader };
}

function edgesOf(nodes) {
  return nodes.flatMap((a, i) => nodes.slice(i + 1).map((b) => edgeOf(a, b)));
}

// ---- Health: a word for the whole, and the worst finding

// The node gives the reasons (src/health). Past moments have no verdicts.
function whyNotReady({ node, verdicts }) {
  const reason = verdicts?.in_sync.reason || verdicts?.can_vote.reason;
  return `${node.id} is not ready${reason ? `: ${reason}` : ''}`;
}

function whyNoLeader(status) {
  const { cluster, node } = status;
  if (cluster.voters === 0) return whyNotReady(status);
  if (cluster.voters_in_reach < cluster.quorum) {
    return `writes are unavailable: ${node.id} reaches ${cluster.voters_in_reach} of ` +
      `${plural(cluster.voters, 'voter')}, and a quorum needs ${cluster.quorum}`;
  }
  return 'writes are unavailable until a leader is elected';
}

function calm(status) {
  const { cluster, node } = status;
  if (!node.ready) return { tone: 'warn', word: 'Catching up', text: whyNotReady(status) };
  if (cluster.voters === 1) return { tone: 'good', word: 'Healthy', text: 'single node: no fault tolerance' };
  return { tone: 'good', word: 'Healthy', text: `all ${cluster.voters} voters are connected` };
}

// The history records no verdicts, so this estimates `accepts_writes` for a past moment.
function acceptedWrites({ mesh, cluster, leader_id: leaderId }) {
  const full = mesh.filter((member) => member.voter && member.disk_full);
  const hasSpace = !full.some(({ id }) => id === leaderId) && cluster.voters - full.length >= cluster.quorum;
  return { ok: hasSpace && cluster.voters_in_reach >= cluster.quorum, reason: 'NOSPACE: writes are refused' };
}

// An alarm or a finding says more than the verdict's reason.
function whyRefused({ store }, findings, reason) {
  if (store.alarm) return { text: `the ${store.alarm} alarm is raised: remove its cause, then run etcdctl alarm disarm` };
  return (reason.startsWith('NOSPACE') && findings.find(({ name }) => name === 'PhalanxDiskFull')) || { text: reason };
}

// `text` is a sentence without a full stop, and `section` the part of the page that shows more.
function health({ status, findings }) {
  const { cluster, node } = status;
  const writes = status.verdicts?.accepts_writes ?? acceptedWrites(status);
  const isKnown = findings[0]?.severity === 'critical';
  const why = isKnown ? findings[0] : { text: whyNoLeader(status), section: 'topology' };
  if (!node.sound) return { tone: 'bad', word: 'Stalled', text: `the main thread of ${node.id} is not responding` };
  if (cluster.voters === 0) return { tone: 'warn', word: 'Waiting', ...why };
  const isConnecting = node.uptime_ms < CONNECTING_MS && (!status.leader_id || cluster.voters_in_reach < cluster.quorum);
  if (isConnecting) return { tone: 'warn', word: 'Starting', text: `${node.id} has just started, and is looking for the leader`, section: 'topology' };
  if (!writes.ok && cluster.voters_in_reach < cluster.quorum) return { tone: 'bad', word: 'No quorum', isOutage: true, ...why };
  if (!status.leader_id) return { tone: 'bad', word: 'No leader', isOutage: true, ...why };
  if (!writes.ok) return { tone: 'bad', word: 'Puts refused', ...whyRefused(status, findings, writes.reason) };
  if (findings.length === 0) return calm(status);
  const isAtTheEdge = cluster.failures_left === 0 && cluster.voters_in_reach < cluster.voters;
  if (isAtTheEdge) return { tone: 'bad', word: 'No redundancy', ...findings[0] };
  if (findings[0].severity === 'critical') return { tone: 'bad', word: 'At risk', ...findings[0] };
  return { tone: 'warn', word: 'Degraded', ...findings[0] };
}

// ---- All of it

// Writes are counted where the leader takes them, reads where they are answered.
function trafficOf(status, leader, nodes) {
  const heard = nodes.filter((node) => node.isUp && node.reads_per_s !== undefined);
  const own = leader && leader.self;
  return {
    writesPerS: leader && leader.isUp ? leader.writes_per_s : null,
    readsPerS: heard.reduce((sum, node) => sum + node.reads_per_s, 0),
    commitP50Ms: own ? status.latency_ms.commit_p50 : null,
    commitP99Ms: leader && leader.isUp ? leader.commit_p99_ms : null,
  };
}

// node-9 before node-10.
export const inOrder = (a, b) => a.localeCompare(b, 'en', { numeric: true });
export const byName = (a, b) => inOrder(a.id, b.id);

// `cluster` is from cluster.js. Only its alerts also apply to a moment of the past.
export function modelOf(status, cluster = null, isNow = true) {
  const peers = new Map(status.raft.peers.map((peer) => [peer.id, peer]));
  const nodes = status.mesh.map((member) => nodeOf(member, status, peers)).sort(byName);
  const leader = nodes.find((node) => node.isLeader) ?? null;
  const viewer = nodes.find((node) => node.self);
  const findings = findingsOf({ status, nodes, viewer });
  return {
    status,
    cluster: isNow ? cluster : null,
    alerts: cluster?.alerts ?? [],
    atMs: status.as_of_ms,
    nodes,
    edges: edgesOf(nodes),
    viewer,
    leader,
    findings,
    health: health({ status, findings }),
    traffic: trafficOf(status, leader, nodes),
  };
}
