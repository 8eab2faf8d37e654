/* What the uploader learns from the other members once a second, and what it tells them. */
#include "backup/uploader_internal.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/logger.h"

#include <stdio.h>

#define HEARD_MS 1100 /* a leader reports each second */
#define PROMISED_LAG_MS 2000
#define LATE_SHOWN_MS 2500 /* the lag peaks between two reports */
#define LOGGED_LAG_MS 10000
#define LOG_PAUSE_MS 30000

static void describe_settings(const struct backup_uploader *u, struct node_archive *ret_archive) {
    const struct backup_archive *a = u->bases.archive;
    *ret_archive = (struct node_archive){.is_enabled = true,
                                         .has_settings = u->shared.has_keys,
                                         .destination = a->storage->destination,
                                         .key_count = u->shared.keys.count};
    CHECK(ret_archive->key_count <= NODE_ARCHIVE_KEYS_MAX);
    for (size_t i = 0; i < ret_archive->key_count; i++)
        ret_archive->key_ids[i] = backup__key_id(u->shared.keys.keys[i]);
}

/* Without a quorum the last verdict stays. */
static void compare_members(struct backup_uploader *u, const struct node_report *report) {
    struct failure problem = {0};
    struct backup_agreement agreement = backup__compare_members(report, &problem);
    if (agreement.verdict == BACKUP_UNDECIDED)
        return;
    u->shared.agreement = agreement;
    if (backup__agrees(&u->shared))
        *problem.text = '\0';
    if (*problem.text && strcmp(problem.text, u->disagreement.text) != 0)
        log_error("backup failed", log_text("problem", problem.text));
    u->disagreement = problem;
}

void backup__watch_wall_clock(struct backup_uploader *u) {
    uint64_t offset_ms = clock_unix_ms() - clock_ms();
    int64_t jump_ms = (int64_t)(offset_ms - u->wall_offset_ms);
    u->wall_offset_ms = offset_ms;
    if (llabs(jump_ms) <= BACKUP_CLOCK_JUMP_MS)
        return;
    log_warn("the wall clock has jumped: a restore by -time may be off by as much",
             log_i64("jump_ms", jump_ms));
    if (u->shared.leads)
        u->shared.clock_error_ms = (uint64_t)llabs(jump_ms);
}

/* ---- Following ----------------------------------------------------------------------------- */

/* NULL: this node leads, or hears no leader. */
static const struct node_member *find_leader(const struct node_report *report) {
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->identity == report->members[0].digest.leader && member->is_connected &&
            member->digest_age_ms != NODE_UNKNOWN)
            return member;
    }
    return NULL;
}

/* A leader that has caught up by a snapshot may lack entries that are not archived yet. */
static void compare_logs(struct backup_shared *shared, const struct node_report *report,
                         const struct node_member *leader) {
    raft_index next = shared->shipped_index + 1;
    shared->has_leaders_entries = leader && leader->digest.archive.index > 0 &&
                                  leader->digest.log.first > next &&
                                  report->members[0].digest.log.first <= next;
    shared->peers_first_index = 0;
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_digest *digest = &report->members[i].digest;
        if (report->members[i].is_connected && digest->archive.is_enabled &&
            (shared->peers_first_index == 0 || digest->log.first < shared->peers_first_index))
            shared->peers_first_index = digest->log.first;
    }
}

static void take_position(struct backup_uploader *u, const struct node_archive *told) {
    struct backup_shared *shared = &u->shared;
    /* Never move back: a new leader's report may be older than this node's truncated log. */
    if (told->index > shared->shipped_index)
        shared->shipped_index = told->index;
    shared->is_check_wanted |= !shared->has_position;
    shared->has_position = true;
    shared->from_ms = told->from_ms;
    shared->until_ms = told->until_ms;
    if (told->writer != 0)
        shared->writer = told->writer;
    if (told->verified_at_ms != 0 && told->verified_at_ms != shared->verified_unix_ms) {
        uint64_t age_ms = clock_unix_ms() - least(told->verified_at_ms, clock_unix_ms());
        shared->verified_unix_ms = told->verified_at_ms;
        shared->verified_at_ms = clock_ms() - age_ms; /* may wrap; only differences are used */
    }
    backup__marks_drop(&u->marks, told->index);
}

static void follow(struct backup_uploader *u, const struct node_member *leader,
                   const struct node_archive *own) {
    const struct node_archive *told = &leader->digest.archive;
    struct backup_shared *shared = &u->shared;
    bool is_compatible = told->is_enabled && (!told->has_settings || backup__can_read(own, told));
    if (leader->silent_ms < HEARD_MS)
        shared->leader_heard_at_ms = clock_ms();
    *u->heartbeat.text = '\0'; /* the leader writes it */
    shared->unprotected_from_ms = 0;
    shared->gap_at_ms = 0;
    shared->served_requests = shared->base_requests;
    shared->is_leader_barred =
        !is_compatible || ((told->has_settings || *told->problem) && told->writer == 0);
    shared->leader_base_id = 0;
    if (is_compatible && told->has_settings) {
        shared->leader_base_id = told->base_id;
        shared->is_check_wanted |= told->base_id != shared->base_id;
    }
    /* A leader that sees the archive but has no position in it may have detected a copy. */
    if (is_compatible && *told->problem && told->index == 0 && told->base_id != 0)
        shared->has_position = false;
    if (shared->is_leader_barred)
        return;
    *u->segments.problem.text = '\0';
    if (told->index > 0)
        take_position(u, told);
}

