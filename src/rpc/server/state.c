#include "rpc/server/state.h"

#include "base/excess.h"
#include "os/clock.h"

struct admission *rpc_server_admission(const struct rpc_server *server) {
    return server->admission;
}

size_t rpc_server_parsed_items_max(const struct rpc_server *server) {
    return admission_parsed_items_max(server->memory_bytes);
}

void rpc_server_set_lease_count(struct rpc_server *server, size_t count) {
    admission_resize(&server->lease_memory, count * ADMISSION_LEASE_BYTES);
}

/* ---- The leader's address ------------------------------------------------------------------ */

bool rpc__is_leaderless(struct rpc_server *server) {
    return atomic_load(&server->leaderless_since_ms) != 0;
}

uint64_t rpc__election_left_ms(struct rpc_server *server) {
    uint64_t since_ms = atomic_load(&server->leaderless_since_ms);
    return since_ms != 0 ? excess(since_ms + server->election_ms, clock_ms()) : 0;
}

static void note_leader(struct rpc_server *server, bool is_known) {
    uint64_t none = 0;
    if (is_known)
        atomic_store(&server->leaderless_since_ms, 0);
    else
        atomic_compare_exchange_strong(&server->leaderless_since_ms, &none, clock_ms());
}

grpc_slice rpc__leader_ref(struct rpc_server *server) {
    pthread_mutex_lock(&server->leader_lock);
    grpc_slice leader = grpc_slice_ref(server->leader);
    pthread_mutex_unlock(&server->leader_lock);
    return leader;
}

void rpc_server_set_leader(struct rpc_server *server, const char *address) {
    grpc_slice leader = grpc_slice_from_copied_string(address);
    pthread_mutex_lock(&server->leader_lock);
    grpc_slice old = server->leader;
    server->leader = leader;
    pthread_mutex_unlock(&server->leader_lock);
    grpc_slice_unref(old);
    note_leader(server, address[0] != '\0');
}

void rpc_server_set_member(struct rpc_server *server, uint64_t cluster_id, raft_id id,
                           enum rpc_learner_refusal refusal) {
    atomic_store(&server->learner_refusal, refusal);
    atomic_store(&server->cluster_id, cluster_id);
    atomic_store(&server->member_id, id);
}

/* ---- Streams ------------------------------------------------------------------------------- */

void rpc__server_hold(struct rpc_server *server) {
    pthread_mutex_lock(&server->stop_lock);
    server->hold_count++;
    pthread_mutex_unlock(&server->stop_lock);
}

void rpc__server_release(struct rpc_server *server) {
    pthread_mutex_lock(&server->stop_lock);
    server->hold_count--;
    pthread_cond_signal(&server->stop_changed);
    pthread_mutex_unlock(&server->stop_lock);
}
