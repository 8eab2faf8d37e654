/* The replica: what it promises and when, in which order it works, and what a full or slow disk
 * changes. */
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct world *given_a_leader(void) {
    struct world *w = world_new();
    world_boot(w);
    world_settle(w);
    assert_true(w->status.is_ready);
    return w;
}

static void assert_ok(const struct world_client *client) {
    assert_true(client->is_answered);
    assert_int_equal(client->response.status, STATUS_OK);
}

static void assert_refused(const struct world_client *client, enum status status) {
    assert_true(client->is_answered);
    assert_int_equal(client->response.status, status);
    assert_true(client->response.is_not_applied);
}

/* ---- Order ----------------------------------------------------------------------------------- */

static void answers_a_put_only_after_its_batch_is_synced(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct world_client *put = world_put(w, "hello", "world");
    world_run(w);
    assert_false(put->is_answered);
    world_log_syncs(w);
    assert_false(put->is_answered);
    world_run(w);
    assert_ok(put);
    assert_int_equal(put->response.revision, 2);
    world_free(w);
}

static void reads_what_was_answered_and_nothing_that_was_not(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "k", "old");
    world_settle(w);
    world_put(w, "k", "new");
    world_run(w);
    struct world_client *before = world_get(w, "k");
    world_run(w);
    assert_string_equal(before->value, "old");
    world_log_syncs(w);
    world_run(w);
    struct world_client *after = world_get(w, "k");
    world_run(w);
    assert_string_equal(after->value, "new");
    world_free(w);
}

static void answers_in_one_turn_what_one_batch_made_durable(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct world_client *first = world_put(w, "a", "1");
    struct world_client *last = NULL;
    for (int i = 0; i < 1000; i++)
        last = world_put(w, "b", "2");
    world_run(w);
    world_log_syncs(w);
    replica_run(w->replica, w->now_ms, &w->event_queue);
    assert_ok(first);
    assert_ok(last);
    assert_int_equal(last->response.revision, 1002);
    world_free(w);
}

static void holds_requests_until_it_leads(void **state) {
    (void)state;
    struct world *w = world_new();
    world_boot(w);
    struct world_client *put = world_put(w, "k", "v");
    struct world_client *get = world_get(w, "k");
    world_run(w);
    assert_false(put->is_answered);
    assert_false(get->is_answered);
    world_settle(w);
    assert_ok(put);
    assert_ok(get);
    world_free(w);
}

static void answers_a_stale_read_without_a_leader(void **state) {
    (void)state;
    struct world *w = world_new();
    world_boot(w);
    struct kv_request request = {.operation = KV_GET, .key = bytes_of_text("k"), .is_stale = true};
    struct world_client *get = world_ask(w, &request, 5000);
    world_run(w);
    assert_ok(get);
    assert_false(get->response.is_found);
    world_free(w);
}

/* ---- Deadlines ------------------------------------------------------------------------------- */

static void refuses_with_the_mark_when_nobody_leads_in_time(void **state) {
    (void)state;
    struct world *w = world_new();
    w->hard = (struct raft_hard_state){.term = 3, .vote = 5}; /* it followed another: it waits */
    w->config.keep_entries = 10;
    world_boot(w);
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of_text("v")};
    struct world_client *put = world_ask(w, &request, 300);
    world_run(w);
    world_elapse(w, 299);
    assert_false(put->is_answered);
    world_elapse(w, 2);
    assert_refused(put, STATUS_UNAVAILABLE);
    world_free(w);
}

static void leaves_the_fate_open_when_the_disk_is_too_slow(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of_text("v")};
    struct world_client *put = world_ask(w, &request, 300);
    world_run(w);
    world_elapse(w, 301);
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_TIMEOUT);
    assert_false(put->response.is_not_applied);
    world_settle(w);
    struct world_client *get = world_get(w, "k");
    world_settle(w);
    assert_true(get->response.is_found); /* it did happen */
    world_free(w);
}

static void a_write_waits_while_too_much_is_uncommitted(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    uint8_t *large = calloc(1, VALUE_BYTES_MAX);
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of(large, VALUE_BYTES_MAX)};
    struct world_client *put = NULL;
    for (size_t i = 0; i < UNAPPLIED_BYTES_MAX / VALUE_BYTES_MAX; i++)
        put = world_ask(w, &request, 5000);
    world_run(w);
    assert_false(put->is_answered);
    assert_int_equal(put->replica.index, 0);
    assert_false(w->clients[0].is_answered);
    world_settle(w);
    assert_ok(put);
    assert_ok(&w->clients[0]);
    free(large);
    world_free(w);
}

