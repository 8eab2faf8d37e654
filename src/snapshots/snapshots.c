#include "snapshots/internal.h"

#include "os/thread.h"

#include <stdlib.h>

static bool has_place(const struct snapshots *t, enum snapshots_kind kind) {
    const size_t *counts = t->counts;
    switch (kind) {
    case SNAPSHOTS_STREAMED: return counts[SNAPSHOTS_STREAMED] < SNAPSHOTS_CLIENTS_MAX;
    case SNAPSHOTS_DEFRAGMENTED: return counts[kind] < SNAPSHOTS_DEFRAGMENTS_MAX;
    case SNAPSHOTS_RECEIVED:
        if (counts[SNAPSHOTS_RECEIVED] > 0)
            return false;
        break;
    case SNAPSHOTS_SENT:
    case SNAPSHOTS_KINDS: break;
    }
    return counts[SNAPSHOTS_SENT] + counts[SNAPSHOTS_RECEIVED] < SNAPSHOTS_NODES_MAX;
}

bool snapshots__enter(struct snapshots *t, enum snapshots_kind kind) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    bool may_enter = !t->is_stopping && has_place(t, kind);
    t->counts[kind] += may_enter;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return may_enter;
}

void snapshots__leave(struct snapshots *t, enum snapshots_kind kind) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    CHECK(t->counts[kind] > 0);
    t->counts[kind]--;
    t->has_copied |= kind == SNAPSHOTS_RECEIVED;
    CHECK(pthread_cond_broadcast(&t->changed) == 0);
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
}

enum status snapshots__start(void *(*run)(void *context), void *context) {
    pthread_t thread;
    enum status status = thread_try_start("snapshot", run, context, &thread);
    if (status == STATUS_OK)
        CHECK(pthread_detach(thread) == 0);
    return status;
}

uint64_t snapshots__cluster(struct snapshots *t) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    uint64_t cluster_id = t->cluster_id;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return cluster_id;
}

/* ---- Life ------------------------------------------------------------------------------------ */

enum status snapshots_new(const struct snapshots_config *config, struct snapshots **ret_snapshots) {
    struct snapshots *t = calloc(1, sizeof *t);
    if (!t)
        return STATUS_NO_MEMORY;
    t->config = *config;
    t->cluster_id = config->identity->cluster_id;
    t->proof = (struct proof_self){.identity = config->identity, .keys = config->keys};
    LIST_INIT(&t->sendings);
    CHECK(pthread_mutex_init(&t->mutex, NULL) == 0);
    CHECK(pthread_cond_init(&t->changed, NULL) == 0);
    *ret_snapshots = t;
    return STATUS_OK;
}

void snapshots_join(struct snapshots *t, uint64_t cluster_id) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    t->cluster_id = cluster_id;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
}

void snapshots_stop(struct snapshots *t) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    t->is_stopping = true;
    snapshots__cancel(t);
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
}

/* Under the mutex. */
static bool is_busy(const struct snapshots *t) {
    size_t count = 0;
    for (size_t kind = 0; kind < SNAPSHOTS_KINDS; kind++)
        count += t->counts[kind];
    return count > 0;
}

bool snapshots_is_busy(struct snapshots *t) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    bool is_so = is_busy(t);
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return is_so;
}

bool snapshots_take_copied(struct snapshots *t) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    bool has_copied = t->has_copied || t->counts[SNAPSHOTS_RECEIVED] > 0;
    t->has_copied = false;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return has_copied;
}

void snapshots_free(struct snapshots *t) {
    if (!t)
        return;
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    while (is_busy(t))
        CHECK(pthread_cond_wait(&t->changed, &t->mutex) == 0);
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    CHECK(pthread_cond_destroy(&t->changed) == 0);
    CHECK(pthread_mutex_destroy(&t->mutex) == 0);
    free(t);
}

bool snapshots__is_stopping(struct snapshots *t) {
    CHECK(pthread_mutex_lock(&t->mutex) == 0);
    bool is_so = t->is_stopping;
    CHECK(pthread_mutex_unlock(&t->mutex) == 0);
    return is_so;
}
