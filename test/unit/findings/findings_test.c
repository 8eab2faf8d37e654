/* What is judged: each finding has a report that makes it, and one just below that does not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "findings/internal.h"
#include "findings/limits.h"

#include <stdio.h>

#define MINUTE 60
#define HOUR (60 * MINUTE)
#define DAY_MS ((uint64_t)24 * HOUR * 1000)

/* node-0 leads three voters and sees itself first. */
static struct node_status status;
static struct node_report report;
static struct findings findings;
static struct node_findings found;
static uint64_t now_ms;

static struct node_member healthy_member(uint64_t identity, const char *name) {
    struct node_member member = {.identity = identity,
                                 .is_voter = true,
                                 .is_connected = true,
                                 .progress = "REPLICATE",
                                 .match_index = 1000,
                                 .digest = {.version = "2.1.0",
                                            .uptime_ms = 30 * DAY_MS,
                                            .resources = NODE_RESOURCES_UNKNOWN}};
    snprintf(member.name, sizeof member.name, "%s", name);
    for (uint64_t other = 0xa0; other <= 0xa2; other++)
        if (other != identity)
            member.digest.trips[member.digest.trip_count++] = (struct node_trip){other, 160000};
    return member;
}

static int lead_three_healthy_nodes(void **state) {
    (void)state;
    memset(&findings, 0, sizeof findings);
    memset(&found, 0, sizeof found);
    now_ms = 1;
    status = (struct node_status){.name = "node-0",
                                  .identity = 0xa0,
                                  .role = NODE_LEADER,
                                  .leader = 0xa0,
                                  .voter_count = 3,
                                  .last_index = 1000,
                                  .is_ready = true};
    report = (struct node_report){.quorum = 2,
                                  .voters_in_reach = 3,
                                  .failures_left = 1,
                                  .commit_mean_us = 170000,
                                  .sync_mean_us = 4000,
                                  .reads = {.count = 1, .rules = {{.write_us = 160000}}},
                                  .method_count = 1,
                                  .member_count = 3};
    report.members[0] = healthy_member(0xa0, "node-0");
    report.members[0].is_self = true;
    report.members[0].progress = NULL;
    report.members[1] = healthy_member(0xa1, "node-1");
    report.members[2] = healthy_member(0xa2, "node-2");
    return 0;
}

/* A look a second. */
static void pass(uint64_t seconds) {
    for (uint64_t i = 0; i < seconds; i++) {
        struct findings_view view = {.now_ms = now_ms, .status = &status, .report = &report};
        findings_look(&findings, &view, &found);
        now_ms += 1000;
    }
}

static const struct node_finding *finding_of(const char *name) {
    for (size_t i = 0; i < found.count; i++)
        if (strcmp(found.list[i].name, name) == 0)
            return &found.list[i];
    return NULL;
}

/* It is found, about that member, and in these words. */
static void finds(const char *name, const char *about, const char *text) {
    const struct node_finding *finding = finding_of(name);
    if (!finding)
        fail_msg("%s is not found", name);
    assert_string_equal(finding->about, about);
    assert_string_equal(finding->text, text);
}

static void finds_nothing(void) {
    if (found.count > 0)
        fail_msg("%s: %s", found.list[0].name, found.list[0].text);
}

/* ---- Healthy clusters ------------------------------------------------------------------------ */

static void finds_nothing_in_a_healthy_cluster(void **state) {
    (void)state;
    pass(2 * HOUR);
    finds_nothing();
    assert_true(found.are_known);
}

static void finds_nothing_on_a_node_alone(void **state) {
    (void)state;
    status.voter_count = 1;
    report.quorum = report.voters_in_reach = 1;
    report.failures_left = 0;
    report.member_count = 1;
    report.reads.rules[0].write_us = 0;
    report.commit_mean_us = 8000;
    pass(2 * HOUR);
    finds_nothing();
}

static void finds_nothing_before_the_first_report(void **state) {
    (void)state;
    memset(&status, 0, sizeof status);
    memset(&report, 0, sizeof report);
    strcpy(status.waiting, "two more nodes");
    pass(20);
    finds_nothing();
}

/* ---- Who is there ---------------------------------------------------------------------------- */

static void lose(size_t member) {
    report.members[member].is_connected = false;
    report.voters_in_reach--;
    report.failures_left -= report.failures_left > 0;
}