/* ---- Restart --------------------------------------------------------------------------------- */

static void keeps_every_answered_put_over_a_kill(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "a", "1");
    world_settle(w);
    world_put(w, "b", "2"); /* synced, not answered */
    world_run(w);
    world_log_syncs(w);
    world_power_off(w);
    world_boot(w);
    world_settle(w);
    struct world_client *a = world_get(w, "a");
    struct world_client *b = world_get(w, "b");
    world_settle(w);
    assert_string_equal(a->value, "1");
    assert_string_equal(b->value, "2");
    world_free(w);
}

static void replays_only_what_the_flush_does_not_hold(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "a", "1");
    world_settle(w);
    world_elapse(w, 5001);
    world_settle(w);
    assert_int_equal(w->meta.applied_index, 2);
    world_put(w, "a", "2");
    world_settle(w);
    world_power_off(w);
    world_boot(w);
    world_settle(w);
    struct world_client *get = world_get(w, "a");
    world_settle(w);
    assert_string_equal(get->value, "2");
    assert_int_equal(get->response.item.version, 2);
    world_free(w);
}

static void replays_a_long_log_in_several_turns(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    for (size_t i = 0; i < 2 * APPLY_ENTRIES_PER_STEP; i++)
        world_put(w, "k", i + 1 == 2 * APPLY_ENTRIES_PER_STEP ? "last" : "x");
    world_settle(w);
    world_power_off(w);
    world_boot(w);
    assert_int_equal(w->meta.applied_index, 0); /* nothing was flushed */
    world_settle(w);
    struct world_client *get = world_get(w, "k");
    world_settle(w);
    assert_string_equal(get->value, "last");
    world_free(w);
}

/* The memtable holds a small part of them at a time. */
static void replays_large_values_without_reading_all_for_each_flush(void **state) {
    (void)state;
    enum { PUTS = 50 };
    struct world *w = given_a_leader();
    uint8_t *large = calloc(1, 256 * KIB);
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of(large, 256 * KIB)};
    for (size_t i = 0; i < PUTS; i++)
        world_ask(w, &request, 5000);
    world_settle(w);
    world_power_off(w);
    w->config.machine.memtable_bytes = 2 * MIB;
    world_boot(w);
    assert_int_equal(w->meta.applied_index, 0); /* nothing was flushed */
    w->entries_read = 0;
    world_settle(w);
    assert_true(w->meta.applied_index > PUTS / 2);
    assert_in_range(w->entries_read, PUTS, 3 * PUTS);
    free(large);
    world_free(w);
}

/* Until then it does not know what its state says, for example of users. */
static void leads_only_with_all_that_was_there_before(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    assert_true(replica_leads(w->replica));
    for (size_t i = 0; i < 2 * APPLY_ENTRIES_PER_STEP; i++)
        world_put(w, "k", "x");
    world_settle(w);
    world_power_off(w);
    world_boot(w);
    while (!replica_raft(w->replica)->is_leader_ready) {
        world_log_syncs(w);
        replica_run(w->replica, w->now_ms, &w->event_queue);
    }
    assert_false(replica_leads(w->replica));
    world_settle(w);
    assert_true(replica_leads(w->replica));
    world_free(w);
}

/* ---- Flush and cut --------------------------------------------------------------------------- */

static void flushes_after_the_set_time(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "a", "1");
    world_settle(w);
    world_elapse(w, 4999);
    assert_null(w->flush);
    world_elapse(w, 2);
    assert_non_null(w->flush);
    world_free(w);
}

static void flushes_when_the_table_is_full(void **state) {
    (void)state;
    struct world *w = world_new();
    w->config.machine.memtable_bytes = 64 * KIB;
    world_boot(w);
    world_settle(w);
    char key[32];
    for (int i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "key-%d", i);
        world_put(w, strdup(key), "value");
    }
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    assert_non_null(w->flush);
    world_settle(w);
    assert_ok(&w->clients[1999]);
    for (size_t i = 0; i < w->client_count; i++)
        free((void *)(uintptr_t)w->clients[i].request.key.data);
    world_free(w);
}

