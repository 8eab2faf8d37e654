/* Snapshots sent to other nodes. */
#include "base/container.h"
#include "os/logger.h"
#include "snapshots/internal.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A transfer without progress is given up after this time. */
#define STALL_MS 30000

/* The size of one message. Without a large window, each message takes a round trip. */
#define PIECE_BYTES (1 * MIB)

struct sending {
    LIST_ENTRY(sending) link;
    struct snapshots *snapshots;
    struct replica_transfer *transfer;
    struct rpc_upload *upload;
    raft_index index; /* the index that the peer has in the end */
    raft_id peer;
    raft_index begun_index;
    _Atomic uint64_t sent_bytes;
    size_t piece_len;
    uint8_t piece[PIECE_BYTES];
};

static void enlist(struct sending *sending) {
    struct snapshots *t = sending->snapshots;
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    LIST_INSERT_HEAD(&t->sendings, sending, link);
    bool is_late = t->is_stopping;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    if (is_late)
        rpc_upload_cancel(sending->upload);
}

static void delist(struct sending *sending) {
    CHECK(pthread_mutex_lock(&sending->snapshots->mutex) == 0);
    LIST_REMOVE(sending, link);
    CHECK(pthread_mutex_unlock(&sending->snapshots->mutex) == 0);
}

static enum status upload_piece(struct sending *sending) {
    struct bytes piece = bytes_of(sending->piece, sending->piece_len);
    sending->piece_len = 0;
    atomic_fetch_add(&sending->sent_bytes, piece.len);
    return rpc_upload_write(sending->upload, piece);
}

static enum status upload_chunk(void *context, struct bytes chunk) {
    struct sending *sending = context;
    enum status status = STATUS_OK;
    if (snapshots__is_stopping(sending->snapshots))
        return STATUS_ABORTED;
    CHECK(chunk.len <= PIECE_BYTES);
    if (sending->piece_len + chunk.len > PIECE_BYTES)
        status = upload_piece(sending);
    memcpy(sending->piece + sending->piece_len, chunk.data, chunk.len);
    sending->piece_len += chunk.len;
    return status;
}

static void report(const struct sending *sending, enum status status,
                   const struct rpc_outcome *outcome) {
    if (outcome->code == RPC_OK)
        log_info("snapshot sent", log_hex("peer", sending->transfer->peer),
                 log_u64("index", sending->index));
    else
        log_warn("snapshot not sent", log_hex("peer", sending->transfer->peer),
                 log_status("status", status), log_text("reason", outcome->detail));
}

static void *run_sending(void *context) {
    struct sending *sending = context;
    struct snapshots *t = sending->snapshots;
    struct rpc_outcome outcome;
    enlist(sending);
    struct state_ref *held = state_hold(t->config.states);
    enum status status =
        store_snapshot_save(held->store, snapshots__cluster(t),
                            store_state_growth_bytes(held->store), upload_chunk, sending);
    if (status == STATUS_OK)
        status = upload_piece(sending);
    state_release(t->config.states, held);
    delist(sending);
    rpc_upload_finish(sending->upload, status == STATUS_OK, &outcome, &sending->index);
    report(sending, status, &outcome);
    sending->transfer->is_installed = outcome.code == RPC_OK;
    if (outcome.code == RPC_OK)
        sending->transfer->index = sending->index;
    event_queue_post(t->config.event_queue, &sending->transfer->event);
    free(sending);
    snapshots__leave(t, SNAPSHOTS_SENT);
    return NULL;
}

static struct rpc_upload *begin_upload(struct snapshots *t, const struct replica_transfer *transfer,
                                       raft_term term, const char *address,
                                       struct rpc_start start) {
    struct rpc_upload *upload = NULL;
    struct rpc_upload_config config = {
        .address = address,
        .credentials = t->config.server ? rpc_server_dial_credentials(t->config.server) : NULL,
        .head = {.cluster_id = snapshots__cluster(t),
                 .from = t->config.identity->id,
                 .to = transfer->peer,
                 .term = term,
                 .index = transfer->index,
                 .index_term = term,
                 .receiver_start = start},
        .stall_ms = STALL_MS,
        .is_bulk = transfer->failure_count % 2 == 0, /* a proxy may have refused it */
    };
    proof_sign_snapshot(&t->proof, &config.head);
    if (!address || rpc_upload_new(&config, &upload) != STATUS_OK)
        return NULL;
    return upload;
}

static struct sending *sending_new(struct snapshots *t, struct replica_transfer *transfer,
                                   raft_term term, const char *address, struct rpc_start start) {
    struct sending *sending = calloc(1, sizeof *sending);
    if (!sending)
        return NULL;
    sending->snapshots = t;
    sending->transfer = transfer;
    sending->peer = transfer->peer;
    sending->begun_index = transfer->index;
    sending->upload = begin_upload(t, transfer, term, address, start);
    if (sending->upload)
        return sending;
    free(sending);
    return NULL;
}

void snapshots_send(struct snapshots *t, struct replica_transfer *transfer, raft_term term,
                    const char *address, struct rpc_start start) {
    if (snapshots__enter(t, SNAPSHOTS_SENT)) {
        struct sending *sending = sending_new(t, transfer, term, address, start);
        if (sending && snapshots__start(run_sending, sending) == STATUS_OK)
            return;
        struct rpc_outcome outcome;
        if (sending)
            rpc_upload_finish(sending->upload, false, &outcome, &sending->index);
        free(sending);
        snapshots__leave(t, SNAPSHOTS_SENT);
    }
    transfer->is_installed = false;
    event_queue_post(t->config.event_queue, &transfer->event);
}

void snapshots__cancel(struct snapshots *t) {
    struct sending *sending;
    LIST_FOREACH (sending, &t->sendings, link)
        rpc_upload_cancel(sending->upload);
}

void snapshots_look(struct snapshots *t, raft_id peer, uint64_t *ret_index,
                    uint64_t *ret_sent_bytes) {
    const struct sending *sending;
    *ret_index = 0;
    *ret_sent_bytes = 0;
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    LIST_FOREACH (sending, &t->sendings, link) {
        if (sending->peer != peer)
            continue;
        *ret_index = sending->begun_index;
        *ret_sent_bytes = atomic_load(&sending->sent_bytes);
    }
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
}
