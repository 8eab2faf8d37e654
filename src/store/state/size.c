/* The size of the state, as etcd's API reports it. */
#include "store/internal.h"

void store_state_size(struct store_state *state, uint64_t *ret_bytes, uint64_t *ret_used_bytes) {
    struct store_env *env = state->env;
    *ret_bytes = atomic_load(&env->used_pages) * env->page_bytes;
    *ret_used_bytes = least(*ret_bytes, store__env_live_bytes(env));
}
