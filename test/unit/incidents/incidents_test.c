/* One account of a failure from the records of three members. Times are in seconds. */
#include "incidents/incidents.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { A, B, C, MEMBERS };

#define NOW (INCIDENTS_ONGOING / 1000)

static struct incidents_change changes[MEMBERS][16];
static struct incidents_fact facts[MEMBERS][16];
static struct incidents_contacts contacts[MEMBERS];
static struct incidents_witness witnesses[MEMBERS];

static void enters(size_t member, enum incidents_state state, uint64_t at_s) {
    changes[member][witnesses[member].change_count++] =
        (struct incidents_change){1000 * at_s, state};
}

static int begin_with_all_serving(void **state) {
    static const char *const names[] = {"a", "b", "c"};
    (void)state;
    for (size_t i = 0; i < MEMBERS; i++) {
        contacts[i].count = 0;
        witnesses[i] = (struct incidents_witness){.name = names[i],
                                                  .is_voter = true,
                                                  .changes = changes[i],
                                                  .facts = facts[i],
                                                  .identity = i + 1,
                                                  .contacts = &contacts[i]};
        enters(i, INCIDENTS_SERVING, 1);
    }
    return 0;
}

static void is_in(size_t member, enum incidents_state state, uint64_t from_s, uint64_t until_s) {
    enters(member, state, from_s);
    enters(member, INCIDENTS_SERVING, until_s);
}

static void cannot_be_asked(size_t member) {
    witnesses[member].change_count = witnesses[member].fact_count = contacts[member].count = 0;
}

static const struct incidents_fact outage = {"PhalanxNoLeader", NODE_CRITICAL, true,
                                             .text = "no quorum"};
static const struct incidents_fact edge = {"PhalanxNoFailureLeft", NODE_CRITICAL, true,
                                           .text = "edge"};
static const struct incidents_fact away = {"PhalanxVoterAway", NODE_WARNING, true, .text = "away"};
static const struct incidents_fact slow = {"PhalanxSlowDisk", .text = "slow"};
static const struct incidents_fact full = {"PhalanxDiskFull", NODE_CRITICAL, .text = "full"};
static const struct incidents_fact rotation = {"PhalanxKeyRotation", .text = "rotation"};
static const struct incidents_fact commits = {"PhalanxSlowCommits", .is_effect = true,
                                              .text = "commits"};

static void records(size_t member, const struct incidents_fact *kind, const char *about,
                    uint64_t from_s, uint64_t until_s) {
    struct incidents_fact *fact = &facts[member][witnesses[member].fact_count++];
    *fact = *kind;
    snprintf(fact->about, sizeof fact->about, "%s", about);
    snprintf(fact->text, sizeof fact->text, "%.20s%s%s", kind->text, *about ? " " : "", about);
    fact->from_ms = 1000 * from_s;
    fact->until_ms = until_s == NOW ? INCIDENTS_ONGOING : 1000 * until_s;
}

static void print_fact(FILE *file, const char *separator, const struct incidents_fact *fact) {
    fprintf(file, "%s%s %d-", separator, fact->text, (int)(fact->from_ms / 1000));
    if (fact->until_ms != INCIDENTS_ONGOING)
        fprintf(file, "%d", (int)(fact->until_ms / 1000));
}

/* A line for each incident: its worst fact, and then the others. "=" marks a repeated cause. */
static void print_story(FILE *file, const struct incidents_story *story) {
    for (size_t i = 0; i < story->incident_count; i++) {
        const struct incidents_fact *lead = story->incidents[i];
        for (const struct incidents_fact *fact = story->facts;
             fact < story->facts + story->fact_count; fact++)
            if (fact->lead == lead)
                print_fact(file, fact == lead ? "" : fact->original ? " = " : "; ", fact);
        fputc('\n', file);
    }
    if (story->outage_from_ms != 0)
        fprintf(file, "outage since %d\n", (int)(story->outage_from_ms / 1000));
}

static void all_tell(const char *expected) {
    for (size_t first = 0; first < MEMBERS; first++) {
        char text[1024] = "";
        const struct incidents_witness turned[] = {witnesses[first],
                                                   witnesses[(first + 1) % MEMBERS],
                                                   witnesses[(first + 2) % MEMBERS]};
        struct incidents_story story = incidents_tell(turned, MEMBERS, 0);
        FILE *file = fmemopen(text, sizeof text, "w");
        print_story(file, &story);
        fclose(file);
        incidents_story_close(&story);
        assert_string_equal(text, expected);
    }
}

