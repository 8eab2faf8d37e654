/* Where operators want the leader, as text and back. */
#include "node/placement_wish.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void every_wish_survives_the_round_trip(void **state) {
    (void)state;
    static const char *const texts[] = {"auto", "off", "pin lhr", "pin lhr,fra-1,n_3.a"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct placement_wish wish;
        char text[PLACEMENT_WISH_BYTES_MAX];
        assert_true(placement_wish_read(bytes_of_text(texts[i]), &wish));
        size_t len = placement_wish_write(&wish, text);
        assert_true(bytes_equal(bytes_of(text, len), bytes_of_text(texts[i])));
    }
}

static void what_is_no_wish_is_not_read(void **state) {
    (void)state;
    static const char *const texts[] = {"",         "auto ",    "on",       "pin",      "pin ",
                                        "pin ,lhr", "pin lhr,", "pin a,,b", "pin a, b", "pin \x01"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct placement_wish wish = {.mode = PLACEMENT_OFF};
        assert_false(placement_wish_read(bytes_of_text(texts[i]), &wish));
        assert_int_equal(wish.mode, PLACEMENT_OFF);
    }
}

static void a_list_of_places_has_a_maximum(void **state) {
    (void)state;
    char places[PLACES_BYTES_MAX + 1];
    memset(places, 'a', sizeof places);
    assert_true(placement_places_are_valid(bytes_of(places, PLACES_BYTES_MAX - 1)));
    assert_false(placement_places_are_valid(bytes_of(places, PLACES_BYTES_MAX)));
    struct placement_wish wish = {.mode = PLACEMENT_PINNED};
    char text[PLACEMENT_WISH_BYTES_MAX];
    memcpy(wish.places, places, PLACES_BYTES_MAX - 1);
    assert_int_equal(placement_wish_write(&wish, text), PLACES_BYTES_MAX - 1 + strlen("pin "));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_wish_survives_the_round_trip),
        cmocka_unit_test(what_is_no_wish_is_not_read),
        cmocka_unit_test(a_list_of_places_has_a_maximum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
