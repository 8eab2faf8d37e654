/* Passwords are hashed by bcrypt, as etcd's are: users can come from there with their passwords,
 * and go back. That is slow on purpose. So it is done one after the other on a thread that takes
 * the processor from nobody: a flood of logins, which anybody can send, delays other logins, and no
 * other request. Hosts take turns, so a flood delays mostly the logins of its own host. */
#include "auth/internal.h"

#include <crypt.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* As etcd has them. */
#define PREFIX "$2b$"
#define COST 10

/* Below all other threads of the process. */
#define NICENESS 5

_Static_assert(CRYPT_OUTPUT_SIZE >= AUTH_HASH_BYTES_MAX, "hashes of other kinds are longer");

bool auth_password_set(struct auth_password *password, struct bytes text) {
    if (text.len > AUTH_PASSWORD_BYTES_MAX ||
        (text.len > 0 && memchr(text.data, '\0', text.len) != NULL))
        return false;
    memset(password->password, 0, sizeof password->password);
    if (text.len > 0)
        memcpy(password->password, text.data, text.len);
    return true;
}

/* Such as $2b$10$, with 53 letters behind it. */
static bool is_affordable(const struct auth *auth, struct bytes hash) {
    const uint8_t *text = hash.data;
    if (hash.len <= 7 || memcmp(text, PREFIX, 2) != 0 || text[3] != '$' || text[6] != '$')
        return false;
    int cost = (text[4] - '0') * 10 + (text[5] - '0');
    return cost <= BCRYPT_COST_MAX || cost <= (int)auth->hasher.cost;
}

bool auth_password_set_hash(const struct auth *auth, struct auth_password *password,
                            struct bytes hash) {
    bool has_hash = hash.len < sizeof password->hash && is_affordable(auth, hash);
    memset(password->hash, 0, sizeof password->hash);
    if (has_hash)
        memcpy(password->hash, hash.data, hash.len);
    return has_hash;
}

/* ---- On the thread --------------------------------------------------------------------------- */

/* The result has the length of `setting`'s kind. NULL: it is no setting. */
static const char *hash(const char *password, const char *setting, struct crypt_data *memory) {
    memset(memory, 0, sizeof *memory);
    return crypt_rn(password, setting, memory, sizeof *memory);
}

static void make(struct auth_password *password, const char *setting, struct crypt_data *memory) {
    const char *hashed = hash(password->password, setting, memory);
    CHECK(hashed != NULL && strlen(hashed) < sizeof password->hash);
    memcpy(password->hash, hashed, strlen(hashed) + 1);
}

/* In the same time for each pair of texts of this length. */
static bool is_same(const char *a, const char *b, size_t len) {
    unsigned difference = 0;
    for (size_t i = 0; i < len; i++)
        difference |= (unsigned)(a[i] ^ b[i]);
    return difference == 0;
}

/* Who has no password is hashed all the same, so that nobody learns from the time who exists. */
static void compare(struct auth_password *password, const char *setting,
                    struct crypt_data *memory) {
    bool has_hash = password->hash[0] != '\0';
    const char *wanted = has_hash ? password->hash : setting;
    const char *hashed = hash(password->password, wanted, memory);
    size_t len = strlen(wanted);
    password->is_right =
        hashed != NULL && strlen(hashed) == len && is_same(hashed, wanted, len) && has_hash;
}

static void handle(struct auth_password *password, unsigned cost, struct crypt_data *memory) {
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    CHECK(crypt_gensalt_rn(PREFIX, cost, NULL, 0, setting, sizeof setting) != NULL);
    password->is_skipped = password->is_wanted != NULL && !password->is_wanted(password);
    if (password->is_skipped)
        password->is_right = false;
    else if (password->is_comparison)
        compare(password, setting, memory);
    else
        make(password, setting, memory);
    explicit_bzero(password->password, sizeof password->password);
    explicit_bzero(memory, sizeof *memory);
}

/* NULL: the thread is to end. */
static struct auth_password *take(struct auth__hasher *hasher) {
    worker_lock(&hasher->worker);
    while (STAILQ_EMPTY(&hasher->waiting) && !hasher->worker.is_stopping)
        worker_wait(&hasher->worker);
    struct auth_password *password = STAILQ_FIRST(&hasher->waiting);
    if (password != NULL) {
        STAILQ_REMOVE_HEAD(&hasher->waiting, link);
        hasher->count--;
        hasher->round = password->round;
    }
    worker_unlock(&hasher->worker);
    return password;
}

static void *run(void *context) {
    struct auth__hasher *hasher = context;
    static struct crypt_data memory; /* 32 KiB, too much for a stack */
    /* Linux has a priority for each thread. Without it, logins compete with other work. */
    (void)setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), NICENESS);
    struct auth_password *password;
    while ((password = take(hasher)) != NULL) {
        handle(password, hasher->cost, &memory);
        password->done(password);
    }
    return NULL;
}

/* ---- Other threads --------------------------------------------------------------------------- */

/* A peer may have as many places as are free. So one that takes all it gets leaves half of them to
 * others, who then share those in the same way. */
static bool has_room(const struct auth__hasher *hasher, const char *peer) {
    const struct auth_password *password;
    size_t own = 0;
    STAILQ_FOREACH (password, &hasher->waiting, link)
        own += strcmp(password->peer, peer) == 0;
    return own < AUTH_WAITING_MAX - hasher->count;
}

/* The queue is ordered by rounds, and each peer has one place in a round. */
static void enqueue(struct auth__hasher *hasher, struct auth_password *password) {
    struct auth_password *other;
    struct auth_password *before = NULL;
    password->round = hasher->round + 1;
    STAILQ_FOREACH (other, &hasher->waiting, link) {
        if (strcmp(other->peer, password->peer) == 0)
            password->round = other->round + 1;
        if (other->round <= password->round)
            before = other;
    }
    if (before == NULL)
        STAILQ_INSERT_HEAD(&hasher->waiting, password, link);
    else
        STAILQ_INSERT_AFTER(&hasher->waiting, before, password, link);
    hasher->count++;
}

enum status auth_password_post(struct auth *auth, struct auth_password *password) {
    struct auth__hasher *hasher = &auth->hasher;
    worker_lock(&hasher->worker);
    bool is_taken = has_room(hasher, password->peer);
    if (is_taken)
        enqueue(hasher, password);
    worker_unlock_and_wake(&hasher->worker);
    return is_taken ? STATUS_OK : STATUS_OVERLOAD;
}

void auth_password_hash(const struct auth *auth, const char *password,
                        char ret_hash[static AUTH_HASH_BYTES_MAX]) {
    struct auth_password job = {0};
    struct crypt_data *memory = malloc(sizeof *memory);
    CHECK(memory != NULL && auth_password_set(&job, bytes_of_text(password)));
    handle(&job, auth->hasher.cost, memory);
    memcpy(ret_hash, job.hash, sizeof job.hash);
    free(memory);
}

void auth__hasher_start(struct auth__hasher *hasher) {
    hasher->cost = COST;
    STAILQ_INIT(&hasher->waiting);
    worker_start(&hasher->worker, "passwords", run, hasher);
}

void auth__hasher_stop(struct auth__hasher *hasher) {
    worker_stop(&hasher->worker);
}
