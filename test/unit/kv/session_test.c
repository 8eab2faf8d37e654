/* Sessions: a request with a request id takes effect once. Time is what the log says. */
#include "kv/machine.h"
#include "support/applier.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define ANNA 1
#define BERT 2

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)

static void assert_applied(struct kv_response response, int64_t revision) {
    assert_int_equal(response.status, STATUS_OK);
    assert_int_equal(response.revision, revision);
}

/* An earlier try may have been applied: no refusal by a session says that it was not. */
static void assert_aborted(struct kv_response response, const char *detail) {
    assert_int_equal(response.status, STATUS_ABORTED);
    assert_false(response.is_not_applied);
    assert_string_equal(response.detail, detail);
}

#define READ_FIRST ": read the key before you repeat the write with a new client_id"
#define BELOW_WINDOW "request_id: the sequence is below the last 256" READ_FIRST
#define UNKNOWN_CLIENT \
    "request_id: unknown client with a sequence above 256: its session expired or was lost in a " \
    "restore: continue with a new client_id and sequence 1"

/* ---- Once ---------------------------------------------------------------------------------- */

static void a_retried_put_takes_effect_once(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 1, "k", "first"), 2);
    assert_applied(applier_put(r, "k", "of another"), 3);
    assert_applied(applier_put_as(r, ANNA, 1, "k", "first"), 2);
    assert_string_equal(applier_value(r, "k"), "of another");
    assert_int_equal(applier_meta(r)->revision, 3);
}

static struct kv_response delete_as(struct applier *r, uint64_t client_id, uint64_t sequence,
                                    const char *key) {
    struct kv_request request = {.operation = KV_DELETE,
                                 .key = bytes_of_text(key),
                                 .has_request_id = true,
                                 .client_id = client_id,
                                 .sequence = sequence};
    return applier_write(r, &request);
}

static void a_retried_delete_still_says_that_the_key_was_there(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "v");
    assert_true(delete_as(r, ANNA, 1, "k").is_found);
    applier_put(r, "k", "risen");
    struct kv_response again = delete_as(r, ANNA, 1, "k");
    assert_applied(again, 3);
    assert_true(again.is_found);
    assert_string_equal(applier_value(r, "k"), "risen");
    assert_false(delete_as(r, ANNA, 2, "none").is_found);
    assert_false(delete_as(r, ANNA, 2, "none").is_found);
}

static struct kv_response put_new_as(struct applier *r, uint64_t client_id, uint64_t sequence,
                                     const char *key) {
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text(key),
                                 .has_prev_revision = true,
                                 .has_request_id = true,
                                 .client_id = client_id,
                                 .sequence = sequence};
    return applier_write(r, &request);
}

static void a_failed_precondition_is_an_answer_like_any_other(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "v");
    struct kv_response first = put_new_as(r, ANNA, 1, "k");
    applier_delete(r, "k");
    struct kv_response again = put_new_as(r, ANNA, 1, "k"); /* it would match now */
    assert_int_equal(first.status, STATUS_PRECONDITION);
    assert_int_equal(again.status, STATUS_PRECONDITION);
    assert_true(first.is_not_applied && again.is_not_applied);
    assert_ptr_equal(again.detail, first.detail);
    assert_int_equal(again.revision, first.revision);
    assert_string_equal(applier_value(r, "k"), "");
}

static void clients_do_not_know_of_each_other(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 1, "k", "a"), 2);
    assert_applied(applier_put_as(r, BERT, 1, "k", "b"), 3);
    assert_applied(applier_put_as(r, ANNA, 1, "k", "a"), 2);
    assert_int_equal(applier_meta(r)->session_count, 2);
}

static void sessions_survive_flush_and_restart(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 1, "k", "a"), 2);
    applier_flush(r);
    assert_applied(applier_put_as(r, ANNA, 1, "k", "a"), 2);
    applier_restart(r);
    assert_applied(applier_put_as(r, ANNA, 1, "k", "a"), 2);
    assert_applied(applier_put_as(r, ANNA, 2, "k", "a"), 3);
}

/* ---- The window ---------------------------------------------------------------------------- */

static void sequences_may_arrive_out_of_order(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 7, "k", "seven"), 2);
    assert_applied(applier_put_as(r, ANNA, 5, "k", "five"), 3);
    assert_applied(applier_put_as(r, ANNA, 7, "k", "seven"), 2);
    assert_applied(applier_put_as(r, ANNA, 5, "k", "five"), 3);
    assert_string_equal(applier_value(r, "k"), "five");
}

