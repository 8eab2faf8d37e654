/* References to the state's store. An installed snapshot replaces the store while scrubs, snapshots
 * and the replica still read the one before it. */
#ifndef PHALANX_RUNTIME_STATE_REF_H
#define PHALANX_RUNTIME_STATE_REF_H

#include "store/store.h"

struct state_refs;

/* One store with any number of holders. It is closed when the last one releases it. */
struct state_ref {
    struct store_state *store;
    uint64_t generation;
    unsigned holds;
};

/* Takes ownership of `store`. NULL: no memory; the caller still owns the store. */
struct state_refs *state_refs_new(struct store_state *store, uint64_t generation);
/* After all holders have released their store. */
void state_refs_free(struct state_refs *holder);

/* Any thread. */
struct state_ref *state_hold(struct state_refs *holder);
/* One more hold on a store that the caller holds, and that may have been replaced. */
struct state_ref *state_hold_again(struct state_refs *holder, struct state_ref *held);
void state_release(struct state_refs *holder, struct state_ref *held);
/* Whether there are other holders than the caller. */
bool state_is_shared(struct state_refs *holder, const struct state_ref *held);

/* Make `store` the current one; takes ownership. */
void state_replace(struct state_refs *holder, struct store_state *store, uint64_t generation);

#endif
