/* Requests that go over a link to the node that can answer them, and the answers to them. So a
 * follower asks the leader.
 *
 * What waits leaves as one message, and so do the answers that are ready together: a hundred
 * requests cost two packets, not a call each. */
#include "rpc/codec/codec.h"
#include "rpc/peer/link.h"
#include "rpc/server/caller.h"

#include "base/mix.h"
#include "os/clock.h"
#include "rpc/client/client.h"
#include "rpc/server/authorize.h"
#include "rpc/server/endpoint.h"
#include "rpc/server/method.h"
#include "rpc/server/receive.h"
#include "rpc/server/send.h"
#include "rpc/server/stream.h"
#include "rpc/server/use.h"
#include "rpc/transport/message_paths.h"

#include <stdlib.h>
#include <string.h>

/* Answers that are longer leave in such pieces, between which others have their turn. */
#define PIECE_BYTES_MAX (128 * KIB)

/* How often it is looked for requests whose time is up. The other node answers in time, unless it
 * stands still. */
#define EXPIRY_MS 100

static bool needs_probe(const struct rpc_call *call) {
    return !(call->method->flags & RPC__UNHURRIED);
}

/* ---- This node asks -------------------------------------------------------------------------- */

struct rpc__asked {
    LIST_ENTRY(rpc__asked) place;
    uint64_t id;
    void *tag;
    uint64_t deadline_ms;
    bool is_large;
    uint8_t *pieces; /* of its answer, so far; malloc'd */
    size_t pieces_len;
};

static struct rpc__asked_list *bucket_of(struct rpc_link *link, uint64_t id) {
    return &link->asked[id % RPC__ASKED_BUCKETS];
}

static grpc_slice encode_request(struct rpc_call *call, uint64_t id, uint64_t timeout_ms) {
    char caller[AUTH_TOKEN_BYTES_MAX];
    uint8_t sender[RPC__SENDER_BYTES_MAX];
    struct rpc__pipelined_request request = {
        .id = id,
        .method =
            bytes_of_text(rpc__path_for_message(call->method->path, call->request.sender.message)),
        .message = rpc__call_body(call),
        .timeout_ms = timeout_ms,
        .sender = rpc__sender_encode(call, sender),
        .is_detour = call->takes_detour,
        .forwarder = call->forwarder,
    };
    if (rpc__caller_sign(call, caller))
        request.caller = bytes_of_text(caller);
    return rpc__request_frame_encode(&request);
}

enum status rpc_link_forward(struct rpc_link *link, struct rpc_call *call, uint64_t timeout_ms,
                             void *tag) {
    if (call->method->path == NULL)
        return STATUS_INVALID;
    if (call->message_bytes > RAFT_APPEND_BYTES_MAX)
        return STATUS_UNSUPPORTED; /* it would delay heartbeats */
    struct rpc__asked *asked = calloc(1, sizeof *asked);
    if (asked == NULL)
        return STATUS_NO_MEMORY;
    asked->id = atomic_fetch_add(&link->asked_total, 1);
    asked->tag = tag;
    asked->is_large = rpc_link_request_is_large(call);
    asked->deadline_ms = clock_ms() + timeout_ms;
    struct rpc__out_frame *frame = rpc__out_frame_new(encode_request(call, asked->id, timeout_ms));
    frame->needs_probe = needs_probe(call);
    pthread_mutex_lock(&link->lock);
    bool is_short = !asked->is_large && link->out[RPC__SHORT].bytes < RPC__BULK_BYTES_MAX;
    enum status status = rpc__link_put(link, frame, is_short ? RPC__SHORT : RPC__BULK);
    if (status == STATUS_OK) {
        LIST_INSERT_HEAD(bucket_of(link, asked->id), asked, place);
        link->asked_count++;
        link->large_asked_count += asked->is_large;
    }
    pthread_mutex_unlock(&link->lock);
    if (status != STATUS_OK) {
        rpc__out_frame_free(frame);
        free(asked);
    }
    return status;
}

bool rpc_link_request_is_large(const struct rpc_call *call) {
    return call->message_bytes > RPC__SHORT_BYTES_MAX;
}

bool rpc_link_has_large_request(const struct rpc_link *link) {
    return link->large_asked_count > 0;
}

void rpc_link_flush(struct rpc_link *link) {
    rpc__link_send_next(link);
}

/* With the lock. */
static struct rpc__asked *find(struct rpc_link *link, uint64_t id) {
    struct rpc__asked *asked;
    LIST_FOREACH (asked, bucket_of(link, id), place)
        if (asked->id == id)
            return asked;
    return NULL;
}

