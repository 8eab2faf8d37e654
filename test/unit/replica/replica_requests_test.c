/* Requests in a cluster of three: passed on, waiting, answered, refused. */
#include "node/hiding.h"
#include "replica/internal.h"
#include "support/operations.h"
#include "support/pin_reader.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct world *given_a_follower(void) {
    struct world *w = world_with_peers(3);
    world_follow(w);
    world_answer_read(w, 0);
    return w;
}

static struct world *given_a_leader(void) {
    struct world *w = world_with_peers(3);
    world_lead(w);
    return w;
}

static void assert_refused(const struct world_client *client, enum status status) {
    assert_true(client->is_answered);
    assert_int_equal(client->response.status, status);
    assert_true(client->response.is_not_applied);
}

/* ---- Passed on ------------------------------------------------------------------------------- */

static void a_follower_passes_a_write_on_to_the_leader(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    assert_true(put->is_forwarded);
    assert_int_equal(put->forwarded_to, 8);
    assert_false(put->is_answered);
    world_free(w);
}

static void the_leader_serves_a_read_whose_entry_is_slow_to_arrive(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    const struct kv_request request = {.operation = KV_GET, .key = bytes_of_text("k")};
    world_receive_entries(w, 0, 1, 1);
    struct world_client *get = world_ask(w, &request, 5000);
    world_run(w);
    world_answer_read(w, 2);
    for (uint64_t round = 2; round < 12; round++) {
        assert_false(get->is_forwarded);
        world_receive(w, from_heartbeat(8, 3, round, 0));
        world_run(w);
        world_elapse(w, 100);
    }
    assert_true(get->is_forwarded);
    world_free(w);
}

static void a_follower_without_memory_for_an_append_still_responds(void **state) {
    (void)state;
    static uint8_t payload[MIB];
    static struct raft_entry entries[RAFT_APPEND_ENTRIES_MAX];
    struct world *w = given_a_follower();
    for (size_t i = 0; i < RAFT_APPEND_ENTRIES_MAX; i++) {
        entries[i] = an_entry(i + 1, 3);
        entries[i].payload = bytes_of(payload, sizeof payload);
    }
    size_t count = world_sent_count(w, RAFT_APPEND_ANSWER, 8);
    for (int i = 0; i < 3; i++)
        world_receive(w, from_append(8, 3, 0, 0, entries, RAFT_APPEND_ENTRIES_MAX, 0));
    world_run(w);
    assert_int_equal(world_raft(w)->last_index, 0);
    assert_int_equal(world_sent_count(w, RAFT_APPEND_ANSWER, 8), count + 1);
    assert_true(world_sent(w, RAFT_APPEND_ANSWER, 8)->append_answer.is_match);
    world_free(w);
}

static void what_another_node_passed_on_goes_no_further(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    put->replica.is_forwarded = true;
    world_run(w);
    assert_false(put->is_forwarded);
    assert_refused(put, STATUS_NOT_LEADER);
    world_free(w);
}

static void what_another_node_passed_on_waits_for_a_leader_too(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_boot(w);
    struct world_client *put = world_put(w, "k", "v");
    put->replica.is_forwarded = true;
    world_run(w);
    assert_false(put->is_answered);
    world_receive(w, from_heartbeat(8, 3, 1, 0));
    world_run(w);
    assert_refused(put, STATUS_NOT_LEADER);
    world_free(w);
}

static void what_came_back_goes_out_again_after_a_while(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    world_comes_back(w, put, w->now_ms + 25);
    world_elapse(w, 24);
    assert_false(put->is_forwarded);
    world_elapse(w, 1);
    assert_true(put->is_forwarded);
    world_free(w);
}

static void what_a_lost_leader_may_have_taken_is_never_called_not_applied(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    put->replica.is_in_doubt = true; /* as the forwarder notes */
    world_comes_back(w, put, UINT64_MAX);
    world_elapse(w, REQUEST_WAIT_MS_MAX);
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_UNAVAILABLE);
    assert_false(put->response.is_not_applied);
    world_free(w);
}

