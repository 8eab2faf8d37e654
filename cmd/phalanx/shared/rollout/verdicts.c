#include "phalanx/shared/rollout/verdicts.h"

#include "base/failure.h"
#include "base/prefix.h"
#include "phalanx/client/messages.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

/* Of a host's name in the progress, which must fit one line of a terminal. */
#define SHOWN_NAME_BYTES 24

/* Whether the host reached its verdict before the write. Revisions decide, as clocks may differ. */
static bool is_stored(const struct rollout *r, const struct mirror_host *host) {
    return mirror_state_is_result(host->verdict) &&
           (host->mod_revision <= r->start_revision || host->report.is_stored);
}

/* ---- One host -------------------------------------------------------------------------------- */

/* Advice goes to stderr, because scripts read the verdicts from stdout. */
static void explain_stored_failure(const struct rollout *r, const struct mirror_host *host) {
    const struct mirror_report *report = &host->report;
    char age[TEXT_DURATION_BYTES];
    bool is_rejection = report->state == MIRROR_REJECTED,
         has_program = mirror_host_has_program(host);
    (void)cli_output_flush(); /* cli_run() reports a failure */
    (void)fprintf(stderr, "phalanx: %s: ", r->command);
    cli_print_escaped(stderr, host->name);
    (void)fprintf(stderr, " reports a stored %s",
                  is_rejection && report->cause == TURN_CAUSE_FAILED ? "rejection" : "failure");
    (void)fprintf(stderr, " from %s ago", mirror_report_age(report, age));
    (void)fprintf(stderr, ": the %s have not changed, so this %s caused no new check\n",
                  has_program ? "values" : "files", r->command);
    if (report->rejection_file[0] != '\0') {
        (void)fprintf(stderr,
                      "phalanx: %s: for a new check, change a file, or run on that host: rm",
                      r->command);
        cli_print_shell_word(stderr, bytes_of_text(report->rejection_file));
        (void)fputc('\n', stderr);
    } else if (is_rejection && report->group != 0) {
        cli_error("%s: for a new attempt, change a key, or put one again with `phalanx put`",
                  r->command);
    } else if (has_program) {
        cli_error(
            "%s: the host repeats its check by itself; to restart the program, change a value",
            r->command);
    } else {
        cli_error("%s: the mirror retries by itself; to retry now, change a file, or restart "
                  "the mirror",
                  r->command);
    }
}

static void print_json(const struct rollout *r, const struct mirror_host *host) {
    struct mirror_host shown = *host;
    struct json json = cli_json_begin();
    shown.report.state = host->verdict;
    shown.report.is_stored = is_stored(r, host);
    mirror_host_put_fields(&shown, &json);
    cli_json_end(&json);
}

/* The reason of a host that takes turns is usually one short line. */
static void print_report(const struct mirror_report *report) {
    char phrase[MIRROR_PHRASE_BYTES];
    const char *output = report->output.text;
    bool is_one_line = report->group != 0 && output[0] != '\0' && strchr(output, '\n') == NULL;
    printf("%s%s", mirror_report_phrase(report, phrase), is_one_line ? " | " : "");
    if (is_one_line)
        cli_print_escaped(stdout, bytes_of_text(output));
    putchar('\n');
    if (!is_one_line)
        mirror_report_print_output(report);
}

/* Whether the host follows the written place itself, or the folder of the written key. */
static bool is_obvious(const struct cli_place *place, struct bytes prefix) {
    struct bytes path = cli_place_path(place);
    if (prefix.len == path.len + 1)
        return has_prefix(prefix, path);
    while (!key_name_is_folder(path))
        path.len--;
    return bytes_equal(prefix, path);
}

void rollout_print_verdict(const struct rollout *r, const struct mirror_host *host) {
    if (r->flags->is_json) {
        print_json(r, host);
        return;
    }
    cli_print_escaped(stdout, host->name);
    if (host->verdict != MIRROR_MISSING && !is_obvious(&r->change.place, host->prefix)) {
        printf(" (");
        cli_print_escaped(stdout, host->prefix);
        putchar(')');
    }
    printf(": %s", host->verdict == MIRROR_PENDING ? "no verdict in time; its last report: " : "");
    print_report(&host->report);
    if (host->verdict != MIRROR_LOADED && is_stored(r, host) && !host->report.rejected_by[0])
        explain_stored_failure(r, host);
}

