#include "rpc/server/reply_budget.h"

#include "os/clock.h"
#include "rpc/server/stream.h"

#include <stdlib.h>

/* A response has stalled if its client has received nothing for the first time, or nothing of this
 * response for the second. */
#define CLIENT_STALL_MS RPC__STALL_MS
#define RESPONSE_STALL_MS 30000

/* A client is busy if it has more to receive, and has received some within this time. */
#define BUSY_BYTES (8 * MIB)
#define BUSY_MS 50

#define STALLED "the client receives this response too slowly, and others need its memory"

struct account {
    uint64_t received_at_ms;
    unsigned waiting[RPC_REPLY_POOLS];
};

struct rpc__budget {
    pthread_mutex_t lock;
    size_t refs;
    struct admission *admission;
    size_t write_bytes_max;
    struct rpc__grant *awaited[RPC_REPLY_POOLS]; /* next in turn: newer ones leave room for it */
    LIST_HEAD(, rpc__grant) watched;
    struct account accounts[ADMISSION_ACCOUNTS];
};

struct rpc__grant {
    struct rpc__budget *budget;
    enum admission_class class; /* pages or lists */
    admission_client client;
    size_t refs;
    size_t bytes;
    size_t wanted_bytes; /* 0: it does not wait */
    uint64_t waits_since_ms;
    LIST_ENTRY(rpc__grant) link;
    bool is_of_write;
    bool is_for_json;
    bool is_watched;
    uint64_t received_at_ms;
    grpc_call *grpc;
    struct rpc__stream *stream;
};

static struct account *account_of(const struct rpc__grant *grant) {
    return &grant->budget->accounts[admission_account(grant->client)];
}

static size_t pool_of(const struct rpc__grant *grant) {
    return grant->class == ADMISSION_LISTS;
}

/* ---- The budget ------------------------------------------------------------------------------ */

struct rpc__budget *rpc__budget_new(struct admission *admission, size_t memory_bytes) {
    struct rpc__budget *budget = calloc(1, sizeof *budget);
    CHECK(budget != NULL);
    CHECK(pthread_mutex_init(&budget->lock, NULL) == 0);
    budget->refs = 1;
    budget->admission = admission;
    budget->write_bytes_max = admission_parts(memory_bytes, ADMISSION_POOL_PARTS);
    admission_ref(admission);
    return budget;
}

void rpc__budget_free(struct rpc__budget *budget) {
    pthread_mutex_lock(&budget->lock);
    bool is_last = --budget->refs == 0;
    pthread_mutex_unlock(&budget->lock);
    if (!is_last)
        return;
    admission_unref(budget->admission);
    pthread_mutex_destroy(&budget->lock);
    free(budget);
}

size_t rpc__budget_used(const struct rpc__budget *budget) {
    return admission_used(budget->admission, ADMISSION_PAGES) +
           admission_used(budget->admission, ADMISSION_LISTS);
}

size_t rpc__budget_limit(const struct rpc__budget *budget) {
    size_t bytes = admission_limit(budget->admission, ADMISSION_LISTS);
    return bytes > ADMISSION_PAGE_BYTES_MAX ? bytes : ADMISSION_PAGE_BYTES_MAX;
}

/* ---- Stalled responses ----------------------------------------------------------------------- */

/* With the lock. */
static void set_watched(struct rpc__grant *grant, bool is_watched) {
    if (grant->is_watched)
        LIST_REMOVE(grant, link);
    if (is_watched)
        LIST_INSERT_HEAD(&grant->budget->watched, grant, link);
    grant->is_watched = is_watched;
    grant->received_at_ms = clock_ms();
}

void rpc__grant_watch_call(struct rpc__grant *grant, grpc_call *grpc) {
    pthread_mutex_lock(&grant->budget->lock);
    grant->grpc = grpc;
    set_watched(grant, grpc != NULL);
    pthread_mutex_unlock(&grant->budget->lock);
}

void rpc__grant_mark_json(struct rpc__grant *grant) {
    grant->is_for_json = true;
}

void rpc__grant_watch_stream(struct rpc__grant *grant, struct rpc__stream *stream) {
    rpc__stream_ref(stream);
    pthread_mutex_lock(&grant->budget->lock);
    grant->stream = stream;
    set_watched(grant, true);
    pthread_mutex_unlock(&grant->budget->lock);
}

static bool has_stalled(const struct rpc__grant *grant, uint64_t now_ms) {
    bool is_silent =
        !grant->is_for_json && account_of(grant)->received_at_ms + CLIENT_STALL_MS <= now_ms;
    return grant->received_at_ms + (is_silent ? CLIENT_STALL_MS : RESPONSE_STALL_MS) <= now_ms;
}

