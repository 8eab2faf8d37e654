#include "phalanx/shared/rollout/verdicts.h"

#include "base/prefix.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/mirrors/tally.h"

/* Whether the host reached its verdict before this push. Revisions decide, as clocks may differ. */
static bool is_stored(const struct push_rollout *r, const struct mirror_host *host) {
    return mirror_state_is_result(host->verdict) &&
           (host->mod_revision <= r->start_revision || host->report.is_stored);
}

/* ---- One host -------------------------------------------------------------------------------- */

/* Advice goes to stderr, because scripts read the verdicts from stdout. */
static void explain_stored_failure(const struct push_rollout *r, const struct mirror_host *host) {
    const struct mirror_report *report = &host->report;
    char age[TEXT_DURATION_BYTES];
    bool is_rejection = report->state == MIRROR_REJECTED;
    (void)cli_output_flush(); /* cli_run() reports a failure */
    (void)fprintf(stderr, "phalanx: %s: ", r->command);
    cli_print_escaped(stderr, host->name);
    (void)fprintf(stderr, " reports a stored %s", is_rejection ? "rejection" : "failure");
    (void)fprintf(stderr, " from %s ago", mirror_report_age(report, age));
    (void)fprintf(stderr, ": the files have not changed, so this %s caused no new check\n",
                  r->command);
    if (report->rejection_file[0] != '\0') {
        (void)fprintf(stderr,
                      "phalanx: %s: for a new check, change a file, or run on that host: rm",
                      r->command);
        cli_print_shell_word(stderr, bytes_of_text(report->rejection_file));
        (void)fputc('\n', stderr);
    } else if (is_rejection && report->group != 0) {
        cli_error("%s: for a new attempt, change a key, or put one again with `phalanx put`",
                  r->command);
    } else {
        cli_error("%s: the mirror retries by itself; to retry now, change a file, or restart "
                  "the mirror",
                  r->command);
    }
}

static void print_json(const struct push_rollout *r, const struct mirror_host *host) {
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

void push_print_verdict(const struct push_rollout *r, const struct mirror_host *host) {
    if (r->flags->is_json) {
        print_json(r, host);
        return;
    }
    cli_print_escaped(stdout, host->name);
    if (!bytes_equal(host->prefix, cli_place_path(&r->pushed->target))) {
        printf(" (");
        cli_print_escaped(stdout, host->prefix);
        putchar(')');
    }
    printf(": %s", host->verdict == MIRROR_PENDING ? "no verdict in time; its last report: " : "");
    print_report(&host->report);
    if (host->verdict != MIRROR_LOADED && is_stored(r, host) && !host->report.rejected_by[0])
        explain_stored_failure(r, host);
}

/* ---- The summary ----------------------------------------------------------------------------- */

static bool has_mirror_of_subfolder(const struct push_rollout *r) {
    for (size_t i = 0; i < r->all.count; i++)
        if (!r->all.hosts[i]->is_ignored && r->all.hosts[i]->prefix.len > r->pushed->target.len)
            return true;
    return false;
}

/* `name` is relative to the target. */
static bool is_mirrored(const struct push_rollout *r, struct bytes name) {
    const size_t len = r->pushed->target.len;
    for (size_t i = 0; i < r->all.count; i++) {
        const struct mirror_host *host = r->all.hosts[i];
        const struct bytes prefix = host->prefix;
        if (!host->is_ignored &&
            (prefix.len <= len || has_prefix(name, bytes_of(prefix.data + len, prefix.len - len))))
            return true;
    }
    return false;
}

/* A stopped mirror leaves no report, so -hosts alone does not miss it while its host mirrors
 * another subfolder. Says so on stderr if the reports suggest such a mirror. */
static bool may_lack_a_mirror(const struct push_rollout *r, const struct mirror_tally *tally,
                              const char *preface) {
    const struct cli_folder *source = r->pushed->source;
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

static void print_success(const struct push_rollout *r, size_t host_count) {
    bool has_stored = false;
    for (size_t i = 0; i < r->all.count; i++)
        has_stored |= is_stored(r, r->all.hosts[i]);
    if (has_stored)
        cli_error("%s: hosts that already had these files ran no new check; `phalanx mirrors` "
                  "shows the age of their verdicts",
                  r->command);
    printf("%zu of %zu hosts loaded the files\n", host_count, host_count);
}

static void print_hosts_without_verdict(const struct push_rollout *r) {
    const char *names = r->flags->host_names;
    for (size_t i = 0; i < r->all.count; i++)
        if (r->all.hosts[i]->verdict == MIRROR_PENDING && !r->all.hosts[i]->is_ignored)
            push_print_verdict(r, r->all.hosts[i]);
    for (struct mirror_host host; mirror_next_missing(&r->all, &names, &host);) {
        host.prefix = bytes_of_text(r->pushed->target.path);
        push_print_verdict(r, &host);
    }
    (void)cli_output_flush(); /* cli_run() reports a failure */
}

enum cli_exit push_conclude(const struct push_rollout *r) {
    const struct cli_flags *flags = r->flags;
    const struct mirror_tally tally = mirror_tally(&r->all, flags);
    size_t expected = tally.total + tally.missing;
    char stored_but[64];
    (void)snprintf(stored_but, sizeof stored_but, "%s: the keys are stored, but", r->command);
    if (tally.loaded == expected) {
        if (may_lack_a_mirror(r, &tally, stored_but))
            return CLI_EXIT_ERROR;
        if (!flags->is_json)
            print_success(r, expected);
        return CLI_EXIT_OK;
    }
    print_hosts_without_verdict(r);
    if (tally.loaded < tally.total)
        cli_error("%s %zu of %zu hosts have not loaded the files", stored_but,
                  expected - tally.loaded, expected);
    if (tally.total == 0 && flags->host_names == NULL)
        cli_error("%s no host reports for %s; run the mirrors with -report, and check "
                  "their logs",
                  stored_but, r->pushed->target.path);
    else if (tally.missing > 0)
        mirror_explain_missing(&r->all, flags, stored_but, r->pushed->target.path);
    return tally.failed > 0 ? CLI_EXIT_ERROR : CLI_EXIT_GAVE_UP;
}
