#include "phalanx/shared/rollout/judgment.h"

#include "base/prefix.h"
#include "phalanx/shared/variables/env_names.h"

/* ---- One host -------------------------------------------------------------------------------- */

static struct bytes without_slash(struct bytes folder) {
    return bytes_of(folder.data, folder.len - (folder.len > 0));
}

/* A host of `run KEY` reports on the empty folder KEY/. */
static bool follows_key_of(const struct cli_place *place, const struct mirror_host *host) {
    return mirror_host_has_program(host) && host->report.key_count == 0 &&
           cli_place_has(place, without_slash(host->prefix));
}

/* A mirror of c/web- reports on c/web-/, and gets the file web-1 from a write to c/. */
static bool gets_neighbors(const struct cli_place *place, const struct mirror_host *host) {
    return host->report.lacks_slash && !has_prefix(cli_place_path(place), host->prefix);
}

/* `rest` is what follows the program's folder in the path of the place. */
static bool may_be_variable(const struct cli_place *place, struct bytes rest) {
    return env_is_name(rest) || (rest.len == 0 && !place->is_key);
}

enum rollout_reach rollout_reach(const struct cli_place *place, const struct mirror_host *host) {
    const struct bytes path = cli_place_path(place);
    const struct bytes prefix =
        gets_neighbors(place, host) ? without_slash(host->prefix) : host->prefix;
    if (!has_prefix(path, prefix))
        return cli_place_has(place, host->prefix) || follows_key_of(place, host)
                   ? ROLLOUT_REACHED
                   : ROLLOUT_UNRELATED;
    const struct bytes rest = bytes_of(path.data + prefix.len, path.len - prefix.len);
    return !mirror_host_has_program(host) || may_be_variable(place, rest) ? ROLLOUT_REACHED
                                                                          : ROLLOUT_LEFT_OUT;
}

const struct mirror_host *rollout_find_left_out(const struct cli_place *place,
                                                const struct mirror_hosts *all) {
    for (size_t i = 0; i < all->count; i++)
        if (rollout_reach(place, all->hosts[i]) == ROLLOUT_LEFT_OUT)
            return all->hosts[i];
    return nullptr;
}

bool rollout_has_left_early(const struct rollout_change *change, const struct mirror_host *host) {
    return host->report.state == MIRROR_VANISHED && mirror_host_has_program(host) &&
           host->verdict == MIRROR_PENDING && !host->was_loading &&
           host->result_revision < change->revision;
}

static bool has_position(const struct mirror_report *report) {
    return report->state == MIRROR_PENDING || mirror_state_is_result(report->state);
}

static bool is_comparable(const struct rollout_change *change, const struct mirror_host *host) {
    return has_position(&host->report) && host->report.cluster_id == change->cluster_id &&
           host->key.len <= KEY_BYTES_MAX;
}

struct rollout_question rollout_question(const struct rollout_change *change,
                                         const struct mirror_host *host) {
    const struct cli_place *place = &change->place;
    const struct bytes key = without_slash(host->prefix);
    if (!is_comparable(change, host) || host->report.target_revision == change->revision)
        return (struct rollout_question){};
    if (host->report.target_revision > change->revision)
        return (struct rollout_question){.later_revision = host->report.target_revision};
    return (struct rollout_question){.prefix = gets_neighbors(place, host) ? key : host->prefix,
                                     .key = follows_key_of(place, host) ? key : (struct bytes){}};
}

/* A report on an earlier revision counts if no key was put or deleted between it and the change.
 * The delete of a single key moves no revision in a report, but no program accepts it. */
static bool is_about_change(const struct rollout_change *change, const struct mirror_host *host,
                            const struct rollout_facts *facts) {
    const struct mirror_report *report = &host->report;
    const struct rollout_question question = rollout_question(change, host);
    if (question.later_revision != 0)
        return facts->is_still_in_place;
    if (question.prefix.len == 0)
        return is_comparable(change, host) && report->target_revision == change->revision;
    int64_t neighbor_count = gets_neighbors(&change->place, host) ? report->neighbor_count : 0;
    if (!mirror_content_is_as_of(&facts->prefix, report->target_revision,
                                 report->key_count + neighbor_count))
        return false;
    if (question.key.len == 0)
        return true;
    return facts->key.key_count > 0 ? facts->key.mod_revision <= report->target_revision
                                    : report->state != MIRROR_LOADED;
}

/* A host may shut down while others are still loading. The service of a mirror then keeps its
 * files, but a program has ended with `run`, perhaps because of the change. */
static bool outlasts_report(const struct mirror_host *host) {
    return mirror_state_is_result(host->verdict) &&
           (host->verdict != MIRROR_LOADED || !mirror_host_has_program(host));
}

enum mirror_state rollout_verdict(const struct rollout_change *change,
                                  const struct mirror_host *host,
                                  const struct rollout_facts *facts) {
    const struct mirror_report *report = &host->report;
    if (report->state == MIRROR_VANISHED && outlasts_report(host))
        return host->verdict;
    return !has_position(report) || is_about_change(change, host, facts) ? report->state
                                                                         : MIRROR_PENDING;
}

/* ---- All hosts ------------------------------------------------------------------------------- */

enum rollout_outcome rollout_outcome(const struct mirror_tally *tally) {
    if (tally->failed > 0)
        return tally->has_final_failure && !tally->has_undecided_mirror ? ROLLOUT_FAILED
                                                                        : ROLLOUT_FAILING;
    return tally->has_undecided_mirror || tally->missing > 0 ? ROLLOUT_OPEN : ROLLOUT_LOADED;
}

static bool is_old(const struct mirror_report *report, uint64_t now_ms) {
    return report->verdict_at_ms != 0 && report->verdict_at_ms < now_ms - ROLLOUT_STUCK_MS;
}

/* A host that begins to wait, as after its restart, brings the rollout no further. */
static bool shows_progress(const struct mirror_report *report, uint64_t now_ms) {
    return (mirror_report_is_loading(report) || mirror_state_is_result(report->state)) &&
           !is_old(report, now_ms);
}

/* The reports of a subfolder may lie between those of its parent. */
static bool has_progress(const struct mirror_hosts *all, struct bytes folder, uint64_t now_ms) {
    for (size_t i = 0; i < all->count; i++)
        if (bytes_equal(all->hosts[i]->prefix, folder) &&
            shows_progress(&all->hosts[i]->report, now_ms))
            return true;
    return false;
}

void rollout_find_stuck(struct mirror_hosts *all, uint64_t now_ms) {
    const struct mirror_host *searched = nullptr; /* the last one whose folder was */
    bool is_moving = false;
    CHECK(now_ms >= ROLLOUT_STUCK_MS);
    for (size_t i = 0; i < all->count; i++) {
        struct mirror_host *host = all->hosts[i];
        if (host->report.state != MIRROR_PENDING || !is_old(&host->report, now_ms))
            continue;
        if (searched == nullptr || !bytes_equal(searched->prefix, host->prefix))
            is_moving = has_progress(all, host->prefix, now_ms);
        searched = host;
        host->is_stuck = mirror_report_is_loading(&host->report) || !is_moving;
    }
}