/* A leader refuses a hiding without authentication, before it proposes it. */
static const struct world_client *ask_for_hiding(struct world *w, bool is_in_doubt) {
    const struct hiding hiding = {.path = bytes_of_text("k"), .revision = 1};
    uint8_t name[HIDING_NAME_BYTES], value[HIDING_VALUE_BYTES_MAX];
    struct wire_writer names = wire_writer_of(name, sizeof name);
    struct wire_writer values = wire_writer_of(value, sizeof value);
    hiding_put_name(&names, &hiding);
    hiding_put_value(&values, &hiding);
    const struct kv_request request = {.operation = KV_SETTING,
                                       .key = bytes_of(name, names.len),
                                       .value = bytes_of(value, values.len)};
    struct world_client *client = world_ask(w, &request, REQUEST_WAIT_MS_MAX);
    client->replica.is_in_doubt = is_in_doubt;
    world_run(w);
    assert_true(client->is_answered);
    assert_int_equal(client->response.status, STATUS_PRECONDITION);
    return client;
}

static void the_next_leaders_refusal_keeps_that_doubt(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    assert_true(ask_for_hiding(w, false)->response.is_not_applied);
    assert_false(ask_for_hiding(w, true)->response.is_not_applied);
    world_free(w);
}

static void what_came_back_keeps_its_deadline(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct kv_request request = {.operation = KV_DELETE, .key = bytes_of_text("k")};
    struct world_client *erase = world_ask(w, &request, 100);
    world_run(w);
    w->now_ms += 90;
    world_comes_back(w, erase, w->now_ms + 25);
    world_run(w);
    world_elapse(w, 9);
    assert_false(erase->is_answered);
    world_elapse(w, 1);
    assert_refused(erase, STATUS_UNAVAILABLE);
    world_free(w);
}

static void goes_to_whoever_leads_by_then(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    assert_int_equal(put->forwarded_to, 8);
    world_comes_back(w, put, w->now_ms + 25);
    world_run(w);
    world_receive(w, from_heartbeat(9, 4, 1, 0));
    world_elapse(w, 25);
    assert_true(put->is_forwarded);
    assert_int_equal(put->forwarded_to, 9);
    world_free(w);
}

/* The loop sleeps until the replica's deadline. A deadline in the past would keep it awake. */
static void what_came_back_costs_nothing_while_nobody_leads(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    while (world_raft(w)->leader != 0)
        world_elapse(w, 100);
    world_comes_back(w, put, w->now_ms + 25);
    world_run(w);
    w->now_ms += 25;
    replica_run(w->replica, w->now_ms, &w->event_queue);
    assert_true(replica_deadline_ms(w->replica) > w->now_ms);
    world_receive(w, from_heartbeat(9, 4, 1, 0));
    world_run(w);
    assert_true(put->is_forwarded);
    world_free(w);
}

static void what_came_back_is_proposed_when_this_node_leads(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    world_lead_again(w);
    world_comes_back(w, put, w->now_ms + 25);
    world_agree(w, 0);
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_OK);
    world_free(w);
}

/* The entries of earlier terms may hide the values that it reads. */
static void a_new_leader_holds_back_only_a_write_that_reads_the_past(void **state) {
    (void)state;
    uint8_t data[128];
    const struct kv_op ops[] = {{.kind = KV_OP_RANGE,
                                 .range = {.span.key = bytes_of_text("k"), .revision = 1}},
                                a_put("k", "v")};
    const struct kv_txn txn = {SUCCESS(ops)};
    const struct kv_request request = {.operation = KV_TXN,
                                       .txn = bytes_of(data, kv_txn_size(&txn)),
                                       .reads_past = kv_txn_reads_past(&txn)};
    kv_txn_encode(&txn, data, request.txn.len);
    struct world *w = given_a_follower();
    world_lead_again(w);
    raft_index last_index = world_raft(w)->last_index;
    struct world_client *held = world_ask(w, &request, REQUEST_WAIT_MS_MAX);
    world_run(w);
    assert_int_equal(world_raft(w)->last_index, last_index);
    (void)world_put(w, "other", "v");
    world_run(w);
    assert_int_equal(world_raft(w)->last_index, last_index + 1);
    world_agree(w, 0);
    assert_true(held->is_answered);
    assert_int_equal(held->response.status, STATUS_OK);
    world_free(w);
}

