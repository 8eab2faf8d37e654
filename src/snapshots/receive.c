/* Snapshots received from other nodes: built beside the current state, then put into its place. */
#include "base/container.h"
#include "os/logger.h"
#include "snapshots/internal.h"

#include <stdlib.h>
#include <string.h>

/* A transfer without progress is given up after this time. */
#define STALL_MS 30000

struct receiving {
    struct replica_install install; /* first: the replica returns a pointer to it */
    struct snapshots *snapshots;
    struct rpc_incoming *incoming;
    raft_index announced_index;
    struct store_install *build; /* while it is received */
    struct store_state *state;   /* opened, once it is the current one */
    struct log_job job;
    bool is_done; /* under the mutex of `snapshots`: the replica is done with it */
    enum status status;
};

static enum status take_stream(struct receiving *r) {
    struct bytes chunk = {0};
    enum status status = rpc_incoming_read(r->incoming, STALL_MS, &chunk);
    while (status == STATUS_OK && chunk.len > 0) {
        status = snapshots__is_stopping(r->snapshots) ? STATUS_ABORTED
                                                      : store_install_write(r->build, chunk);
        if (status == STATUS_OK)
            status = rpc_incoming_read(r->incoming, STALL_MS, &chunk);
    }
    return status;
}

static enum status build_state(struct receiving *r) {
    const struct snapshots_config *config = &r->snapshots->config;
    struct store_snapshot_info info;
    enum status status = store_install_new(config->directory, r->install.generation, &r->build);
    if (status != STATUS_OK)
        return status;
    status = take_stream(r);
    if (status == STATUS_OK)
        status = store_install_finish(r->build, &info);
    store_install_free(r->build);
    if (status != STATUS_OK)
        return status;
    if (info.cluster_id != snapshots__cluster(r->snapshots) || info.configuration.count == 0)
        return STATUS_CORRUPT;
    r->install.index = info.meta.applied_index;
    r->install.term = info.meta.applied_term;
    r->install.configuration = info.configuration;
    return STATUS_OK;
}

/* The replica decides whether to install it; wait for that. */
static enum status offer(struct receiving *r) {
    struct snapshots *t = r->snapshots;
    event_queue_post(t->config.event_queue, &r->install.event);
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    while (!r->is_done)
        CHECK(pthread_cond_wait(&t->changed, &t->mutex) == 0);
    enum status status = r->status;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return status;
}

/* ---- Disk space ------------------------------------------------------------------------------ */

static void lend(void *state) {
    store_state_lend_space(state);
}

static void reclaim(void *state) {
    store_state_reclaim_space(state);
}

static void call_with_state(struct snapshots *t, void (*function)(void *state)) {
    struct state_ref *held = state_hold(t->config.states);
    state_writer_call(t->config.state_writer, function, held->store);
    state_release(t->config.states, held);
}

/* A snapshot does not announce its size. If one did not fit, the old state lends its free pages and
 * its reserve to the next. */
static enum status receive(struct receiving *r) {
    struct snapshots *t = r->snapshots;
    bool is_borrowing = t->config.states && t->unfit_index != 0;
    if (is_borrowing)
        call_with_state(t, lend);
    enum status status = build_state(r);
    if (status == STATUS_OK)
        status = offer(r);
    if (status != STATUS_OK && is_borrowing)
        call_with_state(t, reclaim);
    if (status == STATUS_DISK_FULL)
        t->unfit_index = r->announced_index;
    else if (status == STATUS_OK)
        t->unfit_index = 0;
    return status;
}

bool snapshots_lack_space(const struct snapshots *t, raft_index applied_index) {
    return t->unfit_index > applied_index;
}

/* ---- Received -------------------------------------------------------------------------------- */

static void *run_receiving(void *context) {
    struct receiving *r = context;
    struct snapshots *t = r->snapshots;
    enum status status = receive(r);
    if (status == STATUS_STALE) /* this node's own state is as new */
        status = STATUS_OK;
    if (status != STATUS_OK)
        log_warn("snapshot not installed", log_status("status", status),
                 log_u64("index", r->install.index));
    rpc_incoming_finish(r->incoming, status, status_name(status), r->install.index);
    free(r);
    snapshots__leave(t, SNAPSHOTS_RECEIVED);
    return NULL;
}

static uint64_t next_generation(struct snapshots *t) {
    if (!t->config.states)
        return t->config.generation + 1;
    struct state_ref *held = state_hold(t->config.states);
    uint64_t generation = held->generation + 1;
    state_release(t->config.states, held);
    return generation;
}