static void says_that_nothing_is_written_without_a_leader(void **state) {
    (void)state;
    status.role = NODE_FOLLOWER;
    status.leader = 0;
    pass(4);
    finds_nothing(); /* an election may be that short */
    pass(2);
    finds("PhalanxNoLeader", "", "writes are unavailable: a leader election is in progress");
    lose(1);
    lose(2);
    pass(1);
    finds("PhalanxNoLeader", "",
          "no quorum, so writes are unavailable: node-0 reaches 1 of 3 voters, itself included, "
          "and 2 are needed");
    assert_int_equal(found.list[0].severity, NODE_CRITICAL);
    status.leader = 0xa1;
    pass(1);
    assert_null(finding_of("PhalanxNoLeader"));
}

#define REFUSAL "10.0.0.1:9000: the peer does not use TLS. Compare CLUSTER_KEY and the TLS settings"
#define TIMEOUT "10.0.0.2:9000: connection timed out: the host is down, or a firewall drops packets"

static void omits_a_peer_problem_that_does_not_fit(void **state) {
    (void)state;
    status.role = NODE_FOLLOWER;
    status.leader = 0;
    strcpy(status.peer_problem, REFUSAL "; " TIMEOUT "; " TIMEOUT "; " TIMEOUT);
    lose(1);
    lose(2);
    pass(6);
    finds("PhalanxNoLeader", "",
          "no quorum, so writes are unavailable: node-0 reaches 1 of 3 voters, itself included, "
          "and 2 are needed; " REFUSAL);
}

static void finishes_its_sentence_with_the_longest_names(void **state) {
    (void)state;
    memset(report.members[1].name, 'b', NAME_BYTES_MAX - 1);
    memset(report.members[2].name, 'c', NAME_BYTES_MAX - 1);
    report.members[1].digest.trip_count = 1;
    pass(31);
    const struct node_finding *finding = finding_of("PhalanxLinkBroken");
    assert_string_equal(finding->about, report.members[1].name);
    assert_non_null(strstr(finding->text, "ccc are partitioned from each other"));
    assert_non_null(strstr(finding->past, "ccc were partitioned from each other"));
}

static void says_who_is_away_and_what_that_costs(void **state) {
    (void)state;
    lose(2);
    pass(10);
    finds_nothing();
    pass(1);
    finds("PhalanxNoFailureLeft", "", "one more failure loses the quorum: node-2 is unreachable");
    finds("PhalanxVoterAway", "node-2", "node-2 is unreachable from the leader, node-0");
    assert_string_equal(found.list[0].name, "PhalanxNoFailureLeft"); /* the worst first */
    report.failures_left = 1;                                        /* as of five */
    pass(1);
    assert_null(finding_of("PhalanxNoFailureLeft"));
    status.role = NODE_FOLLOWER;
    status.leader = 0;
    pass(1);
    finds("PhalanxVoterAway", "node-2", "node-2 is unreachable from node-0");
}

static void leaves_the_cluster_to_its_leader(void **state) {
    (void)state;
    lose(2);
    status.role = NODE_FOLLOWER;
    status.leader = 0xa1;
    pass(MINUTE);
    finds_nothing();
}

static void says_who_does_not_reach_whom(void **state) {
    (void)state;
    report.members[1].digest.trip_count = 1; /* node-0 only */
    pass(30);
    finds_nothing();
    pass(1);
    finds("PhalanxLinkBroken", "node-1", "node-1 and node-2 are partitioned from each other");
    lose(2); /* then that says it all */
    pass(1);
    assert_null(finding_of("PhalanxLinkBroken"));
}

static void says_who_is_cut_off_in_one_direction(void **state) {
    (void)state;
    report.members[2].is_one_way = true;
    pass(20);
    finds_nothing();
    pass(1);
    finds("PhalanxOneWay", "node-2",
          "node-2 receives nothing from node-0, but reaches it: a one-way network partition");
    report.members[2].is_one_way = false;
    pass(MINUTE + 1);
    finds_nothing();
    report.members[1].is_one_way = true; /* if nobody does, it is this node */
    report.members[2].is_one_way = true;
    pass(21);
    finds("PhalanxOneWay", "node-0",
          "the other members receive nothing from node-0, which receives from them: a one-way "
          "network partition");
}

/* ---- Who follows ----------------------------------------------------------------------------- */

