/* Lock and Campaign: a place in a queue of keys, and the wait until it is the first one.
 *
 *   take a place -> look at the queue -> wait for the key before ours -> look again ... -> answered
 *
 * A client that goes away while it waits leaves the queue. But its key stays as long as its lease
 * when this server ends the call, because it stops or has no leader: a client that asks again, here
 * or elsewhere, still has its place. So does one that goes away before it is known whether the key
 * was put.
 *
 * A client may ask again while another node has not yet noticed that it went away there. That node
 * must not delete the key any more, above all not once the client was told that it is its turn:
 *
 *   the key was put into an empty queue   that was its turn, so no call deletes it
 *   it had to wait                        the later call puts it again, and the earlier one deletes
 *                                         only what it has put itself */
#include "rpc/etcd/codec_queue.h"
#include "rpc/etcd/long_call.h"

#include <stdlib.h>

/* A lease for clients that bring none, and how often it is renewed while they wait. */
#define LEASE_S 60
#define RENEW_MS 20000

/* Attempts to leave the queue; each waits a while for a leader. Afterwards the lease decides. */
#define LEAVE_MAX 3

struct place {
    struct rpc__long_call call; /* first */
    struct kv_span queue;       /* all keys of the queue; they begin with: */
    struct bytes prefix;
    struct bytes key; /* empty before there is a lease */
    struct bytes value;
    uint8_t *memory;   /* for all these */
    int64_t lease;     /* 0: none yet */
    bool is_own_lease; /* the client brought none */
    bool is_renewed;   /* since the last wait */
    int64_t created;   /* the revision that created the key; 0: not known */
    int64_t revision;  /* the last one that changed it */
    bool has_company;  /* there are, or were, others in the queue */
    bool is_others;    /* it was put by another call of the same client, */
    bool has_changed;  /* with another value */
    bool knows_origin; /* whether, when the key was put, */
    bool was_first;    /* nobody else was in the queue */
    bool is_answered;
    unsigned leaves;
};

static struct place *place_of(struct rpc__long_call *call) {
    return CONTAINER_OF(call, struct place, call);
}

/* ---- What the client wants ------------------------------------------------------------------- */

/* The digits follow the prefix. */
static void set_lease(struct place *place, int64_t lease) {
    char text[RPC__LEASE_TEXT_BYTES];
    size_t len = rpc__etcd_queue_lease_text(lease, text);
    memcpy(place->memory + place->prefix.len, text, len);
    place->key = bytes_of(place->memory, place->prefix.len + len);
    place->lease = lease;
}

static void set_candidate(struct place *place, const struct rpc__candidate *from) {
    size_t prefix_bytes = from->name.len + 1;
    uint8_t *memory = malloc(2 * prefix_bytes + RPC__LEASE_TEXT_BYTES + from->value.len);
    CHECK(memory != NULL);
    uint8_t *end = memory + prefix_bytes + RPC__LEASE_TEXT_BYTES;
    uint8_t *value = end + prefix_bytes;
    place->memory = memory;
    place->prefix = rpc__etcd_queue_prefix(from->name, memory);
    place->queue = kv_prefix_span(place->prefix, end);
    if (from->value.len > 0)
        memcpy(value, from->value.data, from->value.len);
    place->value = bytes_of(value, from->value.len);
    place->is_own_lease = from->lease == 0;
    if (from->lease != 0)
        set_lease(place, from->lease);
}

/* ---- The queue ------------------------------------------------------------------------------- */

static void answer(struct place *place, const struct kv_response *response) {
    struct kv_response granted = *response;
    granted.item = (struct kv_item){.key = place->key,
                                    .create_revision = place->created,
                                    .lease = place->lease};
    place->is_answered = true;
    rpc__stream_respond(place->call.stream, rpc__etcd_encode_for(place->call.queue->server,
                                                                 place->call.method, &granted));
    rpc__stream_end(place->call.stream, GRPC_STATUS_OK, NULL);
}

static void lose(struct place *place) {
    rpc__stream_end(place->call.stream, GRPC_STATUS_UNKNOWN,
                    rpc__etcd_is(place->call.method, RPC__ETCD_LOCK)
                        ? "mutex: session is expired"
                        : "election: session is expired");
}