/* ---- Telling ------------------------------------------------------------------------------- */

uint64_t backup__lag_ms(const struct backup_uploader *u) {
    const struct backup_mark *oldest = backup__marks_find(&u->marks, u->shared.shipped_index + 1);
    uint64_t now_ms = clock_ms();
    uint64_t since_ms = oldest ? oldest->applied_at_ms : now_ms;
    if (u->shared.unprotected_from_ms != 0)
        since_ms = least(since_ms, u->shared.unprotected_from_ms);
    return now_ms - since_ms;
}

/* A leader that has just started or resumed cannot know yet how old the archive is. */
bool backup__is_late(const struct backup_uploader *u) {
    return u->shared.leads &&
           least(backup__lag_ms(u), clock_ms() - u->shared.leads_since_ms) > PROMISED_LAG_MS;
}

void backup_uploader_note_heartbeat(struct backup_uploader *uploader, const char *problem) {
    *uploader->heartbeat.text = '\0';
    if (problem)
        failure_print(&uploader->heartbeat, "cannot overwrite the heartbeat: %s", problem);
}

static void find_problem(const struct backup_uploader *u, struct node_archive *own) {
    const struct failure *const causes[] = {&u->disagreement, &u->segments.problem,
                                            &u->bases.problem, &u->heartbeat};
    char lag[TEXT_DURATION_BYTES];
    const int size = sizeof own->problem;
    for (size_t i = 0; i < sizeof causes / sizeof(void *) && !*own->problem; i++)
        (void)snprintf(own->problem, size, "%.*s", size - 1, causes[i]->text);
    for (size_t i = 0; i < BACKUP_UPKEEP_COUNT && !*own->problem; i++)
        (void)snprintf(own->problem, size, "%.*s", size - 1, u->upkeep[i].problem.text);
    bool was_late = u->shared.late_at_ms != 0 && clock_ms() < u->shared.late_at_ms + LATE_SHOWN_MS;
    if (*own->problem || !(was_late || backup__is_late(u)))
        return;
    const char *cause =
        u->shared.unprotected_from_ms != 0 ? "a base is still being uploaded" : "the store is slow";
    if (own->lag_ms > LOGGED_LAG_MS)
        (void)snprintf(own->problem, size, "%s, and the archive is %s behind", cause,
                       text_print_duration(lag, own->lag_ms));
    else
        (void)snprintf(own->problem, size, "%s, and writes wait over 2 s for their upload", cause);
}

/* No member reports a healthy backup while the leader's fails. */
static void show_problem(const struct node_archive *own, const struct node_member *leader,
                         struct node_backup *backup) {
    struct failure problem = {0};
    if (*own->problem || !leader)
        failure_print(&problem, "%s", own->problem);
    else if (!leader->digest.archive.is_enabled)
        failure_print(&problem, "the leader %s has no BACKUP_URL", leader->name);
    else if (*leader->digest.archive.problem)
        failure_print(&problem, "the leader %s reports: %s", leader->name,
                      leader->digest.archive.problem);
    (void)snprintf(backup->problem, sizeof backup->problem, "%.*s", (int)sizeof backup->problem - 1,
                   problem.text);
}

void backup_uploader_report(struct backup_uploader *uploader, struct node_report *report) {
    struct node_archive *own = &report->members[0].digest.archive;
    const struct backup_shared *shared = backup__lock(uploader);
    const struct node_member *leader = shared->leads ? NULL : find_leader(report);
    backup__watch_wall_clock(uploader);
    describe_settings(uploader, own);
    compare_members(uploader, report);
    if (leader)
        follow(uploader, leader, own);
    compare_logs(&uploader->shared, report, leader);
    bool is_told = leader && !shared->is_leader_barred;
    own->index = shared->shipped_index;
    own->from_ms = shared->from_ms;
    /* A base is dated by its upload, which can be later than the newest entry. */
    own->until_ms = shared->until_ms > shared->from_ms ? shared->until_ms : shared->from_ms;
    own->lag_ms = is_told ? leader->digest.archive.lag_ms : backup__lag_ms(uploader);
    own->writer = backup__may_upload(shared) ? shared->writer : 0;
    own->base_id = shared->base_id;
    own->verified_at_ms = shared->verified_unix_ms;
    find_problem(uploader, own);
    show_problem(own, leader, &report->backup);
    report->backup.url = uploader->config.location.url;
    report->backup.failures_total = shared->failures_total;
    report->backup.gaps_total = shared->gaps_total;
    const bool knows_lag = !is_told && clock_ms() > shared->leads_since_ms + PROMISED_LAG_MS;
    backup__unlock(uploader);
    if (knows_lag && own->lag_ms > LOGGED_LAG_MS)
        log_every(LOG_PAUSE_MS, LOG_LEVEL_WARN, "backup is lagging", log_u64("lag_ms", own->lag_ms),
                  log_text("problem", report->backup.problem));
}
