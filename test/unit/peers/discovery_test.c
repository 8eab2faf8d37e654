/* Gossipers over this host's loopback: what they tell their nodes. The test is the nodes' loop. */
#include "peers/discovery.h"
#include "peers/live_keys.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "os/clock.h"
#include "os/logger.h"
#include "runtime/callback.h"

#include <unistd.h>

#define LIMIT_MS 30000
#define FIRST_PORT 22000
#define NODES_MAX 3

#define KEY "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
#define OTHER_KEY "ff112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

struct node {
    uint16_t port;
    struct kv_identity identity;
    struct event_queue event_queue;
    struct live_keys keys;
    struct discovery *discovery;
    raft_id found; /* the newest, and where */
    char address[ADDRESS_BYTES_MAX];
    raft_id lost;
    char observed[ADDRESS_BYTES_MAX];
    char observed_http[ADDRESS_BYTES_MAX];
};

/* No other run of this test, whose ports may have been these, has the same. */
static char label[NAME_BYTES_MAX];

static struct node nodes[NODES_MAX];
static size_t node_count;
static uint64_t next_port = FIRST_PORT;

/* ---- What they tell -------------------------------------------------------------------------- */

static void on_found(void *context, raft_id id, const char *address) {
    struct node *n = context;
    n->found = id;
    snprintf(n->address, sizeof n->address, "%s", address);
}

static void on_lost(void *context, raft_id id) {
    ((struct node *)context)->lost = id;
}

static void on_forgotten(void *context, raft_id id) {
    (void)context, (void)id;
}

static void on_observed(void *context, const char *address, const char *http_address) {
    struct node *n = context;
    snprintf(n->observed, sizeof n->observed, "%s", address);
    snprintf(n->observed_http, sizeof n->observed_http, "%s", http_address);
}

static void on_seeds(void *context, size_t count) {
    (void)context;
    assert_in_range(count, 1, GOSSIP_SEEDS_MAX);
}

/* ---- Life ------------------------------------------------------------------------------------ */

static int set_up(void **state) {
    (void)state;
    log_configure(LOG_LEVEL_ERROR, LOG_FORMAT_LOGFMT);
    snprintf(label, sizeof label, "test-%d", (int)getpid());
    memset(nodes, 0, sizeof nodes);
    node_count = 0;
    return 0;
}

/* One more, that is told of those before it; the first free port is its. */
static struct node *given_node(const char *its_label, const char *keys, const char *address) {
    struct node *n = &nodes[node_count++];
    struct dns_name seed = {.host = "127.0.0.1", .port = nodes[0].port};
    n->identity = (struct kv_identity){.id = node_count, .start_counter = 1, .start_nonce = 7};
    snprintf(n->identity.name, sizeof n->identity.name, "n%zu", node_count);
    event_queue_init(&n->event_queue);
    struct discovery_config config = {
        .bind_address = "127.0.0.1",
        .port_count = 1,
        .tick_ms = 10,
        .region = "",
        .name_servers = "",
        .names = &seed,
        .name_count = node_count > 1,
        .identity = &n->identity,
        .label = its_label,
        .raft_address = address,
        .http_address = ":8080",
        .event_queue = &n->event_queue,
        .handlers = {.nodes = {.context = n,
                               .on_found = on_found,
                               .on_lost = on_lost,
                               .on_forgotten = on_forgotten},
                     .context = n,
                     .on_seeds = on_seeds,
                     .on_observed = on_observed},
    };
    config.keys = &n->keys;
    assert_int_equal(gossip_keys_parse_with_none(keys, &n->keys.keys), STATUS_OK);
    enum status status = STATUS_BUSY;
    while (status == STATUS_BUSY) {
        config.bind_port = n->port = (uint16_t)next_port++;
        status = discovery_new(&config, &n->discovery);
    }
    assert_int_equal(status, STATUS_OK);
    discovery_start(n->discovery);
    return n;
}

static void run_events(struct node *n, uint64_t deadline_ms) {
    struct replica_events events;
    event_queue_take(&n->event_queue, deadline_ms, &events);
    while (!STAILQ_EMPTY(&events)) {
        struct replica_event *event = STAILQ_FIRST(&events);
        STAILQ_REMOVE_HEAD(&events, link);
        ((struct callback *)event)->run((struct callback *)event);
    }
}