static void cuts_only_below_what_is_flushed_and_keeps_a_tail(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    for (int i = 0; i < 100; i++)
        world_put(w, "k", "v");
    world_settle(w);
    assert_int_equal(w->first_index, 1);
    world_elapse(w, 5001);
    world_settle(w);
    assert_int_equal(w->last_index, 101);
    assert_int_equal(w->first_index, 92); /* ten are kept */
    assert_int_equal(w->meta.applied_index, 101);
    world_free(w);
}

static void serves_a_snapshot_once_the_state_on_disk_has_come_so_far(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "a", "1");
    world_settle(w);
    struct replica_snapshot asked = {.event.kind = REPLICA_SNAPSHOT};
    STAILQ_INSERT_TAIL(&w->event_queue, &asked.event, link);
    world_run(w);
    assert_int_equal(w->snapshots, 0);
    assert_non_null(w->flush);
    world_settle(w);
    assert_int_equal(w->snapshots, 1);
    world_free(w);
}

/* ---- A full disk ----------------------------------------------------------------------------- */

static void refuses_writes_and_serves_reads_while_the_disk_is_full(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "a", "1");
    world_settle(w);
    w->is_full = true;
    struct world_client *stuck = world_put(w, "a", "2");
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    struct world_client *refused = world_put(w, "a", "3");
    struct world_client *get = world_get(w, "a");
    world_run(w);
    assert_false(stuck->is_answered);
    assert_refused(refused, STATUS_DISK_FULL);
    assert_string_equal(get->value, "1");
    world_free(w);
}

static struct world_client *world_delete(struct world *w, const char *key) {
    struct kv_request request = {.operation = KV_DELETE, .key = bytes_of_text(key)};
    return world_ask(w, &request, 5000);
}

static void deletes_are_taken_while_the_disk_is_full(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    w->is_on_reserve = true;
    world_put(w, "a", "1");
    world_settle(w);
    struct world_client *put = world_put(w, "b", "2");
    struct world_client *delete = world_delete(w, "a");
    world_settle(w);
    assert_refused(put, STATUS_DISK_FULL);
    assert_ok(delete);
    assert_true(delete->response.is_found);
    w->is_on_reserve = false;
    world_elapse(w, 201);
    world_settle(w);
    put = world_put(w, "b", "2");
    world_settle(w);
    assert_ok(put);
    world_free(w);
}

/* What is under way counts: a batch that found no room would hold up all that comes after it. */
static void puts_stop_before_those_under_way_fill_the_disk(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    static char value[900001];
    struct world_client *puts[5];
    memset(value, 'v', sizeof value - 1);
    w->still_fits = (struct kv_room){.bytes = 3500000};
    world_put(w, "a", "1");
    world_settle(w);
    for (size_t i = 0; i < 5; i++)
        puts[i] = world_put(w, "a", value);
    world_run(w);
    assert_refused(puts[3], STATUS_DISK_FULL);
    assert_refused(puts[4], STATUS_DISK_FULL);
    world_settle(w);
    for (size_t i = 0; i < 3; i++)
        assert_ok(puts[i]);
    world_free(w);
}

static void puts_are_refused_while_too_many_others_are_full(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    replica_set_quorum_space(w->replica, NODE_SPACE_FULL);
    struct world_client *put = world_put(w, "a", "1");
    struct world_client *delete = world_delete(w, "a");
    world_settle(w);
    assert_refused(put, STATUS_DISK_FULL);
    assert_ok(delete);
    replica_set_quorum_space(w->replica, NODE_SPACE_LEFT);
    put = world_put(w, "a", "1");
    world_settle(w);
    assert_ok(put);
    world_free(w);
}

/* Their deletes free space only once the history is gone. */
static void history_goes_while_too_many_others_are_full(void **state) {
    (void)state;
    struct world *w = world_new();
    w->config.history_ms = 3600000;
    world_boot(w);
    world_settle(w);
    world_put(w, "a", "1");
    world_settle(w);
    world_elapse(w, 10001);
    world_settle(w);
    replica_set_quorum_space(w->replica, NODE_SPACE_FULL);
    world_delete(w, "a");
    world_settle(w);
    world_elapse(w, 10001);
    world_settle(w);
    world_elapse(w, 5001);
    world_settle(w);
    assert_int_equal(w->meta.revision, 3);
    assert_int_equal(w->meta.compact_revision, 3);
    world_free(w);
}

