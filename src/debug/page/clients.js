// What clients do on all members: which calls fail, and who and what keeps them busy.

import { gapsOf } from './cluster.js';
import { byId, setText } from './dom.js';
import { ago, bytes, count, milliseconds, perSecond } from './format.js';
import { clientOf } from './locks.js';
import { createTable } from './table.js';

// Of "phalanx.v1.KVService/Put" what tells it from others.
const shortName = (method) => method.slice(method.lastIndexOf('.') + 1);

// The busiest prefixes of reads and those of writes in one list. Where the node does not tell them,
// there is none.
function prefixesOf({ reads, writes }) {
  const rates = new Map();
  const add = (kind) => ({ prefix, per_s: rate }) => {
    if (prefix !== null) rates.set(prefix, { reads: 0, writes: 0, ...rates.get(prefix), [kind]: rate });
  };
  reads.forEach(add('reads'));
  writes.forEach(add('writes'));
  return [...rates].map(([prefix, rate]) => ({ prefix, ...rate }));
}

const ROWS_MAX = 12;

// The heaviest rows of all members. They are not added up, because the leader also counts the
// requests that the others forward.
const rowsByMember = (rowsOf, weightOf) => ({ members }) => members.filter(({ load }) => load)
  .flatMap(({ id, load }) => rowsOf(load).map((row) => ({ ...row, member: id })))
  .sort((a, b) => weightOf(b) - weightOf(a))
  .slice(0, ROWS_MAX);

const MEMBER = { name: 'member', head: 'on', cell: ({ member }) => member };

const membersText = ({ members }) => members.toSorted((a, b) => b.per_s - a.per_s)
  .map(({ id, per_s: rate }) => (members.length > 1 ? `${id}\u00a0${perSecond(rate)}` : id)).join(', ');

const WARNING = { mark: '!', tone: 'warn' };

const TABLES = {
  errors: {
    keyOf: ({ member, method, code, reason }) => `${member} ${method} ${code} ${reason}`,
    rowsOf: rowsByMember(({ errors }) => errors, ({ recent }) => recent),
    columns: [
      { name: 'reason', head: 'errors', cell: ({ reason, code }) => ({ text: reason || code, title: code }) },
      { name: 'method', head: 'method', cell: ({ method }) => ({ text: shortName(method), title: method }) },
      MEMBER,
      { name: 'recent', head: 'recent', isNumber: true,
        cell: ({ recent, total }) => ({ text: count(recent), ...(recent > 0 && WARNING), title: `${count(total)} since the node started` }) },
      { name: 'last', head: 'last', isNumber: true, cell: ({ age_ms: ms }) => `${ago(ms)} ago` },
    ],
  },
  calls: {
    keyOf: ({ member, method }) => `${member} ${method}`,
    rowsOf: rowsByMember(({ calls }) => calls, ({ per_s: rate }) => rate),
    columns: [
      { name: 'method', head: 'calls', cell: ({ method }) => ({ text: shortName(method), title: method }) },
      MEMBER,
      { name: 'rate', head: 'rate', isNumber: true, cell: ({ per_s: rate }) => perSecond(rate) },
      { name: 'mean', head: 'mean latency', isNumber: true, cell: ({ mean_ms: ms }) => milliseconds(ms) },
    ],
  },
  prefixes: {
    keyOf: ({ member, prefix }) => `${member} ${prefix}`,
    rowsOf: rowsByMember(prefixesOf, ({ reads, writes }) => reads + writes),
    columns: [
      { name: 'prefix', head: 'keys, 5 min mean', cell: ({ prefix }) => (prefix ? `${prefix}\u2026` : 'all others') },
      MEMBER,
      { name: 'reads', head: 'reads', isNumber: true, cell: ({ reads }) => perSecond(reads) },
      { name: 'writes', head: 'writes', isNumber: true, cell: ({ writes }) => perSecond(writes) },
    ],
  },
  clients: {
    keyOf: ({ address, user }) => `${user}@${address}`,
    rowsOf: ({ clients }) => clients.slice(0, ROWS_MAX),
    columns: [
      { name: 'address', head: 'clients', cell: clientOf },
      { name: 'member', head: 'on', cell: membersText },
      { name: 'rate', head: 'requests', isNumber: true, cell: ({ per_s: rate }) => perSecond(rate) },
      { name: 'mean', head: '5 min mean', isNumber: true, cell: ({ mean_per_s: rate }) => perSecond(rate) },
      { name: 'bytes', head: 'traffic', isNumber: true, cell: ({ bytes_per_s: rate }) => `${bytes(rate)}/s` },
      { name: 'streams', head: 'streams', isNumber: true, cell: ({ streams }) => count(streams) },
    ],
  },
};

// The history has the load of this node alone, and only its means.
function pastLoad({ load, node: { id } }) {
  const clients = load.clients.map((client) => ({ ...client, per_s: null, mean_per_s: client.per_s, user: '', members: [{ id }] }));
  return { members: [{ id, load }], clients };
}

function scopeText(status, cluster) {
  if (!cluster) return `on ${status.node.id} only: the history has no other members' clients`;
  const withheld = cluster.members.filter((member) => member.is_load_withheld)
    .map(({ id }) => `${id} has its pages turned off, so only "phalanx dashboard" shows its clients.`);
  const gaps = [...gapsOf(cluster, 'clients'), ...withheld];
  if (gaps.length > 0) return gaps.join(' ');
  return cluster.members.length > 1 ? "on all members; the leader's calls include those that the others forward" : '';
}

export function createClients() {
  const updates = Object.entries(TABLES).map(([name, { keyOf, rowsOf, columns }]) => {
    const table = byId(`load-${name}`);
    const update = createTable(table, columns, keyOf);
    return (load) => {
      const rows = rowsOf(load);
      update(rows);
      table.hidden = rows.length === 0;
    };
  });
  return function show({ status, cluster }) {
    byId('load').parentNode.hidden = !status.load; // the history has it for some moments only
    if (!status.load) return;
    const load = cluster ?? pastLoad(status);
    setText(byId('load-node'), scopeText(status, cluster));
    updates.forEach((update) => update(load));
    byId('load-calm').hidden = load.members.length === 0 || !byId('load-errors').hidden;
    byId('load-withheld').hidden = status.key_browser || status.is_past;
  };
}
