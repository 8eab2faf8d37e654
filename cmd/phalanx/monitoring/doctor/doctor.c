/* The command, and its output. */
#include "phalanx/monitoring/doctor/doctor.h"

#include "os/clock.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "pki/pki.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static const char *const severities[] = {"critical", "warning", "note"};

static size_t count_faults(const struct doctor *d) {
    size_t count = 0;
    while (count < d->problem_count && d->problems[count].severity != DOCTOR_NOTE)
        count++;
    return count;
}

/* ---- JSON ---------------------------------------------------------------------------------- */

static void put_member(struct json *json, const struct doctor_member *m) {
    json_open(json, NULL, '{');
    json_text(json, "name", m->name);
    json_text(json, "address", m->address);
    json_bool(json, "reachable", m->report != NULL);
    if (m->report) {
        const struct node_digest *self = &m->report->members[0].digest;
        json_text(json, "version", m->version);
        json_text(json, "cluster_keys", m->report->keys.fingerprints);
        json_text(json, "role", node_role_name(m->status.role));
        json_u64(json, "history_ms", m->status.history_ms);
        if (m->has_clock)
            json_i64(json, "clock_ahead_ms", m->clock_ahead_ms);
        json_known(json, "certificates_end_s", self->resources.certificates_end_s);
        if (self->archive.is_enabled)
            json_u64(json, "backup_verified_at_ms", self->archive.verified_at_ms);
        if (*m->monitor.fingerprint)
            json_u64(json, "monitor_accepted_at_ms", m->monitor.accepted_at_ms);
    }
    json_close(json, '}');
}

