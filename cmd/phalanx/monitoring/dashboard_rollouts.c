#include "phalanx/monitoring/dashboard_rollouts.h"

#include "base/json.h"

enum cli_exit cli_rollouts_begin(struct cli_rollouts *rollouts, struct cli_caller *caller,
                                 const char *command, struct bytes name, bool is_key,
                                 size_t readable_len) {
    enum cli_exit end =
        rollout_writes_follow(&rollouts->ring[rollouts->next], caller, command, name,
                              is_key ? ROLLOUT_KEY : ROLLOUT_NAME, readable_len);
    rollouts->has_begun = end == CLI_EXIT_OK;
    return cli_exit_is_outage(end) ? CLI_EXIT_UNAVAILABLE : CLI_EXIT_OK;
}

void cli_rollouts_end(struct cli_rollouts *rollouts, const struct cli_write *writes, size_t count,
                      int64_t revision) {
    struct rollout_writes *followed = &rollouts->ring[rollouts->next];
    if (rollouts->has_begun && count > 0) {
        for (const struct cli_write *write = writes; write < writes + count; write++)
            rollout_writes_add(followed, write->key, write->is_delete ? nullptr : &write->value);
        CHECK(rollout_writes_end(followed, revision) != nullptr);
        rollouts->next = (rollouts->next + 1) % CLI_ROLLOUTS_MAX;
    }
    rollouts->has_begun = false;
}

void cli_rollouts_close(struct cli_rollouts *rollouts) {
    for (size_t i = 0; i < CLI_ROLLOUTS_MAX; i++)
        rollout_writes_close(&rollouts->ring[i]);
}

/* ---- The response ---------------------------------------------------------------------------- */

/* The newest comes first, because a restored cluster repeats revisions. */
static struct rollout *find(struct cli_rollouts *rollouts, int64_t revision) {
    for (size_t age = 1; age < CLI_ROLLOUTS_MAX; age++) {
        size_t at = (rollouts->next + CLI_ROLLOUTS_MAX - age) % CLI_ROLLOUTS_MAX;
        struct rollout *rollout = &rollouts->ring[at].rollout;
        if (revision != 0 && rollout->change.revision == revision)
            return rollout;
    }
    return nullptr;
}

static const char *outcome_name(const struct rollout *r, const struct mirror_tally *tally) {
    static const char *const outcomes[] = {[ROLLOUT_OPEN] = "open",
                                           [ROLLOUT_FAILING] = "failing",
                                           [ROLLOUT_FAILED] = "failed",
                                           [ROLLOUT_LOADED] = "loaded"};
    static const char *const obstacles[] = {
        [ROLLOUT_OVERWRITTEN] = "overwritten", [ROLLOUT_OTHER_CLUSTER] = "other_cluster"};
    return r->obstacle != ROLLOUT_NO_OBSTACLE ? obstacles[r->obstacle]
                                              : outcomes[rollout_outcome(tally)];
}

/* A host without a verdict may still be at work on an earlier change. */
static const char *state_name(const struct rollout *r, const struct mirror_host *host) {
    const struct mirror_report *report = &host->report;
    if (host->verdict == MIRROR_UNKNOWN)
        return "unknown";
    if (host->verdict != MIRROR_PENDING)
        return report->rejected_by[0] != '\0' ? "untried" : "failed";
    return mirror_report_is_loading(report) && report->target_revision >= r->change.revision
               ? "trying"
               : "waiting";
}

static void put_hosts(struct json *j, const struct rollout *r) {
    char phrase[MIRROR_PHRASE_BYTES];
    json_open(j, "hosts", '[');
    for (size_t i = 0; i < r->all->count; i++) {
        const struct mirror_host *host = r->all->hosts[i];
        if (host->is_ignored || host->verdict == MIRROR_LOADED)
            continue;
        json_open(j, nullptr, '{');
        json_bytes(j, "name", host->name);
        json_text(j, "state", state_name(r, host));
        json_text(j, "phrase", mirror_report_phrase(&host->report, phrase));
        json_text(j, "output", host->report.output.text);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_rollout(struct json *j, struct rollout *r) {
    struct mirror_tally tally;
    if (rollout_look(r, &tally) != CLI_EXIT_OK && r->obstacle == ROLLOUT_NO_OBSTACLE)
        json_text(j, "problem", cli_caller_failure(r->caller));
    const struct mirror_host *left_out = rollout_find_left_out(&r->change.place, r->all);
    json_text(j, "outcome", outcome_name(r, &tally));
    json_u64(j, "total", tally.total);
    json_u64(j, "loaded", tally.loaded);
    put_hosts(j, r);
    if (left_out != nullptr)
        json_bytes(j, "left_out", left_out->prefix);
}

void cli_rollouts_print(struct cli_rollouts *rollouts, int64_t revision, struct text_writer *w) {
    struct rollout *rollout = find(rollouts, revision);
    struct json j = {.w = w};
    json_open(&j, nullptr, '{');
    if (rollout != nullptr)
        put_rollout(&j, rollout);
    else
        json_text(&j, "outcome", "unknown");
    json_close(&j, '}');
    text_put(w, "\n");
}
