#include "peers/forwarder.h"

#include "os/logger.h"
#include "os/worker.h"
#include "rpc/client/client.h"
#include "rpc/server/server.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

/* After this time, a request that the leader did not take is tried again. */
#define RETRY_MS 25

/* How long the thread waits for a response at a time. */
#define WAIT_MS 100

/* Sent while there is no link. A peer port responds with UNAVAILABLE, so the client retries. */
#define NO_TICKET "none"

struct target {
    char address[ADDRESS_BYTES_MAX];
    struct rpc_client *client; /* NULL: this slot is free */
    atomic_size_t in_flight;
};

/* A forwarded request. */
struct forwarded {
    struct replica_catch_up catch_up; /* first */
    struct forwarder *forwarder;
    struct rpc_call *call; /* NULL: this node asks for a transfer of leadership */
    raft_id transferee;
    struct replica_request *request; /* may be tried again; NULL: the client gets any outcome */
    struct target *target;           /* of a call of its own; NULL: it went over a link */
};

struct forwarder {
    struct event_queue *event_queue;
    struct rpc_call *(*call_of)(struct replica_request *request);
    struct rpc_queue *queue;
    /* Used by the loop only. */
    struct target targets[MEMBERS_MAX];
    struct rpc_link *unsent;  /* requests wait there for forwarder_flush(); NULL: none do */
    atomic_size_t unanswered; /* requests and calls whose clients wait */
    struct worker worker;     /* is woken when calls are in flight again */
    size_t in_flight;         /* calls; under the worker's mutex */
};

/* ---- Answers --------------------------------------------------------------------------------- */

static void give_back(struct forwarder *f, struct replica_request *request) {
    request->not_before_ms = clock_ms() + RETRY_MS;
    if (event_queue_post_request(f->event_queue, &request->event) == STATUS_OK)
        return;
    rpc_reply(f->call_of(request), &(struct kv_response){.status = STATUS_UNAVAILABLE,
                                                         .is_not_applied = !request->is_in_doubt,
                                                         .detail = "the server is stopping"});
}

/* A write is tried again if this leader has certainly not applied it, or if it has a request ID:
 * then it takes effect once. */
static bool is_to_retry(const struct replica_request *request, const struct rpc_outcome *outcome) {
    if (!request || outcome->code != RPC_UNAVAILABLE)
        return false;
    bool is_safe = outcome->is_not_applied || !kv_request_is_write(request->request) ||
                   request->request->has_request_id;
    return is_safe && clock_ms() + RETRY_MS < request->deadline_ms;
}

/* Of the calls that the thread has to wait for. */
static void count(struct forwarder *f, int more) {
    worker_lock(&f->worker);
    f->in_flight += (size_t)more;
    worker_unlock_and_wake(&f->worker);
}

/* What the leader did before it was lost is unknown. Reads are tried again, so they come here only
 * at the end of their time. */
static const char *text_of_loss(const struct forwarded *forwarded) {
    bool is_read = forwarded->request && !kv_request_is_write(forwarded->request->request);
    return is_read ? "the leader was lost before it responded"
                   : "the leader was lost before it responded: the request may have taken effect";
}

/* If this leader has not applied a write, one that was lost before may have. */
static void relay(const struct forwarded *forwarded, const struct rpc_completion *completion) {
    struct rpc_completion told = *completion;
    told.outcome.is_not_applied &= !forwarded->request->is_in_doubt;
    told.outcome.least_revision = forwarded->request->least_revision;
    rpc_reply_forwarded(forwarded->call, &told);
}

/* A cancelled call may have been applied, whichever side cancelled it. */
static void answer(const struct forwarded *forwarded, const struct rpc_completion *completion) {
    if (completion->outcome.is_cut_off)
        rpc_reply_status(forwarded->call, STATUS_ABORTED, false, text_of_loss(forwarded));
    else if (completion->outcome.code == RPC_CANCELLED)
        rpc_reply_status(forwarded->call, STATUS_ABORTED, false,
                         "the forwarded call was cancelled");
    else if (forwarded->request)
        relay(forwarded, completion);
    else
        rpc_reply_forwarded(forwarded->call, completion);
}

/* The client may look for its write here next, so it hears of it when this node has it too. */
static void await_write(struct forwarded *forwarded, const struct rpc_completion *completion) {
    const struct kv_request *request = forwarded->request->request;
    bool is_physical = request->is_physical && completion->outcome.code == RPC_OK;
    rpc_keep_forwarded(forwarded->call, completion);
    forwarded->catch_up = (struct replica_catch_up){
        .event.kind = REPLICA_CATCH_UP,
        .cluster_id = completion->outcome.cluster_id,
        .index = completion->outcome.index,
        .term = completion->outcome.term,
        .deadline_ms = forwarded->request->deadline_ms,
        .physical_revision = is_physical ? request->revision : 0,
    };
    event_queue_post(forwarded->forwarder->event_queue, &forwarded->catch_up.event);
}