static void below_the_window_is_aborted_and_nothing_applied(void **state) {
    struct applier *r = *state;
    for (uint64_t sequence = 1; sequence <= 257; sequence++)
        assert_applied(applier_put_as(r, ANNA, sequence, "k", "v"), (int64_t)sequence + 1);
    struct kv_meta before = *applier_meta(r);
    assert_aborted(applier_put_as(r, ANNA, 1, "k", "again"), BELOW_WINDOW);
    assert_int_equal(applier_meta(r)->hash, before.hash);
    assert_int_equal(applier_meta(r)->revision, before.revision);
    assert_applied(applier_put_as(r, ANNA, 2, "k", "v"), 3);
    assert_string_equal(applier_value(r, "k"), "v");
}

static void a_gap_below_the_newest_is_still_open_inside_the_window(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 1, "k", "v"), 2);
    assert_applied(applier_put_as(r, ANNA, 1000, "k", "v"), 3);
    assert_aborted(applier_put_as(r, ANNA, 744, "k", "v"), BELOW_WINDOW);
    assert_applied(applier_put_as(r, ANNA, 745, "k", "v"), 4);
    assert_aborted(applier_put_as(r, ANNA, 1, "k", "v"), BELOW_WINDOW);
    /* 769 % 256 == 1: the slot holds the answer to 1, which is not one to 769. */
    assert_applied(applier_put_as(r, ANNA, 769, "k", "v"), 5);
}

static void an_older_sequence_does_not_move_the_window_back(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 256, "k", "v"), 2);
    assert_applied(applier_put_as(r, ANNA, 260, "k", "v"), 3);
    assert_applied(applier_put_as(r, ANNA, 5, "k", "v"), 4);
    assert_aborted(applier_put_as(r, ANNA, 4, "k", "v"), BELOW_WINDOW);
}

static void sequences_may_reach_the_greatest_number(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, UINT64_MAX, 1, "k", "v"), 2);
    assert_applied(applier_put_as(r, UINT64_MAX, UINT64_MAX, "k", "v"), 3);
    assert_applied(applier_put_as(r, UINT64_MAX, UINT64_MAX, "k", "v"), 3);
    assert_aborted(applier_put_as(r, UINT64_MAX, UINT64_MAX - 256, "k", "v"), BELOW_WINDOW);
    assert_applied(applier_put_as(r, UINT64_MAX, UINT64_MAX - 255, "k", "v"), 4);
}

static void an_unknown_client_may_start_anywhere_up_to_256(void **state) {
    struct applier *r = *state;
    assert_aborted(applier_put_as(r, ANNA, 257, "k", "v"), UNKNOWN_CLIENT);
    assert_aborted(applier_put_as(r, ANNA, UINT64_MAX, "k", "v"), UNKNOWN_CLIENT);
    assert_int_equal(applier_meta(r)->session_count, 0);
    assert_int_equal(applier_meta(r)->record_count, 0);
    assert_applied(applier_put_as(r, ANNA, 256, "k", "v"), 2);
    assert_applied(applier_put_as(r, ANNA, 257, "k", "v"), 3);
}

/* ---- Time ---------------------------------------------------------------------------------- */

static void a_session_lives_for_exactly_an_hour_unused(void **state) {
    struct applier *r = *state;
    r->now_ms = 5000;
    assert_applied(applier_put_as(r, ANNA, 300 - 256, "k", "v"), 2);
    assert_applied(applier_put_as(r, ANNA, 300, "k", "v"), 3);
    r->now_ms += HOUR_MS;
    assert_applied(applier_put_as(r, ANNA, 300, "k", "v"), 3);
    r->now_ms += HOUR_MS + 1;
    assert_aborted(applier_put_as(r, ANNA, 300, "k", "v"), UNKNOWN_CLIENT);
    assert_int_equal(applier_meta(r)->session_count, 0);
    assert_int_equal(applier_meta(r)->session_records, 0);
}

static void being_used_keeps_a_session(void **state) {
    struct applier *r = *state;
    for (uint64_t sequence = 1; sequence <= 5; sequence++, r->now_ms += HOUR_MS)
        assert_applied(applier_put_as(r, ANNA, sequence, "k", "v"), (int64_t)sequence + 1);
    assert_applied(applier_put_as(r, ANNA, 1, "k", "v"), 2); /* so does a retry */
    r->now_ms += HOUR_MS;
    assert_applied(applier_put_as(r, ANNA, 2, "k", "v"), 3);
}

