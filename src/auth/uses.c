/* When each token expires for lack of use. Members tell each other of uses once a second, outside
 * the log, so a use is no write. */
#include "auth/internal.h"

#include "base/wire.h"

/* A use on the wire: the token, and its remaining time in milliseconds. */
#define USE_BYTES 16

/* How long the news of a use at another member may take. */
#define NEWS_DELAY_MS 1500

static pthread_mutex_t *lock_set(struct auth__uses *uses, uint64_t set) {
    pthread_mutex_t *lock = &uses->locks[set % AUTH__USE_SETS % AUTH__USE_LOCKS];
    CHECK(pthread_mutex_lock(lock) == 0);
    return lock;
}

/* Its place, or the one that it may have. */
static struct auth__use *find(struct auth__uses *uses, uint64_t token) {
    struct auth__use *set = uses->sets[token % AUTH__USE_SETS];
    struct auth__use *oldest = &set[0];
    for (size_t i = 0; i < AUTH__USES_A_SET; i++) {
        if (set[i].token == token)
            return &set[i];
        if (set[i].ends_at_ms < oldest->ends_at_ms)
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

bool auth__use(struct auth__uses *uses, uint64_t token, bool is_fresh, uint64_t now_ms) {
    pthread_mutex_t *lock = lock_set(uses, token);
    struct auth__use *use = find(uses, token);
    bool is_known = use->token == token;
    bool is_valid =
        is_known ? now_ms <= use->ends_at_ms + (use->is_remote ? NEWS_DELAY_MS : 0) : is_fresh;
    if (is_valid)
        *use = (struct auth__use){token, now_ms + uses->token_s * 1000, .is_news = true};
    CHECK(pthread_mutex_unlock(lock) == 0);
    return is_valid;
}

/* ---- Between members ------------------------------------------------------------------------- */

size_t auth_uses_take(struct auth *auth, uint64_t now_ms, uint8_t *data, size_t capacity) {
    struct wire_writer w = wire_writer_of(data, capacity);
    bool is_enabled = auth_is_enabled(auth);
    for (size_t set = 0; set < AUTH__USE_SETS && is_enabled; set++) {
        pthread_mutex_t *lock = lock_set(&auth->uses, set);
        for (size_t i = 0; i < AUTH__USES_A_SET && w.len + USE_BYTES <= capacity; i++) {
            struct auth__use *use = &auth->uses.sets[set][i];
            if (!use->is_news || use->ends_at_ms <= now_ms)
                continue;
            use->is_news = false;
            wire_put_u64(&w, use->token);
            wire_put_u64(&w, use->ends_at_ms - now_ms);
        }
        CHECK(pthread_mutex_unlock(lock) == 0);
    }
    return w.len;
}

void auth_uses_merge(struct auth *auth, uint64_t now_ms, struct bytes told) {
    for (struct wire_reader r = wire_reader_of(told); r.len >= USE_BYTES;) {
        uint64_t token = wire_get_u64(&r);
        uint64_t ends_at_ms = now_ms + least(wire_get_u64(&r), auth->uses.token_s * 1000);
        pthread_mutex_t *lock = lock_set(&auth->uses, token);
        struct auth__use *use = find(&auth->uses, token);
        bool is_known = use->token == token;
        if (!is_known || use->ends_at_ms < ends_at_ms)
            *use = (struct auth__use){token, ends_at_ms, true, is_known && use->is_news};
        CHECK(pthread_mutex_unlock(lock) == 0);
    }
}

void auth_uses_repeat(struct auth *auth) {
    for (size_t set = 0; set < AUTH__USE_SETS; set++) {
        pthread_mutex_t *lock = lock_set(&auth->uses, set);
        for (struct auth__use *use = auth->uses.sets[set];
             use < auth->uses.sets[set] + AUTH__USES_A_SET; use++)
            if (use->token != 0) /* pages without tokens stay untouched */
                use->is_news = true;
        CHECK(pthread_mutex_unlock(lock) == 0);
    }
}