/* ---- After a restart ------------------------------------------------------------------------- */

/* What it had applied but not flushed, it may have shown to clients. */
static struct world_client *given_a_stale_read_after_a_restart(struct world **ret_world) {
    struct world *w = given_a_leader();
    world_put(w, "k", "flushed");
    world_agree(w, 0);
    world_elapse_with(w, 5000, 0);
    world_state_syncs(w);
    world_put(w, "k", "newer");
    world_agree(w, 0);
    world_power_off(w);
    world_boot(w);
    *ret_world = w;
    struct kv_request request = {.operation = KV_GET, .key = bytes_of_text("k"), .is_stale = true};
    struct world_client *get = world_ask(w, &request, 10000);
    world_run(w);
    assert_false(get->is_answered);
    return get;
}

static void a_stale_read_after_a_restart_shows_nothing_older_than_before(void **state) {
    (void)state;
    struct world *w;
    struct world_client *get = given_a_stale_read_after_a_restart(&w);
    world_lead_again(w);
    world_agree(w, 0);
    assert_true(get->is_answered);
    assert_string_equal(get->value, "newer");
    world_free(w);
}

static void without_any_leader_a_stale_read_is_answered_after_a_while(void **state) {
    (void)state;
    struct world *w;
    struct world_client *get = given_a_stale_read_after_a_restart(&w);
    world_elapse(w, 2999);
    assert_false(get->is_answered);
    world_elapse(w, 1);
    assert_true(get->is_answered);
    assert_string_equal(get->value, "flushed");
    world_free(w);
}

/* ---- Far behind ------------------------------------------------------------------------------ */

static void passes_reads_on_while_it_has_much_to_apply(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    raft_index last = 0;
    for (; last <= APPLY_ENTRIES_PER_STEP; last += 64) {
        world_receive_entries(w, last, 64, 0);
        world_run(w);
        world_log_syncs(w);
    }
    struct world_client *get = world_get(w, "k");
    world_run(w);
    assert_true(get->is_forwarded);
    world_receive_entries(w, last, 1, last);
    world_run(w);
    get = world_get(w, "k");
    world_run(w);
    assert_false(get->is_forwarded);
    world_free(w);
}

/* The leader's answer to a read: this node has to apply up to `index` first. */
static struct world_client *ask_at(struct world *w, raft_index index) {
    struct world_client *get = world_get(w, "k");
    world_run(w);
    world_answer_read(w, index);
    return get;
}

static void passes_a_read_on_when_its_log_gets_nothing_new(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    world_receive_entries(w, 0, 1, 1);
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    assert_false(ask_at(w, 2)->is_forwarded); /* the entry is on its way */
    world_elapse(w, 1000);
    assert_true(ask_at(w, 2)->is_forwarded);
    assert_true(ask_at(w, 1)->is_answered);
    world_free(w);
}

/* ---- A full disk ----------------------------------------------------------------------------- */

static struct world *given_a_follower_whose_disk_is_full(void) {
    struct world *w = given_a_follower();
    w->is_full = true;
    world_receive_entries(w, 0, 1, 0);
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    return w;
}

static void passes_reads_on_that_it_could_not_answer(void **state) {
    (void)state;
    struct world *w = given_a_follower_whose_disk_is_full();
    struct world_client *get = world_get(w, "k");
    world_run(w);
    assert_true(get->is_forwarded);
    assert_int_equal(get->forwarded_to, 8);
    world_free(w);
}

static void answers_stale_reads_itself_all_the_same(void **state) {
    (void)state;
    struct world *w = given_a_follower_whose_disk_is_full();
    struct kv_request request = {.operation = KV_GET, .key = bytes_of_text("k"), .is_stale = true};
    struct world_client *get = world_ask(w, &request, 5000);
    world_run(w);
    assert_true(get->is_answered);
    world_free(w);
}

static void passes_writes_on_as_the_leader_knows_better(void **state) {
    (void)state;
    struct world *w = given_a_follower_whose_disk_is_full();
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    assert_true(put->is_forwarded);
    world_free(w);
}

/* What did not fit is tried again once there is room, after something newer was written. */

