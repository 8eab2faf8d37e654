#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "admission/admission.h"

/* One part is 1 MiB. */
static struct admission *admission;
enum { ANN = 1, BOB, EVE };

static int make(void **state) {
    (void)state;
    admission = admission_new(ADMISSION_PARTS * MIB);
    return 0;
}

static int drop(void **state) {
    (void)state;
    admission_unref(admission);
    return 0;
}

static void classes_that_all_take_what_they_may_stay_within_the_memory(void **state) {
    (void)state;
    admission_client client = 0;
    for (size_t class = 0; class < ADMISSION_CLASSES; class ++)
        while (admission_check(admission, (enum admission_class) class, ++client, 64 * KIB) ==
               STATUS_OK)
            admission_take(admission, (enum admission_class) class, client, 64 * KIB);
    assert_in_range(admission_used_total(admission), ADMISSION_POOL_PARTS * MIB,
                    (ADMISSION_RESERVED_PARTS + ADMISSION_POOL_PARTS + 1) * MIB);
}

static void a_reserve_stays_free_while_the_pool_is_lent(void **state) {
    (void)state;
    admission_take(admission, ADMISSION_LISTS, ANN, ADMISSION_POOL_PARTS * MIB);
    admission_take(admission, ADMISSION_PAGES, BOB, 3 * MIB);
    assert_int_equal(admission_check(admission, ADMISSION_PAGES, EVE, MIB), STATUS_OK);
    assert_int_equal(admission_check(admission, ADMISSION_PAGES, EVE, 2 * MIB), STATUS_BUSY);
}

static void a_client_gets_half_of_a_class_or_one_item(void **state) {
    (void)state;
    assert_int_equal(admission_check(admission, ADMISSION_LISTS, ANN, 48 * MIB), STATUS_OK);
    admission_take(admission, ADMISSION_LISTS, ANN, 20 * MIB);
    assert_int_equal(admission_check(admission, ADMISSION_LISTS, ANN, 10 * MIB), STATUS_OVERLOAD);
    assert_int_equal(admission_check(admission, ADMISSION_LISTS, BOB, 28 * MIB), STATUS_OK);
    assert_int_equal(admission_check(admission, ADMISSION_LISTS, BOB, 29 * MIB), STATUS_BUSY);
}

static void a_list_costs_nobody_a_connection_but_connections_reduce_lists(void **state) {
    (void)state;
    admission_take(admission, ADMISSION_LISTS, ANN, 48 * MIB);
    assert_true(admission_has_room(admission, ADMISSION_CONNECTIONS, 22 * MIB));
    admission_take(admission, ADMISSION_CONNECTIONS, BOB, 22 * MIB);
    assert_int_equal(admission_limit(admission, ADMISSION_LISTS), 32 * MIB);
}

static void the_last_streams_are_for_clients_with_few(void **state) {
    (void)state;
    while (admission_check(admission, ADMISSION_STREAMS, ANN, ADMISSION_STREAM_BYTES) == STATUS_OK)
        admission_take(admission, ADMISSION_STREAMS, ANN, ADMISSION_STREAM_BYTES);
    assert_true(admission_used(admission, ADMISSION_STREAMS) >= 24 * MIB);
    assert_int_equal(admission_check(admission, ADMISSION_STREAMS, BOB, ADMISSION_STREAM_BYTES),
                     STATUS_OK);
}

static void borrowers_give_way_to_a_list_that_waits(void **state) {
    (void)state;
    admission_take(admission, ADMISSION_EVENTS, ANN, 10 * MIB);
    assert_false(admission_has_room(admission, ADMISSION_LISTS, 48 * MIB));
    admission_await_list(admission, 48 * MIB);
    admission_note_shortage(admission, ADMISSION_LISTS, 48 * MIB);
    assert_false(admission_has_room(admission, ADMISSION_EVENTS, MIB));
    assert_int_equal(admission_shortages(admission, ADMISSION_EVENTS), 1);
    assert_int_equal(admission_shortages(admission, ADMISSION_RESPONSES), 0);
    admission_await_list(admission, 0);
    assert_true(admission_has_room(admission, ADMISSION_EVENTS, MIB));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make, drop)

static void idle_connections_leave_room_for_streams(void **state) {
    (void)state;
    for (admission_client client = 1;
         admission_has_room(admission, ADMISSION_CONNECTIONS, ADMISSION_CONNECTION_BYTES); client++)
        admission_take(admission, ADMISSION_CONNECTIONS, client, ADMISSION_CONNECTION_BYTES);
    assert_true(admission_has_room(admission, ADMISSION_STREAMS, 256 * ADMISSION_STREAM_BYTES));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(classes_that_all_take_what_they_may_stay_within_the_memory),
        TEST(a_reserve_stays_free_while_the_pool_is_lent),
        TEST(a_client_gets_half_of_a_class_or_one_item),
        TEST(a_list_costs_nobody_a_connection_but_connections_reduce_lists),
        TEST(the_last_streams_are_for_clients_with_few),
        TEST(borrowers_give_way_to_a_list_that_waits),
        TEST(idle_connections_leave_room_for_streams),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
