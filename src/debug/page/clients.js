// What clients do on the node that sent the page: which calls fail, and who and what keeps it busy.

import { byId, setText } from './dom.js';
import { ago, bytes, count, milliseconds, perSecond } from './format.js';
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
  return [...rates].map(([prefix, rate]) => ({ prefix, ...rate }))
    .sort((a, b) => b.reads + b.writes - a.reads - a.writes);
}

const WARNING = { mark: '!', tone: 'warn' };

const TABLES = {
  errors: {
    keyOf: ({ method, code, reason }) => `${method} ${code} ${reason}`,
    rowsOf: ({ errors }) => errors,
    columns: [
      { name: 'reason', head: 'errors', cell: ({ reason, code }) => ({ text: reason || code, title: code }) },
      { name: 'method', head: 'method', cell: ({ method }) => ({ text: shortName(method), title: method }) },
      { name: 'recent', head: 'recent', isNumber: true,
        cell: ({ recent, total }) => ({ text: count(recent), ...(recent > 0 && WARNING), title: `${count(total)} since the node started` }) },
      { name: 'last', head: 'last', isNumber: true, cell: ({ age_ms: ms }) => `${ago(ms)} ago` },
    ],
  },
  calls: {
    keyOf: ({ method }) => method,
    rowsOf: ({ calls }) => calls,
    columns: [
      { name: 'method', head: 'calls', cell: ({ method }) => ({ text: shortName(method), title: method }) },
      { name: 'rate', head: 'rate', isNumber: true, cell: ({ per_s: rate }) => perSecond(rate) },
      { name: 'mean', head: 'mean latency', isNumber: true, cell: ({ mean_ms: ms }) => milliseconds(ms) },
    ],
  },
  prefixes: {
    keyOf: ({ prefix }) => prefix,
    rowsOf: prefixesOf,
    columns: [
      { name: 'prefix', head: 'keys', cell: ({ prefix }) => (prefix ? `${prefix}\u2026` : 'all others') },
      { name: 'reads', head: 'reads', isNumber: true, cell: ({ reads }) => perSecond(reads) },
      { name: 'writes', head: 'writes', isNumber: true, cell: ({ writes }) => perSecond(writes) },
    ],
  },
  clients: {
    keyOf: ({ address }) => address,
    rowsOf: ({ clients }) => clients,
    columns: [
      { name: 'address', head: 'clients', cell: ({ address }) => address },
      { name: 'rate', head: 'requests', isNumber: true, cell: ({ per_s: rate }) => perSecond(rate) },
      { name: 'bytes', head: 'traffic', isNumber: true, cell: ({ bytes_per_s: rate }) => `${bytes(rate)}/s` },
      { name: 'streams', head: 'streams', isNumber: true, cell: ({ streams }) => count(streams) },
    ],
  },
};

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
  return function show({ status: { load, node, is_past: isPast, key_browser: showsKeys } }) {
    byId('load').parentNode.hidden = !load; // the history has it for some moments only
    if (!load) return;
    setText(byId('load-node'), `on ${node.id}`);
    updates.forEach((update) => update(load));
    byId('load-calm').hidden = load.errors.length > 0;
    byId('load-withheld').hidden = showsKeys || isPast;
  };
}
