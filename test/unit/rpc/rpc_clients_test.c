#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/server/clients.h"

#include <stdio.h>
#include <stdlib.h>

#define START_MS 3000000

static struct rpc__clients *clients;

static int make(void **state) {
    (void)state;
    clients = rpc__clients_new();
    return 0;
}

static int drop(void **state) {
    (void)state;
    rpc__clients_free(clients);
    return 0;
}

static struct rpc__identity who(const char *user, size_t host) {
    struct rpc__identity identity = {.user = bytes_of_text(user)};
    (void)snprintf(identity.address, sizeof identity.address, "fd00::%zx", host);
    return identity;
}

static void call(struct rpc__identity identity, uint64_t calls, uint64_t now_ms) {
    const uint64_t measures[NODE_WINDOW_MEASURES] = {[NODE_CALLS] = calls};
    rpc__clients_add(clients, &identity, measures, now_ms);
}

/* Of all rows of a user, or of all rows for NULL. */
static uint64_t sum(const char *user, enum node_measure measure, uint64_t now_ms) {
    struct node_clients *list = rpc__clients_read(clients, now_ms);
    uint64_t total = 0;
    for (const struct node_client_row *row = list->rows; row < list->rows + list->count; row++)
        if (user == NULL || bytes_equal(bytes_of(row->user, row->user_len), bytes_of_text(user)))
            total += row->measures[measure];
    free(list);
    return total;
}

static void calls_leave_the_window_and_watches_stay_until_their_stream_ends(void **state) {
    (void)state;
    const struct rpc__identity ann = who("ann", 1);
    struct rpc__client_row *row = rpc__clients_open_stream(clients, &ann, START_MS);
    rpc__clients_add_watches(clients, row, 3);
    call(ann, 5, START_MS + NODE_LOAD_WINDOW_MS / 2);
    call(who("bob", 1), 7, START_MS + NODE_LOAD_WINDOW_MS / 2);
    assert_int_equal(sum("ann", NODE_CALLS, START_MS + NODE_LOAD_WINDOW_MS - 1), 6);
    assert_int_equal(sum("ann", NODE_CALLS, START_MS + NODE_LOAD_WINDOW_MS), 5);
    const uint64_t later_ms = START_MS + (uint64_t)10 * NODE_LOAD_WINDOW_MS;
    assert_int_equal(sum(NULL, NODE_CALLS, later_ms), 0);
    assert_int_equal(sum("ann", NODE_WATCHES, later_ms), 3);
    rpc__clients_close_stream(clients, row, 3);
    assert_int_equal(sum(NULL, NODE_WATCHES, later_ms), 0);
}

static void a_crowd_hides_no_heavy_client_and_nothing_is_lost(void **state) {
    (void)state;
    const size_t crowd = 2 * NODE_CLIENT_ROWS_MAX;
    for (size_t host = 0; host < crowd; host++) {
        const struct rpc__identity watcher = who("watcher", host);
        rpc__clients_add_watches(clients, rpc__clients_open_stream(clients, &watcher, START_MS), 1);
    }
    for (size_t host = 0; host < crowd; host++) {
        call(who("heavy", 1), 10, START_MS);
        call(who("light", host), 1, START_MS);
    }
    assert_int_equal(sum("heavy", NODE_CALLS, START_MS), 10 * crowd);
    assert_int_equal(sum(NULL, NODE_CALLS, START_MS), 12 * crowd);
    assert_int_equal(sum(NULL, NODE_WATCHES, START_MS), crowd);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            calls_leave_the_window_and_watches_stay_until_their_stream_ends, make, drop),
        cmocka_unit_test_setup_teardown(a_crowd_hides_no_heavy_client_and_nothing_is_lost, make,
                                        drop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