/* Everybody else has what was written ten seconds ago. */
static void write_for(uint64_t seconds, size_t behind, uint64_t lag) {
    for (uint64_t i = 0; i < seconds; i++) {
        status.last_index += 100;
        for (size_t k = 1; k < report.member_count; k++)
            report.members[k].match_index = status.last_index - (k == behind ? lag : 1000);
        pass(1);
    }
}

static void says_who_cannot_keep_up(void **state) {
    (void)state;
    write_for(5 * MINUTE, 2, 100 * LIMIT_BEHIND_S - 100);
    finds_nothing();
    write_for(5 * MINUTE, 2, 100 * 2 * LIMIT_BEHIND_S + 100);
    finds("PhalanxFollowerBehind", "node-2",
          "node-2 cannot keep up: its replication lag is 6100 entries");
    report.members[2].is_voter = false; /* a learner catches up */
    write_for(15, 2, 100 * 2 * LIMIT_BEHIND_S + 100);
    finds_nothing();
}

static void says_which_reader_writes_wait_for(void **state) {
    (void)state;
    report.members[1].late_ms = 100000; /* long ago */
    pass(1);
    report.members[1].late_ms += 10 * MINUTE * 10 * LIMIT_LATE_PERCENT;
    pass(1);
    finds_nothing();
    report.members[1].late_ms += 10 * MINUTE * 10;
    pass(1);
    finds("PhalanxLateReader", "node-1",
          "writes wait for node-1, a slow read lease holder, 2 % of the time");
    pass(12 * MINUTE);
    finds_nothing();
}

/* ---- The leader ------------------------------------------------------------------------------ */

static void says_that_leaders_come_and_go(void **state) {
    (void)state;
    report.leader_changes_total = 7;
    pass(1);
    report.leader_changes_total += 10 + LIMIT_LEADER_CHANGES;
    report.planned_leader_changes_total += 10;
    pass(1);
    finds_nothing();
    report.leader_changes_total++;
    pass(1);
    finds("PhalanxElections", "", "leadership is flapping: 4 failovers in half an hour");
    pass(32 * MINUTE);
    finds_nothing();
}

static void says_that_writes_take_longer_than_distances_explain(void **state) {
    (void)state;
    uint64_t allowed_us = LIMIT_COMMIT_TRIPS * 160000 + LIMIT_COMMIT_MS * 1000;
    report.commit_mean_us = allowed_us;
    pass(5 * MINUTE);
    finds_nothing();
    report.commit_mean_us = allowed_us + 1000;
    pass(MINUTE);
    finds_nothing();
    pass(1);
    finds("PhalanxSlowCommits", "node-0",
          "commit latency is 421 ms, of which network RTT explains 160 ms");
}

static void says_where_the_leader_should_be(void **state) {
    (void)state;
    report.placement = (struct node_placement){.better = 0xa1, .moves_in_ms = 60000};
    pass(20 * MINUTE);
    finds_nothing(); /* it moves by itself */
    report.placement.moves_in_ms = NODE_UNKNOWN;
    pass(10 * MINUTE);
    finds_nothing();
    pass(1);
    finds("PhalanxLeaderMisplaced", "",
          "node-1 is the best leader, but the leadership transfer is blocked");
}

static void names_the_transfer_that_a_pin_forbids(void **state) {
    (void)state;
    report.placement = (struct node_placement){.wish.mode = PLACEMENT_PINNED,
                                               .better = report.members[1].identity,
                                               .unserved = report.members[2].identity,
                                               .moves_in_ms = NODE_UNKNOWN};
    pass(1);
    finds("PhalanxLeaderMisplaced", "node-2",
          "the leader, node-0, cannot serve node-2, and its placement policy forbids a move: run "
          "`phalanx transfer-leader node-1`");
}

static void says_that_an_upgrade_was_not_finished(void **state) {
    (void)state;
    strcpy(report.members[2].digest.version, "2.0.0");
    report.members[0].digest.uptime_ms = DAY_MS * LIMIT_VERSIONS_HOURS / 24 - 1;
    pass(1);
    finds_nothing();
    report.members[0].digest.uptime_ms++;
    pass(1);
    finds("PhalanxVersions", "node-2",
          "node-2 runs version 2.0.0 and node-0 runs 2.1.0, for more than a day");
}

