#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "admission/admission.h"

/* One part is 1 MiB. */
static struct admission *admission;
enum { ANN = 1, BOB, EVE };

static struct admission_reservation items[4096];
static size_t item_count;
#define NOW_MS 100000

static uint64_t socket_progress_at_ms[2];

/* Only ANN's socket moves. */
static uint64_t meter(admission_client client, enum admission_direction direction,
                      uint64_t now_ms) {
    (void)now_ms;
    return client == ANN ? socket_progress_at_ms[direction] : 0;
}

static int make(void **state) {
    (void)state;
    admission = admission_new(ADMISSION_PARTS * MIB, meter);
    socket_progress_at_ms[0] = socket_progress_at_ms[1] = 0;
    item_count = 0;
    return 0;
}

static int drop(void **state) {
    (void)state;
    for (size_t i = 0; i < item_count; i++)
        admission_release(&items[i]);
    assert_int_equal(admission_used_total(admission), 0);
    admission_unref(admission);
    return 0;
}

static struct admission_reservation *given(enum admission_class class, admission_client client,
                                           size_t bytes) {
    assert_true(item_count < sizeof items / sizeof items[0]);
    struct admission_reservation *item = &items[item_count++];
    admission_reservation_init(item, admission, class, client);
    admission_resize(item, bytes);
    return item;
}

static bool takes(enum admission_class class, admission_client client, size_t bytes) {
    return admission_reserve(given(class, client, 0), bytes, NOW_MS);
}

static bool may_take(enum admission_class class, admission_client client, size_t bytes) {
    bool is_taken = takes(class, client, bytes);
    admission_release(&items[item_count - 1]);
    return is_taken;
}

static struct admission_reservation *waits(enum admission_class class, admission_client client,
                                           size_t bytes) {
    struct admission_reservation *item = given(class, client, 0);
    admission_wait(item, bytes, NOW_MS);
    return item;
}

static struct admission_reservation *given_unread(enum admission_class class,
                                                  admission_client client, size_t bytes) {
    struct admission_reservation *item = given(class, client, bytes);
    admission_await_client(item, NOW_MS);
    return item;
}

static void classes_that_all_take_what_they_may_stay_within_the_memory(void **state) {
    (void)state;
    admission_client client = 0;
    for (enum admission_class class = 0; class < (enum admission_class)ADMISSION_CLASSES; class ++)
        while (admission_has_room(admission, class, 64 * KIB))
            assert_true(takes(class, ++client, 64 * KIB));
    assert_in_range(admission_used_total(admission), ADMISSION_POOL_PARTS * MIB,
                    (ADMISSION_RESERVED_PARTS + ADMISSION_POOL_PARTS + 8 + 1) * MIB);
}

static void a_reserve_stays_free_while_the_pool_is_lent(void **state) {
    (void)state;
    given(ADMISSION_LISTS, ANN, ADMISSION_POOL_PARTS * MIB);
    given(ADMISSION_PAGES, BOB, 3 * MIB);
    assert_true(may_take(ADMISSION_PAGES, EVE, MIB));
    assert_false(may_take(ADMISSION_PAGES, EVE, 2 * MIB));
}

static void a_client_gets_half_of_a_class_or_one_item(void **state) {
    (void)state;
    assert_true(may_take(ADMISSION_LISTS, ANN, 48 * MIB));
    given(ADMISSION_LISTS, ANN, 20 * MIB);
    assert_false(may_take(ADMISSION_LISTS, ANN, 10 * MIB));
    assert_true(may_take(ADMISSION_LISTS, BOB, 28 * MIB));
    assert_false(may_take(ADMISSION_LISTS, BOB, 29 * MIB));
}

static void a_list_costs_nobody_a_connection_but_connections_reduce_lists(void **state) {
    (void)state;
    given(ADMISSION_LISTS, ANN, 48 * MIB);
    assert_true(admission_has_room(admission, ADMISSION_CONNECTIONS, 22 * MIB));
    given(ADMISSION_CONNECTIONS, BOB, 22 * MIB);
    assert_int_equal(admission_limit(admission, ADMISSION_LISTS), 32 * MIB);
}

