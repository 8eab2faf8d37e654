/* A log begins to belong to a cluster: its node bootstraps one, or joins one. */
#include "store/internal.h"

struct raft_configuration store__sole_voter(const struct kv_identity *identity, raft_index index) {
    struct raft_configuration configuration = {.index = index, .count = 1};
    struct raft_member *member = &configuration.members[0];
    member->id = identity->id;
    member->rights = RAFT_VOTER_NEW;
    memcpy(member->name, identity->name, sizeof member->name);
    return configuration;
}

/* The first entry. The meta records already have its configuration, so a start that finds the log
 * empty can write it again. */
enum status store__log_write_bootstrap(struct store_log *log) {
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    size_t len = raft_configuration_encode(&log->head.bootstrap, payload, sizeof payload);
    struct raft_entry entry = {.index = log->head.cut.index + 1,
                               .term = log->head.cut.term + 1,
                               .type = RAFT_ENTRY_CONFIGURATION,
                               .payload = bytes_of(payload, len)};
    struct kv_log_batch batch = {.entries = &entry, .entry_count = 1, .is_essential = true};
    const struct kv_log_batch *batches[] = {&batch};
    return store_log_write(log, batches, 1);
}

static bool is_blank(const struct store_log *log) {
    return log->head.identity.cluster_id == 0 &&
           store__log_index_last(&log->index) == log->head.cut.index;
}

/* First reserve space for the entry, then commit the transaction that decides, then write the
 * entry. */
enum status store_log_found(struct store_log *log, uint64_t cluster_id,
                            struct bytes configuration) {
    CHECK(cluster_id != 0);
    struct store_log_head head = log->head;
    if (raft_configuration_decode(configuration, &head.bootstrap) != STATUS_OK ||
        head.bootstrap.count == 0)
        return STATUS_INVALID;
    if (!is_blank(log))
        return STATUS_BUSY;
    head.identity.cluster_id = cluster_id;
    head.hard = log->hard.term <= head.cut.term
                    ? (struct raft_hard_state){.term = head.cut.term + 1}
                    : log->hard;
    enum status status = store__segment_make_room(store__log_newest(log), log->next.offset,
                                                  log->next.offset + USUAL_ENTRY_BYTES_MAX, 0);
    if (status == STATUS_OK)
        status = store__log_head_save(log, &head);
    if (status != STATUS_OK)
        return status;
    log->hard = head.hard;
    status = store__log_write_bootstrap(log);
    return status == STATUS_DISK_FULL ? STATUS_IO : status; /* only half of it is durable */
}

enum status store_log_detach(struct store_log *log) {
    struct store_log_head head = log->head;
    CHECK(store__log_index_last(&log->index) == head.cut.index && head.bootstrap.count == 0);
    head.identity.cluster_id = 0;
    head.cut.configuration = (struct raft_configuration){0};
    head.cut.configuration_term = 0;
    enum status status = node_key_make(&head.identity.secret, &head.identity.id);
    head.hard.vote = head.identity.id;
    if (status == STATUS_OK)
        status = store__log_segments_renew(log, &head);
    return status == STATUS_OK ? store__log_head_save(log, &head) : status;
}

enum status store_log_join(struct store_log *log, uint64_t cluster_id) {
    CHECK(cluster_id != 0);
    struct store_log_head head = log->head;
    if (head.identity.cluster_id == cluster_id)
        return STATUS_OK;
    if (!is_blank(log))
        return STATUS_BUSY;
    head.identity.cluster_id = cluster_id;
    return store__log_head_save(log, &head);
}