/* One round of everybody's loop. */
static void run(void) {
    for (size_t i = 0; i < node_count; i++) {
        run_events(&nodes[i], clock_ms() + 1);
        discovery_tick(nodes[i].discovery);
    }
}

#define RUN_UNTIL(condition) \
    do { \
        uint64_t end_ms = clock_ms() + LIMIT_MS; \
        while (!(condition)) { \
            run(); \
            if (clock_ms() > end_ms) \
                fail_msg("not within the limit: %s", #condition); \
        } \
    } while (0)

static int tear_down(void **state) {
    (void)state;
    for (size_t i = 0; i < node_count; i++) {
        discovery_stop(nodes[i].discovery);
        run_events(&nodes[i], 0);
        discovery_free(nodes[i].discovery);
        event_queue_close(&nodes[i].event_queue);
    }
    return 0;
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void nodes_find_each_other_and_where_they_are(void **state) {
    (void)state;
    struct node *a = given_node(label, "", "10.0.0.1:9000");
    struct node *b = given_node(label, "", ":9000");
    RUN_UNTIL(a->found == 2 && b->found == 1);
    assert_string_equal(b->address, "10.0.0.1:9000");
    assert_string_equal(a->address, "127.0.0.1:9000"); /* where a sees it */
    assert_string_equal(discovery_find(a->discovery, 2)->meta.name, "n2");
    assert_null(discovery_find(a->discovery, 3));
}

static void a_node_that_knows_no_address_of_its_own_is_told(void **state) {
    (void)state;
    (void)given_node(label, "", "10.0.0.1:9000");
    struct node *b = given_node(label, "", ":9000");
    RUN_UNTIL(b->observed[0] != '\0');
    assert_string_equal(b->observed, "127.0.0.1:9000");
    assert_string_equal(b->observed_http, "127.0.0.1:8080");
}

static void what_is_new_about_a_node_gets_around(void **state) {
    (void)state;
    struct node *a = given_node(label, "", ":9001");
    struct node *b = given_node(label, "", ":9002");
    RUN_UNTIL(a->found == 2 && b->found == 1);
    b->identity.cluster_id = 77;
    discovery_tell(b->discovery, label);
    RUN_UNTIL(discovery_find(a->discovery, 2)->meta.cluster_id == 77);
}

static void who_says_goodbye_is_lost(void **state) {
    (void)state;
    struct node *a = given_node(label, "", ":9001");
    struct node *b = given_node(label, "", ":9002");
    RUN_UNTIL(a->found == 2 && b->found == 1);
    assert_false(discovery_has_left(b->discovery));
    discovery_leave(b->discovery);
    RUN_UNTIL(discovery_has_left(b->discovery));
    RUN_UNTIL(a->lost == 2 && discovery_find(a->discovery, 2)->state == GOSSIP_LEFT);
}

static void who_has_another_key_is_a_stranger(void **state) {
    (void)state;
    struct node *a = given_node(label, KEY, ":9001");
    struct node *b = given_node(label, OTHER_KEY, ":9002");
    struct node *c = given_node(label, OTHER_KEY "," KEY, ":9003"); /* it opens both */
    b->found = c->found = 0;
    for (int i = 0; i < 300; i++)
        run();
    assert_int_equal(a->found, 0); /* it opens nothing of theirs */
    assert_int_equal(b->found, 0);
}

static void keys_are_changed_without_a_gap(void **state) {
    (void)state;
    struct node *a = given_node(label, KEY "," OTHER_KEY, ":9001");
    struct node *b = given_node(label, OTHER_KEY "," KEY, ":9002");
    RUN_UNTIL(a->found == 2 && b->found == 1);
}

static void who_adopts_a_label_finds_its_nodes(void **state) {
    (void)state;
    struct node *a = given_node(label, "", ":9001");
    struct node *b = given_node("blank", "", ":9002");
    for (int i = 0; i < 100; i++)
        run();
    assert_int_equal(a->found, 0);
    assert_int_equal(b->found, 0);
    discovery_tell(b->discovery, label);
    RUN_UNTIL(a->found == 2 && b->found == 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(nodes_find_each_other_and_where_they_are),
        TEST(a_node_that_knows_no_address_of_its_own_is_told),
        TEST(what_is_new_about_a_node_gets_around),
        TEST(who_says_goodbye_is_lost),
        TEST(who_has_another_key_is_a_stranger),
        TEST(keys_are_changed_without_a_gap),
        TEST(who_adopts_a_label_finds_its_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