static void wait_for(struct place *place, struct bytes key, int64_t revision) {
    rpc__long_call_wait(&place->call, &(struct kv_span){.key = key}, revision + 1, true);
    place->is_renewed = false;
    if (place->is_own_lease)
        rpc__timer_set(place->call.queue, &place->call.pause, RENEW_MS);
}

static void put_again(struct place *place);
static void find_origin(struct place *place);

/* The end of the queue, up to our key. */
static void on_look(struct rpc__long_call *call, const struct kv_response *response) {
    struct place *place = place_of(call);
    const struct kv_result *queue = &response->result;
    bool is_there = queue->item_count > 0 && queue->items[0].create_revision == place->created;
    bool is_first = queue->item_count == 1;
    if (call->is_over)
        call->go_on(call);
    else if (!is_there)
        lose(place);
    else if (place->is_others && is_first && !place->knows_origin)
        find_origin(place);
    else if (place->has_changed || (place->is_others && !place->was_first))
        put_again(place);
    else if (is_first)
        answer(place, response);
    else
        wait_for(place, queue->items[1].key, response->revision);
}

static void look(struct place *place) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span = place->queue,
                                                 .order = KV_SORT_DESCENDING,
                                                 .target = KV_SORT_BY_CREATE,
                                                 .limit = 2,
                                                 .max_create_revision = place->created,
                                                 .is_keys_only = true}};
    rpc__long_call_ask(&place->call, &request, NULL, on_look);
}

/* Without an answer, as that was compacted, somebody may have been there. */
static void on_origin(struct rpc__long_call *call, const struct kv_response *response) {
    struct place *place = place_of(call);
    place->knows_origin = true;
    place->was_first = response->result.item_count == 1;
    call->go_on(call);
}

static void find_origin(struct place *place) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span = place->queue,
                                                 .revision = place->created,
                                                 .limit = 2,
                                                 .is_keys_only = true}};
    place->call.may_fail = true;
    rpc__long_call_ask(&place->call, &request, NULL, on_origin);
}

/* ---- Our key --------------------------------------------------------------------------------- */

/* If the compare holds, put our key. */
static void ask_to_put(struct place *place, const struct kv_compare *compare,
                       rpc__long_then *then) {
    const struct kv_op put = {.kind = KV_OP_PUT,
                              .put = {.key = place->key,
                                      .value = place->value,
                                      .lease = place->lease}};
    const struct kv_op get = {.kind = KV_OP_RANGE, .range.span.key = place->key};
    rpc__long_call_ask(&place->call, &(struct kv_request){.operation = KV_TXN},
                       &(struct kv_txn){compare, 1, &put, 1, &get, 1}, then);
}

static void on_put_again(struct rpc__long_call *call, const struct kv_response *response) {
    struct place *place = place_of(call);
    place->is_others = false;
    place->has_changed = false;
    place->revision = response->revision;
    if (!response->result.is_success) /* the other call has just left the queue */
        place->created = 0;
    call->go_on(call);
}

/* The client has asked before, and now asks here. From now on the key is this call's. */
static void put_again(struct place *place) {
    const struct kv_compare is_there = {.span.key = place->key,
                                        .target = KV_COMPARE_CREATE,
                                        .number = place->created};
    ask_to_put(place, &is_there, on_put_again);
}

static void on_take(struct rpc__long_call *call, const struct kv_response *response) {
    struct place *place = place_of(call);
    const struct kv_result *result = &response->result;
    if (result->is_success) {
        place->created = place->revision = response->revision;
        place->knows_origin = place->was_first = !place->has_company;
    } else if (result->result_count > 0 && result->results[0].item_count > 0) {
        const struct kv_item *item = &result->results[0].items[0];
        place->created = item->create_revision;
        place->revision = item->mod_revision;
        place->is_others = true;
        place->has_changed = !bytes_equal(item->value, place->value);
        place->knows_origin = place->was_first = false;
    }
    if (result->is_success && !place->has_company && !call->is_over) {
        answer(place, response);
        return;
    }
    place->has_company = true;
    call->go_on(call);
}

/* First as if there was no queue: then there is nobody to wait for. Transactions are carried out by
 * all nodes, and a queue may be long, so only reads look at all of it. */
