// The table of nodes: how this node stands with each, and how far each has come.

import { byId, setAttributes, setText } from './dom.js';
import { judged } from './findings.js';
import { UNKNOWN, ago, bytes, count, duration, milliseconds, percent } from './format.js';
import { LINKS, lagOf, pageOf } from './model.js';
import { createTable } from './table.js';

const ROLE_MARKS = { leader: '\u03a6', candidate: '?', learner: '\u25cb' };

function state(node) {
  const { word, mark, tone } = LINKS[node.link];
  const title = node.self || node.age_ms === null ? null : `last report ${ago(node.age_ms)} ago`;
  return { text: word, mark, tone, title };
}

function role(node) {
  return { text: node.role, mark: ROLE_MARKS[node.role] ?? '', tone: node.isLeader ? 'good' : null };
}

function snapshot({ peer }) {
  if (!peer || !peer.snapshot) return UNKNOWN;
  return { text: bytes(peer.snapshot.sent_bytes), title: `bytes sent of the snapshot at index ${count(peer.snapshot.index)}` };
}

// An index of 0 means that the node has acknowledged nothing to this leader, not that its log is empty.
const match = ({ peer }) => count(peer?.match_index || null);

// The leader knows it exactly. Otherwise it follows from the node's last report.
const lag = (node, { leader }) => count(node.peer?.match_index ? node.peer.lag : lagOf(node, leader));

function inFlight({ peer }) {
  if (!Number.isInteger(peer?.in_flight)) return UNKNOWN;
  return peer.in_flight ? `${count(peer.in_flight)} (${bytes(peer.in_flight_bytes)})` : '0';
}

const ofPeer = (field, show) => (node) => (node.peer ? show(node.peer[field]) : UNKNOWN);

function freeDisk(node) {
  const title = `log and state use ${bytes(node.log_file_bytes + node.state_file_bytes)}` +
    (node.disk_full_in_ms ? `; full in ${duration(node.disk_full_in_ms)} at this rate` : '');
  return { text: bytes(node.disk_free_bytes), title };
}

// The year 9999 stands for no expiration date (RFC 5280).
function untilExpiry({ certificates_end_ms: endMs }, { atMs }) {
  if (endMs >= Date.UTC(9999, 0)) return 'no expiry';
  return endMs && endMs <= atMs ? 'expired' : duration(endMs && endMs - atMs);
}

// Of interest while they differ.
function version(node, { nodes }) {
  const versions = new Set(nodes.map((other) => other.version).filter(Boolean));
  return versions.size > 1 && node.version ? node.version : UNKNOWN;
}

// `figures` are those of a member that findings may be about. `model` is that of the running update.
const COLUMNS = [
  { name: 'id', head: 'node', figures: [''], cell: (node) => ({ text: node.id, href: pageOf(node) }) },
  { name: 'region', head: 'region', cell: (node) => node.region || UNKNOWN },
  { name: 'role', head: 'role', figures: ['ready'], cell: role },
  { name: 'state', head: 'connection', cell: state },
  { name: 'rtt', head: 'RTT', isNumber: true, figures: ['rtt_ms'], cell: ofPeer('rtt_ms', milliseconds) },
  { name: 'match', head: 'match index', title: 'the last log entry that it has acknowledged to the leader', isNumber: true,
    cell: match },
  { name: 'lag', head: 'lag', title: 'log entries behind the leader', isNumber: true, figures: ['log'], cell: lag },
  { name: 'in-flight', head: 'in flight', title: 'appends sent, not yet acknowledged', isNumber: true, cell: inFlight },
  { name: 'snapshot', head: 'snapshot', isNumber: true, cell: snapshot },
  { name: 'sync', head: 'fsync p99', title: '99th percentile of the log fsync latency', isNumber: true,
    figures: ['sync_p99_ms'], cell: (node) => milliseconds(node.sync_p99_ms) },
  { name: 'processor', head: 'CPU', title: '100 % is one core', isNumber: true, figures: ['cpu_cores'],
    cell: (node) => percent(node.cpu_cores && 100 * node.cpu_cores) },
  { name: 'memory', head: 'memory', isNumber: true, cell: (node) => bytes(node.memory_bytes) },
  { name: 'disk', head: 'disk free', isNumber: true, figures: ['disk_full', 'disk_free_bytes', 'disk_full_in_ms'], cell: freeDisk },
  { name: 'certificate', head: 'certificate', title: 'time until its certificate expires', isNumber: true,
    figures: ['certificates_end_ms'], cell: untilExpiry },
  { name: 'version', head: 'version', figures: ['version'], cell: version },
  { name: 'uptime', head: 'uptime', isNumber: true, cell: (node) => duration(node.uptime_ms) },
];

// Where only the leader knows more, its page is named.
function showNote({ leader, status: { is_past: isPast } }) {
  const isElsewhere = Boolean(leader) && !leader.self && !isPast;
  byId('peers-note').hidden = !isElsewhere;
  if (!isElsewhere) return;
  setText(byId('peers-leader'), leader.id);
  setAttributes(byId('peers-leader'), { href: pageOf(leader) });
}

export function createPeers() {
  const current = { model: null };
  const columns = COLUMNS.map(({ figures = [], cell, ...column }) => ({
    ...column, cell: (node) => judged(cell(node, current.model), node.id, figures, current.model.findings),
  }));
  const update = createTable(byId('peers'), columns, (node) => node.identity,
    (node) => ({ 'data-node': node.id, 'data-link': node.link, class: node.isUp ? null : 'is-old' }));
  return function show(model) {
    current.model = model;
    update(model.nodes);
    showNote(model);
  };
}
