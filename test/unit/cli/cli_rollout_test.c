/* The judgment of -wait and of `mirrors -hosts`, without a cluster. */
#include "base/mix.h"
#include "phalanx/shared/rollout/judgment.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

constexpr uint64_t CLUSTER = 7;
constexpr uint64_t PROGRAM = 1; /* a group */
constexpr uint64_t NOW_MS = 1'000'000'000;
constexpr int64_t REVISION = 10;

/* `key` is that of a report. The host has loaded the revision of the change. */
static struct mirror_host host_of(const char *key, uint64_t group) {
    const char *folder = key + strlen(MIRROR_REPORTS), *name = strrchr(key, '/') + 1;
    return (struct mirror_host){.key = bytes_of_text(key),
                                .prefix = bytes_of(folder, (size_t)(name - folder)),
                                .name = bytes_of_text(name),
                                .report = {.state = MIRROR_LOADED,
                                           .target_revision = REVISION,
                                           .key_count = 1,
                                           .cluster_id = CLUSTER,
                                           .group = group},
                                .verdict = MIRROR_PENDING};
}

static struct rollout_change change_of(const char *path, bool is_key) {
    struct rollout_change change = {.cluster_id = CLUSTER, .revision = REVISION};
    assert_true(cli_place_init(&change.place, bytes_of_text(path), is_key));
    return change;
}

static enum rollout_reach reach_of_key(const char *key, const struct mirror_host *host) {
    const struct rollout_change change = change_of(key, true);
    return rollout_reach(&change.place, host);
}

static void a_key_reaches_the_hosts_that_get_it(void **state) {
    (void)state;
    struct mirror_host mirror = host_of(MIRROR_REPORTS "c/web", 0);
    struct mirror_host program = host_of(MIRROR_REPORTS "c/web", PROGRAM);
    assert_int_equal(reach_of_key("c/d/A", &mirror), ROLLOUT_REACHED);
    assert_int_equal(reach_of_key("c/A", &program), ROLLOUT_REACHED);
    assert_int_equal(reach_of_key("c/d/A", &program), ROLLOUT_LEFT_OUT);
    assert_int_equal(reach_of_key("c/a.conf", &program), ROLLOUT_LEFT_OUT);
    assert_int_equal(reach_of_key("c2/A", &mirror), ROLLOUT_UNRELATED);
    assert_int_equal(reach_of_key("c", &program), ROLLOUT_UNRELATED);
    program.report.key_count = mirror.report.key_count = 0;
    assert_int_equal(reach_of_key("c", &program), ROLLOUT_REACHED);
    assert_int_equal(reach_of_key("c", &mirror), ROLLOUT_UNRELATED);
    mirror.report.lacks_slash = true;
    assert_int_equal(reach_of_key("c2/A", &mirror), ROLLOUT_REACHED);
}

static void another_revision_counts_only_with_the_same_keys(void **state) {
    (void)state;
    const struct rollout_change change = change_of("c", false);
    struct mirror_host host = host_of(MIRROR_REPORTS "c/web", 0);
    struct rollout_facts facts = {};
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_LOADED);
    host.report.target_revision = REVISION + 1;
    assert_int_equal(rollout_question(&change, &host).later_revision, REVISION + 1);
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_PENDING);
    facts.is_still_in_place = true;
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_LOADED);
    host.report.target_revision = 5;
    facts.prefix = (struct mirror_content){.mod_revision = 5, .key_count = 1};
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_LOADED);
    facts.prefix.key_count = 0;
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_PENDING);
    facts.prefix = (struct mirror_content){.mod_revision = 6, .key_count = 1};
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_PENDING);
    host.report.target_revision = REVISION;
    host.report.cluster_id++;
    assert_int_equal(rollout_verdict(&change, &host, &facts), MIRROR_PENDING);
}

static enum mirror_state verdict_after_vanishing(uint64_t group, enum mirror_state verdict) {
    const struct rollout_change change = change_of("c", false);
    struct mirror_host host = host_of(MIRROR_REPORTS "c/web", group);
    host.verdict = verdict;
    host.report.state = MIRROR_VANISHED;
    return rollout_verdict(&change, &host, &(struct rollout_facts){});
}