static void resumes_by_itself_when_there_is_room(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    w->is_full = true;
    struct world_client *stuck = world_put(w, "a", "2");
    world_run(w);
    struct world_client *behind = world_put(w, "a", "3"); /* a batch of its own, in flight too */
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    w->is_full = false;
    world_elapse(w, 201);
    world_settle(w);
    world_elapse(w, 201);
    world_settle(w);
    assert_ok(stuck);
    assert_ok(behind);
    struct world_client *put = world_put(w, "a", "4");
    world_settle(w);
    assert_ok(put);
    assert_int_equal(put->response.revision, 4);
    world_free(w);
}

static void retries_a_flush_that_found_no_room(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    world_put(w, "a", "1");
    world_settle(w);
    w->is_full = true;
    world_elapse(w, 5001);
    world_state_syncs(w);
    world_run(w);
    assert_int_equal(w->meta.applied_index, 0);
    w->is_full = false;
    world_elapse(w, 201);
    world_settle(w);
    assert_int_equal(w->meta.applied_index, 2);
    world_free(w);
}

/* ---- Stop ------------------------------------------------------------------------------------ */

static void ask_to_stop(struct world *w, struct replica_event *event) {
    event->kind = REPLICA_STOP;
    STAILQ_INSERT_TAIL(&w->event_queue, event, link);
}

static void finishes_what_was_accepted_and_flushes_before_it_stops(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct replica_event stop;
    struct world_client *put = world_put(w, "a", "1");
    ask_to_stop(w, &stop);
    struct world_client *late = world_put(w, "b", "2");
    world_run(w);
    assert_refused(late, STATUS_UNAVAILABLE);
    assert_false(replica_is_stopped(w->replica));
    world_log_syncs(w);
    world_run(w);
    assert_ok(put);
    assert_false(replica_is_stopped(w->replica));
    world_state_syncs(w);
    world_run(w);
    assert_true(replica_is_stopped(w->replica));
    assert_int_equal(w->meta.applied_index, 2);
    world_free(w);
}

static void stops_in_the_end_even_if_the_disk_never_answers(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct replica_event stop;
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of_text("v")};
    struct world_client *put = world_ask(w, &request, 60000);
    ask_to_stop(w, &stop);
    world_run(w);
    world_elapse(w, 9999);
    assert_false(replica_is_stopped(w->replica));
    w->now_ms += 2;
    replica_run(w->replica, w->now_ms, &w->event_queue);
    assert_true(replica_is_stopped(w->replica));
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_ABORTED);
    assert_false(put->response.is_not_applied);
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_a_put_only_after_its_batch_is_synced),
        cmocka_unit_test(reads_what_was_answered_and_nothing_that_was_not),
        cmocka_unit_test(answers_in_one_turn_what_one_batch_made_durable),
        cmocka_unit_test(holds_requests_until_it_leads),
        cmocka_unit_test(answers_a_stale_read_without_a_leader),
        cmocka_unit_test(refuses_with_the_mark_when_nobody_leads_in_time),
        cmocka_unit_test(leaves_the_fate_open_when_the_disk_is_too_slow),
        cmocka_unit_test(a_write_waits_while_too_much_is_uncommitted),
        cmocka_unit_test(keeps_every_answered_put_over_a_kill),
        cmocka_unit_test(replays_only_what_the_flush_does_not_hold),
        cmocka_unit_test(replays_a_long_log_in_several_turns),
        cmocka_unit_test(replays_large_values_without_reading_all_for_each_flush),
        cmocka_unit_test(leads_only_with_all_that_was_there_before),
        cmocka_unit_test(flushes_after_the_set_time),
        cmocka_unit_test(flushes_when_the_table_is_full),
        cmocka_unit_test(cuts_only_below_what_is_flushed_and_keeps_a_tail),
        cmocka_unit_test(serves_a_snapshot_once_the_state_on_disk_has_come_so_far),
        cmocka_unit_test(refuses_writes_and_serves_reads_while_the_disk_is_full),
        cmocka_unit_test(deletes_are_taken_while_the_disk_is_full),
        cmocka_unit_test(puts_stop_before_those_under_way_fill_the_disk),
        cmocka_unit_test(puts_are_refused_while_too_many_others_are_full),
        cmocka_unit_test(history_goes_while_too_many_others_are_full),
        cmocka_unit_test(resumes_by_itself_when_there_is_room),
        cmocka_unit_test(retries_a_flush_that_found_no_room),
        cmocka_unit_test(finishes_what_was_accepted_and_flushes_before_it_stops),
        cmocka_unit_test(stops_in_the_end_even_if_the_disk_never_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
