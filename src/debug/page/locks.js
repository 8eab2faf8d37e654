// Locks with their queues, as `phalanx locks` lists them, and leases.

import { byId, element } from './dom.js';
import { UNKNOWN, count, dayAndClock, duration } from './format.js';
import { keyCell, nameOfHex, visible } from './names.js';
import { viewUrl } from './requests.js';
import { reveal } from './reveal.js';
import { createTable } from './table.js';

function ttl({ granted_ttl_s: granted, remaining_ttl_s: remaining }) {
  if (granted === 0) return 'no lease';
  return `${remaining === null ? '' : `${duration(1000 * remaining)} of `}${duration(1000 * granted)}`;
}

function since({ lock, position, at_ms: queuedMs }) {
  const atMs = position === 0 ? lock.held_since_ms : queuedMs;
  if (atMs === null) return 'unknown';
  if (position > 0 || !lock.held_longer) return dayAndClock(atMs);
  return `before ${dayAndClock(atMs)}${queuedMs === null ? '' : `, queued ${dayAndClock(queuedMs)}`}`;
}

export const clientOf = ({ user, address }) => [visible(user), address].filter(Boolean).join(' from ');

/** @type {(version: {message?: string}) => ?HTMLElement} */
export const createMessage = ({ message }) => (message ? element('q', { class: 'message' }, visible(message)) : null);

const LOCK_COLUMNS = [
  { name: 'lock', head: 'lock', cell: ({ lock }) => nameOfHex(lock.key_hex) },
  { name: 'place', head: 'position', cell: ({ lock, position, granted_ttl_s: ttlS }) => (position === 0 ? { text: ttlS > 0 ? 'holder' : 'possible holder', mark: '\u25cf', tone: 'good' } : `${position} of ${lock.waiting}`) },
  { name: 'key', head: 'key', cell: (row) => keyCell(row) },
  { name: 'value', head: 'value', cell: ({ value = '' }) => visible(value) || UNKNOWN },
  { name: 'client', head: 'client', cell: (row) => clientOf(row) || UNKNOWN },
  { name: 'since', head: 'since', cell: since },
  { name: 'ttl', head: 'TTL', cell: ttl },
];

const LEASE_COLUMNS = [
  { name: 'lease', head: 'lease', cell: ({ lease }) => lease.replace(/^0+/, '') },
  { name: 'key', head: 'first key', cell: (row) => (row.keys > 0 ? keyCell(row) : UNKNOWN) },
  { name: 'ttl', head: 'TTL', cell: ttl },
  { name: 'keys', head: 'keys', isNumber: true, cell: ({ keys }) => count(keys) },
];

const hasTtl = (rows) => rows.some((row) => row.remaining_ttl_s !== null);

function noteOn(rows, more, command) {
  const lacksTtl = rows.some((row) => row.granted_ttl_s > 0 && row.remaining_ttl_s === null);
  return [
    rows.length === 0 && 'None.',
    more && `There are more: run ${command}.`,
    lacksTtl && 'Only the leader knows the remaining TTL; this is the granted one.',
  ].filter(Boolean).join(' ');
}

export function createLocks() {
  const update = createTable(byId('locks-table'), LOCK_COLUMNS, (row) => `${row.key_hex} ${row.lease}`);
  let rows = [];
  return {
    ids: ['locks'],
    hasTtl: () => hasTtl(rows),
    url: ({ hex }) => viewUrl('locks', hex, reveal.showsAll()),
    show({ locks, more }) {
      rows = locks.flatMap((lock) => lock.queue.map((row, position) => ({ ...row, lock, position })));
      update(rows);
      return noteOn(rows, more, 'phalanx locks');
    },
  };
}

export function createLeases() {
  const update = createTable(byId('leases-table'), LEASE_COLUMNS, ({ lease }) => lease);
  let rows = [];
  return {
    ids: ['leases'],
    hasTtl: () => hasTtl(rows),
    url: () => 'debug/data?view=leases',
    show({ leases, more }) {
      rows = leases;
      update(leases);
      return noteOn(leases, more, 'phalanx lease list');
    },
  };
}