static void a_retry_after_61_minutes_finds_no_session(void **state) {
    struct applier *r = *state;
    assert_applied(applier_put_as(r, ANNA, 1, "k", "v"), 2);
    assert_applied(applier_put_as(r, ANNA, 257, "k", "v"), 3);
    r->now_ms += 61 * MINUTE_MS;
    assert_aborted(applier_put_as(r, ANNA, 257, "k", "v"), UNKNOWN_CLIENT);
    /* A small sequence cannot be told from a new client's: the promise is an hour. */
    assert_applied(applier_put_as(r, ANNA, 1, "k", "v"), 4);
    assert_int_equal(applier_meta(r)->session_count, 1);
}

static void nothing_of_the_old_session_is_left_in_the_new_one(void **state) {
    struct applier *r = *state;
    for (uint64_t sequence = 1; sequence <= 256; sequence++)
        applier_put_as(r, ANNA, sequence, "k", "v");
    applier_flush(r);
    r->now_ms += HOUR_MS + 1;
    assert_applied(applier_put_as(r, ANNA, 9, "k", "v"), 258);
    assert_applied(applier_put_as(r, ANNA, 8, "k", "v"), 259);
    assert_int_equal(applier_meta(r)->session_records, 1 + 2);
}

static void time_passes_with_any_command_and_never_goes_back(void **state) {
    struct applier *r = *state;
    applier_put_as(r, ANNA, 1, "k", "v");
    r->now_ms = HOUR_MS + 1;
    applier_put(r, "k", "without a request id");
    r->now_ms = 0;
    assert_aborted(applier_put_as(r, ANNA, 257, "k", "v"), UNKNOWN_CLIENT);
    assert_int_equal(applier_meta(r)->logged_ms, HOUR_MS + 1);
}

/* ---- The sweep ------------------------------------------------------------------------------ */

static void idle_sessions_end_without_their_clients(void **state) {
    struct applier *r = *state;
    for (uint64_t client = 1; client <= 100; client++)
        applier_put_as(r, client, 1, "k", "v");
    applier_flush(r);
    r->now_ms += HOUR_MS + 1;
    for (uint64_t sequence = 1; sequence <= 26; sequence++)
        applier_put_as(r, 1000, sequence, "k", "v");
    assert_int_equal(applier_meta(r)->session_count, 1);
    assert_int_equal(applier_meta(r)->session_records, 1 + 26);
}

static void a_round_leaves_sessions_in_use_alone(void **state) {
    struct applier *r = *state;
    for (uint64_t client = 1; client <= 10; client++)
        applier_put_as(r, client, 1, "k", "v");
    r->now_ms += HOUR_MS / 2;
    for (uint64_t client = 2; client <= 10; client += 2)
        applier_put_as(r, client, 2, "k", "v");
    r->now_ms += HOUR_MS / 2 + 1;
    for (uint64_t sequence = 3; sequence < 10; sequence++)
        applier_put_as(r, 2, sequence, "k", "v");
    assert_int_equal(applier_meta(r)->session_count, 5);
    assert_applied(applier_put_as(r, 4, 2, "k", "v"), 13);
}

static void a_round_starts_again_ten_seconds_later(void **state) {
    struct applier *r = *state;
    applier_put_as(r, ANNA, 1, "k", "v");
    r->now_ms = 10000;
    applier_put_as(r, BERT, 1, "k", "v"); /* looks at the only session, and is at the end */
    assert_int_equal(applier_meta(r)->sweep_client, 0);
    r->now_ms = 19999;
    applier_put(r, "k", "v");
    assert_int_equal(applier_meta(r)->sweep_client, 0);
    r->now_ms = 20000;
    applier_put(r, "k", "v");
    assert_int_equal(applier_meta(r)->sweep_client, 1);
}

static void a_round_under_way_is_not_begun_anew(void **state) {
    struct applier *r = *state;
    for (uint64_t client = 1; client <= 10; client++)
        applier_put_as(r, client, 1, "k", "v");
    for (uint64_t looked_at = 4; looked_at <= 8; looked_at += 4) {
        r->now_ms += 10000;
        applier_put_as(r, ANNA, 1, "k", "v");
        assert_int_equal(applier_meta(r)->sweep_client, looked_at + 1);
    }
}

static void the_sweep_reaches_the_greatest_client(void **state) {
    struct applier *r = *state;
    applier_put_as(r, UINT64_MAX, 1, "k", "v");
    r->now_ms += HOUR_MS + 1;
    applier_put_as(r, ANNA, 1, "k", "v");
    assert_int_equal(applier_meta(r)->session_count, 1);
    assert_int_equal(applier_meta(r)->sweep_client, 0);
}

