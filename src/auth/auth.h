/* The auth room: finds out who sends a request. It hashes and compares passwords, and makes and
 * reads the tokens that stand for a login. What a user may do is not decided here, but by the state
 * machine: src/kv/kv.h, "Users and roles".
 *
 *   token.c      tokens, which every member can read, and the callers of forwarded requests
 *   uses.c       when each token was last used
 *   jwt.c        JSON Web Tokens, which others may make, too; claims.c reads what they say
 *   password.c   passwords, on a thread of their own
 *   audit.c      the audit log
 *   basic.c      names and passwords from browsers
 *
 * All functions may be called on any thread, and wait for nothing, unless they say so. */
#ifndef PHALANX_AUTH_H
#define PHALANX_AUTH_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"
#include "kv/kv.h"

#include <sys/queue.h>

struct auth;

/* Never NULL. */
struct auth *auth_new(void);
/* Every password was answered. */
void auth_free(struct auth *auth);

/* Replace AUTH_TOKEN_S, and the bcrypt cost of new password hashes, from 4 to 31. Before anybody
 * logs in. */
void auth_configure(struct auth *auth, uint64_t token_s, unsigned bcrypt_cost);

/* Take JSON Web Tokens that this key has signed: a PEM file or text, or a certificate. If it is a
 * private key, logins get such tokens, too. Before anybody logs in.
 *
 * STATUS_INVALID  the file has no such key: `ret_problem` says why, as a static text. */
enum status auth_use_jwt(struct auth *auth, const char *path, const char **ret_problem);
/* The same look at the file, and nothing else. */
enum status auth_check_jwt(const char *path, const char **ret_problem);

/* How things stand from now on, as the replica reports it. At first authentication is not
 * enabled. */
void auth_set(struct auth *auth, const struct kv_auth_status *status);
bool auth_is_enabled(const struct auth *auth);

/* The revision of users and roles if authentication is enabled, else 0. */
int64_t auth_enabled_revision(struct auth *auth);
/* Given that value of another member: whether authentication is disabled here only because this
 * node lags behind. */
bool auth_has_missed_enable(struct auth *auth, int64_t enabled_revision);

/* ---- Callers --------------------------------------------------------------------------------- */

/* A user who has logged in, with the name that `caller.user` points to. */
struct auth_login {
    struct kv_caller caller;
    uint64_t key_id; /* names the signing key at the time of the check; 0: it does not matter */
    uint64_t expires_at_s; /* since 1970; 0: never */
    /* Set by auth_token_read(), also if it fails: the token may come from a member that has applied
     * a change of users or of the signing key which this member has not. */
    bool may_be_newer;
    uint8_t user[KEY_BYTES_MAX];
};

/* A stream keeps its login, so it has to ask again: whether the login has expired, and whether it
 * has expired or the signing key was rotated. The state machine checks user and password. */
bool auth_login_has_expired(const struct auth_login *login);
bool auth_login_has_ended(const struct auth *auth, const struct auth_login *login);

/* Writes the time into a new random key, unless authentication was never enabled. Once such a key
 * takes effect, JSON Web Tokens of other issuers must show that they are not older. */
void auth_key_stamp(struct auth *auth, uint8_t key[static KV_TOKEN_KEY_BYTES]);

/* Tokens are texts that can be sent as metadata. */
#define AUTH_TOKEN_BYTES_MAX ((size_t)4096)

/* A token for a user whose password was right at `revision` of users and roles. It is valid at
 * every member: within AUTH_TOKEN_S after the login, and then within AUTH_TOKEN_S after each use at
 * any member. It ends with the user's password. False: there is no signing key yet. */
#define AUTH_TOKEN_S ((uint64_t)300)
MUST_USE bool auth_token_make(struct auth *auth, struct bytes user, int64_t revision,
                              char ret_token[static AUTH_TOKEN_BYTES_MAX]);

/* Who sends this token. While authentication is not enabled, tokens say nothing, and it is nobody.
 *
 * STATUS_INVALID      it is no token of this cluster, or has expired: the user has to log in.
 * STATUS_UNAVAILABLE  this member has no signing key yet; another one may have it already. */
enum status auth_token_read(struct auth *auth, struct bytes token, struct auth_login *ret_login);

/* Members tell each other which tokens are in use. auth_uses_take() writes uses that it has not
 * written before, and returns their length. auth_uses_merge() reads that at
 * another member. After auth_uses_repeat() all valid tokens are written again. `now_ms` is of
 * clock_ms(). */
size_t auth_uses_take(struct auth *auth, uint64_t now_ms, uint8_t *data, size_t capacity);
void auth_uses_merge(struct auth *auth, uint64_t now_ms, struct bytes told);
void auth_uses_repeat(struct auth *auth);

/* The token in HTTP's header "Authorization", or in the metadata of a call. False: `text` does not
 * begin with "Bearer ", and `ret_token` stays as it is. */