static bool is_trusted(struct snapshots *t, raft_id id) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    bool is_so = t->sender_count == 0;
    for (size_t i = 0; i < t->sender_count; i++)
        is_so = is_so || t->senders[i] == id;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return is_so;
}

void snapshots_trust(struct snapshots *t, const raft_id *ids, size_t count) {
    CHECK(count <= sizeof t->senders / sizeof t->senders[0]);
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    if (count > 0)
        memcpy(t->senders, ids, count * sizeof ids[0]);
    t->sender_count = count;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
}

static const char *refusal(struct snapshots *t, const struct rpc_install_head *head) {
    uint64_t cluster_id = snapshots__cluster(t);
    if (cluster_id == 0 || head->cluster_id != cluster_id)
        return "this node belongs to another cluster, or to none";
    if (head->to != t->config.identity->id)
        return "this node has another identity";
    if (!proof_check_snapshot(&t->proof, head))
        return "it is not signed by its sender for the present start of this node";
    return is_trusted(t, head->from) ? NULL : "its sender is not a known member";
}

void snapshots_receive(void *snapshots, struct rpc_incoming *incoming,
                       const struct rpc_install_head *head) {
    struct snapshots *t = snapshots;
    const char *why = refusal(t, head);
    if (why) {
        rpc_incoming_finish(incoming, STATUS_PRECONDITION, why, 0);
        return;
    }
    if (!snapshots__enter(t, SNAPSHOTS_RECEIVED)) {
        rpc_incoming_finish(incoming, STATUS_OVERLOAD, "another snapshot is being received", 0);
        return;
    }
    struct receiving *r = calloc(1, sizeof *r);
    CHECK(r);
    r->snapshots = t;
    r->incoming = incoming;
    r->announced_index = head->index;
    r->install.event.kind = REPLICA_INSTALL;
    r->install.generation = next_generation(t);
    if (snapshots__start(run_receiving, r) == STATUS_OK)
        return;
    free(r);
    rpc_incoming_finish(incoming, STATUS_NO_MEMORY, "cannot start a thread", 0);
    snapshots__leave(t, SNAPSHOTS_RECEIVED);
}

/* ---- Installed ------------------------------------------------------------------------------- */

/* From here on the log's store refers to this state. If it cannot be opened, this node exits, and
 * its next start finds out why. */
static enum status open_state(struct receiving *r) {
    const struct snapshots_config *config = &r->snapshots->config;
    struct replica_install *install = &r->install;
    enum status status = store_state_open(config->directory, install->generation, &config->state,
                                          &r->state, &install->meta);
    if (status != STATUS_OK)
        return STATUS_IO;
    install->base = store_state_base(r->state);
    state_replace(config->states, r->state, install->generation);
    return STATUS_OK;
}

static enum status write_install(struct log_job *job, struct store_log *log) {
    struct receiving *r = CONTAINER_OF(job, struct receiving, job);
    struct replica_install *install = &r->install;
    struct store_log_installed installed;
    bool is_rebuild = !r->snapshots->config.states;
    struct store_log_install write = {.index = install->index,
                                      .term = install->term,
                                      .configuration = &install->configuration,
                                      .state_generation = install->generation,
                                      .is_rebuild = is_rebuild};
    install->status = store_log_install(log, &write, &installed);
    if (install->status != STATUS_OK)
        return install->status;
    install->is_log_kept = installed.is_kept;
    if (is_rebuild)
        return STATUS_OK;
    log_writer_restart(r->snapshots->config.log_writer, installed.last_index + 1);
    return open_state(r);
}

void snapshots_install(void *snapshots, struct replica_install *install) {
    struct snapshots *t = snapshots;
    struct receiving *r = (struct receiving *)install;
    CHECK(r->snapshots == t);
    r->job = (struct log_job){.write = write_install, .done = &install->event};
    log_writer_do(t->config.log_writer, &r->job);
}

void snapshots_done(struct snapshots *t, struct replica_install *install, enum status status) {
    struct receiving *r = (struct receiving *)install;
    if (status == STATUS_OK)
        log_info("snapshot installed", log_u64("index", install->index),
                 log_u64("term", install->term), log_u64("generation", install->generation));
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    r->is_done = true;
    r->status = status;
    CHECK(pthread_cond_broadcast(&t->changed) == 0);
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
}
