/* Estimates how much of the state is live data, and how much is history. */
#include "base/excess.h"
#include "health/health.h"

/* About what the state needs for a lease, a session, or a key besides its name and value. */
#define RECORD_OVERHEAD_BYTES 100

uint64_t health_live_bytes_min(const struct node_status *status) {
    uint64_t records = status->key_count + status->lease_count + status->session_count;
    return status->key_value_bytes + records * RECORD_OVERHEAD_BYTES;
}

/* Keys and values take between one and two times their size in pages. Within that range, the live
 * keys are taken to have their share of the versions, unless the history is known to be larger. */
uint64_t health_expendable_bytes(const struct node_status *status) {
    bool is_measured = status->unflushed_bytes == 0;
    if (status->version_count == 0 || (status->version_count == status->key_count && is_measured))
        return 0;
    if (status->defragment_obstacle != NODE_DEFRAGMENT_UNHINDERED)
        return 0; /* compaction leaves gaps in pages, and frees none */
    uint64_t min_bytes = health_live_bytes_min(status);
    uint64_t share_bytes = status->state_used_bytes / status->version_count * status->key_count;
    uint64_t history_bytes = excess(status->history_bytes_min, status->unflushed_bytes);
    uint64_t live_bytes = least(share_bytes, excess(status->state_used_bytes, history_bytes));
    uint64_t waste_bytes = least(excess(live_bytes, min_bytes), status->key_value_bytes);
    return excess(status->state_used_bytes, min_bytes + waste_bytes);
}
