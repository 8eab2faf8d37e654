/* Tokens. Each says who has logged in and when, and is signed with a key that all members have from
 * the replicated state. So a login is no write, and its token is valid at every member.
 *
 *     signature (32)   of all that follows
 *     kind (1)
 *     revision (8)     of users and roles at the login
 *     when it was signed, in seconds since 1970 (8)
 *     login: a random number (8)
 *     forwarded caller: whether the login is strict (1)
 *     user             the rest
 *
 * as text in base64. */
#include "auth/internal.h"

#include "auth/jwt.h"
#include "base/wire.h"
#include "os/clock.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define SIGNATURE_BYTES ((size_t)crypto_auth_hmacsha256_BYTES)
#define BASE64 sodium_base64_VARIANT_URLSAFE_NO_PADDING

/* The longest, before it becomes text. */
#define CONTENT_BYTES_MAX (SIGNATURE_BYTES + 25 + KEY_BYTES_MAX)

_Static_assert(crypto_auth_hmacsha256_KEYBYTES == KV_TOKEN_KEY_BYTES, "the state has such a key");
_Static_assert(sodium_base64_ENCODED_LEN(CONTENT_BYTES_MAX, BASE64) <= AUTH_TOKEN_BYTES_MAX,
               "the longest name fits");

enum kind { KIND_LOGIN = 'l', KIND_CALLER = 'c' };

/* By how much the clocks of two members may differ. They are compared at a token's first use at a
 * member, and for each forwarded request. */
#define CLOCKS_DIFFER_S ((uint64_t)300)

struct content {
    uint8_t data[CONTENT_BYTES_MAX];
    size_t len;
    bool is_signed; /* by a member of this cluster; set by decode() */
};

static uint64_t now_s(void) {
    return (uint64_t)time(NULL);
}

/* Each thread keeps a copy, and takes the lock only when the key has changed. Returns its ID. */
static uint64_t copy_key(struct auth *auth, uint8_t key[static KV_TOKEN_KEY_BYTES]) {
    static _Thread_local uint64_t known_id; /* a digest of the key; 0: none */
    static _Thread_local uint8_t known[KV_TOKEN_KEY_BYTES];
    if (known_id != atomic_load(&auth->key_id)) {
        CHECK(pthread_mutex_lock(&auth->lock) == 0);
        known_id = atomic_load(&auth->key_id);
        memcpy(known, auth->status.token_key, KV_TOKEN_KEY_BYTES);
        CHECK(pthread_mutex_unlock(&auth->lock) == 0);
    }
    memcpy(key, known, KV_TOKEN_KEY_BYTES);
    return known_id;
}

/* A restored or converted cluster has none until its first leader has chosen one. */
static bool has_key(struct auth *auth) {
    uint8_t key[KV_TOKEN_KEY_BYTES];
    copy_key(auth, key);
    return !sodium_is_zero(key, sizeof key);
}

/* ---- Rotation -------------------------------------------------------------------------------- */

/* A stamped key begins with this mark and the time, in 8 bytes each. 128 bits stay random. */
#define STAMP_MARK UINT64_C(0x726f746174656421)

void auth_key_stamp(struct auth *auth, uint8_t key[static KV_TOKEN_KEY_BYTES]) {
    if (!auth_is_enabled(auth) && !has_key(auth)) /* a key stays after authentication is disabled */
        return;
    struct wire_writer w = wire_writer_of(key, KV_TOKEN_KEY_BYTES);
    wire_put_u64(&w, STAMP_MARK);
    wire_put_u64(&w, now_s());
}

static void note_key(struct auth *auth, const uint8_t key[static KV_TOKEN_KEY_BYTES]) {
    uint8_t digest[crypto_hash_sha256_BYTES];
    struct wire_reader r = wire_reader_of(bytes_of(key, KV_TOKEN_KEY_BYTES));
    atomic_store(&auth->rotated_at_s, wire_get_u64(&r) == STAMP_MARK ? wire_get_u64(&r) : 0);
    crypto_hash_sha256(digest, key, KV_TOKEN_KEY_BYTES);
    r = wire_reader_of(bytes_of(digest, sizeof digest));
    atomic_store(&auth->key_id, wire_get_u64(&r) >> 12 | 1); /* exact as a number of JSON */
}

