/* Forwarded requests, with real servers on this host's loopback: the test is the loop of a
 * follower, and the leader does as it is told. Small requests take the link. The stories of
 * plain writes are told again with large ones, each of which takes a call of its own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peers/forwarder.h"
#include "rpc/client/client.h"
#include "rpc/server/server.h"
#include "rpc/services.h"
#include "support/await.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Only a broken forwarder reaches this. */
#define PATIENCE_MS 60000

/* ---- The leader ------------------------------------------------------------------------------ */

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct kv_response response;
    bool is_holding;
    struct rpc_call *held;
    size_t asked_count;
    size_t forwarded_count;
} leader = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* etcd's API needs the result of the put. */
static void reply(struct rpc_call *call, struct kv_response response) {
    static const struct kv_result put = {.kind = KV_OP_PUT};
    response.result = (struct kv_result){.kind = KV_OP_TXN, .results = &put, .result_count = 1};
    rpc_reply(call, &response);
}

static enum status leader_asked(void *context, struct rpc_call *call,
                                const struct kv_request *request, uint64_t wait_ms) {
    (void)context, (void)request, (void)wait_ms;
    pthread_mutex_lock(&leader.lock);
    struct kv_response response = leader.response;
    bool is_held = leader.is_holding;
    leader.asked_count++;
    leader.forwarded_count += rpc_call_is_forwarded(call);
    if (is_held)
        leader.held = call;
    pthread_cond_broadcast(&leader.changed);
    pthread_mutex_unlock(&leader.lock);
    if (!is_held)
        reply(call, response);
    return STATUS_OK;
}

static void leader_says(struct kv_response response) {
    pthread_mutex_lock(&leader.lock);
    leader.response = response;
    pthread_mutex_unlock(&leader.lock);
}

static void leader_holds(void) {
    pthread_mutex_lock(&leader.lock);
    leader.is_holding = true;
    pthread_mutex_unlock(&leader.lock);
}

static void wait_until_held(void) {
    pthread_mutex_lock(&leader.lock);
    AWAIT_LOCKED(leader.held, &leader.changed, &leader.lock);
    pthread_mutex_unlock(&leader.lock);
}

static void leader_lets_go(void) {
    pthread_mutex_lock(&leader.lock);
    struct rpc_call *held = leader.held;
    struct kv_response response = leader.response;
    leader.held = NULL;
    leader.is_holding = false;
    pthread_mutex_unlock(&leader.lock);
    reply(held, response);
}

static size_t read_count(const size_t *count) {
    pthread_mutex_lock(&leader.lock);
    size_t is = *count;
    pthread_mutex_unlock(&leader.lock);
    return is;
}

static size_t asked_count(void) {
    return read_count(&leader.asked_count);
}

/* ---- The follower ---------------------------------------------------------------------------- */

struct call {
    struct replica_request request; /* first: it comes back as this */
    struct rpc_call *rpc;
};

static struct {
    struct event_queue event_queue;
    struct forwarder *forwarder;
    struct rpc_server *leads;
    struct rpc_server *follows;
    char leader_address[64];
    struct rpc_queue *queue;
    struct rpc_client *client; /* of the follower */
    struct replica_events arrived;
    struct rpc_dial *dial;
    _Atomic(struct rpc_link *) link; /* to the leader */
    atomic_bool is_leader_known;     /* it has said hello over the link */
    bool are_puts_large;
} world;

static struct rpc_call *call_of(struct replica_request *request) {
    return ((struct call *)request)->rpc;
}

static enum status follower_asked(void *context, struct rpc_call *rpc,
                                  const struct kv_request *request, uint64_t wait_ms) {
    (void)context, (void)wait_ms;
    struct call *call = rpc_call_user(rpc);
    call->rpc = rpc;
    call->request.event.kind = REPLICA_REQUEST;
    call->request.request = request;
    call->request.deadline_ms = clock_ms() + PATIENCE_MS;
    return event_queue_post_request(&world.event_queue, &call->request.event);
}

/* ---- The link between the two ---------------------------------------------------------------- */

static void leader_up(void *context, struct rpc_link *link) {
    (void)context;
    const struct rpc_hello hello = {.sender = 2};
    assert_int_equal(rpc_link_send_hello(link, &hello), STATUS_OK);
}

static void follower_up(void *context, struct rpc_link *link) {
    (void)context;
    const struct rpc_hello hello = {.sender = 1};
    assert_int_equal(rpc_link_send_hello(link, &hello), STATUS_OK);
    atomic_store(&world.link, link);
}

static void leader_heard(void *context, struct rpc_link *link, const struct rpc_hello *hello) {
    (void)context, (void)link, (void)hello;
}