static void says_whose_clock_is_wrong(void **state) {
    (void)state;
    report.members[1].clock_ahead_ms = LIMIT_CLOCK_S * 1000;
    report.members[2].clock_ahead_ms = -LIMIT_CLOCK_S * 1000;
    pass(5 * MINUTE);
    finds_nothing();
    report.members[1].clock_ahead_ms = 0;
    report.members[2].clock_ahead_ms = -42000;
    pass(MINUTE);
    finds_nothing();
    pass(1);
    finds("PhalanxClocks", "node-2", "node-2's clock is 42 s behind the others'");
    report.members[1].clock_ahead_ms = -42000; /* then it is this node's own */
    pass(MINUTE + 1);
    finds("PhalanxClocks", "node-0", "node-0's clock is 42 s ahead of the others'");
    assert_int_equal(found.count, 1);
}

/* ---- A node's disk --------------------------------------------------------------------------- */

static void says_that_the_disk_is_full(void **state) {
    (void)state;
    status.disk_is_full = true;
    pass(1);
    finds("PhalanxDiskFull", "node-0", "node-0 has no disk space left for writes");
    assert_int_equal(found.list[0].severity, NODE_CRITICAL);
    status.disk_is_full = false;
    pass(1);
    finds_nothing();
}

static void says_that_the_disk_is_damaged(void **state) {
    (void)state;
    status.damaged_records = 4; /* by earlier starts */
    pass(1);
    finds_nothing();
    status.damaged_records++;
    pass(1);
    finds("PhalanxDamage", "node-0",
          "node-0 detected corruption on its disk: 1 record within an hour");
    pass(62 * MINUTE);
    finds_nothing();
}

static void says_that_the_disk_is_slow(void **state) {
    (void)state;
    report.sync_mean_us = LIMIT_SYNC_MS * 1000;
    pass(5 * MINUTE);
    finds_nothing();
    report.sync_mean_us = 212000;
    pass(MINUTE);
    finds_nothing();
    pass(1);
    finds("PhalanxSlowDisk", "node-0",
          "node-0's disk has an fsync latency of 212 ms, and all writes wait for it");
    status.role = NODE_FOLLOWER;
    pass(1);
    finds("PhalanxSlowDisk", "node-0", "node-0's disk has an fsync latency of 212 ms");
    report.step_downs_total++;
    pass(1);
    finds("PhalanxSlowDisk", "node-0",
          "node-0's disk has an fsync latency of 212 ms, and leadership moved to another node");
}

static void says_that_the_disk_fills_up(void **state) {
    (void)state;
    struct node_resources *resources = &report.members[0].digest.resources;
    resources->disk_full_in_ms = LIMIT_DISK_HOURS * HOUR * 1000;
    pass(HOUR);
    finds_nothing();
    resources->disk_full_in_ms = 5 * HOUR * 1000;
    pass(10 * MINUTE);
    finds_nothing(); /* a compaction may end it */
    pass(1);
    finds("PhalanxDiskFills", "node-0", "node-0's disk will be full in 5 h");
}

static void warns_of_a_nearly_full_volume_that_does_not_grow(void **state) {
    (void)state;
    struct node_resources *resources = &report.members[0].digest.resources;
    resources->disk_total_bytes = UINT64_C(1000000000000);
    resources->disk_free_bytes = resources->disk_total_bytes / 50;
    pass(1);
    finds_nothing();
    resources->disk_total_bytes /= 1000;
    resources->disk_free_bytes /= 1000;
    pass(1);
    finds("PhalanxDiskLow", "node-0", "node-0's disk is 98 % full, with 20.0 MB free");
}

static void warns_of_the_quota_and_tells_it_from_a_full_disk(void **state) {
    (void)state;
    status.state_bytes_max = 100 * 1000 * 1000;
    status.state_bytes = status.state_used_bytes = 79 * 1000 * 1000;
    pass(1);
    finds_nothing();
    status.state_bytes = status.state_used_bytes = 80 * 1000 * 1000;
    pass(1);
    finds("PhalanxQuota", "node-0", "node-0 uses 80 % of its storage quota of 100.0 MB");
    status.disk_is_full = true;
    pass(1);
    finds("PhalanxDiskFull", "node-0", "node-0 has no disk space left for writes");
    status.state_bytes = status.state_used_bytes = 101 * 1000 * 1000;
    pass(2);
    finds("PhalanxDiskFull", "node-0",
          "node-0 exceeds its storage quota of 100.0 MB and refuses puts; `phalanx du` shows what "
          "fills it");
    assert_null(finding_of("PhalanxQuota"));
}