static void forget(struct forwarded *forwarded) {
    atomic_fetch_sub(&forwarded->forwarder->unanswered, 1);
    free(forwarded);
}

void forwarder_caught_up(struct replica_catch_up *catch_up) {
    struct forwarded *forwarded = (struct forwarded *)catch_up;
    rpc_reply_kept(forwarded->call);
    forget(forwarded);
}

/* On a link's thread, or on that of the calls. */
static void take(void *context, const struct rpc_completion *completion) {
    struct forwarder *f = context;
    struct forwarded *forwarded = completion->tag;
    if (forwarded->request && completion->outcome.index != 0) {
        await_write(forwarded, completion);
        return;
    }
    if (is_to_retry(forwarded->request, &completion->outcome)) {
        forwarded->request->is_in_doubt |= !completion->outcome.is_not_applied;
        give_back(f, forwarded->request);
    } else if (forwarded->call) {
        answer(forwarded, completion);
    }
    forget(forwarded);
}

struct rpc_answer_handlers forwarder_answer_handlers(struct forwarder *f) {
    return (struct rpc_answer_handlers){.context = f, .on_answer = take};
}

static void take_call(struct forwarder *f, const struct rpc_completion *completion) {
    struct target *target = ((struct forwarded *)completion->tag)->target;
    atomic_fetch_sub(&target->in_flight, 1);
    take(f, completion);
    count(f, -1);
}

/* A thread that polls gRPC's queue also receives events of other threads, and must hand them on. So
 * this one only polls while calls are in flight; on a leader that is never. False: no call is left,
 * and the thread must stop. */
static bool await_calls(struct forwarder *f) {
    worker_lock(&f->worker);
    while (f->in_flight == 0 && !f->worker.is_stopping)
        worker_wait(&f->worker);
    bool has_calls = f->in_flight > 0;
    worker_unlock(&f->worker);
    return has_calls;
}

static void *run(void *context) {
    struct forwarder *f = context;
    struct rpc_completion completion;
    while (await_calls(f))
        if (rpc_queue_next(f->queue, WAIT_MS, &completion) == STATUS_OK)
            take_call(f, &completion);
    return NULL;
}

/* ---- Requests -------------------------------------------------------------------------------- */

static struct target *find(struct forwarder *f, const char *address) {
    for (size_t i = 0; i < MEMBERS_MAX; i++)
        if (f->targets[i].client && strcmp(f->targets[i].address, address) == 0)
            return &f->targets[i];
    return NULL;
}

/* A free slot, or one without calls in flight: addresses change as nodes move. */
static struct target *make_place(struct forwarder *f) {
    struct target *idle = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct target *target = &f->targets[i];
        if (!target->client)
            return target;
        if (atomic_load(&target->in_flight) == 0)
            idle = target;
    }
    if (idle)
        rpc_client_free(idle->client);
    return idle;
}

/* NULL: no slot is free, or the client could not be made. */
static struct target *find_or_add(struct forwarder *f, const char *address) {
    struct target *target = find(f, address);
    struct rpc_client *client;
    if (target)
        return target;
    target = make_place(f);
    if (!target)
        return NULL;
    target->client = NULL;
    if (rpc_client_new_on(f->queue, address, &client) != STATUS_OK)
        return NULL;
    target->client = client;
    snprintf(target->address, sizeof target->address, "%s", address);
    return target;
}

static struct target *target_for(struct forwarder *f, const struct rpc_server *server,
                                 const char *address) {
    struct target *target = find_or_add(f, address);
    if (target)
        rpc_client_set_credentials(target->client, rpc_server_dial_credentials(server));
    return target;
}

static struct forwarded *forwarded_new(struct forwarder *f, struct rpc_call *call,
                                       struct replica_request *request) {
    struct forwarded *forwarded = malloc(sizeof *forwarded);
    if (!forwarded)
        return NULL;
    *forwarded = (struct forwarded){.forwarder = f, .call = call, .request = request};
    atomic_fetch_add(&f->unanswered, 1);
    return forwarded;
}