static struct auth__rotation rotation_of(const struct auth *auth) {
    uint64_t key_id = atomic_load(&auth->key_id); /* first, as note_key() stores it last */
    return (struct auth__rotation){key_id, atomic_load(&auth->rotated_at_s)};
}

bool auth_login_has_expired(const struct auth_login *login) {
    return login->expires_at_s != 0 && login->expires_at_s <= now_s();
}

bool auth_login_has_ended(const struct auth *auth, const struct auth_login *login) {
    bool is_rotated = login->key_id != 0 && login->key_id != atomic_load(&auth->key_id);
    return auth_is_enabled(auth) && (is_rotated || auth_login_has_expired(login));
}

/* ---- Signing --------------------------------------------------------------------------------- */

static struct wire_writer begin(struct content *content, enum kind kind, int64_t revision,
                                uint64_t signed_s) {
    struct wire_writer w =
        wire_writer_of(content->data + SIGNATURE_BYTES, sizeof content->data - SIGNATURE_BYTES);
    wire_put_u8(&w, (uint8_t)kind);
    wire_put_u64(&w, (uint64_t)revision);
    wire_put_u64(&w, signed_s);
    return w;
}

static void finish(struct auth *auth, struct content *content, const struct wire_writer *w,
                   char ret_text[static AUTH_TOKEN_BYTES_MAX]) {
    uint8_t key[KV_TOKEN_KEY_BYTES];
    CHECK(!w->has_failed);
    copy_key(auth, key);
    crypto_auth_hmacsha256(content->data, w->data, w->len, key);
    sodium_bin2base64(ret_text, AUTH_TOKEN_BYTES_MAX, content->data, SIGNATURE_BYTES + w->len,
                      BASE64);
}

bool auth_token_make(struct auth *auth, struct bytes user, int64_t revision,
                     char ret_token[static AUTH_TOKEN_BYTES_MAX]) {
    struct content content;
    uint64_t random;
    const struct auth__rotation rotation = rotation_of(auth);
    if (auth->jwt != NULL && auth__jwt_make(auth->jwt, &rotation, user, revision,
                                            now_s() + auth->uses.token_s, ret_token))
        return true;
    if (!has_key(auth))
        return false;
    randombytes_buf(&random, sizeof random); /* no two logins have the same token */
    struct wire_writer w = begin(&content, KIND_LOGIN, revision, now_s());
    wire_put_u64(&w, random);
    wire_put(&w, user.data, user.len);
    finish(auth, &content, &w, ret_token);
    uint64_t name;
    memcpy(&name, content.data, sizeof name);
    CHECK(auth__use(&auth->uses, name, true, clock_ms())); /* here its lifetime is exact */
    return true;
}

void auth__caller_sign_at(struct auth *auth, const struct kv_caller *caller, uint64_t signed_s,
                          char ret_text[static AUTH_TOKEN_BYTES_MAX]) {
    struct content content;
    struct wire_writer w = begin(&content, KIND_CALLER, caller->login_revision, signed_s);
    wire_put_u8(&w, caller->is_strict);
    wire_put(&w, caller->user.data, caller->user.len);
    finish(auth, &content, &w, ret_text);
}

void auth_caller_sign(struct auth *auth, const struct kv_caller *caller,
                      char ret_text[static AUTH_TOKEN_BYTES_MAX]) {
    auth__caller_sign_at(auth, caller, now_s(), ret_text);
}

/* ---- Reading --------------------------------------------------------------------------------- */

static bool is_signed(const struct content *content, const uint8_t key[static KV_TOKEN_KEY_BYTES]) {
    if (sodium_is_zero(key, KV_TOKEN_KEY_BYTES)) /* after a restore, until the leader chooses one */
        return false;
    return crypto_auth_hmacsha256_verify(content->data, content->data + SIGNATURE_BYTES,
                                         content->len - SIGNATURE_BYTES, key) == 0;
}