static void files_outlast_their_mirror_but_a_program_ends_with_its_host(void **state) {
    (void)state;
    uint64_t rolling =
        mix_fnv(MIX_FNV_BASIS, bytes_of_text(MIRROR_REPORTS "c/" MIRROR_TURNS "mirror"));
    assert_int_equal(verdict_after_vanishing(0, MIRROR_LOADED), MIRROR_LOADED);
    assert_int_equal(verdict_after_vanishing(rolling, MIRROR_LOADED), MIRROR_LOADED);
    assert_int_equal(verdict_after_vanishing(PROGRAM, MIRROR_LOADED), MIRROR_VANISHED);
    assert_int_equal(verdict_after_vanishing(PROGRAM, MIRROR_REJECTED), MIRROR_REJECTED);
    assert_int_equal(verdict_after_vanishing(0, MIRROR_PENDING), MIRROR_VANISHED);
}

static void only_a_program_that_leaves_before_its_turn_is_ignored(void **state) {
    (void)state;
    const struct rollout_change change = change_of("c/A", true);
    struct mirror_host waiter = host_of(MIRROR_REPORTS "c/web", PROGRAM);
    assert_false(rollout_has_left_early(&change, &waiter));
    waiter.report.state = MIRROR_VANISHED;
    waiter.result_revision = REVISION - 1;
    assert_true(rollout_has_left_early(&change, &waiter));

    struct mirror_host mirror = waiter, loading = waiter, done = waiter, judged = waiter;
    mirror.report.group = 0;
    loading.was_loading = true;
    done.result_revision = REVISION; /* its last report and its end have arrived together */
    judged.verdict = MIRROR_LOADED;
    assert_false(rollout_has_left_early(&change, &mirror));
    assert_false(rollout_has_left_early(&change, &loading));
    assert_false(rollout_has_left_early(&change, &done));
    assert_false(rollout_has_left_early(&change, &judged));
}

/* Whether a host that has waited for an hour is stuck, beside one with this state and age. */
static bool is_waiter_stuck(const char *other_key, enum mirror_state state, uint64_t age_ms) {
    struct mirror_host waiter = host_of(MIRROR_REPORTS "c/a", PROGRAM);
    struct mirror_host other = host_of(other_key, PROGRAM);
    struct mirror_hosts all = {.hosts = (struct mirror_host *[]){&waiter, &other}, .count = 2};
    waiter.report.state = MIRROR_PENDING;
    waiter.report.verdict_at_ms = NOW_MS - 3'600'000;
    cli_tail_add_line(&waiter.report.output, "waiting for its turn");
    other.report.state = state;
    other.report.verdict_at_ms = NOW_MS - age_ms;
    rollout_find_stuck(&all, NOW_MS);
    assert_int_equal(other.is_stuck, state == MIRROR_PENDING && age_ms > ROLLOUT_STUCK_MS);
    return waiter.is_stuck;
}

static void a_rollout_is_stuck_once_no_turn_of_its_folder_begins_or_ends(void **state) {
    (void)state;
    assert_false(is_waiter_stuck(MIRROR_REPORTS "c/b", MIRROR_PENDING, ROLLOUT_STUCK_MS));
    assert_true(is_waiter_stuck(MIRROR_REPORTS "c/b", MIRROR_PENDING, ROLLOUT_STUCK_MS + 1));
    assert_false(is_waiter_stuck(MIRROR_REPORTS "c/b", MIRROR_LOADED, ROLLOUT_STUCK_MS));
    assert_true(is_waiter_stuck(MIRROR_REPORTS "c/b", MIRROR_LOADED, ROLLOUT_STUCK_MS + 1));
    assert_true(is_waiter_stuck(MIRROR_REPORTS "c/d/b", MIRROR_LOADED, 0));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_reaches_the_hosts_that_get_it),
        cmocka_unit_test(another_revision_counts_only_with_the_same_keys),
        cmocka_unit_test(files_outlast_their_mirror_but_a_program_ends_with_its_host),
        cmocka_unit_test(only_a_program_that_leaves_before_its_turn_is_ignored),
        cmocka_unit_test(a_rollout_is_stuck_once_no_turn_of_its_folder_begins_or_ends),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