#define TWO_DOWN "no quorum, so writes were unavailable: 2 of 3 voters were not running "

static void an_outage_is_one_although_its_survivor_restarted(void **state) {
    (void)state;
    is_in(C, INCIDENTS_DOWN, 100, 162);
    is_in(B, INCIDENTS_DOWN, 115, 162);
    enters(A, INCIDENTS_LEADERLESS, 115);
    enters(A, INCIDENTS_DOWN, 142);
    is_in(A, INCIDENTS_LEADERLESS, 146, 162);
    records(B, &edge, "", 101, 115);
    records(A, &outage, "", 146, 163);
    all_tell(TWO_DOWN
             "115-162; edge 100-115; c was not running 100-162; b was not running 115-162\n");
}

static void a_restarted_survivor_knows_when_the_outage_began(void **state) {
    (void)state;
    cannot_be_asked(B);
    cannot_be_asked(C);
    enters(A, INCIDENTS_LEADERLESS, 115);
    enters(A, INCIDENTS_DOWN, 142);
    enters(A, INCIDENTS_LEADERLESS, 146);
    all_tell("outage since 115\n");
}

static void a_partitioned_member_reports_no_outage(void **state) {
    (void)state;
    is_in(C, INCIDENTS_LEADERLESS, 100, 130);
    records(C, &outage, "", 101, 131);
    records(C, &away, "a", 99, 131);
    records(C, &away, "b", 99, 131);
    records(A, &away, "c", 99, 131);
    all_tell("away c 99-130\n");
}

static void a_partition_of_all_is_an_outage(void **state) {
    (void)state;
    for (size_t i = 0; i < MEMBERS; i++)
        is_in(i, INCIDENTS_LEADERLESS, 100 + i, 130 + i);
    records(C, &outage, "", 102, 132);
    all_tell("no quorum 102-130\n");
}

static void a_stop_of_all_members_is_an_outage(void **state) {
    (void)state;
    for (size_t i = 0; i < MEMBERS; i++)
        is_in(i, INCIDENTS_DOWN, 100, 108);
    all_tell("writes were unavailable: no voter was running 100-108\n");
}

static void a_member_that_was_down_alone_infers_no_outage(void **state) {
    (void)state;
    cannot_be_asked(B);
    cannot_be_asked(C);
    is_in(A, INCIDENTS_DOWN, 100, 200);
    all_tell("a was not running 100-200\n");
}

static void a_rolling_restart_is_no_incident(void **state) {
    (void)state;
    is_in(C, INCIDENTS_DOWN, 100, 105);
    is_in(B, INCIDENTS_DOWN, 110, 115);
    is_in(A, INCIDENTS_DOWN, 120, 125);
    is_in(B, INCIDENTS_LEADERLESS, 120, 123);
    is_in(C, INCIDENTS_LEADERLESS, 120, 123);
    all_tell("");
}

static void findings_without_states_are_taken_as_they_are(void **state) {
    (void)state;
    for (size_t i = 0; i < MEMBERS; i++)
        cannot_be_asked(i);
    records(A, &outage, "", 100, 130);
    records(A, &away, "left", 300, 330);
    all_tell("no quorum 100-130\naway left 300-330\n");
}

static void two_failures_are_two_incidents(void **state) {
    (void)state;
    records(C, &rotation, "c", 90, NOW);
    is_in(A, INCIDENTS_DOWN, 100, 115);
    is_in(B, INCIDENTS_DOWN, 125, 140);
    records(C, &edge, "", 101, 115);
    records(C, &edge, "", 126, 140);
    all_tell("edge 125-140; b was not running 125-140\nedge 100-115; a was not running 100-115\n");
}

static void one_cause_hides_no_second_outage(void **state) {
    (void)state;
    records(A, &slow, "a", 90, 200);
    for (size_t i = 0; i < MEMBERS; i++) {
        is_in(i, INCIDENTS_LEADERLESS, 100, 110);
        is_in(i, INCIDENTS_LEADERLESS, 113, 120);
    }
    all_tell("writes were unavailable: there was no leader 113-120\n"
             "writes were unavailable: there was no leader 100-110; slow a 90-200\n");
}

