/* Tells the log and the timeline what happens to this node. On the thread that runs the replica. */
#include "base/sentence.h"
#include "base/text.h"
#include "os/logger.h"
#include "server/internal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* A sync of the log that takes so long is reported: clients and elections wait for it. */
#define SLOW_SYNC_US 500000

/* The timeline says what a move of the leader saves or costs each request, from here on. */
#define TOLD_GAIN_US 5000

/* How often the log says that sessions end early. */
#define RETIRED_LOG_MS 60000

void server__tell(const struct server *s, enum debug_level level, const char *kind,
                  const char *format, ...) {
    char whole[SENTENCE_BYTES_MAX];
    char text[DEBUG_EVENT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(whole, sizeof whole, format, arguments);
    va_end(arguments);
    sentence_fit(whole, text, sizeof text);
    if (s->debug)
        debug_tell(s->debug, level, kind, text);
}

static const char *campaign_reason(enum raft_campaign_reason reason) {
    switch (reason) {
    case RAFT_CAMPAIGN_NONE: return "for no reason";
    case RAFT_CAMPAIGN_SILENCE: return "no heartbeat from a leader for an election timeout";
    case RAFT_CAMPAIGN_LOST: return "the connection to the leader was lost";
    case RAFT_CAMPAIGN_ASKED: return "the leader transfers leadership";
    }
    return "for an unknown reason";
}

static const char *step_down_reason(enum raft_step_down_reason reason) {
    switch (reason) {
    case RAFT_STEP_DOWN_NONE: return "for no reason";
    case RAFT_STEP_DOWN_TERM: return "there is a newer term";
    case RAFT_STEP_DOWN_HANDOVER: return "it transferred leadership";
    case RAFT_STEP_DOWN_UNFIT:
        return "its disk or storage quota is full, its data is corrupt or has diverged, or its "
               "fsync latency is far above the others'";
    case RAFT_STEP_DOWN_NO_QUORUM: return "it could not reach a quorum for an election timeout";
    case RAFT_STEP_DOWN_LOG: return "an fsync of its log is stalled";
    case RAFT_STEP_DOWN_STALLED:
        return "its heartbeats reach a quorum, but its log entries do not: check the MTU";
    case RAFT_STEP_DOWN_REMOVED: return "it is no longer a voter";
    }
    return "for an unknown reason";
}

/* ---- Who leads ------------------------------------------------------------------------------- */

/* The word that an operator searches the log for. */
#define LOG_ELECTION log_text("kind", "election")

static void tell_campaign(struct server *s, const struct node_status *is) {
    const char *reason = campaign_reason(replica_raft(s->replica)->campaign_reason);
    log_info("campaigns", log_u64("term", is->term), LOG_ELECTION, log_text("reason", reason));
    server__tell(s, DEBUG_INFO, "election", "%s campaigns for term %" PRIu64 ": %s", is->name,
                 is->term, reason);
}

static void tell_step_down(struct server *s, const struct node_status *is) {
    const char *reason = step_down_reason(replica_raft(s->replica)->step_down_reason);
    log_info("steps down", log_u64("term", is->term), log_u64("index", is->last_index),
             log_text("reason", reason));
    bool is_planned = replica_raft(s->replica)->step_down_reason == RAFT_STEP_DOWN_HANDOVER;
    server__tell(s, is_planned ? DEBUG_INFO : DEBUG_WARN, "step_down", "%s steps down: %s",
                 is->name, reason);
}

static void tell_following(struct server *s, const struct node_status *is) {
    log_info("follows a leader", log_u64("term", is->term), log_text("leader", is->leader_name),
             log_u64("index", is->last_index), LOG_ELECTION);
    server__tell(s, DEBUG_INFO, "leader", "%s follows %s in term %" PRIu64, is->name,
                 is->leader_name, is->term);
}

static void tell_leadership(struct server *s, const struct node_status *is) {
    log_info("became leader", log_u64("term", is->term), log_u64("index", is->last_index),
             LOG_ELECTION);
    server__tell(s, DEBUG_INFO, "leader", "%s leads term %" PRIu64, is->name, is->term);
}

static const char *place_of(const struct server *s, raft_id id) {
    const struct node_report *report = &s->reporter.report;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->identity == id)
            return member->digest.region[0] != '\0' ? member->digest.region : member->name;
    }
    return "another place";
}