/* With the lock. */
static void take_out(struct rpc_link *link, struct rpc__asked *asked) {
    LIST_REMOVE(asked, place);
    link->asked_count--;
    link->large_asked_count -= asked->is_large;
}

static void finish(struct rpc_link *link, struct rpc__asked *asked,
                   struct rpc_completion *completion) {
    const struct rpc_answer_handlers *handlers = &link->server->handlers.answers;
    completion->tag = asked->tag;
    handlers->on_answer(handlers->context, completion);
    free(asked->pieces);
    free(asked);
}

static void add_piece(struct rpc__asked *asked, struct bytes piece) {
    if (piece.len == 0)
        return;
    asked->pieces = realloc(asked->pieces, asked->pieces_len + piece.len);
    CHECK(asked->pieces != NULL); /* gRPC itself ends the process when memory is gone */
    memcpy(asked->pieces + asked->pieces_len, piece.data, piece.len);
    asked->pieces_len += piece.len;
}

void rpc__link_take_answer(struct rpc_link *link, const struct rpc__pipelined_response *answer) {
    struct rpc_completion completion = {.body = answer->message};
    pthread_mutex_lock(&link->lock);
    struct rpc__asked *asked = find(link, answer->id);
    if (asked != NULL && !answer->has_more)
        take_out(link, asked);
    pthread_mutex_unlock(&link->lock);
    if (asked == NULL) /* it came too late */
        return;
    if (answer->has_more || asked->pieces_len > 0) {
        add_piece(asked, answer->message);
        completion.body = bytes_of(asked->pieces, asked->pieces_len);
    }
    if (answer->has_more)
        return;
    rpc__outcome_set(&completion.outcome, (enum rpc_code)answer->code, answer->is_not_applied, "");
    rpc__outcome_set_detail(&completion.outcome, answer->detail);
    completion.outcome.index = answer->index;
    completion.outcome.term = answer->term;
    completion.outcome.cluster_id = answer->cluster_id;
    finish(link, asked, &completion);
}

/* With the lock: the requests whose time is up at `now_ms`. */
static void take_late(struct rpc_link *link, uint64_t now_ms, struct rpc__asked_list *ret_late) {
    LIST_INIT(ret_late);
    for (size_t i = 0; i < RPC__ASKED_BUCKETS; i++) {
        struct rpc__asked *asked = LIST_FIRST(&link->asked[i]);
        while (asked != NULL) {
            struct rpc__asked *next = LIST_NEXT(asked, place);
            if (asked->deadline_ms <= now_ms) {
                take_out(link, asked);
                LIST_INSERT_HEAD(ret_late, asked, place);
            }
            asked = next;
        }
    }
}

/* Ends those whose time is up. What became of them is not known. */
static void end_late(struct rpc_link *link, uint64_t now_ms, enum rpc_code code,
                     const char *detail) {
    struct rpc__asked_list late;
    struct rpc__asked *asked;
    pthread_mutex_lock(&link->lock);
    take_late(link, now_ms, &late);
    pthread_mutex_unlock(&link->lock);
    while ((asked = LIST_FIRST(&late)) != NULL) {
        struct rpc_completion completion = {0};
        LIST_REMOVE(asked, place);
        rpc__outcome_set(&completion.outcome, code, false, detail);
        completion.outcome.is_cut_off = code == RPC_UNAVAILABLE;
        finish(link, asked, &completion);
    }
}

static void on_expiry(struct rpc__timer *timer) {
    struct rpc_link *link = CONTAINER_OF(timer, struct rpc_link, expiry);
    end_late(link, clock_ms(), RPC_DEADLINE_EXCEEDED, "the leader did not respond in time");
    rpc__link_watch_asked(link);
}

void rpc__link_watch_asked(struct rpc_link *link) {
    pthread_mutex_lock(&link->lock);
    bool has_asked = link->asked_count > 0;
    pthread_mutex_unlock(&link->lock);
    link->expiry.run = on_expiry;
    if (has_asked && !link->expiry.is_set)
        rpc__timer_set(link->queue, &link->expiry, EXPIRY_MS);
}

void rpc__link_end_asked(struct rpc_link *link) {
    rpc__timer_clear(&link->expiry);
    end_late(link, UINT64_MAX, RPC_UNAVAILABLE,
             "the connection was lost before the response arrived");
}

/* ---- Another node asks ----------------------------------------------------------------------- */

struct question {
    struct rpc_link *link;
    uint64_t id;
    bool needs_probe;
    size_t caller_len;
    uint8_t caller[];
};

