#include "store/restart.h"

#include "base/wire.h"

/* A note: the largest election timeout announced, u64 milliseconds. */
#define DECLARED_KEY "declared_timeout"

/* An entry that is partly applied is committed. The node finishes it without waiting for a leader,
 * whose quorum might need a snapshot of this state first. */
static raft_index last_begun(const struct kv_meta *state) {
    return state->applied_index + state->is_partial;
}

static enum status read_declared(struct store_log *log, uint64_t *ret_declared_ms) {
    uint8_t memory[8];
    size_t len = 0;
    enum status status =
        store_log_note_read(log, bytes_of_text(DECLARED_KEY), memory, sizeof memory, &len);
    if (status == STATUS_NOT_FOUND) {
        *ret_declared_ms = 0;
        return STATUS_OK;
    }
    struct wire_reader r = wire_reader_of(bytes_of(memory, len));
    if (status != STATUS_OK)
        return status;
    *ret_declared_ms = wire_get_u64(&r);
    return wire_reader_is_done(&r) ? STATUS_OK : STATUS_CORRUPT;
}

enum status restart_declare(struct store_log *log, const struct kv_identity *identity,
                            uint64_t timeout_ms, uint64_t *ret_declared_ms) {
    uint8_t memory[8];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    enum status status = read_declared(log, ret_declared_ms);
    if (identity->cluster_id == 0)
        *ret_declared_ms = 0;
    if (status != STATUS_OK || timeout_ms <= *ret_declared_ms)
        return status;
    wire_put_u64(&w, timeout_ms);
    return store_log_note_write(log, bytes_of_text(DECLARED_KEY), bytes_of(memory, w.len));
}

struct raft_config restart_config(const struct store_log_summary *log, const struct kv_meta *state,
                                  const struct raft_term_run *runs, size_t run_count,
                                  uint64_t declared_ms, const struct restart_timing *timing) {
    return (struct raft_config){
        .self = log->identity.id,
        .hard = log->hard,
        .cut_index = log->first_index - 1,
        .cut_term = log->cut_term,
        .runs = runs,
        .run_count = run_count,
        .last_index = log->last_index,
        .applied_index = last_begun(state),
        .commit_index = log->commit_index,
        .configuration = log->configuration,
        .configuration_before = log->configuration_before,
        .configuration_term = log->configuration_term,
        .election_timeout_ms = timing->election_timeout_ms,
        .heartbeat_ms = timing->heartbeat_ms,
        .silence_ms = declared_ms,
        .has_lease_reads = timing->has_lease_reads,
        .seed = log->identity.start_nonce,
        .now_ms = timing->now_ms,
    };
}
