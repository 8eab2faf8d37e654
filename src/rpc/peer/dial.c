/* Links that we dial: one at a time, opened again and again. */
#include "os/clock.h"
#include "os/logger.h"
#include "resolver/resolver.h"
#include "rpc/peer/link.h"
#include "rpc/transport/channel.h"
#include "rpc/transport/congestion.h"
#include "rpc/transport/credentials.h"
#include "rpc/transport/outcome.h"

#include <grpc/support/time.h>
#include <stdio.h>
#include <stdlib.h>

/* The pause before the next link: of one that brought the peer's hello, and at most. While there is
 * no connection no link ends; the channel tries by itself. */
#define PAUSE_MS_MIN 20
#define PAUSE_MS_MAX 400

/* How often a link checks for other credentials, and asks why it cannot connect. */
#define CREDENTIALS_MS 500

/* A link with outdated credentials stays open for this long beside its successor, so that the peer
 * is never lost and the requests in flight get their responses. */
#define RETIRED_MS 5000

/* gRPC tells why it cannot connect only to a call that does not wait for a connection. So a link
 * that waits in vain is replaced by one such call from time to time. */
enum asking { ASKING_NOT, ASKING_NEXT, ASKING_NOW };

/*   idle -- woken or the pause is over --> linked -- the link is over --> pausing
 *                                                                            |
 *   over <-- rpc_dial_free(), in any state once the link is over            --+--> linked ...
 */
struct rpc_dial {
    struct rpc_server *server;
    struct rpc__queue *queue;
    void *user;
    struct rpc__channel_config config;

    /* The thread's own. */
    struct rpc__job woken;
    struct rpc__timer timer;
    struct rpc_credentials *credentials; /* of the channel */
    uint64_t generation;                 /* of those, when it was made */
    grpc_channel *channel;
    char channel_address[ADDRESS_BYTES_MAX];
    uint64_t lookup_version;              /* of that address, when the channel was made */
    struct rpc_link *link;                /* NULL: pausing */
    struct rpc_link *retired;             /* may be NULL */
    struct rpc__server_validity validity; /* of `link` */
    uint64_t retired_at_ms;
    unsigned pause_ms;
    enum asking asking;
    bool has_reason; /* `problem` says why the present channel cannot connect */

    pthread_mutex_t lock;
    pthread_cond_t changed;
    char address[ADDRESS_BYTES_MAX];
    struct rpc_dial_problem problem;
    bool has_moved;
    bool is_waking;
    bool is_stopping;
    bool is_over;
};

static void go_on(struct rpc_dial *dial);

/* ---- Why there is no link ------------------------------------------------------------------ */

static void set_problem(struct rpc_dial *dial, const struct rpc_dial_problem *problem) {
    pthread_mutex_lock(&dial->lock);
    dial->problem = *problem;
    pthread_mutex_unlock(&dial->lock);
}

struct rpc_dial_problem rpc_dial_problem(struct rpc_dial *dial) {
    if (dial == NULL)
        return (struct rpc_dial_problem){0};
    pthread_mutex_lock(&dial->lock);
    const struct rpc_dial_problem problem = dial->problem;
    pthread_mutex_unlock(&dial->lock);
    return problem;
}

/* Logs each change of the reason, but not from one network error to another: for a host that is
 * off, "no route to host" and a timeout alternate. */
static void report(struct rpc_dial *dial, const char *address, const char *reason,
                   bool is_refusal) {
    struct rpc_dial_problem problem = {.is_refusal = is_refusal};
    snprintf(problem.text, sizeof problem.text, "%.200s: %.300s", address, reason);
    bool stays_unreachable = dial->has_reason && !is_refusal && !dial->problem.is_refusal;
    if (strcmp(problem.text, dial->problem.text) != 0 && !stays_unreachable)
        LOG_LINE(is_refusal ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "cannot connect to a peer",
                 log_text("address", address), log_text("reason", reason), LOG_END);
    set_problem(dial, &problem);
}

/* Of a link that never came up. */
static void note_end(struct rpc_dial *dial, const struct rpc_link *link) {
    char reason[RPC_PROBLEM_BYTES_MAX];
    if (link->end.code == GRPC_STATUS_OK || link->end.code == GRPC_STATUS_CANCELLED)
        return;
    bool is_refusal = rpc__connect_problem(&link->end, dial->credentials != NULL, reason);
    /* An early reset comes at random between more definite reasons, so it replaces none. */
    if (strcmp(reason, RPC__EARLY_RESET) != 0 || !dial->has_reason)
        report(dial, link->dialled, reason, is_refusal);
    dial->has_reason = true;
}