/* ---- The full table ------------------------------------------------------------------------- */

#define RETIRED "request_id: this client's session was evicted: continue with a new client_id"
#define FORGOTTEN "request_id: the response to this sequence is no longer kept" READ_FIRST

/* As if there were so many more sessions, and records of them. */
static void crowd(struct applier *r, uint64_t sessions, uint64_t records) {
    r->machine->meta.session_count += sessions;
    r->machine->meta.session_records += records;
}

/* Clients that ask once each, as those do that take a new client id for each request. */
static void flood(struct applier *r, uint64_t first, uint64_t count) {
    for (uint64_t client = first; client < first + count; client++)
        assert_int_equal(applier_put_as(r, client, 1, "flood", "v").status, STATUS_OK);
}

/* How many of the clients 1 to 1000 were retired; no answer to any of them takes effect twice. */
static size_t count_retired(struct applier *r) {
    size_t retired = 0;
    int64_t revision = applier_meta(r)->revision;
    for (uint64_t client = 1; client <= 1000; client++) {
        struct kv_response again = applier_put_as(r, client, 1, "flood", "v");
        if (again.status == STATUS_OK)
            assert_int_equal(again.revision, client + 1);
        else
            assert_aborted(again, RETIRED);
        retired += again.status != STATUS_OK;
    }
    assert_int_equal(applier_meta(r)->revision, revision);
    return retired;
}

static void a_full_table_makes_room_for_new_clients(void **state) {
    struct applier *r = *state;
    flood(r, 1, 1000);
    crowd(r, SESSIONS_MAX - 1000, 0);
    r->now_ms += MINUTE_MS;
    flood(r, 1001, 3000);
    assert_in_range(applier_meta(r)->session_count, SESSIONS_MAX - 2, SESSIONS_MAX + 1);
    assert_in_range(kv_machine_sessions_retired(r->machine), 2999, 3002);
    applier_flush(r);
    applier_restart(r);
    assert_in_range(count_retired(r), 900, 1000); /* the idlest first */
}

static void clients_that_go_on_outlast_those_that_ask_once(void **state) {
    struct applier *r = *state;
    for (uint64_t client = 1; client <= 200; client++)
        for (uint64_t sequence = 1; sequence <= 2; sequence++)
            (void)applier_put_as(r, client, sequence, "k", "v");
    crowd(r, SESSIONS_MAX - 200, 0);
    r->now_ms += 30 * MINUTE_MS;
    flood(r, 1000, 5000);
    assert_in_range(applier_meta(r)->session_count, SESSIONS_MAX - 2, SESSIONS_MAX + 400);
    for (uint64_t client = 1; client <= 200; client++)
        assert_applied(applier_put_as(r, client, 2, "k", "v"), (int64_t)(2 * client + 1));
}

static void where_all_clients_go_on_the_idlest_are_retired(void **state) {
    struct applier *r = *state;
    for (uint64_t sequence = 1; sequence <= 2; sequence++)
        (void)applier_put_as(r, ANNA, sequence, "k", "v");
    r->now_ms += MINUTE_MS;
    for (uint64_t sequence = 1; sequence <= 2; sequence++)
        (void)applier_put_as(r, BERT, sequence, "k", "v");
    crowd(r, SESSIONS_MAX + SESSIONS_MAX / 8 - 2, 0);
    assert_int_equal(applier_put_as(r, 3, 1, "k", "v").status, STATUS_OK);
    assert_aborted(applier_put_as(r, ANNA, 2, "k", "v"), RETIRED);
}

static void a_retired_client_is_remembered_for_an_hour(void **state) {
    struct applier *r = *state;
    r->now_ms = 2 * HOUR_MS - 2; /* the filter's hour is about to end */
    applier_put_as(r, ANNA, 1, "k", "v");
    crowd(r, SESSIONS_MAX - 1, 0);
    applier_put_as(r, BERT, 1, "k", "v");
    for (int i = 0; i < 60; i++) {
        r->now_ms += MINUTE_MS;
        assert_aborted(applier_put_as(r, ANNA, 1, "k", "v"), RETIRED);
    }
    r->now_ms += HOUR_MS;
    assert_int_equal(applier_put_as(r, ANNA, 1, "k", "v").status, STATUS_OK);
}