/* Only where it makes a difference. What a leader costs that has failed is no longer known. */
static void tell_move(struct server *s, raft_id from, raft_id to) {
    const struct node_placement *placement = &s->reporter.report.placement;
    uint64_t from_us = node_place_cost_us(placement, from);
    uint64_t to_us = node_place_cost_us(placement, to);
    if (from_us == NODE_UNKNOWN || to_us == NODE_UNKNOWN)
        return;
    if (to_us + TOLD_GAIN_US <= from_us)
        server__tell(s, DEBUG_INFO, "leader",
                     "the leader moved from %s to %s: latency falls by %" PRIu64 " ms per request",
                     place_of(s, from), place_of(s, to), (from_us - to_us) / 1000);
    else if (from_us + TOLD_GAIN_US <= to_us)
        server__tell(s, DEBUG_INFO, "leader",
                     "the leader moved from %s to %s: latency rises by %" PRIu64 " ms per request",
                     place_of(s, from), place_of(s, to), (to_us - from_us) / 1000);
}

static void tell_leader(struct server *s, const struct node_status *was,
                        const struct node_status *is) {
    bool leads = is->role == NODE_LEADER;
    if (is->elections_total > was->elections_total)
        tell_campaign(s, is);
    if (was->role == NODE_LEADER && !leads)
        tell_step_down(s, is);
    if (leads && was->role != NODE_LEADER)
        tell_leadership(s, is);
    else if (!leads && is->leader != was->leader && is->leader != 0)
        tell_following(s, is);
    else if (!leads && is->leader == 0 && was->leader != 0 && was->role != NODE_LEADER &&
             !(is->is_transfer_term && is->term > was->term))
        server__tell(s, DEBUG_WARN, "leader", "%s has lost contact with %s", is->name,
                     was->leader_name);
}

/* ---- Failovers ------------------------------------------------------------------------------- */

/* A leader that has stepped down may still send other messages, while writes already wait. */
void server__events_message(struct server *s, const struct raft_message *message) {
    bool is_of_leader = message->kind == RAFT_HEARTBEAT || message->kind == RAFT_APPEND;
    if (!is_of_leader || message->term < replica_raft(s->replica)->term)
        return;
    s->followed = message->from;
    s->followed_at_ms = clock_ms();
}

void server__events_takeover(struct server *s) {
    if (s->followed == 0 || !replica_leads(s->replica))
        return;
    const struct raft_status *raft = replica_raft(s->replica);
    const struct raft_member *followed =
        raft_configuration_find(replica_configuration(s->replica), s->followed);
    bool is_voter = followed && (followed->rights & RAFT_VOTER_NEW) != 0;
    const struct incidents_takeover takeover = {.successor = s->status.name,
                                                .predecessor = is_voter ? followed->name : nullptr,
                                                .term = raft->term,
                                                .is_transfer = raft->transfer_term == raft->term,
                                                .silent_ms = clock_ms() - s->followed_at_ms,
                                                .at_ms = clock_unix_ms()};
    s->followed = 0;
    if (s->debug)
        debug_tell_takeover(s->debug, &takeover);
}

/* ---- The disk -------------------------------------------------------------------------------- */

#define EARLY_COMPACTION_LOG_MS 10000

static void tell_disk(struct server *s, const struct node_status *was,
                      const struct node_status *is) {
    if (is->disk_is_full && !was->disk_is_full) {
        const char *text = node_status_is_over_quota(is)
                               ? "the storage quota is exceeded: puts are refused; delete keys "
                                 "(`phalanx du` lists the largest) or raise STATE_MAX_MB"
                               : "the disk is nearly full: writes are refused";
        log_warn(text, log_u64("term", is->term), log_u64("index", is->last_index),
                 log_u64("state_bytes", is->state_file_bytes),
                 log_u64("state_max_bytes", is->state_bytes_max));
        server__tell(s, DEBUG_ERROR, "disk", "%s", text);
    }
    if (!is->disk_is_full && was->disk_is_full) {
        const char *text = node_status_is_over_quota(was) ? "the storage quota allows puts again"
                                                          : "the disk has space again";
        log_info(text, log_u64("index", is->last_index));
        server__tell(s, DEBUG_INFO, "disk", "%s", text);
    }
    if (is->disk_is_full != was->disk_is_full || is->needs_compaction != was->needs_compaction)
        s->reporter.due_ms = 0; /* the leader has to know */
    if (is->early_compactions_total > was->early_compactions_total)
        log_every(EARLY_COMPACTION_LOG_MS, LOG_LEVEL_WARN,
                  "space is short, so the oldest history is compacted before HISTORY_MINUTES have "
                  "passed: add disk space or raise STATE_MAX_MB",
                  log_u64("early_compactions", is->early_compactions_total),
                  log_u64("revision", (uint64_t)is->revision));
    if (is->damaged_records > was->damaged_records) {
        log_error("a corrupt record was detected on disk", log_u64("damaged", is->damaged_records),
                  log_u64("applied_index", is->applied_index));
        server__tell(s, DEBUG_ERROR, "disk", "a corrupt record was detected on disk");
    }
}

