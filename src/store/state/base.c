/* The state as the base of the replica's machine, and of its pins (kv/pin.h). */
#include "store/internal.h"

#include <stdlib.h>

/* Pins share the replica's read transaction, and inherit it when the replica moves on. */
struct store_shared_view {
    struct store_reader reader;
    size_t pins;
};

struct pin {
    struct store_lookup lookup; /* must be first: the operations cast the pin to it */
    struct store_state *state;
    struct store_shared_view *view;
};

/* ---- Pins ------------------------------------------------------------------------------------ */

static enum status pin_get(void *context, struct bytes key, struct bytes *ret_record) {
    return store__lookup_get(context, key, ret_record);
}

static enum status pin_seek(void *context, struct bytes key, struct bytes *ret_key,
                            struct bytes *ret_record) {
    return store__lookup_seek(context, key, ret_key, ret_record);
}

static bool pin_next(void *context, struct bytes *key, struct bytes *record) {
    return store__lookup_next(context, key, record);
}

static void unpin(void *context) {
    struct pin *pin = context;
    if (--pin->view->pins == 0) {
        if (pin->state->shared == pin->view)
            pin->state->shared = NULL;
        else
            store__reader_close(&pin->view->reader);
        free(pin->view);
    }
    free(pin);
}

/* ---- The replica's view ---------------------------------------------------------------------- */

static struct store_lookup *lookup_of(struct store_state *state) {
    struct store_lookup *lookup = store__guard_lookup(state->guard);
    lookup->fits_cache = lookup->shown.count * lookup->shown.page_bytes <= state->cache_bytes;
    return lookup;
}

static enum status base_get(void *context, struct bytes key, struct bytes *ret_record) {
    return store__lookup_get(lookup_of(context), key, ret_record);
}

static enum status base_seek(void *context, struct bytes key, struct bytes *ret_key,
                             struct bytes *ret_record) {
    return store__lookup_seek(lookup_of(context), key, ret_key, ret_record);
}

static bool base_next(void *context, struct bytes *key, struct bytes *record) {
    return store__lookup_next(lookup_of(context), key, record);
}

static void base_expect(void *context, struct bytes key) {
    store__lookup_expect(lookup_of(context), key);
}

static enum status base_renew(void *context) {
    struct store_state *state = context;
    enum status status = state->shared ? store__reader_open(state->env, &state->view)
                                       : store__reader_renew(&state->view);
    if (status != STATUS_OK)
        return status;
    state->shared = NULL;
    return store__guard_look(state->guard, &state->view);
}

/* The largest state to read ahead: about what a disk reads during the election after a start. */
#define WARM_BYTES_MAX (256 * MIB)

void store_state_warm(const struct store_state *state) {
    uint64_t pages = atomic_load(&state->env->used_pages);
    if (pages * state->env->page_bytes > least(WARM_BYTES_MAX, state->cache_bytes))
        return;
    for (uint64_t page = 0; page < pages; page += STORE_EXTENT_PAGES)
        store__env_expect(state->env, page, least(STORE_EXTENT_PAGES, pages - page));
}

static enum status base_pin(void *context, struct kv_base *ret_base) {
    static const struct kv_base_ops ops = {
        .get = pin_get,
        .seek = pin_seek,
        .next = pin_next,
        .unpin = unpin,
    };
    struct store_state *state = context;
    struct pin *pin = malloc(sizeof *pin);
    if (pin && !state->shared)
        state->shared = calloc(1, sizeof *state->shared);
    if (!pin || !state->shared) {
        free(pin);
        return STATUS_NO_MEMORY;
    }
    state->shared->reader = state->view;
    state->shared->pins++;
    *pin = (struct pin){.lookup = *lookup_of(state), .state = state, .view = state->shared};
    pin->lookup.is_pinned = true;
    *ret_base = (struct kv_base){.ops = &ops, .context = pin};
    return STATUS_OK;
}

struct kv_base store_state_base(struct store_state *state) {
    static const struct kv_base_ops ops = {
        .get = base_get,
        .seek = base_seek,
        .renew = base_renew,
        .expect = base_expect,
        .next = base_next,
        .pin = base_pin,
    };
    return (struct kv_base){.ops = &ops, .context = state};
}
