/* Which clusters a seal stops. */
#include "lifecycle/fixture.h"

static enum node_writes writes(void) {
    return lifecycle_writes(node.l, node.now_ms);
}

static void given_archived_member(void) {
    given_member("nnn");
    node.config.has_backup = true;
    node.archive[node.archive_count++] = (struct node_archived){.activity.cluster_id = CLUSTER};
}

static void a_sealed_cluster_stays_sealed_until_the_archive_says_otherwise(void **unused) {
    (void)unused;
    given_archived_member();
    node.archive[0].seal = 1;
    start();
    assert_int_equal(writes(), NODE_WRITES_SEALED);
    elapse(BEAT_MS);
    assert_waits_for("phalanx backup unseal $BACKUP_URL 0000000000000001");
    node.problem = "unreachable";
    start();
    elapse(LONG_MS);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
    node.problem = NULL;
    node.archive[0].seal = 0;
    elapse(LONG_MS);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_start_writes_a_heartbeat_and_waits_a_bounded_time_for_the_check(void **unused) {
    (void)unused;
    given_archived_member();
    node.problem = "unreachable";
    start();
    assert_true(node.visit.writes_heartbeat && node.visit.scope == NODE_SCOPE_SEALS);
    assert_int_equal(writes(), NODE_WRITES_CHECKING);
    elapse(25 * RETRY_MS);
    assert_true(writes() == NODE_WRITES_OPEN && status()->lineage.is_unchecked);
    node.problem = NULL;
    elapse(25 * RETRY_MS);
    assert_false(status()->lineage.is_unchecked);
    assert_int_equal(lifecycle_writes(node.l, node.now_ms + LONG_MS), NODE_WRITES_CHECKING);
}

static void a_hold_reads_before_it_writes_and_ends_only_after_both(void **unused) {
    (void)unused;
    for (uint64_t seal = 0; seal < 2; seal++) {
        given_archived_member();
        node.archive[0].seal = seal;
        node.is_archive_slow = true;
        start();
        assert_true(!node.visit.writes_heartbeat && node.visit.scope == NODE_SCOPE_SEALS);
        node.is_archive_slow = false;
        visit(&node.visit);
        node.is_archive_slow = true;
        elapse(RETRY_MS);
        assert_int_equal(writes(), seal ? NODE_WRITES_SEALED : NODE_WRITES_CHECKING);
        assert_true(seal || node.visit.writes_heartbeat);
    }
}

static void a_cluster_that_was_recovered_from_a_sealed_one_outlives_it(void **unused) {
    (void)unused;
    const uint8_t source[25] = {LOST};
    const struct node_activity sealed = {LOST, 21, 1};
    given_archived_member();
    copy(&node.notes[LIFECYCLE_NOTE_SOURCE], bytes_of(source, sizeof source));
    node.archive[0].facts.predecessor = sealed;
    node.archive[node.archive_count++] =
        (struct node_archived){.activity = sealed, .seal = 1, .has_facts = true};
    start();
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_TEND, .tend.leads = true});
    elapse(LONG_MS);
    assert_true(status()->facts.has_outlived);
}