/* ---- Sessions -------------------------------------------------------------------------------- */

static bool are_many(const struct node_status *status) {
    return status->session_count >= SESSIONS_MAX / 4 * 3;
}

static void tell_sessions(struct server *s, const struct node_status *was,
                          const struct node_status *is) {
    if (are_many(is) && !are_many(was)) {
        log_warn("client sessions are near their limit", log_u64("sessions", is->session_count),
                 log_u64("max", SESSIONS_MAX));
        server__tell(s, DEBUG_WARN, "sessions", "%" PRIu64 " client sessions; the limit is %zu",
                     is->session_count, SESSIONS_MAX);
    }
    if (is->sessions_retired_total > was->sessions_retired_total)
        log_every(RETIRED_LOG_MS, LOG_LEVEL_WARN,
                  "sessions are evicted early: check whether a client uses a new client_id for "
                  "each request",
                  log_u64("retired", is->sessions_retired_total));
}

void server__events(struct server *s, const struct node_status *was, const struct node_status *is) {
    tell_leader(s, was, is);
    if (is->leader != 0 && s->last_leader != 0 && is->leader != s->last_leader) {
        tell_move(s, s->last_leader, is->leader);
        s->reporter.failovers_total += !is->is_transfer_term;
    }
    tell_disk(s, was, is);
    tell_sessions(s, was, is);
}

void server__events_syncs(struct server *s) {
    uint64_t worst_us = log_writer_take_worst_us(s->log_writer);
    if (worst_us < SLOW_SYNC_US)
        return;
    log_warn("slow fsync of the log", log_u64("took_ms", worst_us / 1000));
    char took[TEXT_DURATION_BYTES];
    server__tell(s, DEBUG_WARN, "slow_sync", "an fsync of the log took %s",
                 text_print_latency(took, worst_us));
}

/* ---- What is wrong --------------------------------------------------------------------------- */

static void tell_finding(struct server *s, const struct node_finding *finding) {
    bool is_critical = finding->severity == NODE_CRITICAL;
    if (strcmp(finding->about, s->status.name) == 0 || finding->about[0] == '\0')
        log_warn("alert", log_text("name", finding->name), log_text("problem", finding->text));
    server__tell(s, is_critical ? DEBUG_ERROR : DEBUG_WARN, "finding", "%s", finding->text);
}

/* Of a member that cannot be reached, nobody knows whether it is over. */
static bool is_out_of_reach(const struct node_report *report, const char *name) {
    for (size_t i = 0; i < report->member_count; i++)
        if (strcmp(report->members[i].name, name) == 0)
            return !report->members[i].is_connected;
    return false;
}

static void tell_end(struct server *s, const struct node_finding *finding) {
    char took[TEXT_DURATION_BYTES];
    server__tell(s, DEBUG_INFO, "finding", "resolved after %s: %s",
                 text_print_duration(took, finding->for_ms), finding->past);
}

void server__events_findings(struct server *s, const struct node_report *was,
                             const struct node_report *is) {
    for (size_t i = 0; i < is->findings.count; i++)
        if (!node_findings_have(&was->findings, &is->findings.list[i]))
            tell_finding(s, &is->findings.list[i]);
    for (size_t i = 0; i < was->findings.count; i++) {
        const struct node_finding *finding = &was->findings.list[i];
        if (!node_findings_have(&is->findings, finding) && !is_out_of_reach(is, finding->about))
            tell_end(s, finding);
    }
}

/* ---- Members --------------------------------------------------------------------------------- */

/* Only the first time all of them; joint configurations are on their way to the next one. */
static void tell_members(struct server *s, const struct raft_configuration *members,
                         const char *names) {
    char change[DEBUG_EVENT_BYTES_MAX] = "";
    struct text_writer w = text_writer_of(change, sizeof change - 1);
    if (members->is_joint)
        return;
    if (s->told_members.count > 0)
        members_print_difference(&s->told_members, members, &w);
    else
        server__tell(s, DEBUG_INFO, "members", "the members are %s", names);
    if (w.len > 0)
        server__tell(s, DEBUG_INFO, "members", "%s", change);
    s->told_members = *members;
}

void server__events_members(struct server *s, const struct raft_configuration *members) {
    char names[DEBUG_EVENT_BYTES_MAX] = "";
    struct text_writer w = text_writer_of(names, sizeof names - 1);
    members_print(members, &w);
    log_info("members", log_u64("count", members->count), log_u64("index", members->index),
             log_text("names", names));
    tell_members(s, members, names);
}