static void the_last_streams_are_for_clients_with_few(void **state) {
    (void)state;
    while (takes(ADMISSION_STREAMS, ANN, ADMISSION_STREAM_BYTES))
        ;
    assert_true(admission_used(admission, ADMISSION_STREAMS) >= 24 * MIB);
    assert_false(may_take(ADMISSION_STREAMS, EVE, MIB));
    assert_true(may_take(ADMISSION_STREAMS, BOB, ADMISSION_STREAM_BYTES));
}

static void borrowers_give_way_to_a_list_that_waits(void **state) {
    (void)state;
    struct admission_reservation *events = given_unread(ADMISSION_EVENTS, ANN, 10 * MIB);
    struct admission_reservation *response = given_unread(ADMISSION_RESPONSES, EVE, MIB);
    struct admission_reservation *list = waits(ADMISSION_LISTS, BOB, 48 * MIB);
    assert_null(admission_next(admission, ADMISSION_LISTS, NOW_MS + ADMISSION_STALL_MS));
    assert_false(admission_has_room(admission, ADMISSION_EVENTS, MIB));
    assert_true(admission_take_eviction(events, NOW_MS + ADMISSION_STALL_MS));
    assert_false(admission_take_eviction(response, NOW_MS + ADMISSION_STALL_MS));
    admission_release(list);
    assert_true(admission_has_room(admission, ADMISSION_EVENTS, MIB));
}

static void a_small_item_does_not_overtake_one_that_waits(void **state) {
    (void)state;
    struct admission_reservation *first = given(ADMISSION_HTTP_PAGES, 10, 3 * MIB);
    struct admission_reservation *second = given(ADMISSION_HTTP_PAGES, 11, 8 * MIB);
    struct admission_reservation *large = waits(ADMISSION_HTTP_PAGES, ANN, 4 * MIB);
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, NOW_MS));
    assert_false(may_take(ADMISSION_HTTP_PAGES, BOB, MIB));
    assert_true(may_take(ADMISSION_HTTP_LISTS, BOB, 13 * MIB));
    struct admission_reservation *small = waits(ADMISSION_HTTP_PAGES, BOB, MIB);
    admission_release(first);
    assert_ptr_equal(admission_next(admission, ADMISSION_HTTP_PAGES, NOW_MS), large);
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, NOW_MS));
    admission_release(second);
    assert_ptr_equal(admission_next(admission, ADMISSION_HTTP_PAGES, NOW_MS), small);
}

static void stalled_clients_are_evicted_only_while_others_wait(void **state) {
    (void)state;
    const uint64_t stalled_ms = NOW_MS + ADMISSION_STALL_MS;
    struct admission_reservation *older = given_unread(ADMISSION_HTTP_PAGES, ANN, 6 * MIB);
    struct admission_reservation *newer = given_unread(ADMISSION_HTTP_PAGES, BOB, 6 * MIB);
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, stalled_ms));
    assert_false(admission_take_eviction(older, stalled_ms));
    waits(ADMISSION_HTTP_PAGES, EVE, 4 * MIB);
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, stalled_ms - 200));
    assert_false(admission_take_eviction(older, stalled_ms - 200));
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, stalled_ms));
    assert_true(admission_take_eviction(older, stalled_ms));
    assert_false(admission_take_eviction(newer, stalled_ms + 1000)); /* the shortage is over */
}

static bool is_evicted_at(struct admission_reservation *item, uint64_t now_ms) {
    admission_relieve(admission, item->class, MIB, now_ms);
    return admission_take_eviction(item, now_ms);
}