static void print_json(const struct doctor *d, bool shows_keys, FILE *out) {
    struct text_writer w = text_writer_to(out);
    struct json json = {.w = &w};
    json_open(&json, NULL, '{');
    json_bool(&json, "healthy", count_faults(d) == 0);
    json_open(&json, "members", '[');
    for (size_t i = 0; i < d->member_count; i++)
        put_member(&json, &d->members[i]);
    json_close(&json, ']');
    json_open(&json, "problems", '[');
    for (const struct doctor_problem *p = d->problems; p < d->problems + d->problem_count; p++) {
        json_open(&json, NULL, '{');
        json_text(&json, "severity", severities[p->severity]);
        json_text(&json, "check", p->check);
        if (p->alert)
            json_text(&json, "alert", p->alert);
        json_text(&json, "member", p->member);
        if (*p->setting)
            json_text(&json, "setting", p->setting);
        json_text(&json, "text", shows_keys || !p->names_keys ? p->text.text : "");
        json_text(&json, "action", p->action.text);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_close(&json, '}');
    text_put(&w, "\n");
}

/* ---- Text ---------------------------------------------------------------------------------- */

static void print_member(const struct doctor_member *m, int width) {
    char span[TEXT_DURATION_BYTES];
    printf("%-*s  ", width, doctor_name_of(m));
    if (!m->report) {
        puts(doctor_is_silent(m) ? "unreachable" : "refuses the request");
        return;
    }
    const struct node_digest *self = &m->report->members[0].digest;
    uint64_t end_s = self->resources.certificates_end_s;
    uint64_t verified_at_ms = self->archive.verified_at_ms;
    uint64_t now_ms = clock_unix_ms();
    printf("%-9s  version %s", node_role_name(m->status.role), m->version);
    if (m->report->keys.fingerprints[0] != '\0')
        printf(", cluster key %s", m->report->keys.fingerprints);
    if (end_s == PKI_NEVER)
        printf(", certificate never expires");
    else if (end_s != NODE_UNKNOWN && end_s * 1000 > now_ms)
        printf(", certificate expires in %s", text_print_duration(span, end_s * 1000 - now_ms));
    else if (end_s != NODE_UNKNOWN)
        printf(", certificate has expired");
    if (m->status.history_ms > 0)
        printf(", history reaches back %s", text_print_duration(span, m->status.history_ms));
    if (verified_at_ms > 0)
        printf(", backup verified %s ago",
               text_print_duration(span, now_ms - least(verified_at_ms, now_ms)));
    else if (m->pages[DOCTOR_STATUS])
        printf(self->archive.is_enabled ? ", backup not verified yet" : ", no backup");
    if (m->status.role == NODE_LEADER && m->monitor.accepted_at_ms > 0)
        printf(", monitor reached %s ago",
               text_print_duration(span, now_ms - least(m->monitor.accepted_at_ms, now_ms)));
    else if (m->status.role == NODE_LEADER && *m->monitor.fingerprint)
        printf(", monitor not reached yet");
    putchar('\n');
}

/* See no-color.org. */
static bool uses_color(void) {
    const char *refusal = getenv("NO_COLOR");
    const char *terminal = getenv("TERM");
    return isatty(STDOUT_FILENO) && !(refusal && *refusal) &&
           !(terminal && strcmp(terminal, "dumb") == 0);
}

static void print_problem(const struct doctor_problem *p) {
    static const char *const colors[] = {
        [DOCTOR_CRITICAL] = "\033[1;31m", /* bold red */
        [DOCTOR_WARNING] = "\033[33m",    /* yellow */
        [DOCTOR_NOTE] = "\033[36m",       /* cyan */
    };
    if (uses_color())
        printf("\n%s%s\033[0m", colors[p->severity], severities[p->severity]);
    else
        printf("\n%s", severities[p->severity]);
    printf(": %s\n  action: %s\n", p->text.text, p->action.text);
    if (p->alert)
        printf("  alert: %s\n", p->alert);
}

static void print_text(const struct doctor *d) {
    size_t width = 0;
    for (size_t i = 0; i < d->member_count; i++)
        if (strlen(doctor_name_of(&d->members[i])) > width)
            width = strlen(doctor_name_of(&d->members[i]));
    for (size_t i = 0; i < d->member_count; i++)
        print_member(&d->members[i], (int)width);
    for (const struct doctor_problem *p = d->problems; p < d->problems + d->problem_count; p++)
        print_problem(p);
    size_t count = count_faults(d);
    if (count == 0)
        puts("\nno problems found");
    else
        printf("\n%zu problem%s found\n", count, count == 1 ? "" : "s");
}

/* ---- The command --------------------------------------------------------------------------- */

static bool write_bundle(const struct doctor *d) {
    char *result = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&result, &len);
    CHECK(out != NULL);
    print_json(d, false, out);
    CHECK(fclose(out) == 0);
    bool is_written = doctor_write_bundle(d, result);
    if (!is_written)
        cli_error("doctor: cannot write %s: %s", d->flags->bundle, strerror(errno));
    else if (!d->flags->is_json)
        printf("wrote the bundle %s\n", d->flags->bundle);
    free(result);
    return is_written;
}

static enum cli_exit exit_of(const struct doctor *d) {
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++)
        if (!doctor_is_silent(m))
            return count_faults(d) == 0 ? CLI_EXIT_OK : CLI_EXIT_ERROR;
    return CLI_EXIT_UNAVAILABLE;
}

static enum cli_exit examine(void *context, struct cli_caller *caller) {
    struct doctor *d = context;
    doctor_survey(d, caller);
    doctor_check(d);
    doctor_check_rejections(d, caller);
    if (d->flags->is_json)
        print_json(d, true, stdout);
    else
        print_text(d);
    return d->flags->bundle && !write_bundle(d) ? CLI_EXIT_ERROR : exit_of(d);
}

enum cli_exit cli_run_doctor(const struct cli_invocation *invocation) {
    struct doctor *d = calloc(1, sizeof *d);
    CHECK(d != NULL);
    d->flags = invocation->flags;
    enum cli_exit end = cli_caller_run(d->flags, examine, d);
    for (struct doctor_member *m = d->members; m < d->members + d->member_count; m++) {
        free(m->report);
        free(m->clients);
        for (enum doctor_page page = 0; page < DOCTOR_PAGE_COUNT; page++)
            free(m->pages[page]);
    }
    free(d->problems);
    free(d);
    return end;
}
