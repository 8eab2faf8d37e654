#include "phalanx/shared/rollout/rejection.h"

#include "phalanx/client/messages.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/inspect.h"
#include "phalanx/shared/mirrors/content.h"
#include "phalanx/shared/rollout/verdicts.h"

#include <inttypes.h>

constexpr size_t CHANGES_SHOWN_MAX = 10;

/* ---- The hosts ------------------------------------------------------------------------------- */

static bool is_stopped(const struct mirror_host *host) {
    return host->report.state == MIRROR_REJECTED && host->report.group != 0;
}

/* As opposed to a host that has not tried the change. */
static bool has_rejected(const struct mirror_host *host) {
    return is_stopped(host) && host->report.rejected_by[0] == '\0';
}

int64_t rollout_good_revision(const struct rollout *r) {
    int64_t revision = INT64_MAX;
    for (size_t i = 0; i < r->all->count; i++) {
        const struct mirror_host *host = r->all->hosts[i];
        bool has_ended = host->verdict == MIRROR_REJECTED && host->report.state == MIRROR_VANISHED;
        if ((has_rejected(host) || has_ended) &&
            rollout_reach(&r->change.place, host) == ROLLOUT_REACHED &&
            host->report.good_revision < revision)
            revision = host->report.good_revision;
    }
    return revision != INT64_MAX ? revision : 0;
}

/* One host speaks for its folder: the one with the oldest keys, among those that have rejected the
 * change if there are any. A host that has died has no report. */
static bool speaks_before(const struct mirror_host *host, const struct mirror_host *other) {
    if (has_rejected(host) != has_rejected(other))
        return has_rejected(host);
    return host->report.revision < other->report.revision;
}

static bool may_speak(const struct mirror_host *host) {
    return host->verdict == MIRROR_REJECTED && is_stopped(host) && host->report.revision != 0;
}

/* Finds the speaker among the reports from `*at` on that have the same folder, and skips them. */
static const struct mirror_host *next_speaker(const struct mirror_hosts *all, size_t *at) {
    const struct mirror_host *speaker = nullptr;
    for (; *at < all->count; ++*at) {
        const struct mirror_host *host = all->hosts[*at];
        if (speaker != nullptr && !bytes_equal(host->prefix, speaker->prefix))
            break;
        if (may_speak(host) && (speaker == nullptr || speaks_before(host, speaker)))
            speaker = host;
    }
    return speaker;
}

/* ---- What else they lack --------------------------------------------------------------------- */

struct search {
    const struct rollout *rollout;
    size_t count;    /* of the other changes */
    bool has_failed; /* to read some of the history */
};

/* A command that takes several revisions does not know which they are. One that repeats a write
 * stands for the earlier changes of its keys. */
static bool is_own(const struct rollout *r, const struct kv_listed_change *change) {
    const struct cli_place *place = &r->change.place;
    if (r->is_repeat && cli_place_has(place, change->key) &&
        cli_folder_item_named(r->source, cli_place_name(place, change->key)) != nullptr)
        return true;
    return r->is_one_write
               ? change->revision == r->change.revision
               : change->revision > r->start_revision && change->revision <= r->change.revision;
}

static bool is_other_change(const struct rollout *r, const struct mirror_host *host,
                            const struct kv_listed_change *change) {
    struct cli_place key;
    return !is_own(r, change) && cli_place_init(&key, change->key, true) &&
           rollout_reach(&key, host) == ROLLOUT_REACHED;
}

static void note_change(struct search *s, const struct kv_listed_change *change) {
    const struct bytes user = change->origin.user;
    if (s->count++ < CHANGES_SHOWN_MAX)
        cli_error("%s: the hosts also lack revision %" PRId64 ", in which %s%s has changed %s",
                  s->rollout->command, change->revision, user.len > 0 ? "the user " : "a client",
                  user.len > 0 ? cli_quote_key(user).text : "", cli_quote_key(change->key).text);
}

