/* The default retention: 30 days while the history is cheap, and never less than an hour. */
#include "replica/internal.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define COMPACT_INTERVAL_MS 10000

static struct world *given_a_leader(uint64_t cheap_history_ms) {
    struct world *w = world_with_peers(3);
    w->config.history_ms = HOUR_MS;
    w->config.cheap_history_ms = cheap_history_ms;
    world_lead(w);
    return w;
}

static const struct kv_meta *meta_of(const struct world *w) {
    return replica_meta(w->replica);
}

static int64_t kept_revisions(const struct world *w) {
    return meta_of(w)->revision - meta_of(w)->compact_revision;
}

static void put(struct world *w, const char *value) {
    const struct world_client *client = world_put(w, "k", value);
    world_agree(w, 0);
    assert_int_equal(client->response.status, STATUS_OK);
}

/* Only the end of this time is simulated step by step: enough for a compaction and its flush. */
static void pass(struct world *w, uint64_t ms) {
    const uint64_t stepped_ms = 2 * COMPACT_INTERVAL_MS;
    w->replica->logged_ms += ms - stepped_ms;
    world_elapse_with(w, stepped_ms, 0);
}

/* The test's store measures `revision_bytes` for each revision that the flushed state holds. */
static void write_hourly(struct world *w, int hours, int per_hour, uint64_t revision_bytes) {
    for (int i = 0; i < hours * per_hour; i++) {
        int64_t count = meta_of(w)->revision - meta_of(w)->compact_revision;
        w->state_room.used_bytes = (uint64_t)count * revision_bytes;
        put(w, "v");
        pass(w, HOUR_MS / (uint64_t)per_hour);
    }
}

static void cheap_history_lasts_30_days_through_failovers_and_restarts(void **state) {
    (void)state;
    struct world *w = given_a_leader(30 * DAY_MS);
    for (int day = 1; day <= 45; day++) {
        pass(w, DAY_MS);
        put(w, "v");
        if (day % 5 == 0) {
            world_power_off(w);
            world_lead(w);
        } else if (day % 2 == 0) {
            world_depose(w);
            world_lead_again(w);
            world_agree(w, 0);
        }
        if (day <= 31)
            assert_in_range(meta_of(w)->compact_revision, 0, 1);
        else
            assert_in_range(kept_revisions(w), 30, 31);
    }
    assert_int_equal(w->status.early_compactions_total, 0);
    world_free(w);
}

/* With an operator's retention. */
static void without_it_history_lasts_as_long_as_configured(void **state) {
    (void)state;
    struct world *w = given_a_leader(0);
    write_hourly(w, 5, 6, KIB);
    assert_in_range(kept_revisions(w), 5, 7);
    world_free(w);
}

static void beyond_its_size_the_oldest_history_goes_without_an_alert(void **state) {
    (void)state;
    struct world *w = given_a_leader(30 * DAY_MS);
    write_hourly(w, 60, 1, MIB);
    assert_int_equal(meta_of(w)->compact_revision, 0);
    write_hourly(w, 60, 1, MIB);
    assert_in_range(kept_revisions(w), 58, 66);
    assert_int_equal(w->status.early_compactions_total, 0);
    world_free(w);
}

static void a_large_store_keeps_as_much_more_history_as_it_has_live_data(void **state) {
    (void)state;
    const uint64_t live_bytes = 40 * MIB;
    struct world *w = given_a_leader(30 * DAY_MS);
    for (int hour = 0; hour < 150; hour++) {
        put(w, "v");
        ((struct kv_meta *)meta_of(w))->key_value_bytes = live_bytes;
        w->state_room.used_bytes = live_bytes + (uint64_t)kept_revisions(w) * MIB;
        pass(w, HOUR_MS);
    }
    assert_in_range(kept_revisions(w), 98, 106);
    world_free(w);
}

static void a_busy_store_keeps_one_hour(void **state) {
    (void)state;
    struct world *w = given_a_leader(30 * DAY_MS);
    write_hourly(w, 3, 30, 10 * MIB);
    assert_in_range(kept_revisions(w), 29, 31);
    assert_int_equal(w->status.early_compactions_total, 0);
    world_free(w);
}

static void a_small_quota_leaves_half_of_its_space_free(void **state) {
    (void)state;
    struct world *w = given_a_leader(30 * DAY_MS);
    w->state_room.quota_bytes = 40 * MIB;
    write_hourly(w, 60, 1, MIB);
    assert_in_range(kept_revisions(w), 15, 21);
    assert_int_equal(w->status.early_compactions_total, 0);
    world_free(w);
}

/* The state jumps to its quota, with 6 MB of history of this age. */
static uint64_t early_compactions_at(uint64_t age_ms) {
    static char value[100001];
    memset(value, 'v', sizeof value - 1);
    struct world *w = given_a_leader(30 * DAY_MS);
    for (int i = 0; i < 60; i++)
        put(w, value);
    pass(w, age_ms);
    w->state_room = (struct kv_room){.quota_bytes = 100 * MIB, .used_bytes = 96 * MIB};
    put(w, "v");
    w->replica->compact_looked_ms = w->now_ms; /* the shortage comes first */
    world_elapse_with(w, COMPACT_INTERVAL_MS - 1000, 0);
    assert_true(meta_of(w)->compact_revision > 1);
    uint64_t count = w->status.early_compactions_total;
    world_free(w);
    return count;
}

static void a_shortage_raises_the_alert_only_if_it_costs_the_last_hour(void **state) {
    (void)state;
    assert_int_equal(early_compactions_at(2 * HOUR_MS), 0);
    assert_true(early_compactions_at(30 * MINUTE_MS) > 0);
}

static void compact_all(struct world *w) {
    const struct kv_request request = {.operation = KV_COMPACT, .revision = meta_of(w)->revision};
    (void)world_ask(w, &request, 1000);
    world_elapse_with(w, 10000, 0);
    assert_int_equal(meta_of(w)->version_count, 1);
}

static void the_status_counts_the_history_since_the_start(void **state) {
    (void)state;
    struct world *w = given_a_leader(30 * DAY_MS);
    put(w, "first");
    put(w, "second");
    world_elapse_with(w, 10000, 0);
    assert_int_equal(w->status.history_bytes_min, strlen("kfirst"));
    world_power_off(w);
    world_lead(w);
    put(w, "third");
    const struct kv_request delete = {.operation = KV_DELETE, .key = bytes_of_text("k")};
    (void)world_ask(w, &delete, 1000);
    put(w, "fourth");
    const struct kv_request compact = {.operation = KV_COMPACT, .revision = 3};
    (void)world_ask(w, &compact, 1000);
    world_elapse_with(w, 1000, 0);
    assert_int_equal(w->status.history_bytes_min, strlen("ksecond") + strlen("kthird"));
    compact_all(w);
    assert_int_equal(w->status.history_bytes_min, 0);
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cheap_history_lasts_30_days_through_failovers_and_restarts),
        cmocka_unit_test(without_it_history_lasts_as_long_as_configured),
        cmocka_unit_test(beyond_its_size_the_oldest_history_goes_without_an_alert),
        cmocka_unit_test(a_large_store_keeps_as_much_more_history_as_it_has_live_data),
        cmocka_unit_test(a_busy_store_keeps_one_hour),
        cmocka_unit_test(a_small_quota_leaves_half_of_its_space_free),
        cmocka_unit_test(a_shortage_raises_the_alert_only_if_it_costs_the_last_hour),
        cmocka_unit_test(the_status_counts_the_history_since_the_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