static void follower_heard(void *context, struct rpc_link *link, const struct rpc_hello *hello) {
    (void)context, (void)link, (void)hello;
    atomic_store(&world.is_leader_known, true);
}

static void link_down(void *context, struct rpc_link *link) {
    (void)context;
    rpc_link_release(link);
}

/* Dials the leader, and waits for its hello. */
static void connect(void) {
    const struct rpc_dial_config config = {.address = world.leader_address,
                                           .keepalive_ms = PATIENCE_MS,
                                           .keepalive_timeout_ms = PATIENCE_MS};
    uint64_t end_ms = clock_ms() + PATIENCE_MS;
    assert_int_equal(rpc_dial_new(world.follows, &config, &world.dial), STATUS_OK);
    while (!atomic_load(&world.link) || !world.is_leader_known) {
        assert_true(clock_ms() < end_ms);
        usleep(1000);
    }
}

static struct rpc_server *server_new(struct rpc_handlers handlers, char ret_address[64]) {
    struct rpc_server_config config = {.listeners = {{.address = "127.0.0.1:0",
                                                      .services = rpc_all_services}},
                                       .threads = 1,
                                       .request_bytes_max = LARGE_REQUEST_BYTES_MAX,
                                       .user_bytes = sizeof(struct call),
                                       .handlers = handlers};
    struct rpc_server *server = NULL;
    assert_int_equal(rpc_server_new(&config, &server), STATUS_OK);
    rpc_server_start(server);
    snprintf(ret_address, 64, "127.0.0.1:%d", rpc_server_port(server));
    return server;
}

static int set_up(bool are_puts_large) {
    char address[64];
    world.link = NULL;
    world.is_leader_known = false;
    world.are_puts_large = are_puts_large;
    leader.response = (struct kv_response){.revision = 5};
    leader.asked_count = leader.forwarded_count = 0;
    event_queue_init(&world.event_queue);
    STAILQ_INIT(&world.arrived);
    assert_int_equal(forwarder_new(&world.event_queue, call_of, &world.forwarder), STATUS_OK);
    world.leads = server_new((struct rpc_handlers){.on_request = leader_asked,
                                                   .links = {.on_link_up = leader_up,
                                                             .on_link_hello = leader_heard,
                                                             .on_link_down = link_down}},
                             world.leader_address);
    world.follows =
        server_new((struct rpc_handlers){.on_request = follower_asked,
                                         .links = {.on_link_up = follower_up,
                                                   .on_link_hello = follower_heard,
                                                   .on_link_down = link_down},
                                         .answers = forwarder_answer_handlers(world.forwarder)},
                   address);
    connect();
    assert_int_equal(rpc_queue_new(&world.queue), STATUS_OK);
    return rpc_client_new_on(world.queue, address, &world.client);
}

static int set_up_small(void **state) {
    (void)state;
    return set_up(false);
}

static int set_up_large(void **state) {
    (void)state;
    return set_up(true);
}

static int tear_down(void **state) {
    (void)state;
    rpc_dial_free(world.dial);
    forwarder_free(world.forwarder);
    rpc_client_free(world.client);
    rpc_queue_free(world.queue);
    rpc_server_free(world.follows);
    rpc_server_free(world.leads);
    event_queue_close(&world.event_queue);
    return 0;
}

/* ---- Verbs ----------------------------------------------------------------------------------- */

static void client_asks(enum kv_operation operation) {
    struct kv_request request = {.operation = operation,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of_text("v")};
    assert_int_equal(rpc_client_start(world.client, &request, PATIENCE_MS, NULL), STATUS_OK);
}

/* Only etcd's API takes a value that is too large for a link. */
static void client_puts_a_large_value(void) {
    /* A PutRequest: the key "k", and a value of 2 MiB. */
    static const uint8_t body[8 + 2 * MIB] = {0x0a, 1, 'k', 0x12, 0x80, 0x80, 0x80, 1};
    _Static_assert(sizeof body > RAFT_APPEND_BYTES_MAX, "a link would take the request");
    assert_int_equal(rpc_client_start_method(world.client, "/etcdserverpb.KV/Put",
                                             bytes_of(body, sizeof body), PATIENCE_MS, NULL),
                     STATUS_OK);
}

static void client_puts(void) {
    if (world.are_puts_large)
        client_puts_a_large_value();
    else
        client_asks(KV_PUT);
}

static void client_puts_with_a_request_id(void) {
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of_text("v"),
                                 .has_request_id = true,
                                 .client_id = 7,
                                 .sequence = 1};
    assert_int_equal(rpc_client_start(world.client, &request, PATIENCE_MS, NULL), STATUS_OK);
}