/* The last answers of an idle session stay, and it goes on where it was. */
static void too_many_answers_make_room_before_sessions_do(void **state) {
    struct applier *r = *state;
    for (uint64_t sequence = 1; sequence <= 300; sequence++)
        assert_applied(applier_put_as(r, ANNA, sequence, "k", "v"), (int64_t)sequence + 1);
    uint64_t records = applier_meta(r)->session_records;
    crowd(r, 0, SESSION_RECORDS_MAX);
    r->now_ms += 1;
    assert_applied(applier_put_as(r, BERT, 1, "k", "v"), 302);
    assert_in_range(applier_meta(r)->session_records - SESSION_RECORDS_MAX, 0, records - 250);
    assert_int_equal(kv_machine_sessions_retired(r->machine), 0);
    assert_aborted(applier_put_as(r, ANNA, 297, "k", "v"), FORGOTTEN);
    assert_applied(applier_put_as(r, ANNA, 298, "k", "v"), 299);
    assert_applied(applier_put_as(r, ANNA, 301, "k", "v"), 303);
    assert_aborted(applier_put_as(r, ANNA, 296, "k", "v"), FORGOTTEN);
}

/* ---- Damage --------------------------------------------------------------------------------- */

static struct bytes key_of_session(uint8_t memory[9], uint64_t client_id) {
    uint64_t big_endian = htobe64(client_id);
    memory[0] = KV_TABLE_SESSION;
    memcpy(memory + 1, &big_endian, 8);
    return bytes_of(memory, 9);
}

static enum status try_put_as(struct applier *r, uint64_t client_id, uint64_t sequence) {
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .has_request_id = true,
                                 .client_id = client_id,
                                 .sequence = sequence};
    uint8_t payload[64];
    struct kv_response response;
    size_t size = kv_command_size(&request);
    kv_command_encode(&request, r->now_ms, payload, size);
    return applier_try(r, RAFT_ENTRY_COMMAND, bytes_of(payload, size), &response);
}

static void a_damaged_session_stops_the_machine(void **state) {
    struct applier *r = *state;
    uint8_t memory[9];
    applier_put_as(r, ANNA, 1, "k", "v");
    applier_flush(r);
    memory_base_damage(r->base, key_of_session(memory, ANNA));
    assert_int_equal(try_put_as(r, ANNA, 2), STATUS_CORRUPT);
    assert_int_equal(kv_machine_damaged(r->machine), 1);
    assert_int_equal(applier_meta(r)->revision, 2);
}

/* A record whose seal fits and whose body is of another version than ours. */
static void a_session_of_a_later_format_stops_the_machine(void **state) {
    struct applier *r = *state;
    uint8_t memory[9];
    uint8_t record[KV_SEAL_BYTES + 17] = {[KV_SEAL_BYTES] = 2};
    struct bytes key = key_of_session(memory, ANNA);
    kv__record_seal(key, record, sizeof record);
    memory_base_write(r->base, key, bytes_of(record, sizeof record));
    (void)memory_base_reopen(r->base);
    assert_int_equal(try_put_as(r, ANNA, 1), STATUS_CORRUPT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_retried_put_takes_effect_once),
        TEST(a_retried_delete_still_says_that_the_key_was_there),
        TEST(a_failed_precondition_is_an_answer_like_any_other),
        TEST(clients_do_not_know_of_each_other),
        TEST(sessions_survive_flush_and_restart),
        TEST(sequences_may_arrive_out_of_order),
        TEST(below_the_window_is_aborted_and_nothing_applied),
        TEST(a_gap_below_the_newest_is_still_open_inside_the_window),
        TEST(an_older_sequence_does_not_move_the_window_back),
        TEST(sequences_may_reach_the_greatest_number),
        TEST(an_unknown_client_may_start_anywhere_up_to_256),
        TEST(a_session_lives_for_exactly_an_hour_unused),
        TEST(being_used_keeps_a_session),
        TEST(a_retry_after_61_minutes_finds_no_session),
        TEST(nothing_of_the_old_session_is_left_in_the_new_one),
        TEST(time_passes_with_any_command_and_never_goes_back),
        TEST(idle_sessions_end_without_their_clients),
        TEST(a_round_leaves_sessions_in_use_alone),
        TEST(a_round_starts_again_ten_seconds_later),
        TEST(a_round_under_way_is_not_begun_anew),
        TEST(the_sweep_reaches_the_greatest_client),
        TEST(a_full_table_makes_room_for_new_clients),
        TEST(clients_that_go_on_outlast_those_that_ask_once),
        TEST(a_retired_client_is_remembered_for_an_hour),
        TEST(where_all_clients_go_on_the_idlest_are_retired),
        TEST(too_many_answers_make_room_before_sessions_do),
        TEST(a_damaged_session_stops_the_machine),
        TEST(a_session_of_a_later_format_stops_the_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
