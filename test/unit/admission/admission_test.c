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

static int make(void **state) {
    (void)state;
    admission = admission_new(ADMISSION_PARTS * MIB);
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
    struct admission_reservation *response = given_unread(ADMISSION_RESPONSES, ANN, MIB);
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

static void stalled_clients_are_evicted_only_while_and_as_far_as_others_wait(void **state) {
    (void)state;
    const uint64_t stalled_ms = NOW_MS + ADMISSION_STALL_MS;
    struct admission_reservation *older = given_unread(ADMISSION_HTTP_PAGES, ANN, 6 * MIB);
    struct admission_reservation *newer = given_unread(ADMISSION_HTTP_PAGES, BOB, 6 * MIB);
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, stalled_ms));
    assert_false(admission_take_eviction(older, stalled_ms));
    waits(ADMISSION_HTTP_PAGES, EVE, 4 * MIB);
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, stalled_ms - 200));
    assert_false(admission_take_eviction(older, stalled_ms));
    assert_null(admission_next(admission, ADMISSION_HTTP_PAGES, stalled_ms));
    assert_true(admission_take_eviction(older, stalled_ms));
    assert_false(admission_take_eviction(newer, stalled_ms));
}

static void a_response_may_wait_behind_others_that_its_client_receives(void **state) {
    (void)state;
    const uint64_t later_ms = NOW_MS + 2 * ADMISSION_STALL_MS;
    struct admission_reservation *ahead = given_unread(ADMISSION_PAGES, ANN, 7 * MIB);
    struct admission_reservation *behind = given_unread(ADMISSION_PAGES, ANN, 7 * MIB);
    given(ADMISSION_PAGES, BOB, 15 * MIB);
    waits(ADMISSION_PAGES, EVE, 8 * MIB);
    admission_note_progress(ahead, later_ms);
    assert_null(admission_next(admission, ADMISSION_PAGES, later_ms));
    assert_false(admission_take_eviction(behind, later_ms));
    admission_note_progress(ahead, later_ms + 14000);
    assert_null(admission_next(admission, ADMISSION_PAGES, later_ms + 14000));
    assert_true(admission_take_eviction(behind, later_ms + 14000));
    assert_false(admission_take_eviction(ahead, later_ms + 14000));
}

static void a_page_may_wait_behind_a_list_that_its_client_receives(void **state) {
    (void)state;
    const uint64_t later_ms = NOW_MS + 3 * ADMISSION_STALL_MS;
    struct admission_reservation *page = given_unread(ADMISSION_PAGES, ANN, MIB);
    admission_note_progress(given_unread(ADMISSION_LISTS, ANN, 20 * MIB), later_ms);
    given(ADMISSION_PAGES, BOB, 25 * MIB);
    waits(ADMISSION_PAGES, EVE, 8 * MIB);
    assert_null(admission_next(admission, ADMISSION_PAGES, later_ms));
    assert_false(admission_take_eviction(page, later_ms));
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

static void a_response_that_a_stream_has_queued_counts_once_against_writes(void **state) {
    (void)state;
    given(ADMISSION_LISTS, ANN, 40 * MIB);
    given(ADMISSION_RESPONSES, ANN, 40 * MIB);
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
    given(ADMISSION_RESPONSES, 0, 40 * MIB); /* the copies on links are counted nowhere else */
    assert_false(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
}

static void a_write_displaces_only_a_client_that_holds_more(void **state) {
    (void)state;
    struct admission_reservation *list = given_unread(ADMISSION_LISTS, ANN, 30 * MIB);
    assert_false(admission_reserve_by_force(given(ADMISSION_LISTS, BOB, 0), 31 * MIB, NOW_MS));
    assert_false(admission_take_eviction(list, NOW_MS));
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, BOB, 0), 29 * MIB, NOW_MS));
    assert_true(admission_take_eviction(list, NOW_MS));
}

static void a_backlog_of_responses_to_writes_stops_growing_while_memory_is_low(void **state) {
    (void)state;
    struct admission_reservation *list = given_unread(ADMISSION_LISTS, EVE, 30 * MIB);
    given(ADMISSION_LISTS, ANN, 2 * MIB);
    admission_note_resident(admission, 84 * MIB);
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
    admission_note_resident(admission, 85 * MIB);
    assert_false(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, BOB, 0), 4 * MIB, NOW_MS));
    assert_false(admission_take_eviction(list, NOW_MS));
    admission_release(list); /* something else uses the memory */
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
}

static void a_backlog_of_responses_to_writes_is_smaller_beside_many_leases(void **state) {
    (void)state;
    given(ADMISSION_LISTS, ANN, 6 * MIB);
    admission_note_resident(admission, 85 * MIB);
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
    given(ADMISSION_LEASES, BOB, 32 * MIB);
    assert_false(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, EVE, 0), MIB, NOW_MS));
    admission_note_resident(admission, 84 * MIB);
    assert_true(admission_reserve_by_force(given(ADMISSION_LISTS, ANN, 0), MIB, NOW_MS));
}

static void a_client_is_receiving_only_while_it_takes_a_backlog(void **state) {
    (void)state;
    struct admission_reservation *page = given_unread(ADMISSION_PAGES, ANN, 12 * MIB);
    given_unread(ADMISSION_LISTS, ANN, 40 * MIB);
    assert_false(admission_is_receiving_pages(admission, ANN, 0, NOW_MS));
    admission_shrink_by(page, 2 * MIB);
    admission_note_progress(page, NOW_MS);
    assert_true(admission_is_receiving_pages(admission, ANN, 0, NOW_MS));
    assert_false(admission_is_receiving_pages(admission, BOB, 0, NOW_MS));
    assert_false(admission_is_receiving_pages(admission, ANN, 0, NOW_MS + 100));
    admission_shrink_by(page, 4 * MIB);
    assert_false(admission_is_receiving_pages(admission, ANN, 0, NOW_MS));
    assert_true(admission_is_receiving_pages(admission, ANN, 1, NOW_MS));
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
        TEST(stalled_clients_are_evicted_only_while_and_as_far_as_others_wait),
        TEST(a_response_may_wait_behind_others_that_its_client_receives),
        TEST(a_page_may_wait_behind_a_list_that_its_client_receives),
        TEST(a_client_that_has_its_share_evicts_only_itself),
        TEST(a_response_that_a_stream_has_queued_counts_once_against_writes),
        TEST(a_write_displaces_only_a_client_that_holds_more),
        TEST(a_backlog_of_responses_to_writes_stops_growing_while_memory_is_low),
        TEST(a_backlog_of_responses_to_writes_is_smaller_beside_many_leases),
        TEST(a_client_is_receiving_only_while_it_takes_a_backlog),
        TEST(inherited_leases_leave_room_for_their_clients),
        TEST(idle_connections_leave_room_for_streams),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
