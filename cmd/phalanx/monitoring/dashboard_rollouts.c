#include "phalanx/monitoring/dashboard_rollouts.h"

#include "base/json.h"
#include "phalanx/monitoring/dashboard_failure.h"

#include <stdlib.h>

static void free_part(struct rollout_writes *part) {
    rollout_writes_close(part);
    free(part);
}

static void forget(struct cli_followed_write *write) {
    for (size_t i = 0; i < write->count; i++)
        free_part(write->parts[i]);
    *write = (struct cli_followed_write){};
}

enum cli_exit cli_rollouts_begin(struct cli_rollouts *rollouts, struct cli_caller *caller,
                                 const char *command, struct bytes name, bool is_key,
                                 size_t readable_len) {
    struct cli_followed_write *write = &rollouts->ring[rollouts->next];
    struct rollout_writes *part = calloc(1, sizeof *part);
    CHECK(part != nullptr && write->count < CLI_PAGE_WRITES_MAX);
    enum cli_exit end = rollout_writes_follow(part, caller, command, name,
                                              is_key ? ROLLOUT_KEY : ROLLOUT_NAME, readable_len);
    if (end == CLI_EXIT_OK)
        write->parts[write->count++] = part;
    else
        free_part(part);
    return cli_exit_is_outage(end) ? CLI_EXIT_UNAVAILABLE : CLI_EXIT_OK;
}

static void end_part(struct rollout_writes *part, const struct cli_write *writes, size_t count,
                     int64_t revision) {
    for (const struct cli_write *write = writes; write < writes + count; write++)
        if (cli_place_has(&part->rollout.change.place, write->key))
            rollout_writes_add(part, write->key, write->is_delete ? nullptr : &write->value);
    CHECK(rollout_writes_end(part, revision) != nullptr);
}

void cli_rollouts_end(struct cli_rollouts *rollouts, const struct cli_write *writes, size_t count,
                      int64_t revision) {
    struct cli_followed_write *write = &rollouts->ring[rollouts->next];
    if (write->count > 0 && count > 0) {
        for (size_t i = 0; i < write->count; i++)
            end_part(write->parts[i], writes, count, revision);
        write->revision = revision;
        rollouts->next = (rollouts->next + 1) % CLI_ROLLOUTS_MAX;
    }
    forget(&rollouts->ring[rollouts->next]);
}

void cli_rollouts_close(struct cli_rollouts *rollouts) {
    for (size_t i = 0; i < CLI_ROLLOUTS_MAX; i++)
        forget(&rollouts->ring[i]);
}

/* ---- The response ---------------------------------------------------------------------------- */

/* The newest comes first, because a restored cluster repeats revisions. */
static const struct cli_followed_write *find(const struct cli_rollouts *rollouts,
                                             int64_t revision) {
    for (size_t age = 1; age < CLI_ROLLOUTS_MAX; age++) {
        size_t at = (rollouts->next + CLI_ROLLOUTS_MAX - age) % CLI_ROLLOUTS_MAX;
        if (revision != 0 && rollouts->ring[at].revision == revision)
            return &rollouts->ring[at];
    }
    return nullptr;
}

/* Unlike -wait, the page looks on after a host's yes. What happens to a later change, or the end of
 * the report, does not take that yes back. A return to earlier values does. */
static bool keeps_yes(const struct mirror_host *host, int64_t revision) {
    const struct mirror_report *report = &host->report;
    if (host->verdict == MIRROR_VANISHED)
        return host->had_loaded;
    if (report->revision < revision || report->target_revision <= revision)
        return false;
    /* The yes may have come between two looks. */
    return host->had_loaded || (host->verdict == MIRROR_REJECTED && !host->has_failed_reload);
}

static bool has_any_report(const struct mirror_hosts *all) {
    for (size_t i = 0; i < all->count; i++)
        if (!all->hosts[i]->is_ignored && all->hosts[i]->report.state != MIRROR_VANISHED)
            return true;
    return false;
}

/* A program that dies leaves the same trace as one that is stopped. So it is a failure if no host
 * remains. */
static void keep_verdicts(struct rollout *r) {
    const bool has_host = has_any_report(r->all);
    for (size_t i = 0; i < r->all->count; i++) {
        struct mirror_host *host = r->all->hosts[i];
        host->has_failed_reload |= host->verdict == MIRROR_RELOAD_FAILED;
        host->had_loaded = host->verdict == MIRROR_LOADED || keeps_yes(host, r->change.revision);
        if (host->had_loaded && has_host)
            host->verdict = MIRROR_LOADED;
    }
}

