#include "members/roster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { FIRST = 1, PLACEHOLDER = 2, NODE = 3 };

static struct roster roster, decoded;
static uint8_t memory[ROSTER_BYTES_MAX];

static void align_with(raft_id second, raft_id third) {
    struct raft_configuration configuration = {.count = 1U + (second != 0) + (third != 0),
                                               .members = {{.id = FIRST},
                                                           {.id = second},
                                                           {.id = third}}};
    roster_align(&roster, &configuration);
}

static int given_a_bound_node(void **state) {
    (void)state;
    roster.count = 0;
    align_with(PLACEHOLDER, NODE);
    snprintf(roster_find(&roster, PLACEHOLDER)->peer_urls, URLS_BYTES_MAX, "http://b:2380");
    roster_bind(&roster, PLACEHOLDER, NODE);
    return 0;
}

static void the_id_outlasts_the_placeholder(void **state) {
    (void)state;
    align_with(NODE, 0);
    assert_int_equal(roster.count, 2);
    assert_true(roster_decode(roster_encode(&roster, memory), &decoded));
    assert_int_equal(roster_find(&decoded, NODE)->id, PLACEHOLDER);
    assert_string_equal(roster_find(&decoded, NODE)->peer_urls, "http://b:2380");
}

static void the_invitation_outlasts_a_node_that_was_never_added(void **state) {
    (void)state;
    align_with(PLACEHOLDER, 0);
    assert_null(roster_find(&roster, NODE));
    assert_string_equal(roster_find(&roster, PLACEHOLDER)->peer_urls, "http://b:2380");
}

static void a_removed_member_leaves_nothing_to_store(void **state) {
    (void)state;
    align_with(0, 0);
    assert_int_equal(roster_encode(&roster, memory).len, 0);
}

static void refuses_a_truncated_value_and_a_later_version(void **state) {
    (void)state;
    struct bytes value = roster_encode(&roster, memory);
    for (size_t len = 2; len < value.len; len++)
        assert_false(roster_decode(bytes_of(memory, len), &decoded));
    memory[0]++;
    assert_false(roster_decode(value, &decoded));
    assert_int_equal(decoded.count, 0);
}

static void the_largest_roster_fits(void **state) {
    (void)state;
    roster.count = 0;
    for (raft_id id = 1; id <= MEMBERS_MAX; id++) {
        struct roster_entry *entry = roster_add(&roster, id);
        memset(entry->peer_urls, 'p', URLS_BYTES_MAX - 1);
        memset(entry->client_urls, 'c', URLS_BYTES_MAX - 1);
    }
    assert_true(roster_decode(roster_encode(&roster, memory), &decoded));
    assert_memory_equal(&decoded, &roster, sizeof roster);
}

#define TEST(name) cmocka_unit_test_setup(name, given_a_bound_node)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_id_outlasts_the_placeholder),
        TEST(the_invitation_outlasts_a_node_that_was_never_added),
        TEST(a_removed_member_leaves_nothing_to_store),
        TEST(refuses_a_truncated_value_and_a_later_version),
        TEST(the_largest_roster_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