static void says_for_an_hour_that_history_was_compacted_early(void **state) {
    (void)state;
    pass(1);
    status.early_compactions_total = 1;
    status.compact_revision = 70;
    pass(3000);
    finds("PhalanxHistoryShortened", "node-0",
          "node-0 compacted history early for lack of space: only the backup can undo deletes up "
          "to revision 70");
    status.history_ms = 150000;
    pass(2);
    finds("PhalanxHistoryShortened", "node-0",
          "node-0 compacted history early for lack of space, so it reaches back 3 min: only the "
          "backup can undo deletes up to revision 70");
    pass(700);
    assert_null(finding_of("PhalanxHistoryShortened"));
}

static void says_that_one_region_holds_the_quorum(void **state) {
    (void)state;
    strcpy(report.members[0].digest.region, "jnb");
    strcpy(report.members[1].digest.region, "ord");
    strcpy(report.members[2].digest.region, "sin");
    pass(MINUTE);
    finds_nothing();
    strcpy(report.members[2].digest.region, "ord");
    pass(MINUTE);
    finds("PhalanxRegionHoldsQuorum", "",
          "the loss of region ord would cost the quorum: it has 2 of 3 voters");
}

static void tells_later_what_it_was_like_at_its_worst(void **state) {
    (void)state;
    report.sync_mean_us = 300000;
    pass(MINUTE);
    status.role = NODE_FOLLOWER;
    report.sync_mean_us = 900000;
    pass(30);
    report.sync_mean_us = 4000;
    pass(5);
    finds("PhalanxSlowDisk", "node-0", "node-0's disk has an fsync latency of 900 ms");
    assert_int_equal(finding_of("PhalanxSlowDisk")->over_ms, 0);
    pass(10);
    finds("PhalanxSlowDisk", "node-0",
          "node-0's disk had an fsync latency of 300 ms, and all writes waited for it");
    assert_int_equal(finding_of("PhalanxSlowDisk")->for_ms, 89000);
    assert_int_equal(finding_of("PhalanxSlowDisk")->over_ms, 15000);
}

static void does_not_flicker_near_a_limit(void **state) {
    (void)state;
    for (size_t i = 0; i < 100; i++) { /* never long enough */
        report.sync_mean_us = 212000;
        pass(30);
        report.sync_mean_us = 4000;
        pass(1);
        finds_nothing();
    }
    report.sync_mean_us = 212000;
    pass(MINUTE + 1);
    for (size_t i = 0; i < 100; i++) {
        report.sync_mean_us = i % 2 == 0 ? 4000 : 212000;
        pass(30);
        assert_non_null(finding_of("PhalanxSlowDisk"));
    }
    report.sync_mean_us = NODE_UNKNOWN; /* nothing is written */
    pass(MINUTE + 1);
    finds_nothing();
}

/* ---- Whether a node serves ------------------------------------------------------------------- */

static void says_that_a_node_is_not_ready(void **state) {
    (void)state;
    status.is_ready = false;
    pass(30);
    finds_nothing();
    pass(1);
    finds("PhalanxNotReady", "node-0", "node-0 is not ready: it is catching up");
    strcpy(status.waiting, "waiting for 2 more nodes");
    pass(1);
    finds("PhalanxNotReady", "node-0", "node-0 is not ready: waiting for 2 more nodes");
    status.waiting[0] = '\0';
    status.is_ready = status.awaits_promotion = true;
    pass(MINUTE);
    finds("PhalanxNotReady", "node-0",
          "node-0 is not ready: the member waits for its promotion to a voter");
}

static void names_a_throttled_node_but_no_burst_or_occasional_throttling(void **state) {
    (void)state;
    report.cpu = (struct node_cpu){.throttled.percent = 100, .limit_millicores = 125};
    pass(40);
    finds_nothing();
    report.cpu.throttled.percent = LIMIT_THROTTLED_PERCENT;
    pass(HOUR);
    finds_nothing();
    report.cpu.throttled.percent = 90;
    pass(MINUTE);
    finds("PhalanxCpuStarved", "node-0",
          "node-0 is short of CPU: it is throttled in 90 % of the scheduler's periods, by a CPU "
          "limit of 125 millicores");
    report.cpu.throttled.percent = 0;
    pass(2 * MINUTE);
    finds_nothing();
}

