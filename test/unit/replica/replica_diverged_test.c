/* A member that a majority contradicts keeps its data to itself, and still does its part in
 * Raft. */
#include "replica/internal.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct world *given_a_follower(void) {
    struct world *w = world_with_peers(3);
    world_follow(w);
    world_receive_entries(w, 0, 1, 1);
    world_settle(w);
    world_answer_read(w, 1);
    world_settle(w);
    return w;
}

static const struct world_client *ask_stale(struct world *w, enum kv_operation operation) {
    const struct kv_request request = {.operation = operation,
                                       .key = bytes_of_text("k"),
                                       .range.span.key = bytes_of_text("k"),
                                       .limit = 1,
                                       .is_stale = true};
    const struct world_client *client = world_ask(w, &request, 1000);
    world_settle(w);
    return client;
}

static void a_follower_forwards_stale_reads_only_while_it_is_diverged(void **state) {
    (void)state;
    static const enum kv_operation reads[] = {KV_GET, KV_SCAN, KV_RANGE, KV_LEASE_LIST};
    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        struct world *w = given_a_follower();
        assert_true(ask_stale(w, reads[i])->is_answered);
        replica_set_diverged(w->replica, true);
        const struct world_client *client = ask_stale(w, reads[i]);
        assert_false(client->is_answered);
        assert_int_equal(client->forwarded_to, 8);
        world_free(w);
    }
}

static void it_still_reports_its_own_hash_and_checks_permissions(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    replica_set_diverged(w->replica, true);
    assert_true(ask_stale(w, KV_HASH)->is_answered);
    assert_true(ask_stale(w, KV_PERMIT)->is_answered);
    assert_true(ask_stale(w, KV_AUTH_READ)->is_answered);
    world_free(w);
}

static void its_watches_end(void **state) {
    (void)state;
    struct world *w = given_a_follower();
    struct world_watcher watcher;
    world_watch(w, &watcher, 2);
    world_settle(w);
    assert_false(watcher.is_answered);
    replica_set_diverged(w->replica, true);
    world_elapse(w, 100);
    assert_true(watcher.is_answered);
    assert_int_equal(watcher.history.status, STATUS_CORRUPT);
    world_free(w);
}

static void a_leader_holds_its_reads_until_it_can_forward_them(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_lead(w);
    replica_set_diverged(w->replica, true);
    const struct world_client *client = ask_stale(w, KV_GET);
    assert_false(client->is_answered || client->is_forwarded);
    world_depose(w);
    assert_int_equal(client->forwarded_to, 8);
    world_free(w);
}

static void it_sends_its_state_to_no_peer(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_lead(w);
    replica_set_diverged(w->replica, true);
    replica_send_state(w->replica, 9, 0);
    assert_int_equal(w->transfer_count, 0);
    replica_set_diverged(w->replica, false);
    replica_send_state(w->replica, 9, 0);
    assert_int_equal(w->transfer_count, 1);
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_forwards_stale_reads_only_while_it_is_diverged),
        cmocka_unit_test(it_still_reports_its_own_hash_and_checks_permissions),
        cmocka_unit_test(its_watches_end),
        cmocka_unit_test(a_leader_holds_its_reads_until_it_can_forward_them),
        cmocka_unit_test(it_sends_its_state_to_no_peer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