/* ---- Opening ------------------------------------------------------------------------------- */

static bool has_mark(const grpc_metadata_array *metadata) {
    return rpc__metadata_find(metadata, RPC__EXCHANGE_MARK).len > 0;
}

static void on_opened(struct rpc__event *event, bool is_ok) {
    struct rpc_link *link = CONTAINER_OF(event, struct rpc_link, opened);
    link->is_opening = false;
    if (is_ok && has_mark(&link->end.initial)) {
        set_problem(link->dial, &(struct rpc_dial_problem){0});
        link->dial->has_reason = false;
        rpc__link_metadata_read(link, &link->end.initial);
        rpc__link_up(link);
    }
    rpc__link_go_on(link);
}

/* Waits for a connection as long as it takes, unless it only asks why there is none. */
static void start(struct rpc_link *link) {
    grpc_op end = rpc__await_end(&link->end);
    struct rpc__link_metadata metadata;
    grpc_op begin[2] = {rpc__link_metadata_init(link, &metadata), rpc__await_opening(&link->end)};
    if (link->dial->asking != ASKING_NOW)
        begin[0].flags = GRPC_INITIAL_METADATA_WAIT_FOR_READY |
                         GRPC_INITIAL_METADATA_WAIT_FOR_READY_EXPLICITLY_SET;
    link->opened.run = on_opened;
    link->is_opening = true;
    rpc__batch_start(link->grpc, &end, 1, &link->closed);
    rpc__batch_start(link->grpc, begin, 2, &link->opened);
    rpc__link_metadata_close(&metadata);
}