static void names_a_node_with_much_steal_time(void **state) {
    (void)state;
    report.cpu.steal.percent = LIMIT_STEAL_PERCENT;
    pass(HOUR);
    finds_nothing();
    report.cpu.steal.percent = 43;
    pass(MINUTE);
    finds("PhalanxCpuStarved", "node-0",
          "node-0 is short of CPU: steal time is 43 %, so its virtual machine is throttled or on "
          "an overloaded host");
}

static void says_that_no_second_copy_fits_unless_history_gives_way(void **state) {
    (void)state;
    status.copy_missing_bytes = 50000000;
    pass(20);
    finds_nothing();
    status.copy_missing_bytes = 0;
    pass(MINUTE);
    finds_nothing();
    status.copy_missing_bytes = 50000000;
    pass(MINUTE);
    finds("PhalanxNoRepairSpace", "node-0",
          "node-0 lacks 50.0 MB of disk space for a second copy of the state, which a snapshot, a "
          "restore or a defragmentation needs");
}

static void blames_the_disk_if_a_snapshot_does_not_fit(void **state) {
    (void)state;
    status.is_ready = false;
    status.is_catching_up = status.lacks_snapshot_space = true;
    status.copy_missing_bytes = 50000000;
    pass(MINUTE);
    finds("PhalanxSnapshotNoSpace", "node-0",
          "node-0 cannot catch up: its disk has no space for the snapshot that it needs");
    assert_int_equal(found.count, 1);
}

static void says_that_a_certificate_expires(void **state) {
    (void)state;
    uint64_t *end_s = &report.certificates_near_end_s;
    report.unix_ms = 1000 * DAY_MS;
    report.members[0].digest.resources.certificates_end_s = 1000 * DAY_MS / 1000 + HOUR;
    pass(1);
    finds_nothing();
    *end_s = 1014 * DAY_MS / 1000;
    pass(1);
    finds("PhalanxCertificates", "node-0", "a certificate of node-0 expires in 14 days");
    assert_int_equal(found.list[0].severity, NODE_WARNING); /* nothing has failed yet */
    *end_s = 1000 * DAY_MS / 1000 + LIMIT_CERTIFICATE_HOURS * HOUR - 1;
    pass(1);
    finds("PhalanxCertificatesEnd", "node-0", "a certificate of node-0 expires in 24 h");
    assert_int_equal(found.list[0].severity, NODE_CRITICAL);
    assert_int_equal(found.count, 1);
    *end_s = 1000 * DAY_MS / 1000;
    pass(1);
    finds("PhalanxCertificatesEnd", "node-0", "a certificate of node-0 has expired");
}

static void says_that_there_are_too_many_sessions(void **state) {
    (void)state;
    status.session_count = SESSIONS_MAX * LIMIT_SESSIONS_PERCENT / 100;
    pass(5 * MINUTE);
    finds_nothing();
    status.session_count++;
    pass(MINUTE + 1);
    finds("PhalanxManySessions", "", "196609 client sessions are open; the limit is 262144");
}

/* ---- What a node refuses --------------------------------------------------------------------- */

static void says_that_requests_are_refused(void **state) {
    (void)state;
    uint64_t *refused = &report.methods[0].codes[8];
    *refused = 1000000; /* long ago */
    pass(1);
    *refused += (LIMIT_REFUSED_PER_S + 1) * MINUTE - 1;
    pass(1);
    finds_nothing();
    *refused += 1;
    pass(1);
    finds("PhalanxRefusedRequests", "node-0", "node-0 fails 2 requests per second");
    report.load = (struct node_load){
        .failure_count = 2,
        .failures = {{.code = 14, .reason = "no leader", .recent = 9},
                     {.code = 8, .reason = "too many requests are in flight", .recent = 8}},
        .client_count = 1,
        .clients = {{.address = "10.0.0.9", .per_1000s = 99000}},
    };
    pass(1);
    finds("PhalanxRefusedRequests", "node-0",
          "node-0 fails 2 requests per second: too many requests are in flight");
    report.load.clients[0].per_1000s = 100000;
    pass(1);
    finds("PhalanxRefusedRequests", "node-0",
          "the client 10.0.0.9 overloads node-0 with 100 requests and 0 B per second, and 2 per "
          "second fail: too many requests are in flight");
    pass(4 * MINUTE);
    finds_nothing();
}