/* False: the text is no token. */
static bool decode(struct auth *auth, struct bytes text, struct content *content) {
    uint8_t key[KV_TOKEN_KEY_BYTES];
    const uint64_t key_id = copy_key(auth, key);
    content->len = auth__verified_find(&auth->verified, key_id, text, content->data);
    content->is_signed = content->len > 0;
    if (content->is_signed)
        return true;
    if (sodium_base642bin(content->data, sizeof content->data, (const char *)text.data, text.len,
                          NULL, &content->len, NULL, BASE64) != 0 ||
        content->len <= SIGNATURE_BYTES)
        return false;
    content->is_signed = is_signed(content, key);
    if (content->is_signed)
        auth__verified_keep(&auth->verified, key_id, text, bytes_of(content->data, content->len));
    return true;
}

/* What is signed, behind its kind. False: the text is not of this kind. */
static bool parse(struct auth *auth, struct bytes text, enum kind kind, struct content *content,
                  struct wire_reader *ret_reader) {
    if (!decode(auth, text, content))
        return false;
    *ret_reader =
        wire_reader_of(bytes_of(content->data + SIGNATURE_BYTES, content->len - SIGNATURE_BYTES));
    return wire_get_u8(ret_reader) == kind;
}

static void take_user(struct wire_reader *r, struct auth_login *login) {
    CHECK(!r->has_failed && r->len <= sizeof login->user); /* we have signed it */
    memcpy(login->user, r->data, r->len);
    login->caller.user = bytes_of(login->user, r->len);
}

static bool is_fresh(uint64_t signed_s, uint64_t lasts_s) {
    uint64_t now = now_s();
    return signed_s <= now + CLOCKS_DIFFER_S && now <= signed_s + lasts_s + CLOCKS_DIFFER_S;
}

/* The allowance for the members' clocks at most doubles a short lifetime. */
static bool is_recent(const struct auth *auth, uint64_t login_s) {
    return is_fresh(login_s, auth->uses.token_s) && now_s() <= login_s + 2 * auth->uses.token_s;
}

static enum status read_jwt(struct auth *auth, struct bytes token,
                            const struct auth__rotation *rotation, struct auth_login *login) {
    login->may_be_newer = true;
    if (!auth_is_enabled(auth))
        return STATUS_OK;
    enum status status = auth__jwt_read(auth->jwt, rotation, token, now_s(), login);
    if (status == STATUS_OK && login->caller.login_revision <= atomic_load(&auth->revision))
        login->may_be_newer = false;
    return status;
}

enum status auth_token_read(struct auth *auth, struct bytes token, struct auth_login *ret_login) {
    struct content content;
    struct wire_reader r;
    uint64_t name;
    int64_t known_revision = atomic_load(&auth->revision); /* first, as auth_set() stores it last */
    bool is_enabled = auth_is_enabled(auth);
    const struct auth__rotation rotation = rotation_of(auth);
    ret_login->caller = (struct kv_caller){0};
    ret_login->key_id = rotation.key_id;
    ret_login->expires_at_s = 0;
    ret_login->may_be_newer = false;
    if (auth->jwt != NULL && auth__jwt_is(token))
        return read_jwt(auth, token, &rotation, ret_login);
    if (!parse(auth, token, KIND_LOGIN, &content, &r))
        return is_enabled ? STATUS_INVALID : STATUS_OK;
    int64_t revision = (int64_t)wire_get_u64(&r);
    bool is_ours = is_enabled && content.is_signed;
    /* Enabling authentication and rotating the key leave the revision as it is. */
    ret_login->may_be_newer = is_ours ? revision > known_revision : revision >= known_revision;
    if (!is_enabled)
        return revision > known_revision ? STATUS_INVALID : STATUS_OK;
    if (!is_ours)
        return has_key(auth) ? STATUS_INVALID : STATUS_UNAVAILABLE;
    uint64_t login_s = wire_get_u64(&r);
    (void)wire_get_u64(&r);
    memcpy(&name, content.data, sizeof name); /* of the signature, which is another each time */
    if (!auth__use(&auth->uses, name, is_recent(auth, login_s), clock_ms()))
        return STATUS_INVALID;
    ret_login->caller.login_revision = revision;
    take_user(&r, ret_login);
    return STATUS_OK;
}

