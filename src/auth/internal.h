/* What the files of the room share. */
#ifndef PHALANX_AUTH_INTERNAL_H
#define PHALANX_AUTH_INTERNAL_H

#include "auth/auth.h"
#include "auth/verified.h"
#include "os/worker.h"

#include <pthread.h>
#include <stdatomic.h>

/* ---- uses.c ---------------------------------------------------------------------------------- */

/* Tokens that are remembered, in sets of a few. The one in a full set that was not used for the
 * longest time makes room. */
#define AUTH__USE_SETS ((size_t)4096)
#define AUTH__USES_A_SET ((size_t)4)
/* A set has the lock of its index modulo this, so threads with different tokens rarely meet. */
#define AUTH__USE_LOCKS ((size_t)64)

struct auth__use {
    uint64_t token; /* 0: this place is free */
    uint64_t ends_at_ms;
    bool is_remote; /* the last use was at another member */
    bool is_news;   /* the other members have yet to hear of it */
};

struct auth__uses {
    pthread_mutex_t locks[AUTH__USE_LOCKS];
    uint64_t token_s; /* a token expires after this time without use */
    struct auth__use sets[AUTH__USE_SETS][AUTH__USES_A_SET];
};

/* For a struct that is all zeros. */
void auth__uses_init(struct auth__uses *uses);
void auth__uses_close(struct auth__uses *uses);

/* Note a use of a token at `now_ms`, on a clock that never jumps. False: its time is over.
 * `is_fresh`: if it was never used here, it may still be valid. */
MUST_USE bool auth__use(struct auth__uses *uses, uint64_t token, bool is_fresh, uint64_t now_ms);

/* ---- token.c --------------------------------------------------------------------------------- */

/* auth_caller_sign(), at this time in seconds since 1970. */
void auth__caller_sign_at(struct auth *auth, const struct kv_caller *caller, uint64_t signed_s,
                          char ret_text[static AUTH_TOKEN_BYTES_MAX]);

/* ---- password.c ------------------------------------------------------------------------------ */

STAILQ_HEAD(auth__passwords, auth_password);

/* Hashes passwords on a thread. */
struct auth__hasher {
    struct worker worker;
    unsigned cost;                  /* of new hashes */
    struct auth__passwords waiting; /* these fields are under the worker's mutex */
    size_t count;
    uint64_t round; /* of the password that was taken last */
};

void auth__hasher_start(struct auth__hasher *hasher);
void auth__hasher_stop(struct auth__hasher *hasher);

/* ---- All ------------------------------------------------------------------------------------- */

struct auth {
    atomic_bool is_enabled;
    _Atomic int64_t revision;      /* of users and roles */
    _Atomic uint64_t key_id;       /* of status.token_key */
    _Atomic uint64_t rotated_at_s; /* its stamp; 0: it has none */
    pthread_mutex_t lock;
    struct kv_auth_status status; /* under the lock */
    struct auth__uses uses;
    struct auth__verified verified;
    struct auth__jwt *jwt; /* NULL: web tokens are not taken */
    struct auth__hasher hasher;
};

#endif