/* The service of a mirror keeps its files, so it has not left. */
static bool has_left(const struct mirror_host *host) {
    return host->report.state == MIRROR_VANISHED && mirror_host_has_program(host);
}

/* What all parts of a write have found. */
struct progress {
    struct mirror_hosts all; /* borrows the hosts of each part, so they repeat and have no order */
    enum rollout_obstacle obstacle;
    const char *problem;
    const struct mirror_host *left_out;
};

static void add_part(struct progress *p, struct rollout *r) {
    struct mirror_hosts *all = &p->all;
    struct mirror_tally tally;
    if (rollout_look(r, &tally) == CLI_EXIT_OK)
        keep_verdicts(r);
    else if (r->obstacle == ROLLOUT_NO_OBSTACLE)
        p->problem = cli_dashboard_failure(r->caller);
    p->obstacle = r->obstacle;
    if (p->left_out == nullptr)
        p->left_out = rollout_find_left_out(&r->change.place, r->all);
    for (size_t i = 0; i < r->all->count; i++) {
        if (all->count == all->capacity)
            all->hosts =
                arena_grow(&all->arena, all->hosts, sizeof(struct mirror_host *), &all->capacity);
        CHECK(all->hosts != nullptr);
        all->hosts[all->count++] = r->all->hosts[i];
    }
}

static const char *outcome_name(const struct progress *p, const struct mirror_tally *tally) {
    static const char *const outcomes[] = {[ROLLOUT_OPEN] = "open",
                                           [ROLLOUT_FAILING] = "failing",
                                           [ROLLOUT_FAILED] = "failed",
                                           [ROLLOUT_LOADED] = "loaded"};
    static const char *const obstacles[] = {
        [ROLLOUT_OVERWRITTEN] = "overwritten", [ROLLOUT_OTHER_CLUSTER] = "other_cluster"};
    if (p->obstacle != ROLLOUT_NO_OBSTACLE)
        return obstacles[p->obstacle];
    return outcomes[p->problem != nullptr ? ROLLOUT_OPEN : rollout_outcome(tally)];
}

/* A host without a verdict may still be at work on an earlier change. */
static const char *state_name(const struct mirror_host *host, int64_t revision) {
    const struct mirror_report *report = &host->report;
    if (host->verdict == MIRROR_LOADED)
        return "left";
    if (host->verdict == MIRROR_UNKNOWN)
        return "unknown";
    if (host->verdict != MIRROR_PENDING)
        return report->rejected_by[0] != '\0' ? "untried" : "failed";
    return mirror_report_is_loading(report) && report->target_revision >= revision ? "trying"
                                                                                   : "waiting";
}

static void put_hosts(struct json *j, const struct mirror_hosts *all, int64_t revision) {
    char phrase[MIRROR_PHRASE_BYTES];
    json_open(j, "hosts", '[');
    for (size_t i = 0; i < all->count; i++) {
        const struct mirror_host *host = all->hosts[i];
        if (host->is_ignored || (host->verdict == MIRROR_LOADED && !has_left(host)))
            continue;
        json_open(j, nullptr, '{');
        json_bytes(j, "name", host->name);
        json_text(j, "state", state_name(host, revision));
        json_text(j, "phrase", mirror_report_phrase(&host->report, phrase));
        json_text(j, mirror_state_is_result(host->report.state) ? "output" : "remark",
                  host->report.output.text);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_progress(struct json *j, const struct cli_followed_write *write) {
    struct progress p = {};
    for (size_t i = 0; i < write->count && !p.problem && p.obstacle == ROLLOUT_NO_OBSTACLE; i++)
        add_part(&p, &write->parts[i]->rollout);
    const struct mirror_tally tally = mirror_tally(&p.all, write->parts[0]->rollout.flags);
    if (p.problem != nullptr)
        json_text(j, "problem", p.problem);
    json_text(j, "outcome", outcome_name(&p, &tally));
    json_u64(j, "total", tally.total);
    json_u64(j, "loaded", tally.loaded);
    put_hosts(j, &p.all, write->revision);
    if (p.left_out != nullptr)
        json_bytes(j, "left_out", p.left_out->prefix);
    arena_close(&p.all.arena);
}

void cli_rollouts_print(struct cli_rollouts *rollouts, int64_t revision, struct text_writer *w) {
    const struct cli_followed_write *write = find(rollouts, revision);
    struct json j = {.w = w};
    json_open(&j, nullptr, '{');
    if (write != nullptr)
        put_progress(&j, write);
    else
        json_text(&j, "outcome", "unknown");
    json_close(&j, '}');
    text_put(w, "\n");
}