static void says_which_client_floods_a_node(void **state) {
    (void)state;
    report.load = (struct node_load){
        .failure_count = 1,
        .failures = {{.code = 4, .reason = "the deadline passed", .recent = 8}},
        .client_count = 2,
        .clients = {{.address = "10.0.0.9", .per_1000s = 40000, .bytes_per_s = 9000},
                    {.address = "10.0.0.7", .per_1000s = 5000, .bytes_per_s = 2714000}},
    };
    pass(1);
    report.methods[0].codes[4] = 3 * MINUTE;
    pass(1);
    finds("PhalanxRefusedRequests", "node-0",
          "the client 10.0.0.7 overloads node-0 with 5 requests and 2.7 MB per second, and 3 per "
          "second fail: the deadline passed");
    assert_false(finding_of("PhalanxRefusedRequests")->is_effect);
    report.load.clients[0].bytes_per_s = 2000000; /* there is no single one */
    pass(1);
    finds("PhalanxRefusedRequests", "node-0",
          "node-0 fails 3 requests per second: the deadline passed");
    report.load.clients[0] =
        (struct node_client){.address = "10.0.0.7", .bytes_per_s = 2000000, .user = "shop"};
    pass(1);
    finds("PhalanxRefusedRequests", "node-0",
          "the client 10.0.0.7 overloads node-0 with 5 requests and 4.7 MB per second, and 3 per "
          "second fail: the deadline passed");
}

static void says_that_connections_are_refused(void **state) {
    (void)state;
    report.connections.refused_total = 9;
    pass(1);
    finds_nothing();
    report.connections.refused_total++;
    pass(1);
    finds("PhalanxConnectionsRefused", "node-0",
          "node-0 is at its connection limit: it refused 1 within ten minutes");
    pass(12 * MINUTE);
    finds_nothing();
}

static void says_that_tls_files_are_invalid(void **state) {
    (void)state;
    report.has_invalid_certificates = true;
    pass(1);
    finds("PhalanxCertificateFiles", "node-0",
          "the TLS files of node-0 are invalid, or its peers would refuse its certificate: see its "
          "log");
}

static void says_that_nodes_are_refused(void **state) {
    (void)state;
    status.refused_nodes_total = 9;
    pass(1);
    finds_nothing();
    status.refused_nodes_total++;
    pass(1);
    finds("PhalanxRefusedNodes", "node-0", "node-0 rejects new nodes: its peer table is full");
}

static void says_that_messages_are_refused(void **state) {
    (void)state;
    pass(1);
    status.refused_messages_total = (LIMIT_REFUSED_PER_S + 1) * 10 * MINUTE - 1;
    pass(1);
    finds_nothing();
    status.refused_messages_total++;
    pass(1);
    finds("PhalanxRefusedMessages", "node-0",
          "node-0 rejects messages from other nodes; its log names them");
}

/* ---- Together -------------------------------------------------------------------------------- */

static struct node_finding told(const char *name, enum node_severity severity, const char *about) {
    struct node_finding finding = {.severity = severity};
    snprintf(finding.name, sizeof finding.name, "%s", name);
    snprintf(finding.about, sizeof finding.about, "%s", about);
    return finding;
}

static void has_what_others_tell_once_and_the_worst_first(void **state) {
    (void)state;
    struct node_findings all = {.count = 2,
                                .list = {told("PhalanxDiskFull", NODE_CRITICAL, "node-0"),
                                         told("PhalanxSlowDisk", NODE_WARNING, "node-0")}};
    struct node_finding others[] = {told("PhalanxOfLaterVersions", NODE_WARNING, "node-1"),
                                    told("PhalanxVoterAway", NODE_WARNING, "node-2"),
                                    told("PhalanxSlowDisk", NODE_WARNING, "node-0"),
                                    told("PhalanxSlowDisk", NODE_WARNING, "node-1"),
                                    told("PhalanxNoLeader", NODE_CRITICAL, "")};
    static const char *const wanted[] = {"PhalanxDiskFull", "PhalanxVoterAway", "PhalanxSlowDisk",
                                         "PhalanxSlowDisk", "PhalanxOfLaterVersions"};
    findings_merge(&all, others, 5);
    assert_int_equal(all.count, 5);
    for (size_t i = 0; i < all.count; i++)
        assert_string_equal(all.list[i].name, wanted[i]);
}