bool auth_bearer_read(struct bytes text, struct bytes *ret_token);

/* A member that forwards a request says who sent it, in a text that only members can make. It is
 * good for this request: others take it for a few minutes, as the members' clocks may differ. */
void auth_caller_sign(struct auth *auth, const struct kv_caller *caller,
                      char ret_text[static AUTH_TOKEN_BYTES_MAX]);

/* In the header "Authorization" of a request that stays within the process, before such a text. */
#define AUTH_CALLER_SCHEME "Caller "

/* STATUS_INVALID  no member says so now, or the two members do not know the same key yet. */
enum status auth_caller_read(struct auth *auth, struct bytes text, struct auth_login *ret_login);

/* Compares in a time that depends only on the lengths. */
bool auth_secrets_are_equal(struct bytes a, struct bytes b);

/* ---- Passwords ------------------------------------------------------------------------------- */

/* As bcrypt makes them, which looks at no more than the first 72 bytes of a password. */
#define AUTH_HASH_BYTES_MAX ((size_t)128)
#define AUTH_PASSWORD_BYTES_MAX ((size_t)72)

/* Longer names of peers are cut. */
#define AUTH_PEER_BYTES_MAX ((size_t)64)

/* Passwords that wait, of all peers. One peer gets half of the places that others leave free. */
#define AUTH_WAITING_MAX ((size_t)2048)

/* Something to be done with a password, which takes a good part of a tenth of a second. The memory
 * is the caller's until done() has begun. */
struct auth_password {
    STAILQ_ENTRY(auth_password) link;
    uint64_t round;                 /* its turn in the queue */
    char peer[AUTH_PEER_BYTES_MAX]; /* whose request it is: a host's address, or any other text */
    char password[AUTH_PASSWORD_BYTES_MAX + 1]; /* ends with a zero; erased afterwards */
    /* To compare with; empty: the user has none, or there is no such user, and `is_right` will be
     * false after the same time. */
    bool is_comparison;
    char hash[AUTH_HASH_BYTES_MAX]; /* otherwise the result, a text */
    bool is_right;
    bool is_skipped; /* there is no result, as it was not wanted any more */
    bool (*is_wanted)(struct auth_password *password); /* optional; asked when its turn comes */
    void (*done)(struct auth_password *password);      /* on the thread of the passwords */
};

/* Copy a password. False: it is too long, or has a zero inside. */
MUST_USE bool auth_password_set(struct auth_password *password, struct bytes text);

/* Copy the hash that a user's password is to be compared with. False: the user has no password, as
 * the hash is none of bcrypt's, or one that takes far longer than those that auth_password_post()
 * makes. */
bool auth_password_set_hash(const struct auth *auth, struct auth_password *password,
                            struct bytes hash);

/* The same for a hash in base64, as etcd's API carries it. */
MUST_USE bool auth_password_set_encoded_hash(const struct auth *auth,
                                             struct auth_password *password, struct bytes base64);

/* Hash a password on the calling thread, which waits for the result. */
void auth_password_hash(const struct auth *auth, const char *password,
                        char ret_hash[static AUTH_HASH_BYTES_MAX]);

/* STATUS_OVERLOAD  too many wait already, of all peers or of this one; done() is not called. */
enum status auth_password_post(struct auth *auth, struct auth_password *password);

/* Read HTTP's header "Authorization": who claims to be whom, and the password, which was not
 * compared yet.
 *
 * STATUS_INVALID  it does not say "Basic", or nobody can have such a name or password. */
enum status auth_basic_read(const char *header, struct auth_login *ret_login,
                            struct auth_password *ret_password);

/* ---- The audit log --------------------------------------------------------------------------- */

#define AUTH_AUDIT_SUBJECTS_MAX 5

/* What an action is about, such as a user. An empty value is left out. */
struct auth_audit_subject {
    const char *key;
    struct bytes value;
};

/* A change of access or of the cluster, a copy of all data, or a refused request. */
struct auth_audit {
    const char *action;
    struct bytes by;                  /* the user who asks; empty: nobody has logged in */
    const char *from;                 /* the client's IP address */
    const char *via;                  /* the way in */
    const char *reason;               /* why it failed; NULL: it succeeded */
    bool is_refused;                  /* it failed, and certainly had no effect */
    raft_index index;                 /* of the applied entry; 0: the line is about a call */
    const struct kv_request *request; /* its user, role and permission are logged; may be NULL */
    struct auth_audit_subject subjects[AUTH_AUDIT_SUBJECTS_MAX];
};

/* Writes one line to standard error, whatever LOG_LEVEL is, and not to the logger's tail, which
 * needs no login. Each client's refusals are rate-limited. */
void auth_audit(const struct auth_audit *audit);

/* Lines of this process that were over that limit, or could not be written. */
uint64_t auth_audit_lost_total(void);

#endif
