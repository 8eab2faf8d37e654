// Who gossip believes to be alive.

import { byId, setText } from './dom.js';
import { UNKNOWN, ago, count } from './format.js';
import { byName, pageOf } from './model.js';
import { createTable } from './table.js';

const STATES = {
  alive: { mark: '\u25cf', tone: 'good' },
  suspect: { mark: '\u25d0', tone: 'warn' },
  dead: { mark: '\u2715', tone: 'bad' },
  left: { mark: '\u25cb', tone: null },
};

const columns = [
  { name: 'id', head: 'member', cell: ({ id, href }) => ({ text: id, href }) },
  { name: 'state', head: 'state', cell: (member) => ({ text: member.state, ...STATES[member.state] }) },
  { name: 'incarnation', head: 'incarnation', isNumber: true, cell: (member) => count(member.incarnation) },
  { name: 'since', head: 'since', isNumber: true, cell: (member) => `${ago(member.in_state_ms)} ago` },
  { name: 'address', head: 'address', cell: (member) => member.address || UNKNOWN },
];

// Lifeguard's local health: a node that misses answers doubts itself before it doubts the others.
function note({ health }, { id }) {
  return health === 0 ? `SWIM gossip, as ${id} sees it` : `${id} misses probe responses and may be overloaded: local health ${health}`;
}

export function createGossip() {
  const update = createTable(byId('gossip'), columns, (member) => `${member.id} ${member.address}`);
  return function show({ status, nodes, viewer }) {
    const pages = new Map(nodes.map((node) => [node.id, pageOf(node)]));
    update([...status.gossip.members].sort(byName).map((member) => ({ ...member, href: pages.get(member.id) })));
    byId('gossip').closest('section').hidden = status.gossip.members.length === 0;
    setText(byId('gossip-note'), note(status.gossip, viewer));
  };
}
