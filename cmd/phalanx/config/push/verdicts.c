#include "phalanx/config/push/verdicts.h"

#include "phalanx/output/output.h"
#include "phalanx/shared/mirrors/tally.h"

#define STORED_BUT "push: the keys are stored, but"

/* Whether the host reached its verdict before this push. Revisions decide, as clocks may differ. */
static bool is_stored(const struct push_rollout *r, const struct mirror_host *host) {
    return mirror_state_is_result(host->verdict) &&
           (host->mod_revision <= r->start_revision || host->report.is_stored);
}

/* ---- One host -------------------------------------------------------------------------------- */

/* Advice goes to stderr, because scripts read the verdicts from stdout. */
static void explain_stored_failure(const struct mirror_host *host) {
    const struct mirror_report *report = &host->report;
    char age[TEXT_DURATION_BYTES];
    bool is_rejection = report->state == MIRROR_REJECTED;
    (void)cli_output_flush(); /* cli_run() reports a failure */
    (void)fputs("phalanx: push: ", stderr);
    cli_print_escaped(stderr, host->name);
    (void)fprintf(stderr, " reports a stored %s", is_rejection ? "rejection" : "failure");
    (void)fprintf(stderr, " from %s ago", mirror_report_age(report, age));
    (void)fputs(": the files have not changed, so this push caused no new check\n", stderr);
    if (report->rejection_file[0] != '\0') {
        (void)fputs("phalanx: push: for a new check, change a file, or run on that host: rm",
                    stderr);
        cli_print_shell_word(stderr, bytes_of_text(report->rejection_file));
        (void)fputc('\n', stderr);
    } else {
        cli_error("push: the mirror retries by itself; to retry now, change a file, or restart "
                  "the mirror");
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

void push_print_verdict(const struct push_rollout *r, const struct mirror_host *host) {
    char phrase[MIRROR_PHRASE_BYTES];
    if (r->pushed->flags->is_json) {
        print_json(r, host);
        return;
    }
    cli_print_escaped(stdout, host->name);
    if (!bytes_equal(host->prefix, bytes_of_text(r->pushed->folder->prefix))) {
        printf(" (");
        cli_print_escaped(stdout, host->prefix);
        putchar(')');
    }
    printf(": %s", host->verdict == MIRROR_PENDING ? "no verdict in time; its last report: " : "");
    puts(mirror_report_phrase(&host->report, phrase));
    mirror_report_print_output(&host->report);
    if (host->verdict != MIRROR_LOADED && is_stored(r, host))
        explain_stored_failure(host);
}

/* ---- The summary ----------------------------------------------------------------------------- */

/* A stopped mirror leaves no report, so nothing shows which subfolders a host should mirror. */
static void warn_of_subfolders(const struct push_rollout *r) {
    const char *prefix = r->pushed->folder->prefix;
    for (size_t i = 0; i < r->all.count; i++) {
        if (r->all.hosts[i]->is_ignored || r->all.hosts[i]->prefix.len <= strlen(prefix))
            continue;
        cli_error("push: warning: hosts mirror subfolders of %s, and -hosts misses a stopped "
                  "mirror if its host runs another one; push each mirrored folder by itself",
                  prefix);
        return;
    }
}

static void print_success(const struct push_rollout *r, size_t host_count) {
    bool has_stored = false;
    for (size_t i = 0; i < r->all.count; i++)
        has_stored |= is_stored(r, r->all.hosts[i]);
    if (has_stored)
        cli_error("push: hosts that already had these files ran no new check; `phalanx mirrors` "
                  "shows the age of their verdicts");
    printf("%zu of %zu hosts loaded the files\n", host_count, host_count);
}

static void print_hosts_without_verdict(const struct push_rollout *r) {
    const char *names = r->pushed->flags->host_names;
    for (size_t i = 0; i < r->all.count; i++)
        if (r->all.hosts[i]->verdict == MIRROR_PENDING && !r->all.hosts[i]->is_ignored)
            push_print_verdict(r, r->all.hosts[i]);
    for (struct mirror_host host; mirror_next_missing(&r->all, &names, &host);) {
        host.prefix = bytes_of_text(r->pushed->folder->prefix);
        push_print_verdict(r, &host);
    }
    (void)cli_output_flush(); /* cli_run() reports a failure */
}

enum cli_exit push_conclude(const struct push_rollout *r) {
    const struct cli_flags *flags = r->pushed->flags;
    const struct mirror_tally tally = mirror_tally(&r->all, flags);
    size_t expected = tally.total + tally.missing;
    if (flags->given & CLI_FLAG_BIT(CLI_FLAG_HOSTS))
        warn_of_subfolders(r);
    if (tally.loaded == expected) {
        if (!flags->is_json)
            print_success(r, expected);
        return CLI_EXIT_OK;
    }
    print_hosts_without_verdict(r);
    if (tally.loaded < tally.total)
        cli_error(STORED_BUT " %zu of %zu hosts have not loaded the files", expected - tally.loaded,
                  expected);
    if (tally.total == 0 && flags->host_names == NULL)
        cli_error(STORED_BUT " no host reports for %s; run the mirrors with -report, and check "
                             "their logs",
                  r->pushed->folder->prefix);
    else if (tally.missing > 0)
        mirror_explain_missing(&r->all, flags, STORED_BUT, r->pushed->folder->prefix);
    return tally.failed > 0 ? CLI_EXIT_ERROR : CLI_EXIT_GAVE_UP;
}
