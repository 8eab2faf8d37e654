// The store: revisions and leases, which are the cluster's, and watchers, which are those of the node
// that sent the page.

import { byId, setAttributes, setText } from './dom.js';
import { bytes, count, duration, percent, plural, revisionText } from './format.js';

// Changes that are not flushed yet are about to count against the quota.
const usedBytes = (store) => store.state_used_bytes + store.unflushed_bytes;

const reachText = (store) => (store.history_s ? `; history reaches back ${duration(1000 * store.history_s)}` : '');

const TEXTS = {
  size: ({ store }) => bytes(usedBytes(store)),
  'size-note': ({ store }) => `${bytes(store.key_value_bytes)} live; the rest is history and overhead`,
  revision: ({ store }) => revisionText(store.revision),
  'revision-note': ({ store }) => (store.compact_revision ? `compacted up to ${revisionText(store.compact_revision - 1)}` : 'not compacted yet'),
  versions: ({ store }) => count(store.versions),
  'versions-note': ({ store }) => `of ${plural(store.keys, 'key')}, deletions included${reachText(store)}`,
  leases: ({ store }) => count(store.leases),
  watchers: ({ watches }) => count(watches.watchers),
  'watchers-note': ({ watches }) => watches.behind > 0
    ? `${count(watches.behind)} lagging` : `on ${plural(watches.streams, 'stream')}, all in sync`,
  events: ({ watches }) => count(watches.events_total),
  'events-note': ({ node }) => `by ${node.id} since it started`,
};

function showSize(store) {
  const share = 100 * usedBytes(store) / store.quota_bytes;
  setText(byId('figure-size'), bytes(usedBytes(store)));
  setText(byId('figure-quota'), store.quota_bytes ? `${percent(share)} of ${bytes(store.quota_bytes)} quota` : '');
}

export function showStore({ status }) {
  showSize(status.store);
  for (const [name, textOf] of Object.entries(TEXTS)) setText(byId(`store-${name}`), textOf(status));
  setAttributes(byId('store-watchers-note'), { 'data-tone': status.watches.behind > 0 ? 'warn' : null });
}
