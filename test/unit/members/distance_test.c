/* Which members are far from each other, whatever a busy machine adds to round trips. */
#include "members/distance.h"
#include "support/cities.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MINUTE_MS 60000
#define HOUR_MS (60 * MINUTE_MS)

static struct node_member members[CITIES];
static struct distances distances;
static uint64_t now_ms;

static int set_up(void **state) {
    (void)state;
    cities_fill(members);
    distances = (struct distances){0};
    now_ms = 5000;
    return 0;
}

static void look(void) {
    distances_look(&distances, members, CITIES, now_ms);
}

static void look_for(uint64_t ms) {
    for (uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += 1000)
        look();
    look();
}

static bool are_far(enum city one, enum city other) {
    return distances_are_far(&distances, city_id(one), city_id(other), now_ms);
}

static void cities_are_far_from_each_other(void **state) {
    (void)state;
    look_for(MINUTE_MS - 1000);
    assert_false(are_far(LHR, FRA));
    look_for(1000);
    for (enum city one = 0; one < CITIES; one++)
        for (enum city other = 0; other < CITIES; other++)
            assert_int_equal(are_far(one, other), one != other);
}

static void in_one_data_centre_nobody_is(void **state) {
    (void)state;
    cities_set_trips(members, 1);
    look_for(2 * HOUR_MS);
    for (enum city other = 1; other < CITIES; other++)
        assert_false(are_far(0, other));
}

/* For half an hour at a time, no round trip takes less than 17 ms. */
static void a_busy_machine_moves_nobody_away(void **state) {
    (void)state;
    cities_set_trips(members, 100);
    look_for(MINUTE_MS / 2); /* since the start */
    for (int i = 0; i < 10; i++) {
        cities_set_trips(members, 1);
        look();
        cities_set_trips(members, 100);
        for (int minute = 0; minute < 30; minute++) {
            look_for(MINUTE_MS);
            assert_false(are_far(LHR, FRA));
        }
    }
}

static void a_member_may_move_to_another_region(void **state) {
    (void)state;
    cities_set_trips(members, 1);
    look();
    cities_set_trips(members, 100);
    look_for(HOUR_MS);
    assert_true(are_far(LHR, FRA));
}

static void who_is_not_connected_is_nowhere(void **state) {
    (void)state;
    members[FRA].is_connected = false;
    look_for(HOUR_MS);
    assert_false(are_far(LHR, FRA));
    members[FRA].is_connected = true;
    look();
    assert_false(are_far(LHR, FRA));
    look_for(MINUTE_MS);
    assert_true(are_far(LHR, FRA));
}

static void members_come_and_go(void **state) {
    (void)state;
    distances_look(&distances, members, FRA, now_ms);
    now_ms += MINUTE_MS / 2;
    look();
    now_ms += MINUTE_MS / 2;
    assert_true(are_far(LHR, SIN));
    assert_false(are_far(LHR, FRA));
    distances_look(&distances, members, FRA, now_ms);
    assert_false(are_far(LHR, FRA));
    assert_true(are_far(LHR, SIN));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(cities_are_far_from_each_other, set_up),
        cmocka_unit_test_setup(in_one_data_centre_nobody_is, set_up),
        cmocka_unit_test_setup(a_busy_machine_moves_nobody_away, set_up),
        cmocka_unit_test_setup(a_member_may_move_to_another_region, set_up),
        cmocka_unit_test_setup(who_is_not_connected_is_nowhere, set_up),
        cmocka_unit_test_setup(members_come_and_go, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