static void send_later(struct rpc__job *job) {
    struct rpc_link *link = CONTAINER_OF(job, struct rpc_link, answers_job);
    link->has_new_answers = false;
    rpc__link_send_next(link);
    rpc__link_unref(link);
}

static void put_answer(const struct question *question,
                       const struct rpc__pipelined_response *answer, enum rpc__out_kind kind) {
    struct rpc__out_frame *frame = rpc__out_frame_new(rpc__response_frame_encode(answer));
    struct rpc_link *link = question->link;
    frame->needs_probe = question->needs_probe;
    pthread_mutex_lock(&link->lock);
    enum status status = rpc__link_put(link, frame, kind);
    pthread_mutex_unlock(&link->lock);
    if (status != STATUS_OK) { /* nobody waits for it any more */
        rpc__out_frame_free(frame);
        return;
    }
    if (link->has_new_answers)
        return;
    link->has_new_answers = true;
    link->answers_job.run = send_later;
    rpc__link_ref(link);
    rpc__queue_run_later(link->queue, &link->answers_job);
}

static void put_pieces(const struct question *question, struct rpc__pipelined_response *answer,
                       struct bytes message) {
    enum rpc__out_kind kind = message.len <= RPC__SHORT_BYTES_MAX ? RPC__SHORT : RPC__ANSWERS;
    while (message.len > PIECE_BYTES_MAX) {
        put_answer(question,
                   &(struct rpc__pipelined_response){
                       .id = answer->id,
                       .message = bytes_of(message.data, PIECE_BYTES_MAX),
                       .has_more = true,
                   },
                   kind);
        message = bytes_of(message.data + PIECE_BYTES_MAX, message.len - PIECE_BYTES_MAX);
    }
    answer->message = message;
    put_answer(question, answer, kind);
}

static void on_answer(void *asker, const struct rpc__answer *answer) {
    struct question *question = asker;
    struct rpc__pipelined_response forwarded = {
        .id = question->id,
        .code = (uint32_t)answer->code,
        .is_not_applied = answer->is_not_applied,
        .index = answer->index,
        .term = answer->term,
        .cluster_id = answer->cluster_id,
    };
    if (answer->detail != NULL)
        forwarded.detail = bytes_of_text(answer->detail);
    put_pieces(question, &forwarded, rpc__slice_bytes(&answer->body));
    grpc_slice_unref(answer->body);
    rpc__link_unref(question->link);
    free(question);
}

/* A port that is only for peers must not become a way around the client port's authentication. */
static bool may_forward(struct rpc_link *link, const struct rpc_call *call) {
    return link->endpoint == NULL || atomic_load(&link->node.is_trusted) ||
           call->method->path == NULL || rpc__endpoint_serves(link->endpoint, call->route);
}

static void begin(struct rpc_call *call) {
    const struct question *question = call->asker;
    rpc__call_begin_forwarded(call, bytes_of(question->caller, question->caller_len));
}

/* Each link has its own turn, in the account that is no client's. */
static admission_client client_of(const struct rpc_link *link) {
    return (admission_client)(mix_bits((uintptr_t)link) * ADMISSION_ACCOUNTS);
}

void rpc__link_take_request(struct rpc_link *link, const struct rpc__pipelined_request *request,
                            const grpc_slice *body) {
    struct question *question = malloc(sizeof *question + request->caller.len);
    CHECK(question != NULL);
    *question =
        (struct question){.link = link, .id = request->id, .caller_len = request->caller.len};
    if (request->caller.len > 0)
        memcpy(question->caller, request->caller.data, request->caller.len);
    rpc__link_ref(link);
    grpc_slice message = rpc__slice_part(body, request->message);
    struct rpc_call *call =
        rpc__call_inside(link->queue, rpc__route_find(link->server, request->method), NULL, message,
                         on_answer, question);
    grpc_slice_unref(message);
    question->needs_probe = needs_probe(call);
    call->is_forwarded = true;
    call->is_on_detour = request->is_detour && atomic_load(&link->node.is_trusted);
    if (atomic_load(&link->node.is_trusted))
        call->forwarder = request->forwarder;
    if (link->endpoint == NULL || atomic_load(&link->node.is_trusted))
        rpc__sender_take(call, request->sender);
    call->deadline = rpc__deadline_after(request->timeout_ms);
    call->client = client_of(link);
    call->message_bytes = request->message.len;
    rpc__use_count(call);
    if (!may_forward(link, call))
        rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE, "the sender is not known as a member");
    else if (!rpc__receive_forwarded(call, begin))
        rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE,
                         "the leader is overloaded: no memory for this request");
}