static void an_effect_joins_its_cause_and_the_worst_comes_first(void **state) {
    (void)state;
    records(A, &commits, "a", 660, 840);
    records(A, &slow, "a", 600, 720);
    records(B, &slow, "a", 601, 721);
    records(A, &full, "a", 1800, 2040);
    records(A, &commits, "a", 3000, 3120);
    all_tell("full a 1800-2040\ncommits a 3000-3120\nslow a 600-721; commits a 660-840\n");
}

static void only_the_same_cause_at_the_same_time_is_folded(void **state) {
    (void)state;
    records(A, &rotation, "a", 600, 720);
    records(A, &rotation, "b", 660, 1000); /* the longest */
    records(A, &rotation, "c", 900, 1200);
    records(A, &slow, "b", 600, 720);
    records(A, &rotation, "b", 3000, 3120);
    records(A, &slow, "c", 660, NOW); /* it must not hide what has ended */
    all_tell("rotation b 3000-3120\n"
             "rotation b 660-1000 = rotation c 900-1200 = rotation a 600-720\n"
             "slow b 600-720\n");
}

static void problems_that_follow_each_other_are_apart(void **state) {
    (void)state;
    records(A, &slow, "a", 100, 115);
    is_in(B, INCIDENTS_DOWN, 155, 171);
    records(A, &edge, "", 156, 171);
    records(A, &slow, "a", 201, 211);
    records(C, &slow, "c", 220, 230);
    all_tell("edge 155-171; b was not running 155-171\nslow c 220-230\nslow a 201-211\n"
             "slow a 100-115\n");
}

static void problems_during_a_failure_join_it_with_their_own_times(void **state) {
    (void)state;
    is_in(B, INCIDENTS_DOWN, 100, 400);
    records(A, &slow, "a", 200, 215);
    records(A, &slow, "a", 300, 310);
    all_tell("b was not running 100-400; slow a 200-215; slow a 300-310\n");
}

static void a_long_problem_joins_no_failures_together(void **state) {
    (void)state;
    records(C, &rotation, "c", 90, 900);
    is_in(A, INCIDENTS_DOWN, 100, 115);
    is_in(B, INCIDENTS_DOWN, 300, 320);
    all_tell("b was not running 300-320; rotation c 90-900\na was not running 100-115\n");
}

static void a_failure_that_lasts_hides_no_incident(void **state) {
    (void)state;
    enters(B, INCIDENTS_DOWN, 100);
    records(A, &edge, "", 101, NOW);
    records(A, &slow, "a", 102, 115);
    all_tell("slow a 102-115\n");
}

/* ---- Failovers ------------------------------------------------------------------------------- */

static void fails_over(size_t lost, size_t successor, uint64_t from_s, uint64_t until_s) {
    const struct incidents_takeover takeover = {.successor = witnesses[successor].name,
                                                .predecessor = witnesses[lost].name,
                                                .term = from_s,
                                                .silent_ms = 1000 * (until_s - from_s),
                                                .at_ms = 1000 * until_s};
    for (size_t i = 0; i < MEMBERS; i++)
        if (i != lost)
            assert_true(incidents_find_failover(&takeover, &facts[i][witnesses[i].fact_count++]));
}

#define A_TO_B "the leader a was lost, and b took over in term 100: writes paused for "

static void a_handover_and_a_first_election_are_no_failover(void **state) {
    (void)state;
    struct incidents_fact fact;
    struct incidents_takeover takeover = {.successor = "b", .term = 2, .at_ms = 9000};
    assert_false(incidents_find_failover(&takeover, &fact));
    takeover.predecessor = "a";
    assert_true(incidents_find_failover(&takeover, &fact));
    takeover.is_transfer = true;
    assert_false(incidents_find_failover(&takeover, &fact));
}

static void a_failover_is_an_incident_although_the_leader_is_back_at_once(void **state) {
    (void)state;
    fails_over(A, B, 100, 102);
    is_in(A, INCIDENTS_DOWN, 101, 104);
    all_tell(A_TO_B "2.0 s 100-102\n");
    cannot_be_asked(B);
    all_tell(A_TO_B "2.0 s 100-102\n");
}

static void each_failover_is_an_incident_with_its_own_effects(void **state) {
    (void)state;
    fails_over(A, B, 100, 101);
    fails_over(A, C, 102, 103);
    fails_over(C, B, 110, 113);
    is_in(A, INCIDENTS_DOWN, 103, 130);
    all_tell("the leader c was lost, and b took over in term 110: writes paused for 3.0 s 110-113\n"
             "the leader a was lost, and c took over in term 102: writes paused for 1.0 s 102-103; "
             "a was not running 102-130\n" A_TO_B "1.0 s 100-101\n");
}

