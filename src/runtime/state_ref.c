#include "runtime/state_ref.h"

#include <pthread.h>
#include <stdlib.h>

struct state_refs {
    pthread_mutex_t mutex;
    struct state_ref *current; /* counts one hold for being current */
};

static struct state_ref *held_new(struct store_state *store, uint64_t generation) {
    struct state_ref *held = calloc(1, sizeof *held);
    if (held)
        *held = (struct state_ref){.store = store, .generation = generation, .holds = 1};
    return held;
}

struct state_refs *state_refs_new(struct store_state *store, uint64_t generation) {
    struct state_refs *holder = calloc(1, sizeof *holder);
    struct state_ref *held = held_new(store, generation);
    if (!holder || !held) {
        free(holder);
        free(held);
        return NULL;
    }
    CHECK(pthread_mutex_init(&holder->mutex, NULL) == 0);
    holder->current = held;
    return holder;
}

void state_refs_free(struct state_refs *holder) {
    if (!holder)
        return;
    CHECK(holder->current->holds == 1);
    state_release(holder, holder->current);
    CHECK(pthread_mutex_destroy(&holder->mutex) == 0);
    free(holder);
}

struct state_ref *state_hold(struct state_refs *holder) {
    CHECK(pthread_mutex_lock(&holder->mutex) == 0);
    struct state_ref *held = holder->current;
    held->holds++;
    CHECK(pthread_mutex_unlock(&holder->mutex) == 0);
    return held;
}

struct state_ref *state_hold_again(struct state_refs *holder, struct state_ref *held) {
    CHECK(pthread_mutex_lock(&holder->mutex) == 0);
    held->holds++;
    CHECK(pthread_mutex_unlock(&holder->mutex) == 0);
    return held;
}

void state_release(struct state_refs *holder, struct state_ref *held) {
    CHECK(pthread_mutex_lock(&holder->mutex) == 0);
    bool is_last = --held->holds == 0;
    CHECK(pthread_mutex_unlock(&holder->mutex) == 0);
    if (!is_last)
        return;
    store_state_close(held->store);
    free(held);
}

bool state_is_shared(struct state_refs *holder, const struct state_ref *held) {
    CHECK(pthread_mutex_lock(&holder->mutex) == 0);
    bool is_shared = held->holds > 1;
    CHECK(pthread_mutex_unlock(&holder->mutex) == 0);
    return is_shared;
}

void state_replace(struct state_refs *holder, struct store_state *store, uint64_t generation) {
    struct state_ref *held = held_new(store, generation);
    CHECK(held);
    CHECK(pthread_mutex_lock(&holder->mutex) == 0);
    struct state_ref *old = holder->current;
    holder->current = held;
    CHECK(pthread_mutex_unlock(&holder->mutex) == 0);
    state_release(holder, old);
}
