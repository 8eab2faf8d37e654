// What all members know together: the incidents and the client load (/debug/cluster). The node asks
// the others and draws the conclusions.

const PAUSE_MS = 2000;
const TIMEOUT_MS = 8000;

const NOTHING = { outage_from_ms: null, incidents: [], incident_count: 0, alerts: [], clients: [], members: [], error: null };

async function fetchCluster(fromMs, untilMs) {
  const query = `from_ms=${Math.round(fromMs)}&until_ms=${Math.round(untilMs)}`;
  const response = await fetch(`debug/cluster?${query}`, { cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`the node responded with HTTP ${response.status}`);
  return response.json();
}

// Sentences that say whose `what` is missing.
export function gapsOf({ members, error }, what) {
  if (error) return [`Failed to update the ${what}: ${error}.`];
  return members.filter(({ problem }) => problem).map(({ id, problem }) => `${id} ${problem}, so its ${what} are missing.`);
}

// The times in which a member was not running, as far as it could be asked.
export const downTimesOf = ({ members }, id) => members.find((member) => member.id === id)?.down ?? [];

export const wasDown = (cluster, id, atMs) => downTimesOf(cluster, id).some((time) => time.from_ms <= atMs && atMs <= time.until_ms);

// Calls changed() after each response.
export function createCluster(changed) {
  let known = NOTHING;
  let dueAtMs = 0;

  return {
    get: () => known,
    // Asks about that time, unless it has just done so.
    async look(fromMs, untilMs) {
      if (performance.now() < dueAtMs || document.hidden) return;
      dueAtMs = Infinity;
      known = await fetchCluster(fromMs, untilMs).catch((error) => ({
        ...known, outage_from_ms: null, error: error.name === 'Error' ? error.message : 'the node did not respond',
      }));
      dueAtMs = performance.now() + PAUSE_MS;
      changed();
    },
  };
}
