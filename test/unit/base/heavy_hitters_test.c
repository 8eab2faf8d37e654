/* The most frequent keys of a stream. */
#include "base/heavy_hitters.h"

#include "base/mix.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct heavy_hitters hitters;

static int begin(void **state) {
    (void)state;
    memset(&hitters, 0, sizeof hitters);
    return 0;
}

static void add(const char *key, uint64_t count, uint64_t now_ms) {
    heavy_hitters_add(&hitters, bytes_of_text(key), count, 10 * count, now_ms);
}

static const struct hitter *find(const char *key) {
    for (size_t i = 0; i < hitters.count; i++)
        if (bytes_equal(bytes_of(hitters.hitters[i].key, hitters.hitters[i].key_len),
                        bytes_of_text(key)))
            return &hitters.hitters[i];
    return NULL;
}

static void counts_exactly_while_all_keys_have_room(void **state) {
    (void)state;
    add("rare", 1, 1000);
    add("often", 2, 1000);
    add("often", 3, 2000);
    heavy_hitters_sort(&hitters, 2000);
    assert_int_equal(hitters.count, 2);
    assert_memory_equal(hitters.hitters[0].key, "often", 5);
    assert_int_equal(hitters.hitters[0].count, 5);
    assert_int_equal(hitters.hitters[0].bytes, 50);
    assert_int_equal(hitters.hitters[0].last_ms, 2000);
    assert_int_equal(hitters.hitters[1].count, 1);
}

static void forgets_what_the_window_has_left(void **state) {
    (void)state;
    add("a", 5, 0);
    add("a", 7, HITTERS_WINDOW_MS / 2);
    heavy_hitters_sort(&hitters, HITTERS_WINDOW_MS - 1);
    assert_int_equal(find("a")->count, 12);
    heavy_hitters_sort(&hitters, HITTERS_WINDOW_MS);
    assert_int_equal(find("a")->count, 7);
    assert_int_equal(find("a")->bytes, 70);
    heavy_hitters_sort(&hitters, 100 * (uint64_t)HITTERS_WINDOW_MS);
    assert_int_equal(find("a")->count, 0);
    assert_int_equal(find("a")->bytes, 0);
    assert_int_equal(find("a")->total, 12);
}

/* Each other key comes once, so most of the list changes all the time. */
static void keeps_the_heavy_ones_in_a_flood_of_others(void **state) {
    (void)state;
    uint64_t random = 7;
    uint64_t heavy = 0;
    for (unsigned i = 0; i < 100000; i++) {
        char key[32];
        bool is_heavy = mix_next(&random) % 30 == 0;
        snprintf(key, sizeof key, "%s%u", is_heavy ? "heavy" : "flood-", is_heavy ? 0 : i);
        heavy += is_heavy;
        add(key, 1, i / 1000);
    }
    heavy_hitters_sort(&hitters, 100);
    assert_int_equal(hitters.count, HITTERS_MAX);
    assert_memory_equal(hitters.hitters[0].key, "heavy0", 6);
    assert_true(hitters.hitters[0].count <= heavy);
    assert_true(hitters.hitters[0].count > heavy * 9 / 10);
    for (size_t i = 1; i < HITTERS_MAX; i++)
        assert_int_equal(hitters.hitters[i].count, 1); /* as it is true */
}

static void lets_new_keys_in_after_a_flood(void **state) {
    (void)state;
    for (unsigned i = 0; i < 100000; i++) {
        char key[32];
        snprintf(key, sizeof key, "flood-%u", i);
        add(key, 1, 0);
    }
    add("new", 1, HITTERS_WINDOW_MS);
    add("later", 1, HITTERS_WINDOW_MS);
    heavy_hitters_sort(&hitters, HITTERS_WINDOW_MS);
    assert_non_null(find("new"));
    assert_int_equal(find("new")->inherited, 0);
    assert_int_equal(find("later")->count, 1);
}

static void cuts_long_keys_and_takes_empty_ones(void **state) {
    (void)state;
    char key[HITTER_KEY_BYTES_MAX + 2];
    memset(key, 'k', sizeof key);
    key[sizeof key - 1] = '\0';
    add(key, 1, 0);
    key[sizeof key - 2] = 'x'; /* beyond the bound */
    add(key, 1, 0);
    add("", 1, 0);
    heavy_hitters_sort(&hitters, 0);
    assert_int_equal(hitters.count, 2);
    assert_int_equal(hitters.hitters[0].key_len, HITTER_KEY_BYTES_MAX);
    assert_int_equal(hitters.hitters[0].count, 2);
    assert_int_equal(hitters.hitters[1].key_len, 0);
}

#define TEST(name) cmocka_unit_test_setup(name, begin)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(counts_exactly_while_all_keys_have_room),   TEST(forgets_what_the_window_has_left),
        TEST(keeps_the_heavy_ones_in_a_flood_of_others), TEST(lets_new_keys_in_after_a_flood),
        TEST(cuts_long_keys_and_takes_empty_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