/* The next request on the loop. */
static struct replica_request *arrival(void) {
    uint64_t end_ms = clock_ms() + PATIENCE_MS;
    while (STAILQ_EMPTY(&world.arrived) && clock_ms() < end_ms)
        event_queue_take(&world.event_queue, end_ms, &world.arrived);
    struct replica_event *event = STAILQ_FIRST(&world.arrived);
    assert_non_null(event);
    STAILQ_REMOVE_HEAD(&world.arrived, link);
    return (struct replica_request *)event;
}

static void forward(struct replica_request *request) {
    forwarder_send(world.forwarder, request, atomic_load(&world.link), world.leader_address);
    forwarder_flush(world.forwarder);
}

/* Passed on until the leader has it: without a connection it comes back at once. */
static void passes_on(struct replica_request *request) {
    uint64_t end_ms = clock_ms() + PATIENCE_MS;
    size_t asked = asked_count();
    forward(request);
    while (asked_count() == asked && clock_ms() < end_ms) {
        event_queue_take(&world.event_queue, clock_ms() + 10, &world.arrived);
        if (STAILQ_EMPTY(&world.arrived) || asked_count() > asked)
            continue;
        forward(arrival());
    }
    assert_true(asked_count() > asked);
}

static struct rpc_outcome answer(void) {
    struct rpc_completion completion;
    assert_int_equal(rpc_queue_next(world.queue, PATIENCE_MS, &completion), STATUS_OK);
    return completion.outcome;
}

/* ---- Stories --------------------------------------------------------------------------------- */

static void brings_the_leader_s_answer(void **state) {
    (void)state;
    struct rpc_completion completion;
    struct kv_response response;
    client_puts();
    passes_on(arrival());
    assert_int_equal(rpc_queue_next(world.queue, PATIENCE_MS, &completion), STATUS_OK);
    assert_int_equal(completion.outcome.code, RPC_OK);
    assert_int_equal(rpc_queue_decode(world.queue, &completion, KV_PUT, &response), STATUS_OK);
    assert_int_equal(response.revision, 5);
    assert_int_equal(read_count(&leader.forwarded_count), 1);
}

/* A link carries it in pieces. */
static void brings_a_large_answer_whole(void **state) {
    (void)state;
    static uint8_t value[700 * KIB];
    struct kv_response response;
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)(i / 1000 + i);
    leader_says((struct kv_response){
        .item = {.key = bytes_of_text("k"), .value = bytes_of(value, sizeof value)},
        .is_found = true,
    });
    client_asks(KV_GET);
    passes_on(arrival());
    struct rpc_completion completion;
    assert_int_equal(rpc_queue_next(world.queue, PATIENCE_MS, &completion), STATUS_OK);
    assert_int_equal(rpc_queue_decode(world.queue, &completion, KV_GET, &response), STATUS_OK);
    assert_true(bytes_equal(response.item.value, bytes_of(value, sizeof value)));
}

static void brings_the_leader_s_refusal_unchanged(void **state) {
    (void)state;
    leader_says((struct kv_response){.status = STATUS_PRECONDITION,
                                     .is_not_applied = true,
                                     .detail = "it has moved on"});
    client_puts();
    passes_on(arrival());
    struct rpc_outcome outcome = answer();
    assert_int_equal(outcome.code, RPC_FAILED_PRECONDITION);
    assert_true(outcome.is_not_applied);
    assert_string_equal(outcome.detail, "it has moved on");
}

static void a_write_that_the_leader_did_not_take_comes_back(void **state) {
    (void)state;
    leader_says((struct kv_response){.status = STATUS_NOT_LEADER, .is_not_applied = true});
    client_puts();
    passes_on(arrival());
    struct replica_request *request = arrival();
    assert_true(request->not_before_ms != 0);
    leader_says((struct kv_response){.revision = 6});
    passes_on(request);
    assert_int_equal(answer().code, RPC_OK);
}

static void a_write_that_the_leader_may_have_taken_does_not(void **state) {
    (void)state;
    leader_says((struct kv_response){.status = STATUS_UNAVAILABLE});
    client_puts();
    passes_on(arrival());
    struct rpc_outcome outcome = answer();
    assert_int_equal(outcome.code, RPC_UNAVAILABLE);
    assert_false(outcome.is_not_applied);
    assert_int_equal(asked_count(), 1);
}

/* It takes effect once, whichever leader had it first. */
static void a_write_with_a_request_id_comes_back_in_any_case(void **state) {
    (void)state;
    leader_says((struct kv_response){.status = STATUS_UNAVAILABLE});
    client_puts_with_a_request_id();
    passes_on(arrival());
    struct replica_request *request = arrival();
    leader_says((struct kv_response){.revision = 6});
    passes_on(request);
    assert_int_equal(answer().code, RPC_OK);
}