/* ---- Meanwhile ------------------------------------------------------------------------------- */

void rollout_announce(const struct rollout *r) {
    const struct mirror_tally tally = mirror_tally(r->all, r->flags);
    const struct mirror_host *left_out = rollout_find_left_out(&r->change.place, r->all);
    (void)cli_output_flush(); /* cli_run() reports a failure */
    if (tally.missing == 0)
        return;
    if (left_out != nullptr)
        cli_error(
            "%s: the programs of %.*s do not get %s: `phalanx run` leaves out subfolders, and "
            "keys that are not named like variables",
            r->command, (int)left_out->prefix.len, (const char *)left_out->prefix.data,
            r->change.place.path);
    if (tally.total == 0 && r->denied[0] != '\0')
        cli_error("%s: to see the hosts of a parent folder, this user needs permission to read %s",
                  r->command, r->denied);
    cli_error(
        "%s: waiting for hosts that run `phalanx mirror -report` or `phalanx run`: %zu of %zu "
        "so far",
        r->command, tally.total, tally.total + tally.missing);
}

static int shown_length(struct bytes name) {
    size_t len = 0;
    while (len < name.len && len < SHOWN_NAME_BYTES) {
        size_t character_len = cli_printable_length(bytes_of(name.data + len, name.len - len));
        if (character_len == 0)
            break;
        len += character_len;
    }
    return (int)len;
}

void rollout_show_progress(const struct rollout *r, const struct mirror_tally *tally,
                           const struct cli_progress *progress) {
    struct failure line;
    size_t loading_count = 0;
    failure_print(&line, "%zu of %zu hosts done", tally->loaded, tally->total + tally->missing);
    if (tally->failed > 0)
        failure_print(&line, "%s, %zu failed", line.text, tally->failed);
    for (size_t i = 0; i < r->all->count; i++) {
        const struct mirror_host *host = r->all->hosts[i];
        if (!host->is_ignored && mirror_report_is_loading(&host->report) && loading_count++ == 0)
            failure_print(&line, "%s; loading: %.*s", line.text, shown_length(host->name),
                          (const char *)host->name.data);
    }
    if (loading_count > 1)
        failure_print(&line, "%s +%zu", line.text, loading_count - 1);
    cli_progress_say(progress, line.text);
}

/* ---- The summary ----------------------------------------------------------------------------- */

static bool has_mirror_of_subfolder(const struct rollout *r) {
    const size_t folder_len =
        r->change.place.len + strlen(mirror_missing_slash(r->change.place.path));
    for (size_t i = 0; i < r->all->count; i++)
        if (!r->all->hosts[i]->is_ignored && r->all->hosts[i]->prefix.len > folder_len)
            return true;
    return false;
}

/* `name` is relative to the target. */
static bool is_mirrored(const struct rollout *r, struct bytes name) {
    const size_t len = r->change.place.len;
    for (size_t i = 0; i < r->all->count; i++) {
        const struct mirror_host *host = r->all->hosts[i];
        const struct bytes prefix = host->prefix;
        if (!host->is_ignored &&
            (prefix.len <= len || has_prefix(name, bytes_of(prefix.data + len, prefix.len - len))))
            return true;
    }
    return false;
}

/* A stopped mirror leaves no report, so -hosts alone does not miss it while its host mirrors
 * another subfolder. Says so on stderr if the reports suggest such a mirror. */
static bool may_lack_a_mirror(const struct rollout *r, const struct mirror_tally *tally,
                              const char *preface) {
    const struct cli_folder *source = r->source;
    if (!(r->flags->given & CLI_FLAG_BIT(CLI_FLAG_HOSTS)) || !has_mirror_of_subfolder(r))
        return false;
    if (tally->lesser_host != NULL) {
        mirror_explain_lesser_host(tally, preface, r->command);
        return true;
    }
    for (size_t i = 0; i < source->count; i++) {
        const struct cli_folder_item *item = &source->items[i];
        if (item->omission || !memchr(item->name.data, '/', item->name.len) ||
            is_mirrored(r, item->name))
            continue;
        (void)fprintf(stderr, "phalanx: %s no host reports a mirror of ", preface);
        cli_print_escaped(stderr, item->name);
        (void)fprintf(stderr, ", so one may have stopped; %s each mirrored folder by itself\n",
                      r->command);
        return true;
    }
    return false;
}

