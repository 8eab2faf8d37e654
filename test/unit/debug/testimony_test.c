/* What members send each other for /debug/cluster. */
#include "debug/testimony.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct testimony sent, received;
static uint8_t bytes[TESTIMONY_BYTES_MAX];

/* A count and one contact, with which the testimony ends. */
constexpr size_t CONTACTS_BYTES = 1 + 2 * 8;

static int fill(void **state) {
    (void)state;
    sent = (struct testimony){
        .load = {.call_count = 1,
                 .calls = {{"KV/Put", 49000, 7}},
                 .write_count = 1,
                 .writes = {{"secret/", 7, 49000}},
                 .client_count = 1,
                 .clients = {{"10.0.0.1", .user = "ann", .current_per_1000s = 49000}}}};
    sent.contacts = (struct incidents_contacts){1, {{7, 90000}}};
    testimony_add_change(&sent, (struct incidents_change){70000, INCIDENTS_SERVING});
    testimony_add_fact(&sent,
                       &(struct incidents_fact){"PhalanxSlowDisk", .text = "slow", .from_ms = 80000,
                                                .until_ms = INCIDENTS_ONGOING});
    return 0;
}

static size_t encode(void) {
    struct wire_writer w = wire_writer_of(bytes, sizeof bytes);
    testimony_put(&w, &sent);
    assert_false(w.has_failed);
    return w.len;
}

static bool decode(size_t len, int64_t ahead_ms) {
    struct wire_reader r = wire_reader_of(bytes_of(bytes, len));
    memset(&received, 0, sizeof received);
    testimony_get(&r, ahead_ms, &received);
    return !r.has_failed;
}

static void arrives_in_the_time_of_the_receiver(void **state) {
    (void)state;
    assert_true(decode(encode(), 60000));
    assert_int_equal(received.changes[0].at_ms, 10000);
    assert_int_equal(received.facts[0].from_ms, 20000);
    assert_int_equal(received.facts[0].until_ms, INCIDENTS_ONGOING);
    assert_int_equal(received.contacts.list[0].at_ms, 30000);
    assert_string_equal(received.load.calls[0].method, "KV/Put");
    assert_int_equal(received.load.writes[0].prefix_len, 7);
    assert_int_equal(received.load.clients[0].current_per_1000s, 49000);
    assert_string_equal(received.load.clients[0].user, "ann");
}

static void hidden_prefixes_do_not_leave_the_node(void **state) {
    (void)state;
    sent.load.hides_prefixes = true;
    assert_null(memmem(bytes, encode(), "secret/", 7));
}

static void a_truncated_one_is_refused(void **state) {
    (void)state;
    size_t whole_len = encode();
    for (size_t len = 0; len < whole_len; len++)
        assert_int_equal(decode(len, 0), len == whole_len - CONTACTS_BYTES);
}

static void that_of_the_previous_release_has_no_contacts(void **state) {
    (void)state;
    assert_true(decode(encode() - CONTACTS_BYTES, 0));
    assert_int_equal(received.contacts.count, 0);
    assert_string_equal(received.load.clients[0].user, "ann");
}

static void keeps_the_newest_of_too_many_and_says_so(void **state) {
    (void)state;
    for (uint64_t i = 1; i < TESTIMONY_CHANGES_MAX; i++)
        testimony_add_change(&sent, (struct incidents_change){70000 + i, INCIDENTS_DOWN});
    assert_false(sent.is_cut);
    testimony_add_change(&sent, (struct incidents_change){99999, INCIDENTS_SERVING});
    assert_true(decode(encode(), 0) && received.is_cut);
    assert_int_equal(received.changes[received.change_count - 1].at_ms, 99999);
}

static void changes_stay_in_order_when_the_clock_is_set_back(void **state) {
    (void)state;
    testimony_add_change(&sent, (struct incidents_change){90000, INCIDENTS_DOWN});
    testimony_add_change(&sent, (struct incidents_change){80000, INCIDENTS_LEADERLESS});
    assert_int_equal(sent.change_count, 2);
    assert_int_equal(sent.changes[1].state, INCIDENTS_LEADERLESS);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(arrives_in_the_time_of_the_receiver, fill),
        cmocka_unit_test_setup(hidden_prefixes_do_not_leave_the_node, fill),
        cmocka_unit_test_setup(a_truncated_one_is_refused, fill),
        cmocka_unit_test_setup(that_of_the_previous_release_has_no_contacts, fill),
        cmocka_unit_test_setup(keeps_the_newest_of_too_many_and_says_so, fill),
        cmocka_unit_test_setup(changes_stay_in_order_when_the_clock_is_set_back, fill),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