static void only_traffic_in_the_right_direction_is_progress(void **state) {
    (void)state;
    const uint64_t later_ms = NOW_MS + 60000;
    struct admission_reservation *list = given_unread(ADMISSION_LISTS, ANN, 20 * MIB);
    struct admission_reservation *upload = given_unread(ADMISSION_HTTP_UPLOADS, ANN, MIB);
    socket_progress_at_ms[ADMISSION_TO_CLIENT] = later_ms;
    assert_true(is_evicted_at(upload, later_ms));
    assert_false(is_evicted_at(list, later_ms + ADMISSION_STALL_MS - 1));
    assert_true(is_evicted_at(list, later_ms + ADMISSION_STALL_MS));
}

static void other_traffic_covers_for_a_response_only_down_to_the_minimal_rate(void **state) {
    (void)state;
    const uint64_t due_at_ms = NOW_MS + ADMISSION_STALL_MS + MIB / ADMISSION_BYTES_PER_MS_MIN;
    struct admission_reservation *page = given_unread(ADMISSION_PAGES, ANN, MIB);
    socket_progress_at_ms[ADMISSION_TO_CLIENT] = due_at_ms - 1;
    assert_false(is_evicted_at(page, due_at_ms - 1));
    assert_true(is_evicted_at(page, due_at_ms));
}

static void a_socket_without_counters_gets_a_second_for_each_megabyte(void **state) {
    (void)state;
    struct admission_reservation *list = given_unread(ADMISSION_LISTS, ANN, 20 * MIB);
    socket_progress_at_ms[ADMISSION_TO_CLIENT] = NODE_UNKNOWN;
    assert_false(is_evicted_at(list, NOW_MS + 23000));
    assert_true(is_evicted_at(list, NOW_MS + 24000));
}

static void a_page_may_wait_behind_a_list_that_its_client_receives(void **state) {
    (void)state;
    const uint64_t later_ms = NOW_MS + 2 * MIB / ADMISSION_BYTES_PER_MS_MIN;
    struct admission_reservation *page = given_unread(ADMISSION_PAGES, ANN, MIB);
    struct admission_reservation *list = given_unread(ADMISSION_LISTS, ANN, 20 * MIB);
    socket_progress_at_ms[ADMISSION_TO_CLIENT] = later_ms;
    given(ADMISSION_PAGES, BOB, 25 * MIB);
    waits(ADMISSION_PAGES, EVE, 8 * MIB);
    assert_null(admission_next(admission, ADMISSION_PAGES, later_ms));
    assert_false(admission_take_eviction(page, later_ms));
    admission_release(list);
    assert_false(admission_take_eviction(page, later_ms));
}

static void requests_before_the_gate_do_not_block_the_first_list(void **state) {
    (void)state;
    given(ADMISSION_SLOW_REQUESTS, ANN, 17 * MIB);
    assert_true(takes(ADMISSION_LISTS, BOB, 40 * MIB));
    assert_false(may_take(ADMISSION_LISTS, EVE, MIB));
}

static void a_client_that_has_its_share_evicts_only_itself(void **state) {
    (void)state;
    const uint64_t stalled_ms = NOW_MS + ADMISSION_STALL_MS;
    struct admission_reservation *other = given_unread(ADMISSION_PAGES, BOB, MIB);
    struct admission_reservation *own = given_unread(ADMISSION_PAGES, ANN, 14 * MIB);
    struct admission_reservation *next = given(ADMISSION_PAGES, ANN, 0);
    assert_false(admission_reserve(next, 2 * MIB, stalled_ms));
    admission_wait(next, 2 * MIB, stalled_ms);
    assert_null(admission_next(admission, ADMISSION_PAGES, stalled_ms));
    assert_false(admission_take_eviction(other, stalled_ms));
    assert_true(admission_take_eviction(own, stalled_ms));
}