/* With the lock. The oldest stalled response of a class, or of one client in it. */
static struct rpc__grant *find_stalled(const struct rpc__grant *waiting, enum admission_class class,
                                       bool is_own_only) {
    uint64_t now_ms = clock_ms();
    struct rpc__grant *oldest = NULL;
    struct rpc__grant *grant;
    LIST_FOREACH (grant, &waiting->budget->watched, link)
        if (grant->class == class && (!is_own_only || grant->client == waiting->client) &&
            has_stalled(grant, now_ms))
            oldest = grant;
    return oldest;
}

/* Cancelling may free the response, which takes the lock. */
static void unlock_and_cancel(struct rpc__grant *grant) {
    grpc_call *grpc = grant->grpc;
    struct rpc__stream *stream = grant->stream;
    grpc_status_code code =
        grant->is_of_write ? GRPC_STATUS_ABORTED : GRPC_STATUS_RESOURCE_EXHAUSTED;
    const char *detail = grant->is_of_write ? RPC__RESPONSE_DROPPED : STALLED;
    admission_count_refusal(grant->budget->admission, grant->class);
    set_watched(grant, false);
    grant->refs++;
    if (grpc != NULL)
        grpc_call_ref(grpc);
    pthread_mutex_unlock(&grant->budget->lock);
    if (grpc != NULL) {
        grpc_call_cancel_with_status(grpc, code, detail, NULL);
        grpc_call_unref(grpc);
    } else {
        rpc__stream_cancel(stream, code, detail);
    }
    rpc__grant_unref(grant, 0);
}

/* ---- Grants ---------------------------------------------------------------------------------- */

/* These three with the lock. */
static void resize(struct rpc__grant *grant, size_t bytes) {
    struct admission *admission = grant->budget->admission;
    if (bytes > grant->bytes)
        admission_take(admission, grant->class, grant->client, bytes - grant->bytes);
    else
        admission_give_back(admission, grant->class, grant->client, grant->bytes - bytes);
    grant->bytes = bytes;
}

static void set_awaited(struct rpc__grant *grant, bool is_awaited) {
    grant->budget->awaited[pool_of(grant)] = is_awaited ? grant : NULL;
    if (grant->class == ADMISSION_LISTS)
        admission_await_list(grant->budget->admission, is_awaited ? grant->wanted_bytes : 0);
}

static void set_wanted(struct rpc__grant *grant, size_t bytes) {
    unsigned *waiting = &account_of(grant)->waiting[pool_of(grant)];
    if (bytes > 0 && grant->wanted_bytes == 0) {
        grant->waits_since_ms = clock_ms();
        ++*waiting;
    } else if (bytes == 0 && grant->wanted_bytes > 0) {
        admission_count_wait(grant->budget->admission, grant->class,
                             clock_ms() - grant->waits_since_ms);
        --*waiting;
        if (grant->budget->awaited[pool_of(grant)] == grant)
            set_awaited(grant, false);
    }
    grant->wanted_bytes = bytes;
}

struct rpc__grant *rpc__grant_new(struct rpc__budget *budget, admission_client client) {
    struct rpc__grant *grant = malloc(sizeof *grant);
    CHECK(grant != NULL);
    *grant = (struct rpc__grant){.budget = budget,
                                 .class = ADMISSION_PAGES,
                                 .client = client,
                                 .refs = 1};
    pthread_mutex_lock(&budget->lock);
    budget->refs++;
    pthread_mutex_unlock(&budget->lock);
    return grant;
}

void rpc__grant_ref(struct rpc__grant *grant) {
    pthread_mutex_lock(&grant->budget->lock);
    grant->refs++;
    pthread_mutex_unlock(&grant->budget->lock);
}

void rpc__grant_unref(struct rpc__grant *grant, size_t sent_bytes) {
    struct rpc__budget *budget = grant->budget;
    pthread_mutex_lock(&budget->lock);
    bool is_last = --grant->refs == 0;
    resize(grant, is_last ? 0 : grant->bytes - least(sent_bytes, grant->bytes));
    if (sent_bytes > 0 && grant->is_watched)
        account_of(grant)->received_at_ms = grant->received_at_ms = clock_ms();
    if (is_last) {
        set_watched(grant, false);
        set_wanted(grant, 0);
    }
    pthread_mutex_unlock(&budget->lock);
    if (!is_last)
        return;
    if (grant->stream != NULL)
        rpc__stream_unref(grant->stream);
    free(grant);
    rpc__budget_free(budget);
}

/* With the lock, like the next two. A response that has not waited yet goes behind those of its
 * client, and leaves room for the one whose turn it is. */
