#include "phalanx/shared/mirrors/turn_others.h"

#include "phalanx/output/output.h"
#include "phalanx/shared/mirrors/hosts.h"

#include <stdlib.h>

/* Reads the reports of the hosts that take turns in one folder, and ignores all others. */
static enum cli_exit read_reports(const struct mirror_turns *t, struct cli_caller *caller,
                                  size_t index, struct mirror_hosts *all) {
    char scope[KEY_BYTES_MAX + 1];
    CHECK(mirror_report_key(t->keys[index].folder, "", scope));
    const struct bytes prefix = bytes_of_text(scope + strlen(MIRROR_REPORTS));
    enum cli_exit end = mirror_hosts_read(all, caller, t->command, scope);
    for (size_t i = 0; i < all->count; i++) {
        struct mirror_host *host = all->hosts[i];
        host->is_ignored = host->report.group == 0 || !bytes_equal(host->prefix, prefix);
    }
    return end;
}

/* Unless a host dies, this is the only read of all reports in a rollout. */
enum cli_exit mirror_turns_count_lanes(const struct mirror_turns *t, struct cli_caller *caller,
                                       size_t index, struct turn_record *passed) {
    struct mirror_hosts all = {};
    enum cli_exit end = read_reports(t, caller, index, &all);
    uint64_t *services = calloc(all.count + 1, sizeof *services);
    size_t count = 0;
    CHECK(services != nullptr);
    for (size_t i = 0; i < all.count; i++)
        if (!all.hosts[i]->is_ignored)
            services[count++] = all.hosts[i]->report.group;
    turn_count_lanes(passed, services, count);
    free(services);
    arena_close(&all.arena);
    return end;
}

/* Hosts that have yet to start have no vote, and neither has the one that has died. */
static bool has_vote(const struct mirror_turns *t, const struct mirror_host *host) {
    return !host->is_ignored && host->report.group == t->host.service &&
           host->report.revision != 0 && !bytes_equal(host->name, bytes_of_text(t->host.name)) &&
           !bytes_equal(host->name, bytes_of_text(t->host.obstacle->record.host));
}

static enum cli_exit ask_majority(const struct mirror_turns *t, struct cli_caller *caller,
                                  size_t index, int64_t newest, int64_t last_change,
                                  bool *ret_runs_newest) {
    struct mirror_hosts all = {};
    struct turn_poll poll = {.read_revision = newest, .last_change = last_change};
    enum cli_exit end = read_reports(t, caller, index, &all);
    for (size_t i = 0; i < all.count; i++) {
        const struct mirror_report *report = &all.hosts[i]->report;
        if (has_vote(t, all.hosts[i]))
            turn_poll_add(&poll, report->revision, report->target_revision,
                          report->state == MIRROR_LOADED);
    }
    *ret_runs_newest = end == CLI_EXIT_OK && turn_poll_favors_newest(&poll);
    arena_close(&all.arena);
    return end;
}

/* The history may begin after the recorded revision, and still before the change. So this searches
 * for the oldest revision that can be read. */
static enum cli_exit read_recorded(struct mirror_turns *t, struct cli_caller *caller,
                                   int64_t newest, mirror_turns_reader *read, void *context) {
    const struct turn_record *record = &t->host.obstacle->record;
    int64_t low = record->good_revision, high = newest - 1;
    for (int64_t revision = low; low > 0 && low <= high; revision = low + (high - low) / 2) {
        uint64_t version = 0;
        enum cli_exit end =
            read(context, revision, (size_t)(t->host.obstacle - t->folders), &version);
        if (end != CLI_EXIT_OK && cli_caller_code(caller) == RPC_OUT_OF_RANGE)
            low = revision + 1;
        else if (end != CLI_EXIT_OK || version == record->good_version)
            return end;
        else
            high = revision - 1;
    }
    if (t->folders->running == 0 && !t->lacks_good_values)
        cli_error("%s: " MIRROR_TURNS_NO_GOOD_VALUES, t->command);
    t->lacks_good_values = true;
    return CLI_EXIT_NOT_FOUND;
}

enum cli_exit mirror_turns_read_good(struct mirror_turns *t, struct cli_caller *caller,
                                     int64_t newest, const int64_t *last_changes,
                                     mirror_turns_reader *read, void *context) {
    bool takes_newest = turn_follows_majority(&t->host);
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; takes_newest && i < t->host.folder_count; i++)
        end = ask_majority(t, caller, i, newest, last_changes[i], &takes_newest);
    if (end != CLI_EXIT_OK)
        return end;
    return takes_newest ? read(context, newest, 0, &(uint64_t){0})
                        : read_recorded(t, caller, newest, read, context);
}
