/* Which prefixes of keys are busy. */
#include "rpc/server/prefixes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct heavy_hitters hitters;
static struct node_prefix found[NODE_PREFIXES_MAX];

static int begin(void **state) {
    (void)state;
    memset(&hitters, 0, sizeof hitters);
    return 0;
}

static void ask(const char *key, uint64_t count) {
    rpc__prefixes_add(&hitters, bytes_of_text(key), count, 0);
}

/* Within one second. */
static size_t read_all(void) {
    return rpc__prefixes_read(&hitters, 0, 1000, found);
}

static void is(size_t at, const char *prefix, uint64_t per_s) {
    assert_int_equal(found[at].prefix_len, strlen(prefix));
    assert_memory_equal(found[at].prefix, prefix, strlen(prefix));
    assert_int_equal(found[at].per_1000s, per_s * 1000);
}

static void shows_the_longest_prefix_that_many_have_in_common(void **state) {
    (void)state;
    char key[64];
    for (unsigned user = 0; user < 1000; user++) {
        snprintf(key, sizeof key, "user/%u/name", user);
        ask(key, 1);
    }
    ask("user/7/name", 500);
    assert_int_equal(read_all(), 2);
    is(0, "user/", 1000);
    assert_int_equal(found[1].prefix_len, strlen("user/7/"));
}

static void counts_each_request_once(void **state) {
    (void)state;
    ask("/registry/pods/default/a", 60);
    ask("/registry/pods/system/b", 30);
    ask("/registry/nodes/c", 8);
    ask("/registry/d", 1);
    ask("alone", 1);
    assert_int_equal(read_all(), 3);
    is(0, "/registry/pods/default/", 60);
    is(1, "/registry/pods/system/", 30);
    is(2, "/registry/nodes/", 8);
    ask("alone", 99);
    assert_int_equal(read_all(), 4);
    is(0, "", 101);
}

static void knows_the_delimiters_of_many_worlds(void **state) {
    (void)state;
    ask("session:42", 10);
    ask("app.db.host", 20);
    ask("/", 5);
    assert_int_equal(read_all(), 3);
    is(0, "app.db.", 20);
    is(1, "session:", 10);
    is(2, "", 5);
}

static void takes_keys_of_any_bytes_and_length(void **state) {
    (void)state;
    uint8_t key[KEY_BYTES_MAX];
    memset(key, '/', sizeof key);
    rpc__prefixes_add(&hitters, bytes_of(key, sizeof key), 1, 0);
    memset(key, 0, sizeof key);
    rpc__prefixes_add(&hitters, bytes_of(key, sizeof key), 1, 0);
    rpc__prefixes_add(&hitters, (struct bytes){0}, 1, 0);
    assert_int_equal(read_all(), 2);
    is(0, "", 2);
    is(1, "/////", 1);
}

static void shows_nothing_when_nobody_asks(void **state) {
    (void)state;
    assert_int_equal(read_all(), 0);
    ask("a/b", 1);
    assert_int_equal(rpc__prefixes_read(&hitters, 2 * HITTERS_WINDOW_MS, 1000, found), 0);
}

#define TEST(name) cmocka_unit_test_setup(name, begin)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(shows_the_longest_prefix_that_many_have_in_common),
        TEST(counts_each_request_once),
        TEST(knows_the_delimiters_of_many_worlds),
        TEST(takes_keys_of_any_bytes_and_length),
        TEST(shows_nothing_when_nobody_asks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