/* A mirror loads files, and a program does not. */
static const char *name_of_change(const struct rollout *r) {
    for (size_t i = 0; i < r->all->count; i++)
        if (!r->all->hosts[i]->is_ignored && mirror_host_has_program(r->all->hosts[i]))
            return "the change";
    return "the files";
}

static void print_success(const struct rollout *r, size_t host_count) {
    bool has_stored = false;
    for (size_t i = 0; i < r->all->count; i++)
        has_stored |= is_stored(r, r->all->hosts[i]);
    if (has_stored)
        cli_error("%s: hosts that already had %s ran no new check; `phalanx mirrors` "
                  "shows the age of their verdicts",
                  r->command, name_of_change(r));
    printf("%zu of %zu hosts loaded %s\n", host_count, host_count, name_of_change(r));
}

static void print_hosts_without_verdict(const struct rollout *r) {
    const char *names = r->flags->host_names;
    for (size_t i = 0; i < r->all->count; i++)
        if (r->all->hosts[i]->verdict == MIRROR_PENDING && !r->all->hosts[i]->is_ignored)
            rollout_print_verdict(r, r->all->hosts[i]);
    for (struct mirror_host host; mirror_next_missing(r->all, &names, &host);) {
        host.prefix = bytes_of_text(r->change.place.path);
        rollout_print_verdict(r, &host);
    }
    (void)cli_output_flush(); /* cli_run() reports a failure */
}

void rollout_explain_obstacle(const struct rollout *r) {
    if (r->obstacle == ROLLOUT_OVERWRITTEN)
        cli_error("%s: another client has changed %s since this %s, so the hosts get that change "
                  "instead; `phalanx log` shows it",
                  r->command, r->change.place.path, r->command);
    if (r->obstacle == ROLLOUT_OTHER_CLUSTER)
        cli_error("%s: the cluster was restored or replaced after this %s; %s again", r->command,
                  r->command, r->command);
}

void rollout_explain_stay(const struct rollout *r, const char *reason) {
    cli_error("%s: revision %" PRId64 " is not taken back, because %s", r->command,
              r->change.revision, reason);
}

static void name_hosts_that_have_left(const struct rollout *r) {
    for (size_t i = 0; i < r->all->count; i++) {
        const struct mirror_host *host = r->all->hosts[i];
        if (rollout_reach(&r->change.place, host) == ROLLOUT_REACHED &&
            rollout_has_left_early(&r->change, host))
            cli_error("%s: the host %s has left before its turn, and has not tried the change",
                      r->command, cli_quote_key(host->name).text);
    }
}

enum cli_exit rollout_conclude(const struct rollout *r, const struct mirror_tally *tally) {
    const struct cli_flags *flags = r->flags;
    const char *path = r->change.place.path;
    const enum rollout_outcome outcome = rollout_outcome(tally);
    size_t expected = tally->total + tally->missing;
    char stored_but[64];
    (void)snprintf(stored_but, sizeof stored_but, "%s: the keys are %s, but", r->command,
                   r->is_delete ? "deleted" : "stored");
    name_hosts_that_have_left(r);
    if (outcome == ROLLOUT_LOADED) {
        if (may_lack_a_mirror(r, tally, stored_but))
            return CLI_EXIT_ERROR;
        if (!flags->is_json)
            print_success(r, expected);
        return CLI_EXIT_OK;
    }
    print_hosts_without_verdict(r);
    if (tally->loaded == expected)
        cli_error("%s the hosts' latest reports could not be read", stored_but);
    if (tally->loaded < tally->total)
        cli_error("%s %zu of %zu hosts have not loaded %s", stored_but, expected - tally->loaded,
                  expected, name_of_change(r));
    if (tally->total == 0 && flags->host_names == nullptr)
        cli_error("%s no host reports for %s; check that the hosts run `phalanx mirror -report` or "
                  "`phalanx run`, and read their logs",
                  stored_but, path);
    else if (tally->missing > 0)
        mirror_explain_missing(r->all, flags, stored_but, path);
    return outcome == ROLLOUT_OPEN ? CLI_EXIT_GAVE_UP : CLI_EXIT_ERROR;
}