static void a_vote_that_is_tried_again_does_not_undo_a_newer_one(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    w->is_full = true;
    world_receive(w, from_heartbeat(9, 4, 1, 0));
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    w->is_full = false;
    world_receive(w, from_heartbeat(8, 5, 1, 0));
    world_run(w);
    world_log_syncs(w);
    assert_int_equal(w->hard.term, 5);
    world_elapse(w, 500);
    world_settle(w);
    assert_false(replica__disk_is_full(w->replica));
    assert_int_equal(w->hard.term, 5);
    world_free(w);
}

static void entries_that_are_tried_again_do_not_undo_their_truncation(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct raft_entry entry = an_entry(1, 4);
    entry.type = RAFT_ENTRY_NOOP;
    w->is_full = true;
    world_receive_entries(w, 0, 2, 0);
    world_run(w);
    world_log_syncs(w);
    world_run(w);
    w->is_full = false;
    world_receive(w, from_append(9, 4, 0, 0, &entry, 1, 0));
    world_run(w);
    world_log_syncs(w);
    assert_int_equal(w->entries[1].entry.term, 4);
    world_elapse(w, 500);
    world_settle(w);
    assert_false(replica__disk_is_full(w->replica));
    assert_int_equal(w->last_index, 1);
    assert_int_equal(w->entries[1].entry.term, 4);
    world_free(w);
}

/* ---- Between leaders ------------------------------------------------------------------------- */

static void a_write_whose_place_another_leader_took_may_have_happened(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct world_client *put = world_put(w, "k", "v");
    world_settle(w);
    assert_int_equal(put->replica.index, 2);
    raft_term term = world_raft(w)->term;
    struct raft_entry noop = an_entry(2, term + 1);
    noop.type = RAFT_ENTRY_NOOP;
    world_receive(w, from_append(8, term + 1, 1, term, &noop, 1, 1));
    world_run(w);
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_ABORTED);
    assert_false(put->response.is_not_applied);
    world_free(w);
}

static void a_write_that_the_next_leader_kept_is_answered(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct world_client *put = world_put(w, "k", "v");
    world_settle(w);
    raft_term term = world_raft(w)->term;
    world_receive(w, from_append(8, term + 1, 2, term, NULL, 0, 2));
    world_settle(w);
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_OK);
    world_free(w);
}

static void a_write_during_a_handover_waits_for_the_next_leader(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct replica_change change = world_change_of(REPLICA_CHANGE_TRANSFER, 8);
    world_change(w, &change);
    world_settle(w);
    struct world_client *put = world_put(w, "k", "v");
    world_run(w);
    assert_false(put->is_answered);
    assert_true(replica_deadline_ms(w->replica) > w->now_ms);
    world_depose(w);
    assert_true(put->is_forwarded);
    assert_int_equal(put->forwarded_to, 8);
    world_free(w);
}

static void a_write_during_a_handover_that_fails_is_proposed(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct replica_change change = world_change_of(REPLICA_CHANGE_TRANSFER, 8);
    world_change(w, &change);
    world_settle(w);
    struct world_client *put = world_put(w, "k", "v");
    world_elapse_with(w, 1200, 0); /* 8 does not campaign */
    assert_true(put->is_answered);
    assert_int_equal(put->response.status, STATUS_OK);
    world_free(w);
}

/* ---- Retries --------------------------------------------------------------------------------- */

static struct world_client *put_once(struct world *w) {
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of_text("v"),
                                 .has_request_id = true,
                                 .client_id = 5,
                                 .sequence = 1};
    return world_ask(w, &request, REQUEST_WAIT_MS_MAX);
}

static void assert_answered_as(const struct world_client *retry, const struct world_client *first) {
    assert_true(first->is_answered && retry->is_answered);
    assert_int_equal(retry->response.status, STATUS_OK);
    assert_int_equal(retry->response.revision, first->response.revision);
}

#define HOURS_MS ((uint64_t)3 * 60 * 60 * 1000)