static void a_failover_joins_the_outage_that_it_ended(void **state) {
    (void)state;
    fails_over(A, B, 100, 130);
    is_in(A, INCIDENTS_DOWN, 101, 140);
    is_in(B, INCIDENTS_LEADERLESS, 102, 130);
    is_in(C, INCIDENTS_LEADERLESS, 102, 130);
    all_tell("writes were unavailable: there was no leader 100-130; " A_TO_B
             "30.0 s 100-130; a was not running 100-140\n");
}

/* ---- When an absence began ------------------------------------------------------------------- */

static void an_absence_has_one_start_whoever_notices_it_first(void **state) {
    for (uint64_t down_s = 97; down_s <= 103; down_s++)
        for (uint64_t away_s = 99; away_s <= 101; away_s++)
            for (uint64_t edge_s = 100; edge_s <= 106; edge_s++) {
                begin_with_all_serving(state);
                fails_over(A, B, 100, 102);
                is_in(A, INCIDENTS_DOWN, down_s, 130);
                records(B, &away, "a", away_s, 130);
                records(C, &away, "a", away_s + 1, 130);
                records(B, &edge, "", edge_s, 130);
                all_tell(A_TO_B "2.0 s 100-102; edge 100-130; a was not running 100-130\n");
                struct incidents_story story = incidents_tell(witnesses, MEMBERS, 0);
                assert_int_equal(incidents_down_from_ms(&story, "a", 1000 * down_s, 130000),
                                 100000);
                assert_int_equal(incidents_down_from_ms(&story, "b", 101000, 103000), 101000);
                incidents_story_close(&story);
            }
}

/* The member samples at that time. It last heard C at `heard_s`; 0: not since its own start. */
static void misses_c(size_t member, uint64_t at_s, uint64_t heard_s, uint64_t ran_until_s) {
    static struct node_report report = {.member_count = 1, .members = {{.identity = C + 1}}};
    report.unix_ms = 1000 * at_s;
    report.members[0].silent_ms = heard_s != 0 ? 1000 * (at_s - heard_s) : NODE_UNKNOWN;
    incidents_contacts_update(&contacts[member], &report, 1000 * ran_until_s);
}

static uint64_t absence_from_s(void) {
    struct incidents_story story = incidents_tell(witnesses, MEMBERS, 0);
    assert_int_equal(story.fact_count, 1);
    uint64_t from_s = story.facts[0].from_ms / 1000;
    incidents_story_close(&story);
    return from_s;
}

static void an_absence_outlasts_any_order_of_restarts(void **state) {
    for (unsigned order = 0; order < 1 << 4; order++) {
        begin_with_all_serving(state);
        cannot_be_asked(C);
        misses_c(A, 101, 100, 0);
        misses_c(B, 102, 100, 0);
        for (unsigned step = 0; step < 4; step++)
            misses_c(order >> step & 1, 120 + 10 * step, 0, 115 + 10 * step);
        records(A, &away, "c", 150, NOW);
        assert_int_equal(absence_from_s(), 100);
    }
}

static void an_absence_is_no_older_than_the_last_contact_of_any_member(void **state) {
    (void)state;
    cannot_be_asked(C);
    misses_c(A, 101, 100, 0); /* and A was down while C was back */
    misses_c(B, 910, 0, 900); /* B reached C until B itself was killed */
    records(A, &away, "c", 920, NOW);
    assert_int_equal(absence_from_s(), 900);
}

/* ---- A suspended member ---------------------------------------------------------------------- */

/* The member's sampler finds a report of that time, in which it follows A. */
static void sees_report(size_t member, struct incidents_sighting *last, uint64_t at_s,
                        uint64_t uptime_s) {
    static const struct node_status status = {.leader = A + 1};
    static struct node_report report = {.member_count = 2,
                                        .members = {{.is_self = true},
                                                    {.identity = A + 1, .is_connected = true}}};
    struct incidents_change states[2];
    report.unix_ms = 1000 * at_s;
    report.members[0].digest.uptime_ms = 1000 * uptime_s;
    size_t count = incidents_states_of(last, &status, &report, states);
    for (size_t i = 0; i < count; i++)
        if (states[i].state != changes[member][witnesses[member].change_count - 1].state)
            enters(member, states[i].state, states[i].at_ms / 1000);
}