bool auth_bearer_read(struct bytes text, struct bytes *ret_token) {
    static const char scheme[] = "Bearer "; /* in HTTP, the case of its letters means nothing */
    size_t len = strlen(scheme);
    bool has_scheme = text.len >= len && strncasecmp((const char *)text.data, scheme, len) == 0;
    if (has_scheme)
        *ret_token = bytes_of(text.data + len, text.len - len);
    return has_scheme;
}

enum status auth_caller_read(struct auth *auth, struct bytes text, struct auth_login *ret_login) {
    struct content content;
    struct wire_reader r;
    if (!auth_is_enabled(auth) || !parse(auth, text, KIND_CALLER, &content, &r) ||
        !content.is_signed)
        return STATUS_INVALID;
    int64_t revision = (int64_t)wire_get_u64(&r);
    if (!is_fresh(wire_get_u64(&r), 0))
        return STATUS_INVALID;
    ret_login->caller =
        (struct kv_caller){.login_revision = revision, .is_strict = wire_get_u8(&r) != 0};
    take_user(&r, ret_login);
    return STATUS_OK;
}

bool auth_secrets_are_equal(struct bytes a, struct bytes b) {
    return a.len == b.len && (a.len == 0 || sodium_memcmp(a.data, b.data, a.len) == 0);
}

/* ---- Life ------------------------------------------------------------------------------------ */

struct auth *auth_new(void) {
    struct auth *auth = calloc(1, sizeof *auth);
    CHECK(auth != NULL && sodium_init() >= 0);
    CHECK(pthread_mutex_init(&auth->lock, NULL) == 0);
    CHECK(pthread_mutex_init(&auth->verified.lock, NULL) == 0);
    auth__uses_init(&auth->uses);
    note_key(auth, auth->status.token_key);
    auth__hasher_start(&auth->hasher);
    return auth;
}

void auth_configure(struct auth *auth, uint64_t token_s, unsigned bcrypt_cost) {
    auth->uses.token_s = token_s;
    auth->hasher.cost = bcrypt_cost;
}

void auth_free(struct auth *auth) {
    if (auth == NULL)
        return;
    auth__hasher_stop(&auth->hasher);
    auth__jwt_free(auth->jwt);
    auth__uses_close(&auth->uses);
    CHECK(pthread_mutex_destroy(&auth->verified.lock) == 0);
    CHECK(pthread_mutex_destroy(&auth->lock) == 0);
    free(auth);
}

enum status auth_use_jwt(struct auth *auth, const char *path, const char **ret_problem) {
    return auth__jwt_new(path, ret_problem, &auth->jwt);
}

enum status auth_check_jwt(const char *path, const char **ret_problem) {
    struct auth__jwt *jwt = NULL;
    enum status status = auth__jwt_new(path, ret_problem, &jwt);
    auth__jwt_free(jwt);
    return status;
}

void auth_set(struct auth *auth, const struct kv_auth_status *status) {
    CHECK(pthread_mutex_lock(&auth->lock) == 0);
    auth->status = *status;
    note_key(auth, status->token_key);
    CHECK(pthread_mutex_unlock(&auth->lock) == 0);
    atomic_store(&auth->is_enabled, status->is_enabled);
    atomic_store(&auth->revision, status->revision);
}

bool auth_is_enabled(const struct auth *auth) {
    return atomic_load_explicit(&auth->is_enabled, memory_order_acquire);
}

int64_t auth_enabled_revision(struct auth *auth) {
    CHECK(pthread_mutex_lock(&auth->lock) == 0);
    int64_t revision = auth->status.is_enabled ? auth->status.revision : 0;
    CHECK(pthread_mutex_unlock(&auth->lock) == 0);
    return revision;
}

/* Disabling raises the revision; enabling does not. */
bool auth_has_missed_enable(struct auth *auth, int64_t enabled_revision) {
    if (enabled_revision == 0)
        return false;
    CHECK(pthread_mutex_lock(&auth->lock) == 0);
    bool has_missed = !auth_is_enabled(auth) && auth->status.revision <= enabled_revision;
    CHECK(pthread_mutex_unlock(&auth->lock) == 0);
    return has_missed;
}