static void what_one_leader_refuses_another_may_have_taken(void **state) {
    (void)state;
    leader_says((struct kv_response){.status = STATUS_UNAVAILABLE});
    client_puts_with_a_request_id();
    passes_on(arrival());
    struct replica_request *request = arrival();
    leader_says((struct kv_response){.status = STATUS_DISK_FULL, .is_not_applied = true});
    passes_on(request);
    struct rpc_outcome outcome = answer();
    assert_int_equal(outcome.code, RPC_RESOURCE_EXHAUSTED);
    assert_false(outcome.is_not_applied);
}

static void a_read_comes_back_in_any_case(void **state) {
    (void)state;
    leader_says((struct kv_response){.status = STATUS_UNAVAILABLE});
    client_asks(KV_GET);
    passes_on(arrival());
    struct replica_request *request = arrival();
    leader_says((struct kv_response){0});
    passes_on(request);
    assert_int_equal(answer().code, RPC_OK);
}

static void comes_back_when_there_is_no_way_to_the_leader(void **state) {
    (void)state;
    client_puts();
    struct replica_request *request = arrival();
    forwarder_send(world.forwarder, request, NULL, NULL);
    assert_ptr_equal(arrival(), request);
    assert_false(forwarder_is_busy(world.forwarder));
    passes_on(request);
    assert_int_equal(answer().code, RPC_OK);
}

static void is_busy_while_the_leader_thinks(void **state) {
    (void)state;
    leader_holds();
    client_puts();
    passes_on(arrival());
    wait_until_held();
    assert_true(forwarder_is_busy(world.forwarder));
    leader_lets_go();
    assert_int_equal(answer().code, RPC_OK);
    uint64_t end_ms = clock_ms() + PATIENCE_MS;
    while (forwarder_is_busy(world.forwarder) && clock_ms() < end_ms)
        event_queue_take(&world.event_queue, clock_ms() + 1, &world.arrived);
    assert_false(forwarder_is_busy(world.forwarder));
}

static void what_is_under_way_at_its_end_may_have_happened(void **state) {
    (void)state;
    leader_holds();
    client_puts();
    passes_on(arrival());
    wait_until_held();
    rpc_dial_free(world.dial);
    world.dial = NULL;
    forwarder_free(world.forwarder);
    world.forwarder = NULL;
    struct rpc_outcome outcome = answer();
    /* etcd's API has no ABORTED. */
    assert_int_equal(outcome.code, world.are_puts_large ? RPC_UNAVAILABLE : RPC_ABORTED);
    assert_false(outcome.is_not_applied);
    leader_lets_go();
}

static void what_would_come_back_to_a_closed_inbox_is_refused(void **state) {
    (void)state;
    client_puts();
    struct replica_request *request = arrival();
    event_queue_refuse(&world.event_queue);
    forwarder_send(world.forwarder, request, NULL, NULL);
    struct rpc_outcome outcome = answer();
    assert_int_equal(outcome.code, RPC_UNAVAILABLE);
    assert_true(outcome.is_not_applied);
}

static int set_up_all(void **state) {
    (void)state;
    rpc_init();
    return 0;
}

static int tear_down_all(void **state) {
    (void)state;
    rpc_shutdown();
    return 0;
}

#define SMALL_TEST(name) cmocka_unit_test_setup_teardown(name, set_up_small, tear_down)
#define FORWARDER_TEST(name) \
    SMALL_TEST(name), cmocka_unit_test_setup_teardown(name, set_up_large, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        SMALL_TEST(brings_the_leader_s_answer),
        SMALL_TEST(brings_a_large_answer_whole),
        SMALL_TEST(brings_the_leader_s_refusal_unchanged),
        FORWARDER_TEST(a_write_that_the_leader_did_not_take_comes_back),
        FORWARDER_TEST(a_write_that_the_leader_may_have_taken_does_not),
        SMALL_TEST(a_write_with_a_request_id_comes_back_in_any_case),
        SMALL_TEST(what_one_leader_refuses_another_may_have_taken),
        SMALL_TEST(a_read_comes_back_in_any_case),
        FORWARDER_TEST(comes_back_when_there_is_no_way_to_the_leader),
        FORWARDER_TEST(is_busy_while_the_leader_thinks),
        FORWARDER_TEST(what_is_under_way_at_its_end_may_have_happened),
        FORWARDER_TEST(what_would_come_back_to_a_closed_inbox_is_refused),
    };
    return cmocka_run_group_tests(tests, set_up_all, tear_down_all);
}