/* The retry is there before the new leader has committed anything. */
static void hours_without_a_leader_end_no_session(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct world_client *first = put_once(w);
    world_agree(w, 0);
    world_depose(w);
    w->now_ms += HOURS_MS;
    world_lead_again(w);
    struct world_client *retry = put_once(w);
    world_agree(w, 0);
    assert_answered_as(retry, first);
    world_free(w);
}

/* As when a laptop with the whole cluster sleeps. */
static void hours_of_a_suspended_leader_end_no_session(void **state) {
    (void)state;
    struct world *w = world_new();
    world_lead(w);
    struct world_client *first = put_once(w);
    world_agree(w, 0);
    w->now_ms += HOURS_MS;
    struct world_client *retry = put_once(w);
    world_agree(w, 0);
    assert_answered_as(retry, first);
    world_free(w);
}

/* ---- Reads ----------------------------------------------------------------------------------- */

static void a_read_after_a_pause_is_confirmed_anew(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    w->now_ms += 5000; /* nobody told the process */
    struct world_client *get = world_get(w, "k");
    world_run(w);
    assert_false(get->is_answered);
    world_free(w);
}

/* The renewal came in time, and waited while the process was suspended. */
static void a_pause_ends_no_lease(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct kv_request request = {.operation = KV_LEASE_GRANT, .lease = 5, .ttl_s = 2};
    struct world_client *grant = world_ask(w, &request, 5000);
    world_agree(w, 0);
    assert_true(grant->is_answered);
    world_elapse_with(w, 1500, 0);
    w->now_ms += 800; /* nobody told the process */
    request.operation = KV_LEASE_RENEW;
    struct world_client *renewal = world_ask(w, &request, 5000);
    world_agree(w, 0);
    assert_true(renewal->is_answered);
    assert_int_equal(renewal->response.ttl_s, 2);
    world_free(w);
}

static void reads_of_one_turn_share_a_question(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    size_t asked = world_sent_count(w, RAFT_READ, 8);
    struct world_client *a = world_get(w, "a");
    struct world_client *b = world_get(w, "b");
    world_run(w);
    assert_int_equal(world_sent_count(w, RAFT_READ, 8), asked + 1);
    world_answer_read(w, 0);
    assert_true(a->is_answered && b->is_answered);
    world_free(w);
}

static void a_read_waits_until_the_leader_s_index_is_applied(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_client *get = world_get(w, "a");
    world_run(w);
    world_receive_entries(w, 0, 1, 1);
    world_answer_read(w, 2);
    world_settle(w);
    assert_false(get->is_answered);
    world_receive_entries(w, 1, 1, 1); /* committed by then, as the answer has said */
    world_settle(w);
    assert_true(get->is_answered);
    world_free(w);
}

static void a_follower_that_may_have_missed_much_is_ready_by_a_read_index(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_follow(w);
    for (raft_index last = 0; last < 4; last += 2) { /* its start, then a long partition */
        assert_false(w->status.is_ready);
        world_answer_read(w, last + 2);
        world_receive_entries(w, last, 1, last + 1);
        world_settle(w);
        assert_false(w->status.is_ready);
        world_receive_entries(w, last + 1, 1, last + 2);
        world_settle(w);
        assert_true(w->status.is_ready);

        world_elapse(w, last == 0 ? 4000 : 900);
        world_receive_entries(w, last + 2, 0, last + 2);
        world_settle(w);
    }
    assert_true(w->status.is_ready); /* after less than an election timeout */
    world_free(w);
}

static void a_read_index_from_before_a_partition_makes_nobody_ready(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_follow(w);
    world_answer_read(w, 1);
    world_elapse(w, 4000);
    world_receive_entries(w, 0, 1, 1);
    world_settle(w);
    assert_false(w->status.is_ready);
    world_answer_read(w, 2);
    world_receive_entries(w, 1, 1, 2);
    world_settle(w);
    assert_true(w->status.is_ready);
    world_free(w);
}

/* ---- Large reads ----------------------------------------------------------------------------- */

static size_t little_work(void *context, struct replica_request *request, bool is_busy) {
    (void)context;
    (void)request;
    (void)is_busy;
    return 4 * KIB;
}

static void take_read(void *context, struct replica_request *request) {
    *(struct replica_request **)context = request;
}