static void open_link(struct rpc_dial *dial) {
    grpc_call *grpc =
        grpc_channel_create_call(dial->channel, NULL, GRPC_PROPAGATE_DEFAULTS, dial->queue->cq,
                                 grpc_slice_from_static_string(RPC__EXCHANGE_PATH), NULL,
                                 gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
    CHECK(grpc != NULL);
    dial->link = rpc__link_new(dial->queue, grpc);
    dial->link->dial = dial;
    dial->validity = (struct rpc__server_validity){0};
    memcpy(dial->link->dialled, dial->channel_address, sizeof dial->link->dialled);
    rpc_link_set_user(dial->link, dial->user);
    start(dial->link);
}

/* ---- The end of a link ----------------------------------------------------------------------- */

static void pause_a_little(struct rpc_dial *dial, bool was_good) {
    dial->pause_ms = was_good ? PAUSE_MS_MIN : 2 * dial->pause_ms;
    if (dial->pause_ms > PAUSE_MS_MAX)
        dial->pause_ms = PAUSE_MS_MAX;
    rpc__timer_set(dial->queue, &dial->timer, dial->pause_ms);
}

void rpc__dial_over(struct rpc_link *link) {
    struct rpc_dial *dial = link->dial;
    if (link == dial->retired) {
        dial->retired = NULL;
        go_on(dial);
        return;
    }
    CHECK(dial->link == link);
    dial->link = NULL;
    if (!link->is_up)
        note_end(dial, link);
    if (dial->asking != ASKING_NOT && !link->is_up)
        rpc__timer_set(dial->queue, &dial->timer, 0);
    else
        pause_a_little(dial, atomic_load(&link->is_known));
    dial->asking = dial->asking == ASKING_NEXT ? ASKING_NOW : ASKING_NOT;
    go_on(dial);
}

/* ---- What other threads ask for -------------------------------------------------------------- */

static void move(struct rpc_dial *dial, const char *address) {
    grpc_channel *old = dial->channel;
    dial->has_reason = false;
    dial->generation = rpc__credentials_generation(dial->credentials);
    dial->lookup_version = resolver_refresh(address, 0);
    dial->channel = rpc__channel_new(address, dial->credentials, &dial->config);
    snprintf(dial->channel_address, sizeof dial->channel_address, "%s", address);
    if (old != NULL)
        grpc_channel_destroy(old); /* its calls keep what they need */
    if (dial->link != NULL)
        rpc_link_cancel(dial->link);
    else
        rpc__timer_set(dial->queue, &dial->timer, 0);
}

/* After a timeout, gRPC 1.51 tries again at once, so the failure itself shows only for a moment. */
static bool lacks_connection(const struct rpc_dial *dial) {
    grpc_connectivity_state state = grpc_channel_check_connectivity_state(dial->channel, 0);
    return state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_CONNECTING;
}

/* The peer closes a connection once its certificate has expired, or its CA is no longer trusted.
 * The peer's own certificate is verified only in a handshake. False: the link is still in use. */
static bool retire_if_outdated(struct rpc_dial *dial) {
    if (dial->link->is_up && rpc__credentials_server_has_lapsed(dial->link->grpc, &dial->validity))
        dial->generation = UINT64_MAX; /* so that the channel is replaced */
    if (rpc__credentials_generation(dial->credentials) == dial->generation)
        return false;
    if (dial->retired != NULL) {
        rpc_link_cancel(dial->retired);
        return false;
    }
    dial->retired = dial->link;
    dial->retired_at_ms = clock_ms();
    dial->link = NULL;
    return true;
}

/* gRPC 1.83 has one timeout for all pings, which is long for the sake of those that size the
 * window. So the keepalive's timeout is enforced here, also for a link that has a connection but
 * does not open. */
static bool has_timed_out(struct rpc_dial *dial) {
    uint64_t limit_ms = dial->config.keepalive_ms + dial->config.keepalive_timeout_ms;
    struct rpc_link *link = dial->link;
    if (!link->is_up &&
        grpc_channel_check_connectivity_state(dial->channel, 0) != GRPC_CHANNEL_READY)
        return false;
    link->silent_ms += CREDENTIALS_MS;
    /* The first tick may come at once after the connection, so it does not count. */
    if (!link->is_up)
        return link->silent_ms > limit_ms + CREDENTIALS_MS;
    return link->silent_ms >= limit_ms && rpc__congestion_is_silent(link->grpc, limit_ms);
}

/* A connection without a link proves nothing: another server may have taken the old IP address. */
static bool has_moved(const struct rpc_dial *dial) {
    if (dial->link == NULL)
        return resolver_refresh(dial->channel_address, 0) != dial->lookup_version;
    return rpc__channel_is_outdated(dial->channel, dial->channel_address, dial->lookup_version);
}

static void on_timer(struct rpc__timer *timer) {
    struct rpc_dial *dial = CONTAINER_OF(timer, struct rpc_dial, timer);
    if (dial->retired != NULL && clock_ms() - dial->retired_at_ms >= RETIRED_MS)
        rpc_link_cancel(dial->retired);
    if (dial->link != NULL && has_timed_out(dial)) {
        dial->generation = UINT64_MAX; /* so that the channel is replaced */
    } else if (dial->link != NULL && !dial->link->is_opening && !retire_if_outdated(dial)) {
        rpc__timer_set(dial->queue, timer, CREDENTIALS_MS);
        return;
    }
    if (rpc__credentials_generation(dial->credentials) != dial->generation || has_moved(dial)) {
        char address[ADDRESS_BYTES_MAX];
        memcpy(address, dial->channel_address, sizeof address);
        move(dial, address);
        return;
    }
    if (dial->link == NULL && !rpc__address_is_resolved(dial->channel_address)) {
        if (dial->lookup_version != 0)
            report(dial, dial->channel_address, RPC__LOOKUP_FAILED, false);
        rpc__timer_set(dial->queue, timer, dial->lookup_version != 0 ? PAUSE_MS_MAX : PAUSE_MS_MIN);
        return;
    }
    if (dial->link == NULL) {
        open_link(dial);
    } else if (dial->asking == ASKING_NOT && lacks_connection(dial)) {
        dial->asking = ASKING_NEXT;
        rpc_link_cancel(dial->link);
    }
    rpc__timer_set(dial->queue, timer, CREDENTIALS_MS);
}

/* The end of everything, unless a link or a wake is still on its way. */
static void try_to_end(struct rpc_dial *dial) {
    if (dial->link != NULL || dial->retired != NULL) {
        rpc_link_cancel(dial->link != NULL ? dial->link : dial->retired);
        return;
    }
    rpc__timer_clear(&dial->timer);
    if (dial->channel != NULL)
        grpc_channel_destroy(dial->channel);
    dial->channel = NULL;
    pthread_mutex_lock(&dial->lock);
    dial->is_over = !dial->is_waking;
    pthread_cond_signal(&dial->changed);
    pthread_mutex_unlock(&dial->lock);
}

static void go_on(struct rpc_dial *dial) {
    char address[ADDRESS_BYTES_MAX];
    pthread_mutex_lock(&dial->lock);
    bool is_stopping = dial->is_stopping;
    bool has_moved = dial->has_moved;
    dial->has_moved = false;
    memcpy(address, dial->address, sizeof address);
    pthread_mutex_unlock(&dial->lock);
    if (is_stopping)
        try_to_end(dial);
    else if (has_moved)
        move(dial, address);
}

static void on_woken(struct rpc__job *job) {
    struct rpc_dial *dial = CONTAINER_OF(job, struct rpc_dial, woken);
    pthread_mutex_lock(&dial->lock);
    dial->is_waking = false;
    pthread_mutex_unlock(&dial->lock);
    go_on(dial);
}

/* With the lock, which is let go. */
static void wake_and_unlock(struct rpc_dial *dial) {
    bool is_first = !dial->is_waking;
    dial->is_waking = true;
    pthread_mutex_unlock(&dial->lock);
    if (is_first)
        rpc__queue_post(dial->queue, &dial->woken);
}

/* ---- The door ------------------------------------------------------------------------------ */

static struct rpc__queue *next_queue(struct rpc_server *server) {
    struct rpc__links *links = rpc__links_of(server);
    pthread_mutex_lock(&links->lock);
    links->dial_count++;
    unsigned replica = links->dial_turn++;
    pthread_mutex_unlock(&links->lock);
    return &server->queues[replica % server->queue_count];
}

enum status rpc_dial_new(struct rpc_server *server, const struct rpc_dial_config *config,
                         struct rpc_dial **ret_dial) {
    CHECK(server->is_started && server->handlers.links.on_link_up != NULL);
    CHECK(config->keepalive_ms >= 10 && config->keepalive_timeout_ms >= 10);
    if (!rpc__address_is_valid(config->address))
        return STATUS_INVALID;
    struct rpc_dial *dial = calloc(1, sizeof *dial);
    if (dial == NULL)
        return STATUS_NO_MEMORY;
    rpc__credentials_expect_peers();
    dial->server = server;
    dial->queue = next_queue(server);
    dial->user = config->user;
    dial->credentials = rpc_server_dial_credentials(server);
    dial->config =
        (struct rpc__channel_config){.keepalive_ms = config->keepalive_ms,
                                     .keepalive_timeout_ms = config->keepalive_timeout_ms,
                                     .receive_bytes_max = LARGE_MESSAGE_BYTES_MAX};
    dial->woken.run = on_woken;
    dial->timer.run = on_timer;
    dial->pause_ms = PAUSE_MS_MIN;
    snprintf(dial->address, sizeof dial->address, "%s", config->address);
    dial->has_moved = true; /* from nowhere */
    CHECK(pthread_mutex_init(&dial->lock, NULL) == 0);
    CHECK(pthread_cond_init(&dial->changed, NULL) == 0);
    *ret_dial = dial;
    pthread_mutex_lock(&dial->lock);
    wake_and_unlock(dial);
    return STATUS_OK;
}

enum status rpc_dial_set_address(struct rpc_dial *dial, const char *address) {
    if (!rpc__address_is_valid(address))
        return STATUS_INVALID;
    pthread_mutex_lock(&dial->lock);
    if (strcmp(dial->address, address) == 0) {
        pthread_mutex_unlock(&dial->lock);
        return STATUS_OK;
    }
    snprintf(dial->address, sizeof dial->address, "%s", address);
    dial->has_moved = true;
    wake_and_unlock(dial);
    return STATUS_OK;
}

const char *rpc_link_dialled(const struct rpc_link *link) {
    return link->dialled;
}

void rpc_dial_free(struct rpc_dial *dial) {
    if (dial == NULL)
        return;
    CHECK(!rpc__queue_is_own(dial->queue));
    pthread_mutex_lock(&dial->lock);
    dial->is_stopping = true;
    wake_and_unlock(dial);
    pthread_mutex_lock(&dial->lock);
    while (!dial->is_over)
        pthread_cond_wait(&dial->changed, &dial->lock);
    pthread_mutex_unlock(&dial->lock);
    struct rpc__links *links = rpc__links_of(dial->server);
    pthread_mutex_lock(&links->lock);
    links->dial_count--;
    pthread_mutex_unlock(&links->lock);
    pthread_cond_destroy(&dial->changed);
    pthread_mutex_destroy(&dial->lock);
    free(dial);
}