static enum status check(const struct rpc__grant *grant, size_t bytes, bool has_waited) {
    const struct admission *admission = grant->budget->admission;
    const struct rpc__grant *awaited = grant->budget->awaited[pool_of(grant)];
    if (!has_waited && account_of(grant)->waiting[pool_of(grant)] > 0)
        return STATUS_OVERLOAD;
    if (!has_waited && awaited != NULL &&
        !admission_has_room(admission, grant->class, bytes + awaited->wanted_bytes))
        return STATUS_BUSY;
    return admission_check(admission, grant->class, grant->client, bytes);
}

static enum status take(struct rpc__grant *grant, size_t bytes, bool has_waited) {
    enum admission_class class =
        bytes > ADMISSION_PAGE_BYTES_MAX ? ADMISSION_LISTS : ADMISSION_PAGES;
    resize(grant, 0);
    if (class != grant->class)
        set_wanted(grant, 0);
    grant->class = class;
    enum status status = check(grant, bytes, has_waited);
    set_wanted(grant, status == STATUS_OK ? 0 : bytes);
    if (status == STATUS_OK)
        resize(grant, bytes);
    if (status == STATUS_BUSY && has_waited) {
        set_awaited(grant, true);
        admission_note_shortage(grant->budget->admission, class, bytes);
    }
    return status;
}

/* Pages that borrow from the pool can be all that a list waits for. */
static struct rpc__grant *find_obstacle(const struct rpc__grant *grant, enum status status) {
    bool is_alone = admission_used(grant->budget->admission, grant->class) == 0;
    return find_stalled(grant, is_alone ? ADMISSION_PAGES : grant->class,
                        status == STATUS_OVERLOAD);
}

enum status rpc__grant_grow(struct rpc__grant *grant, size_t bytes, bool has_waited) {
    struct rpc__budget *budget = grant->budget;
    struct rpc__grant *stalled = NULL;
    bytes = least(bytes, rpc__budget_limit(budget)); /* which may fall while it waits */
    pthread_mutex_lock(&budget->lock);
    enum status status = bytes > grant->bytes ? take(grant, bytes, has_waited) : STATUS_OK;
    if (status != STATUS_OK && has_waited)
        stalled = find_obstacle(grant, status);
    if (stalled != NULL)
        unlock_and_cancel(stalled);
    else
        pthread_mutex_unlock(&budget->lock);
    return status;
}

/* With the lock. The newest list of the client that holds the most, if that is more than the client
 * of `waiting` would hold. */
static struct rpc__grant *find_heaviest(const struct rpc__grant *waiting, size_t bytes) {
    const struct admission *admission = waiting->budget->admission;
    size_t most = admission_used_by(admission, ADMISSION_LISTS, waiting->client) + bytes;
    struct rpc__grant *heaviest = NULL;
    struct rpc__grant *grant;
    LIST_FOREACH (grant, &waiting->budget->watched, link) {
        size_t held = admission_used_by(admission, ADMISSION_LISTS, grant->client);
        if (grant->class == ADMISSION_LISTS && grant->bytes > 0 && held > most) {
            most = held;
            heaviest = grant;
        }
    }
    return heaviest;
}

bool rpc__grant_force(struct rpc__grant *grant, size_t bytes) {
    struct rpc__budget *budget = grant->budget;
    pthread_mutex_lock(&budget->lock);
    grant->is_of_write = true;
    grant->class = ADMISSION_LISTS;
    size_t used = admission_used(budget->admission, ADMISSION_LISTS);
    while (used > 0 && used + bytes > budget->write_bytes_max) {
        struct rpc__grant *victim = find_stalled(grant, ADMISSION_LISTS, false);
        victim = victim != NULL ? victim : find_heaviest(grant, bytes);
        if (victim == NULL) {
            admission_count_refusal(budget->admission, ADMISSION_LISTS);
            pthread_mutex_unlock(&budget->lock);
            return false;
        }
        used -= least(used, victim->bytes); /* gRPC may free it later */
        unlock_and_cancel(victim);
        pthread_mutex_lock(&budget->lock);
    }
    resize(grant, bytes);
    pthread_mutex_unlock(&budget->lock);
    return true;
}

bool rpc__grant_client_is_busy(const struct rpc__grant *grant, uint64_t now_ms) {
    const struct admission *admission = grant->budget->admission;
    pthread_mutex_lock(&grant->budget->lock);
    bool is_receiving = now_ms < account_of(grant)->received_at_ms + BUSY_MS;
    pthread_mutex_unlock(&grant->budget->lock);
    return is_receiving &&
           admission_used_by(admission, ADMISSION_PAGES, grant->client) > BUSY_BYTES;
}

void rpc__grant_shrink(struct rpc__grant *grant, size_t bytes) {
    pthread_mutex_lock(&grant->budget->lock);
    resize(grant, least(bytes, grant->bytes));
    pthread_mutex_unlock(&grant->budget->lock);
}