/* After a suspension, the sampler may wake before the loop. Its first look then finds the last
 * report again, or one from before the suspension that it has not seen yet. */
static void a_suspension_is_recorded_whichever_thread_wakes_first(void **state) {
    for (uint64_t first_look_s = 98; first_look_s <= 100; first_look_s++) {
        struct incidents_sighting last = {};
        begin_with_all_serving(state);
        sees_report(B, &last, 98, 98);
        if (first_look_s < 100)
            sees_report(B, &last, first_look_s, first_look_s);
        sees_report(B, &last, 120, 120);
        sees_report(B, &last, 121, 121);
        all_tell(first_look_s == 99 ? "b was not running 100-120\n" : "b was not running 99-120\n");
    }
}

static void a_late_sampler_and_a_step_of_the_clock_are_no_suspension(void **state) {
    (void)state;
    struct incidents_sighting last = {};
    sees_report(B, &last, 100, 100);
    sees_report(B, &last, 103, 103);
    sees_report(B, &last, 3704, 104);
    assert_int_equal(witnesses[B].change_count, 1);
}

static void a_member_that_stops_right_after_a_suspension_was_down_in_it(void **state) {
    (void)state;
    struct incidents_sighting last = {};
    sees_report(B, &last, 100, 100);
    assert_int_equal(incidents_ran_until_ms(&last, 100'400), 100'400);
    assert_int_equal(incidents_ran_until_ms(&last, 125'000), 101'000);
}

static void an_outage_begins_before_the_leader_notices_it(void **state) {
    (void)state;
    is_in(C, INCIDENTS_DOWN, 80, 125);
    is_in(B, INCIDENTS_DOWN, 100, 125);
    is_in(A, INCIDENTS_LEADERLESS, 106, 125);
    all_tell(TWO_DOWN "100-125; c was not running 80-125; b was not running 100-125\n");
}

/* B and C were no voters at that time. */
static void a_member_that_goes_on_serving_disproves_an_outage(void **state) {
    (void)state;
    is_in(C, INCIDENTS_DOWN, 100, 108);
    is_in(B, INCIDENTS_DOWN, 100, 108);
    is_in(A, INCIDENTS_LEADERLESS, 200, 202);
    all_tell("");
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup(name, begin_with_all_serving)
    const struct CMUnitTest tests[] = {
        TEST(an_outage_is_one_although_its_survivor_restarted),
        TEST(a_restarted_survivor_knows_when_the_outage_began),
        TEST(a_partitioned_member_reports_no_outage),
        TEST(a_partition_of_all_is_an_outage),
        TEST(a_stop_of_all_members_is_an_outage),
        TEST(a_member_that_was_down_alone_infers_no_outage),
        TEST(a_rolling_restart_is_no_incident),
        TEST(findings_without_states_are_taken_as_they_are),
        TEST(two_failures_are_two_incidents),
        TEST(one_cause_hides_no_second_outage),
        TEST(an_effect_joins_its_cause_and_the_worst_comes_first),
        TEST(only_the_same_cause_at_the_same_time_is_folded),
        TEST(problems_that_follow_each_other_are_apart),
        TEST(problems_during_a_failure_join_it_with_their_own_times),
        TEST(a_long_problem_joins_no_failures_together),
        TEST(a_failure_that_lasts_hides_no_incident),
        TEST(a_handover_and_a_first_election_are_no_failover),
        TEST(a_failover_is_an_incident_although_the_leader_is_back_at_once),
        TEST(each_failover_is_an_incident_with_its_own_effects),
        TEST(a_failover_joins_the_outage_that_it_ended),
        TEST(an_absence_has_one_start_whoever_notices_it_first),
        TEST(an_absence_outlasts_any_order_of_restarts),
        TEST(an_absence_is_no_older_than_the_last_contact_of_any_member),
        TEST(a_suspension_is_recorded_whichever_thread_wakes_first),
        TEST(a_late_sampler_and_a_step_of_the_clock_are_no_suspension),
        TEST(a_member_that_stops_right_after_a_suspension_was_down_in_it),
        TEST(an_outage_begins_before_the_leader_notices_it),
        TEST(a_member_that_goes_on_serving_disproves_an_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