static void a_list_waits_for_a_backlog_of_writes_only_if_both_do_not_fit(void **state) {
    (void)state;
    admission_note_resident(admission, 40 * MIB);
    struct admission_reservation *write = waits(ADMISSION_WRITE_PAGES, BOB, MIB);
    assert_true(may_take(ADMISSION_LISTS, ANN, 30 * MIB));
    assert_false(may_take(ADMISSION_LISTS, ANN, 40 * MIB));
    assert_ptr_equal(admission_next(admission, ADMISSION_WRITE_PAGES, NOW_MS), write);
    assert_true(may_take(ADMISSION_LISTS, ANN, 40 * MIB));
}

static void writes_that_always_wait_do_not_starve_a_list(void **state) {
    (void)state;
    const uint64_t fits_ms = NOW_MS + 5000;
    admission_note_resident(admission, 40 * MIB);
    waits(ADMISSION_WRITE_PAGES, BOB, MIB);
    struct admission_reservation *earlier = given(ADMISSION_LISTS, BOB, 40 * MIB);
    struct admission_reservation *list = waits(ADMISSION_LISTS, ANN, 40 * MIB);
    assert_null(admission_next(admission, ADMISSION_LISTS, NOW_MS));
    admission_release(earlier);
    assert_null(admission_next(admission, ADMISSION_LISTS, fits_ms));
    assert_null(admission_next(admission, ADMISSION_LISTS, fits_ms + 1999));
    assert_ptr_equal(admission_next(admission, ADMISSION_LISTS, fits_ms + 2000), list);
    assert_true(admission_reserve(list, 41 * MIB, fits_ms + 2000));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make, drop)

static void idle_connections_leave_room_for_streams(void **state) {
    (void)state;
    for (admission_client client = 1;
         admission_has_room(admission, ADMISSION_CONNECTIONS, ADMISSION_CONNECTION_BYTES); client++)
        given(ADMISSION_CONNECTIONS, client, ADMISSION_CONNECTION_BYTES);
    assert_true(admission_has_room(admission, ADMISSION_STREAMS, 256 * ADMISSION_STREAM_BYTES));
}

static void inherited_leases_leave_room_for_their_clients(void **state) {
    (void)state;
    given(ADMISSION_LEASES, 0, 60 * MIB);
    assert_false(admission_has_room(admission, ADMISSION_LEASES, ADMISSION_LEASE_BYTES));
    assert_true(takes(ADMISSION_CONNECTIONS, ANN, 6 * MIB));
    assert_true(takes(ADMISSION_STREAMS, ANN, 2 * MIB));
    assert_true(takes(ADMISSION_WATCHERS, ANN, MIB));
    assert_true(takes(ADMISSION_HTTP_CALLS, BOB, ADMISSION_HTTP_CALL_BYTES));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(classes_that_all_take_what_they_may_stay_within_the_memory),
        TEST(a_reserve_stays_free_while_the_pool_is_lent),
        TEST(a_client_gets_half_of_a_class_or_one_item),
        TEST(a_list_costs_nobody_a_connection_but_connections_reduce_lists),
        TEST(the_last_streams_are_for_clients_with_few),
        TEST(borrowers_give_way_to_a_list_that_waits),
        TEST(a_small_item_does_not_overtake_one_that_waits),
        TEST(stalled_clients_are_evicted_only_while_others_wait),
        TEST(only_traffic_in_the_right_direction_is_progress),
        TEST(other_traffic_covers_for_a_response_only_down_to_the_minimal_rate),
        TEST(a_socket_without_counters_gets_a_second_for_each_megabyte),
        TEST(requests_before_the_gate_do_not_block_the_first_list),
        TEST(a_list_waits_for_a_backlog_of_writes_only_if_both_do_not_fit),
        TEST(writes_that_always_wait_do_not_starve_a_list),
        TEST(a_page_may_wait_behind_a_list_that_its_client_receives),
        TEST(a_client_that_has_its_share_evicts_only_itself),
        TEST(inherited_leases_leave_room_for_their_clients),
        TEST(idle_connections_leave_room_for_streams),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