static void keeps_the_worst_of_too_many(void **state) {
    (void)state;
    struct node_findings all = {0};
    for (size_t i = 0; i < NODE_FINDINGS_MAX; i++) {
        char about[NAME_BYTES_MAX];
        snprintf(about, sizeof about, "node-%zu", i);
        struct node_finding one = told("PhalanxSlowDisk", NODE_WARNING, about);
        findings_merge(&all, &one, 1);
    }
    struct node_finding worst = told("PhalanxDiskFull", NODE_CRITICAL, "node-0");
    findings_merge(&all, &worst, 1);
    assert_int_equal(all.count, NODE_FINDINGS_MAX);
    assert_string_equal(all.list[0].name, "PhalanxDiskFull");
}

/* The dashboard has the parts that findings lead to. */
static void leads_to_parts_of_the_dashboard(void **state) {
    (void)state;
    static char page[64 * KIB];
    FILE *file = fopen("../src/debug/page/index.html", "r");
    assert_non_null(file);
    size_t len = fread(page, 1, sizeof page - 1, file);
    assert_in_range(len, 1, sizeof page - 2);
    fclose(file);
    for (size_t i = 0; i < findings__rule_count; i++) {
        char id[64];
        snprintf(id, sizeof id, "id=\"%s\"", findings__rules[i].section);
        if (!strstr(page, id))
            fail_msg("%s leads to %s", findings__rules[i].name, id);
    }
}

#define TEST(name) cmocka_unit_test_setup(name, lead_three_healthy_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(finds_nothing_in_a_healthy_cluster),
        TEST(finds_nothing_on_a_node_alone),
        TEST(finds_nothing_before_the_first_report),
        TEST(says_that_nothing_is_written_without_a_leader),
        TEST(omits_a_peer_problem_that_does_not_fit),
        TEST(finishes_its_sentence_with_the_longest_names),
        TEST(says_who_is_away_and_what_that_costs),
        TEST(leaves_the_cluster_to_its_leader),
        TEST(says_who_does_not_reach_whom),
        TEST(says_who_is_cut_off_in_one_direction),
        TEST(says_who_cannot_keep_up),
        TEST(says_which_reader_writes_wait_for),
        TEST(says_that_leaders_come_and_go),
        TEST(says_that_writes_take_longer_than_distances_explain),
        TEST(says_where_the_leader_should_be),
        TEST(names_the_transfer_that_a_pin_forbids),
        TEST(says_that_an_upgrade_was_not_finished),
        TEST(says_whose_clock_is_wrong),
        TEST(says_that_the_disk_is_full),
        TEST(says_that_the_disk_is_damaged),
        TEST(says_that_the_disk_is_slow),
        TEST(says_that_the_disk_fills_up),
        TEST(warns_of_a_nearly_full_volume_that_does_not_grow),
        TEST(warns_of_the_quota_and_tells_it_from_a_full_disk),
        TEST(says_for_an_hour_that_history_was_compacted_early),
        TEST(says_that_one_region_holds_the_quorum),
        TEST(tells_later_what_it_was_like_at_its_worst),
        TEST(does_not_flicker_near_a_limit),
        TEST(says_that_a_node_is_not_ready),
        TEST(names_a_throttled_node_but_no_burst_or_occasional_throttling),
        TEST(names_a_node_with_much_steal_time),
        TEST(says_that_no_second_copy_fits_unless_history_gives_way),
        TEST(blames_the_disk_if_a_snapshot_does_not_fit),
        TEST(says_that_a_certificate_expires),
        TEST(says_that_there_are_too_many_sessions),
        TEST(says_that_requests_are_refused),
        TEST(says_which_client_floods_a_node),
        TEST(says_that_connections_are_refused),
        TEST(says_that_tls_files_are_invalid),
        TEST(says_that_nodes_are_refused),
        TEST(says_that_messages_are_refused),
        TEST(has_what_others_tell_once_and_the_worst_first),
        TEST(keeps_the_worst_of_too_many),
        TEST(leads_to_parts_of_the_dashboard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
