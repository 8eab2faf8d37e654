// Which members answer linearizable reads, by the cluster's rules.

import { byId } from './dom.js';
import { milliseconds } from './format.js';
import { createTable } from './table.js';

// A region once, however many of its nodes answer.
function placesOf({ readers }, nodes) {
  const places = nodes.filter((node) => readers.includes(node.id)).map((node) => node.region || node.id);
  return [...new Set(places)].join(', ');
}

const columns = [
  { name: 'keys', head: 'keys', cell: ({ prefix }) => (prefix ? `${prefix}\u2026` : 'all others') },
  { name: 'mode', head: 'mode', cell: ({ mode }) => mode },
  { name: 'places', head: 'served in', cell: ({ places }) => places },
  { name: 'write', head: 'added write latency', isNumber: true, cell: ({ write_ms: ms }) => milliseconds(ms) },
];

export function createReads() {
  const update = createTable(byId('reads-table'), columns, (rule) => rule.prefix);
  return function show({ status, nodes }) {
    byId('readers-key').hidden = !nodes.some((node) => node.isReader);
    // In one data centre and without rules, the leader answers all, as everybody expects.
    byId('reads').hidden = status.reads.length < 2 && status.reads.every(({ readers }) => readers.length < 2);
    update(status.reads.map((rule) => ({ ...rule, places: placesOf(rule, nodes) })));
  };
}