static void a_later_restore_seals_too(void **unused) {
    (void)unused;
    const uint8_t source[25] = {LOST, [16] = 1};
    given_archived_member();
    copy(&node.notes[LIFECYCLE_NOTE_SOURCE], bytes_of(source, sizeof source));
    node.archive[node.archive_count++] = (struct node_archived){.activity = {LOST}, .seal = 2};
    start();
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

static void a_restored_cluster_advises_unseal_only_if_it_has_a_folder(void **unused) {
    (void)unused;
    const uint8_t source[25] = {LOST, [16] = 1};
    given_archived_member();
    copy(&node.notes[LIFECYCLE_NOTE_SOURCE], bytes_of(source, sizeof source));
    node.archive[0] = (struct node_archived){.activity = {LOST}, .seal = 2};
    start();
    for (uint64_t seal = 0; seal <= 2; seal++) {
        node.archive[0].seal = seal;
        elapse(LONG_MS);
        assert_int_equal(writes(), NODE_WRITES_SEALED);
        assert_waits_for("lacks its folder. If it never accepted a write");
        assert_waits_for("no other cluster runs, start these nodes on new data directories");
    }
    node.archive[node.archive_count++] = (struct node_archived){.activity = {CLUSTER}};
    elapse(LONG_MS);
    assert_waits_for("phalanx backup unseal $BACKUP_URL 0000000000000002");
    node.archive_count = 0; /* another archive */
    elapse(LONG_MS);
    assert_waits_for("Keep its data");
}

static void a_seal_is_reported_only_once_it_is_durable(void **unused) {
    (void)unused;
    given_archived_member();
    node.archive[0].seal = 1;
    node.is_archive_slow = true;
    start();
    node.is_archive_slow = false;
    visit(&node.visit);
    assert_true(writes() == NODE_WRITES_CHECKING && !status()->lineage.is_sealed);
    elapse(RETRY_MS);
    assert_true(writes() == NODE_WRITES_SEALED && node.notes[LIFECYCLE_NOTE_SEALED].len > 0);
}

static void a_restore_gives_way_to_an_objection_unless_it_has_served(void **unused) {
    (void)unused;
    for (int has_served = 0; has_served < 2; has_served++) {
        given_archived_member();
        node.archive[0].is_overruled = true;
        node.archive[0].has_facts = has_served;
        start();
        assert_int_equal(writes(), has_served ? NODE_WRITES_OPEN : NODE_WRITES_SEALED);
    }
}

/* ---- A cluster that kept running ------------------------------------------------------------- */

static void lead(uint64_t ms, uint64_t write_count) {
    for (uint64_t until_ms = node.now_ms + ms; node.now_ms < until_ms; elapse(RETRY_MS))
        step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_TEND,
                                      .tend = {.leads = true,
                                               .has_leader = true,
                                               .last_index = 20,
                                               .write_count = write_count}});
}

static void seal_now(void) {
    node.archive[0].seal = 1;
    node.archive[0].sealed_at_ms = node.now_ms;
}

static void given_leader_in_an_outage(void) {
    given_archived_member();
    start();
    node.problem = "refused";
    lead(LONG_MS, 0);
}

static void assert_after_the_outage(enum node_writes expected) {
    node.problem = NULL;
    lead(3 * BEAT_MS, 0);
    assert_int_equal(writes(), expected);
    assert_int_equal(node.archive[0].seal, expected == NODE_WRITES_SEALED);
}

static void a_running_cluster_withdraws_its_seal_whatever_the_clocks_say(void **unused) {
    (void)unused;
    for (uint64_t at_ms = 0; at_ms <= 100 * LONG_MS; at_ms += 100 * LONG_MS) {
        given_leader_in_an_outage();
        node.archive[0].seal = 1;
        node.archive[0].sealed_at_ms = at_ms;
        assert_after_the_outage(NODE_WRITES_OPEN);
        assert_int_equal(node.notes[LIFECYCLE_NOTE_SERVED].len, 0);
    }
}

static void a_restarted_cluster_objects_only_if_it_served_when_it_was_sealed(void **unused) {
    (void)unused;
    for (int has_served = 0; has_served < 2; has_served++) {
        given_leader_in_an_outage();
        seal_now();
        lead(has_served ? LONG_MS : 0, 0);
        node.now_ms += LONG_MS;
        node.problem = NULL;
        start();
        assert_after_the_outage(has_served ? NODE_WRITES_OPEN : NODE_WRITES_SEALED);
    }
}

static void old_volumes_that_start_in_an_outage_are_sealed_unless_they_took_a_write(void **unused) {
    (void)unused;
    for (uint64_t write_count = 0; write_count < 2; write_count++) {
        given_archived_member();
        seal_now();
        node.problem = "unreachable";
        start();
        lead(LONG_MS, 0);
        lead(BEAT_MS, write_count);
        assert_after_the_outage(write_count > 0 ? NODE_WRITES_OPEN : NODE_WRITES_SEALED);
    }
}

static void an_idle_cluster_without_auto_writes_rare_heartbeats(void **unused) {
    (void)unused;
    given_archived_member();
    start();
    lead(BEAT_MS * RARE_BEATS * 10, 0);
    assert_in_range(node.heartbeat_count, 9, 11);
}

static void a_leader_looks_for_a_late_seal_after_its_first_heartbeat(void **unused) {
    (void)unused;
    given_archived_member();
    node.config.restores_backup = true;
    node.extra_listing_cost = 1000;
    start();
    lead(2 * BEAT_MS + BEAT_MS / 2, 0);
    assert_int_equal(node.visit.scope, NODE_SCOPE_SEALS);
    lead(3 * BEAT_MS, 0);
    assert_int_equal(node.visit.scope, NODE_SCOPE_NOTHING);
}

/* ---- Members with different views of the store ----------------------------------------------- */

enum { RUNNING = 16, SEALED = 64 };