static void take(struct place *place) {
    const struct kv_compare is_absent = {.span = place->has_company
                                                     ? (struct kv_span){.key = place->key}
                                                     : place->queue,
                                         .target = KV_COMPARE_CREATE};
    ask_to_put(place, &is_absent, on_take);
}

/* ---- Our lease ------------------------------------------------------------------------------- */

static void on_grant(struct rpc__long_call *call, const struct kv_response *response) {
    struct place *place = place_of(call);
    set_lease(place, response->lease);
    place->is_renewed = true;
    call->go_on(call);
}

static void grant(struct place *place) {
    const struct kv_request request = {.operation = KV_LEASE_GRANT, .ttl_s = LEASE_S};
    rpc__long_call_ask(&place->call, &request, NULL, on_grant);
}

/* If it has ended, so has the key: that is seen next. */
static void on_renew(struct rpc__long_call *call, const struct kv_response *response) {
    (void)response;
    place_of(call)->is_renewed = true;
    call->go_on(call);
}

static void renew(struct place *place) {
    const struct kv_request request = {.operation = KV_LEASE_RENEW, .lease = place->lease};
    rpc__long_call_ask(&place->call, &request, NULL, on_renew);
}

/* ---- Leaving --------------------------------------------------------------------------------- */

static void on_left(struct rpc__long_call *call, const struct kv_response *response) {
    (void)response; /* or there was nothing left to be deleted */
    rpc__long_call_close(call);
}

static void delete_key(struct place *place) {
    const struct kv_compare is_ours = {.span.key = place->key,
                                       .target = KV_COMPARE_MOD,
                                       .number = place->revision};
    const struct kv_op delete = {.kind = KV_OP_DELETE, .delete.span.key = place->key};
    rpc__long_call_ask(&place->call, &(struct kv_request){.operation = KV_TXN},
                       &(struct kv_txn){&is_ours, 1, &delete, 1, NULL, 0}, on_left);
}

static void revoke(struct place *place) {
    const struct kv_request request = {.operation = KV_LEASE_REVOKE, .lease = place->lease};
    rpc__long_call_ask(&place->call, &request, NULL, on_left);
}

static void leave(struct place *place) {
    struct rpc__long_call *call = &place->call;
    bool is_stopping = atomic_load(&call->queue->server->is_draining);
    if (place->is_answered || is_stopping || place->leaves++ == LEAVE_MAX)
        rpc__long_call_close(call);
    else if (place->is_own_lease && place->lease != 0)
        revoke(place);
    else if (!call->was_left || place->created == 0 || place->is_others || place->was_first)
        rpc__long_call_close(call);
    else if (!place->knows_origin)
        find_origin(place);
    else
        delete_key(place);
}

/* ---- The call -------------------------------------------------------------------------------- */

static void go_on(struct rpc__long_call *call) {
    struct place *place = place_of(call);
    if (call->is_over)
        leave(place);
    else if (place->lease == 0)
        grant(place);
    else if (place->created == 0)
        take(place);
    else if (place->is_own_lease && !place->is_renewed)
        renew(place);
    else
        look(place);
}

static void on_free(struct rpc__stream *stream) {
    struct place *place = rpc__stream_user(stream);
    free(place->memory);
}

static const struct rpc__stream_kind kind = {
    .user_bytes = sizeof(struct place),
    /* Of its name: two here, and three each in a transaction and its message. */
    .request_copies = 8,
    .may_need_leader = true,
    .on_wake = rpc__long_call_on_wake,
    .on_users_changed = rpc__long_call_on_users_changed,
    .on_over = rpc__long_call_on_over,
    .on_free = on_free,
};

static void begin(struct place *place, const struct rpc__candidate *candidate) {
    set_candidate(place, candidate);
    go_on(&place->call);
}

void rpc__etcd_place_on_call(struct rpc_call *from) {
    grpc_slice message = rpc__call_message_ref(from);
    struct rpc__long_call *call = rpc__long_call_open(from, &kind, go_on);
    struct rpc__candidate candidate;
    if (call == NULL)
        ; /* it was refused */
    else if (!rpc__etcd_decode_candidate(call->method, rpc__slice_bytes(&message), &candidate))
        rpc__stream_end(call->stream, rpc__etcd_malformed.code, rpc__etcd_malformed.detail);
    else
        begin(place_of(call), &candidate);
    grpc_slice_unref(message);
}