static enum status send_by_call(struct forwarder *f, struct target *target,
                                const struct rpc_link *link, uint64_t timeout_ms,
                                struct forwarded *forwarded) {
    forwarded->target = target;
    count(f, 1);
    atomic_fetch_add(&target->in_flight, 1);
    const char *ticket = link ? rpc_link_ticket(link) : NO_TICKET;
    enum status status =
        forwarded->call
            ? rpc_client_forward(target->client, forwarded->call, ticket, timeout_ms, forwarded)
            : rpc_client_request_transfer(target->client, forwarded->transferee, ticket, timeout_ms,
                                          forwarded);
    if (status == STATUS_OK)
        return STATUS_OK;
    count(f, -1);
    atomic_fetch_sub(&target->in_flight, 1);
    return status;
}

/* Sends only over an existing connection. Without one it is certain that nothing was sent, and the
 * request can be tried again. */
static enum status send_request(struct forwarder *f, struct rpc_link *link, const char *address,
                                uint64_t timeout_ms, struct forwarded *forwarded) {
    if (!link)
        return STATUS_UNAVAILABLE;
    enum status status = rpc_link_forward(link, forwarded->call, timeout_ms, forwarded);
    if (status == STATUS_OK && f->unsent != link) {
        forwarder_flush(f);
        f->unsent = link;
    }
    if (status != STATUS_UNSUPPORTED)
        return status;
    struct target *target =
        address ? target_for(f, rpc_call_server(forwarded->call), address) : NULL;
    return target && rpc_client_is_connected(target->client)
               ? send_by_call(f, target, link, timeout_ms, forwarded)
               : STATUS_UNAVAILABLE;
}

void forwarder_send(struct forwarder *f, struct replica_request *request, struct rpc_link *link,
                    const char *address) {
    uint64_t now_ms = clock_ms();
    struct forwarded *forwarded =
        request->deadline_ms > now_ms ? forwarded_new(f, f->call_of(request), request) : NULL;
    if (forwarded &&
        send_request(f, link, address, request->deadline_ms - now_ms, forwarded) == STATUS_OK)
        return;
    if (forwarded)
        forget(forwarded);
    give_back(f, request);
}

void forwarder_flush(struct forwarder *f) {
    if (f->unsent)
        rpc_link_flush(f->unsent);
    f->unsent = NULL;
}

/* Waits for a connection if there is none, because nobody would try again. */
void forwarder_send_call(struct forwarder *f, struct rpc_call *call, uint64_t deadline_ms,
                         const struct rpc_link *link, const char *address) {
    uint64_t now_ms = clock_ms();
    struct target *target =
        address && deadline_ms > now_ms ? target_for(f, rpc_call_server(call), address) : NULL;
    struct forwarded *forwarded = target ? forwarded_new(f, call, NULL) : NULL;
    if (forwarded && send_by_call(f, target, link, deadline_ms - now_ms, forwarded) == STATUS_OK)
        return;
    if (forwarded)
        forget(forwarded);
    rpc_reply_status(call, STATUS_UNAVAILABLE, true, "the leader cannot be reached");
}

void forwarder_request_transfer(struct forwarder *f, const struct rpc_server *server,
                                raft_id member, const struct rpc_link *link, const char *address) {
    struct target *target = address ? target_for(f, server, address) : NULL;
    struct forwarded *forwarded = target ? forwarded_new(f, NULL, NULL) : NULL;
    if (!forwarded)
        return;
    forwarded->transferee = member;
    if (send_by_call(f, target, link, REQUEST_WAIT_MS_MAX, forwarded) != STATUS_OK)
        forget(forwarded);
}

/* ---- Life ------------------------------------------------------------------------------------ */

enum status forwarder_new(struct event_queue *event_queue,
                          struct rpc_call *(*call_of)(struct replica_request *request),
                          struct forwarder **ret_forwarder) {
    struct forwarder *f = calloc(1, sizeof *f);
    if (!f)
        return STATUS_NO_MEMORY;
    f->event_queue = event_queue;
    f->call_of = call_of;
    enum status status = rpc_queue_new(&f->queue);
    if (status != STATUS_OK) {
        free(f);
        return status;
    }
    worker_start(&f->worker, "forwarder", run, f);
    *ret_forwarder = f;
    return STATUS_OK;
}

bool forwarder_is_busy(struct forwarder *f) {
    return atomic_load(&f->unanswered) > 0;
}

void forwarder_free(struct forwarder *f) {
    if (!f)
        return;
    for (size_t i = 0; i < MEMBERS_MAX; i++)
        if (f->targets[i].client)
            rpc_client_cancel(f->targets[i].client);
    worker_stop(&f->worker);
    for (size_t i = 0; i < MEMBERS_MAX; i++)
        if (f->targets[i].client)
            rpc_client_free(f->targets[i].client);
    rpc_queue_free(f->queue);
    free(f);
}