static void hear(raft_id id, uint8_t flags, uint64_t serving_at_ms) {
    uint8_t standing[LIFECYCLE_STANDING_BYTES] = {flags};
    struct wire_writer w = wire_writer_of(standing, sizeof standing);
    w.len = node.standing.len - sizeof serving_at_ms;
    wire_put_u64(&w, serving_at_ms);
    step((struct lifecycle_event){
        .kind = LIFECYCLE_EVENT_CONNECTED,
        .peer = {id, "b", CLUSTER, {.standing = bytes_of(standing, w.len)}}});
}

static void given_seal_at(uint64_t at_ms) {
    given_archived_member();
    node.now_ms = at_ms;
    seal_now();
    node.now_ms += LONG_MS;
}

static void only_a_member_that_served_at_the_time_refutes_a_seal(void **unused) {
    (void)unused;
    const uint64_t serving_at_ms[] = {LONG_MS - 1, LONG_MS + 1, 0};
    for (size_t i = 0; i < 6; i++) {
        given_seal_at(LONG_MS);
        node.is_archive_slow = i >= 3;
        start();
        hear(2, RUNNING, serving_at_ms[i % 3]);
        lead(2 * BEAT_MS, 0);
        node.is_archive_slow = false;
        if (i >= 3)
            visit(&node.visit);
        assert_after_the_outage(i % 3 == 0 ? NODE_WRITES_OPEN : NODE_WRITES_SEALED);
    }
}

static void a_write_in_an_outage_counts_only_if_the_outage_ends_for_all(void **unused) {
    (void)unused;
    for (int ends_for_all = 0; ends_for_all < 2; ends_for_all++) {
        given_seal_at(LONG_MS);
        node.problem = "unreachable";
        start();
        lead(LONG_MS, 0);
        lead(BEAT_MS, 1);
        assert_false(node.standing.data[0] & RUNNING);
        node.problem = ends_for_all ? NULL : node.problem;
        hear(2, SEALED, 0);
        assert_int_equal(writes(), ends_for_all ? NODE_WRITES_OPEN : NODE_WRITES_CHECKING);
        assert_after_the_outage(ends_for_all ? NODE_WRITES_OPEN : NODE_WRITES_SEALED);
    }
}

static void a_member_that_sees_no_seal_waits_while_most_see_one(void **unused) {
    (void)unused;
    given_archived_member();
    start();
    hear(2, SEALED, 0);
    hear(9, SEALED, 0); /* no member */
    assert_int_equal(writes(), NODE_WRITES_OPEN);
    hear(3, SEALED, 0);
    lead(LONG_MS, 0);
    assert_int_equal(writes(), NODE_WRITES_CHECKING);
    assert_waits_for("the same BACKUP_URL");
    hear(3, 0, 0);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_check_from_before_a_pause_opens_no_writes(void **unused) {
    (void)unused;
    given_archived_member();
    node.is_archive_slow = true;
    start();
    node.now_ms += LONG_MS;
    node.is_archive_slow = false;
    visit(&node.visit);
    assert_int_equal(writes(), NODE_WRITES_CHECKING);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_sealed_cluster_stays_sealed_until_the_archive_says_otherwise),
        TEST(a_start_writes_a_heartbeat_and_waits_a_bounded_time_for_the_check),
        TEST(a_cluster_that_was_recovered_from_a_sealed_one_outlives_it),
        TEST(a_hold_reads_before_it_writes_and_ends_only_after_both),
        TEST(a_later_restore_seals_too),
        TEST(a_restored_cluster_advises_unseal_only_if_it_has_a_folder),
        TEST(a_seal_is_reported_only_once_it_is_durable),
        TEST(a_restore_gives_way_to_an_objection_unless_it_has_served),
        TEST(a_running_cluster_withdraws_its_seal_whatever_the_clocks_say),
        TEST(a_restarted_cluster_objects_only_if_it_served_when_it_was_sealed),
        TEST(old_volumes_that_start_in_an_outage_are_sealed_unless_they_took_a_write),
        TEST(an_idle_cluster_without_auto_writes_rare_heartbeats),
        TEST(a_leader_looks_for_a_late_seal_after_its_first_heartbeat),
        TEST(only_a_member_that_served_at_the_time_refutes_a_seal),
        TEST(a_write_in_an_outage_counts_only_if_the_outage_ends_for_all),
        TEST(a_member_that_sees_no_seal_waits_while_most_see_one),
        TEST(a_check_from_before_a_pause_opens_no_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
