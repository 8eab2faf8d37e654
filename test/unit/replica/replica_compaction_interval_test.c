/* When a leader compacts by itself. Paged lists and resuming watchers need the time in between. */
#include "replica/internal.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MINUTE_MS UINT64_C(60000)
#define NATIVE_INTERVAL_MS 10000
#define MARGIN_MS 2000

struct retention {
    uint64_t revisions;
    uint64_t ms;
    bool is_etcd;
};

static struct world *given_a_leader(struct retention retention) {
    struct world *w = world_with_peers(3);
    w->config.history_revisions = retention.revisions;
    w->config.history_ms = retention.ms;
    w->config.is_history_fixed = true;
    w->config.has_etcd_compaction_interval = retention.is_etcd;
    world_lead(w);
    return w;
}

static void write_history(struct world *w) {
    for (int i = 0; i < 20; i++)
        (void)world_put(w, "k", "v");
    world_agree(w, 0);
}

static int64_t compact_revision(const struct world *w) {
    return kv_machine_meta(w->replica->machine)->compact_revision;
}

static void expect_compaction_after(struct world *w, uint64_t ms) {
    int64_t before = compact_revision(w);
    world_elapse_with(w, ms - MARGIN_MS, 0);
    assert_int_equal(compact_revision(w), before);
    world_elapse_with(w, 2 * MARGIN_MS, 0);
    assert_true(compact_revision(w) > before);
}

static void compaction_by_revision_has_the_interval_of_its_program(void **state) {
    (void)state;
    for (int is_etcd = 0; is_etcd <= 1; is_etcd++) {
        struct world *w = given_a_leader((struct retention){.revisions = 5, .is_etcd = is_etcd});
        uint64_t interval_ms = is_etcd ? 5 * MINUTE_MS : NATIVE_INTERVAL_MS;
        write_history(w);
        expect_compaction_after(w, interval_ms);
        assert_int_equal(compact_revision(w), 16);
        write_history(w);
        expect_compaction_after(w, interval_ms - MARGIN_MS);
        assert_int_equal(compact_revision(w), 36);
        world_free(w);
    }
}

/* The first run finds nothing that is old enough, so the second one compacts. */
static void periodic_compaction_of_etcd_runs_once_per_retention_or_hour(void **state) {
    (void)state;
    const struct {
        uint64_t retention_minutes, compacts_after_minutes;
    } cases[] = {{3, 6}, {100, 120}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct world *w = given_a_leader(
            (struct retention){.ms = cases[i].retention_minutes * MINUTE_MS, .is_etcd = true});
        write_history(w);
        expect_compaction_after(w, cases[i].compacts_after_minutes * MINUTE_MS);
        world_free(w);
    }
}

/* Each leader loses its role shortly before a compaction that would discard history. */
static void a_new_leader_waits_one_interval(void **state) {
    (void)state;
    const struct {
        struct retention retention;
        uint64_t led_ms, interval_ms;
    } cases[] = {
        {{.revisions = 5}, NATIVE_INTERVAL_MS - MARGIN_MS, NATIVE_INTERVAL_MS},
        {{.ms = MINUTE_MS}, 2 * MINUTE_MS - MARGIN_MS, NATIVE_INTERVAL_MS},
        {{.revisions = 5, .is_etcd = true}, 5 * MINUTE_MS - MARGIN_MS, 5 * MINUTE_MS},
        {{.ms = 2 * MINUTE_MS, .is_etcd = true}, 4 * MINUTE_MS - MARGIN_MS, 2 * MINUTE_MS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (int restarts = 0; restarts <= 1; restarts++) {
            struct world *w = given_a_leader(cases[i].retention);
            write_history(w);
            world_elapse_with(w, cases[i].led_ms, 0);
            write_history(w); /* logs the time */
            if (restarts) {
                world_power_off(w);
                world_lead(w);
            } else {
                world_depose(w);
                world_lead_again(w);
            }
            world_agree(w, 0);
            assert_int_equal(compact_revision(w), 0);
            expect_compaction_after(w, cases[i].interval_ms);
            world_free(w);
        }
    }
}

static void a_full_quorum_does_not_wait_for_the_interval_of_etcd(void **state) {
    (void)state;
    struct world *w = given_a_leader((struct retention){.revisions = 5, .is_etcd = true});
    write_history(w);
    replica_set_quorum_space(w->replica, NODE_SPACE_FULL);
    world_elapse_with(w, NATIVE_INTERVAL_MS / 2, 0);
    assert_int_equal(compact_revision(w), 16);
    world_free(w);
}

static int64_t compact_revision_at(uint64_t percent_of_quota) {
    struct world *w = given_a_leader((struct retention){.revisions = 5, .is_etcd = true});
    write_history(w);
    world_elapse_with(w, MINUTE_MS, 0);
    w->replica->state_room.quota_bytes = 100 * MIB;
    w->replica->state_room.used_bytes = percent_of_quota * MIB;
    world_run(w);
    world_agree(w, 0);
    int64_t revision = compact_revision(w);
    world_free(w);
    return revision;
}

static void the_interval_of_etcd_ends_before_the_quota_refuses_a_put(void **state) {
    (void)state;
    assert_int_equal(compact_revision_at(70), 0);
    assert_int_equal(compact_revision_at(75), 16);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(compaction_by_revision_has_the_interval_of_its_program),
        cmocka_unit_test(periodic_compaction_of_etcd_runs_once_per_retention_or_hour),
        cmocka_unit_test(a_new_leader_waits_one_interval),
        cmocka_unit_test(a_full_quorum_does_not_wait_for_the_interval_of_etcd),
        cmocka_unit_test(the_interval_of_etcd_ends_before_the_quota_refuses_a_put),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