static void others_are_answered_while_a_large_read_goes_on(void **state) {
    (void)state;
    static char names[100][8];
    struct replica_request *taken = NULL;
    struct world *w = world_new();
    w->config.ports.reads = (struct replica_read_ports){&taken, little_work, take_read, NULL};
    world_lead(w);
    for (size_t i = 0; i < 100; i++) {
        snprintf(names[i], sizeof names[i], "k%05zu", i);
        world_put(w, names[i], "v");
    }
    world_settle(w);
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range.span = {bytes_of_text("k"), bytes_of_text("l")}};
    struct world_client *all = world_ask(w, &request, REQUEST_WAIT_MS_MAX);
    world_run(w);
    struct kv_pin *pin;
    assert_non_null(taken);
    assert_int_equal(replica_pin(w->replica, taken->request, &pin), STATUS_OK);
    struct world_client *get = world_get(w, "k00001");
    struct world_client *put = world_put(w, "kk", "new");
    world_settle(w);
    assert_true(get->is_answered && put->is_answered && !all->is_answered);
    struct arena memory = {0};
    assert_int_equal(pin_read_all(pin, &memory).result.item_count, 100); /* without the new key */
    replica_unpin(w->replica, pin);
    arena_close(&memory);
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_passes_a_write_on_to_the_leader),
        cmocka_unit_test(the_leader_serves_a_read_whose_entry_is_slow_to_arrive),
        cmocka_unit_test(a_follower_without_memory_for_an_append_still_responds),
        cmocka_unit_test(what_another_node_passed_on_goes_no_further),
        cmocka_unit_test(what_another_node_passed_on_waits_for_a_leader_too),
        cmocka_unit_test(what_came_back_goes_out_again_after_a_while),
        cmocka_unit_test(what_a_lost_leader_may_have_taken_is_never_called_not_applied),
        cmocka_unit_test(the_next_leaders_refusal_keeps_that_doubt),
        cmocka_unit_test(what_came_back_keeps_its_deadline),
        cmocka_unit_test(goes_to_whoever_leads_by_then),
        cmocka_unit_test(what_came_back_costs_nothing_while_nobody_leads),
        cmocka_unit_test(what_came_back_is_proposed_when_this_node_leads),
        cmocka_unit_test(a_new_leader_holds_back_only_a_write_that_reads_the_past),
        cmocka_unit_test(a_stale_read_after_a_restart_shows_nothing_older_than_before),
        cmocka_unit_test(without_any_leader_a_stale_read_is_answered_after_a_while),
        cmocka_unit_test(passes_reads_on_that_it_could_not_answer),
        cmocka_unit_test(passes_reads_on_while_it_has_much_to_apply),
        cmocka_unit_test(passes_a_read_on_when_its_log_gets_nothing_new),
        cmocka_unit_test(answers_stale_reads_itself_all_the_same),
        cmocka_unit_test(passes_writes_on_as_the_leader_knows_better),
        cmocka_unit_test(a_vote_that_is_tried_again_does_not_undo_a_newer_one),
        cmocka_unit_test(entries_that_are_tried_again_do_not_undo_their_truncation),
        cmocka_unit_test(a_write_whose_place_another_leader_took_may_have_happened),
        cmocka_unit_test(a_write_that_the_next_leader_kept_is_answered),
        cmocka_unit_test(a_write_during_a_handover_waits_for_the_next_leader),
        cmocka_unit_test(a_write_during_a_handover_that_fails_is_proposed),
        cmocka_unit_test(hours_without_a_leader_end_no_session),
        cmocka_unit_test(hours_of_a_suspended_leader_end_no_session),
        cmocka_unit_test(a_read_after_a_pause_is_confirmed_anew),
        cmocka_unit_test(a_pause_ends_no_lease),
        cmocka_unit_test(reads_of_one_turn_share_a_question),
        cmocka_unit_test(a_read_waits_until_the_leader_s_index_is_applied),
        cmocka_unit_test(a_follower_that_may_have_missed_much_is_ready_by_a_read_index),
        cmocka_unit_test(a_read_index_from_before_a_partition_makes_nobody_ready),
        cmocka_unit_test(others_are_answered_while_a_large_read_goes_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