/* Where the history is gone, a key still has the revision of its last put. */
static void note_compacted(struct search *s, const struct mirror_host *host, int64_t after,
                           int64_t compacted) {
    const struct rollout *r = s->rollout;
    struct mirror_content content = {};
    s->has_failed |= mirror_content_read(&content, r->caller, r->command, host->prefix,
                                         compacted) != CLI_EXIT_OK;
    if (content.mod_revision > after && s->count++ < CHANGES_SHOWN_MAX)
        cli_error("%s: the hosts also lack revision %" PRId64 " of %s; `phalanx ls -l` shows who "
                  "has written each key",
                  r->command, content.mod_revision, cli_quote_key(host->prefix).text);
}

/* It reads with the user's own permissions, so no report needs the names of keys. */
static void search_folder(struct search *s, const struct mirror_host *host) {
    const struct rollout *r = s->rollout;
    const struct mirror_report *report = &host->report;
    bool may_be_key = report->key_count == 0 && host->prefix.len > 0;
    struct kv_inspection inspection = {
        .kind = KV_INSPECT_CHANGES,
        .prefix = bytes_of(host->prefix.data, host->prefix.len - may_be_key),
        .limit = KV_INSPECTION_LIMIT_MAX,
        .after_revision = report->good_revision != 0 ? report->good_revision : report->revision};
    struct kv_inspected page;
    do {
        cli_caller_expect(r->caller, RPC_UNIMPLEMENTED);
        cli_caller_expect(r->caller, RPC_PERMISSION_DENIED);
        if (cli_inspect_page(r->caller, r->command, r->flags, &inspection, &page) != CLI_EXIT_OK) {
            s->has_failed = true;
            return;
        }
        for (size_t i = 0; i < page.change_count; i++)
            if (is_other_change(r, host, &page.changes[i]))
                note_change(s, &page.changes[i]);
        inspection.start = page.next;
    } while (page.has_more && s->count <= CHANGES_SHOWN_MAX);
    if (!page.has_more && page.compacted_revision > inspection.after_revision)
        note_compacted(s, host, inspection.after_revision, page.compacted_revision);
}

/* The user may not be allowed to read the reports of those folders. */
static void search_other_folders(struct search *s, const struct mirror_host *speaker) {
    const struct mirror_hosts *all = s->rollout->all;
    const size_t count = s->count;
    for (size_t i = 0; i < all->count; i++) {
        const struct mirror_host *host = all->hosts[i];
        if (host->is_ignored && is_stopped(host) && host->report.group == speaker->report.group &&
            bytes_equal(host->name, speaker->name))
            search_folder(s, host);
    }
    if (s->count == count && s->count++ < CHANGES_SHOWN_MAX)
        cli_error("%s: the hosts also lack a change of another folder of their program",
                  s->rollout->command);
}

/* ---- The decision ---------------------------------------------------------------------------- */

/* Returns why the write must stay, or nullptr. */
static const char *find_objection(const struct search *s) {
    const struct rollout *r = s->rollout;
    if (s->count > 0)
        return "it is not all that the hosts lack; `phalanx log` lists the changes";
    if (rollout_good_revision(r) == 0)
        return "the host that has tried it does not report that its previous values still work";
    return s->has_failed ? "the history cannot be read" : nullptr;
}

bool rollout_may_take_back(const struct rollout *r) {
    struct search s = {.rollout = r};
    bool is_rejected = false;
    size_t at = 0;
    for (const struct mirror_host *speaker; (speaker = next_speaker(r->all, &at)) != nullptr;) {
        is_rejected = true;
        search_folder(&s, speaker);
        if (speaker->report.has_other_changes)
            search_other_folders(&s, speaker);
    }
    if (!is_rejected || !r->is_one_write)
        return false;
    const char *objection = find_objection(&s);
    if (objection != nullptr)
        rollout_explain_stay(r, objection);
    return objection == nullptr;
}
