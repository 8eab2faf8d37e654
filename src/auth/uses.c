/* When each token was last used at this node. A token that is used stays valid, without a word to
 * the other members. */
#include "auth/internal.h"

/* Its place, or the one that it may have. */
static struct auth__use *find(struct auth__uses *uses, uint64_t token) {
    struct auth__use *set = uses->sets[token % AUTH__USE_SETS];
    struct auth__use *oldest = &set[0];
    for (size_t i = 0; i < AUTH__USES_A_SET; i++) {
        if (set[i].token == token)
            return &set[i];
        if (set[i].last_ms < oldest->last_ms)
            oldest = &set[i];
    }
    return oldest;
}

void auth__uses_init(struct auth__uses *uses) {
    uses->token_s = AUTH_TOKEN_S;
    for (size_t i = 0; i < AUTH__USE_LOCKS; i++)
        CHECK(pthread_mutex_init(&uses->locks[i], NULL) == 0);
}

void auth__uses_close(struct auth__uses *uses) {
    for (size_t i = 0; i < AUTH__USE_LOCKS; i++)
        CHECK(pthread_mutex_destroy(&uses->locks[i]) == 0);
}

/* `now_ms` may be before `last_ms`: another thread has read the clock later, and came first. */
bool auth__use(struct auth__uses *uses, uint64_t token, bool is_fresh, uint64_t now_ms) {
    pthread_mutex_t *lock = &uses->locks[token % AUTH__USE_SETS % AUTH__USE_LOCKS];
    CHECK(pthread_mutex_lock(lock) == 0);
    struct auth__use *use = find(uses, token);
    bool is_known = use->token == token;
    bool is_valid = is_known ? now_ms <= use->last_ms + uses->token_s * 1000 : is_fresh;
    if (is_valid)
        *use = (struct auth__use){token, now_ms};
    CHECK(pthread_mutex_unlock(lock) == 0);
    return is_valid;
}
