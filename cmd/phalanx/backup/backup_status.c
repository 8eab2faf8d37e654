/* backup status: what a server knows of the cluster's backup. It does not read the backup. */
#include "phalanx/backup/backup_status.h"

#include "base/date.h"
#include "os/clock.h"
#include "phalanx/client/caller.h"
#include "phalanx/client/login.h"
#include "phalanx/commands.h"
#include "phalanx/output/advice.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/context.h"
#include "phalanx/shared/host.h"
#include "phalanx/shared/past/backup_url.h"

#include <poll.h>
#include <stdlib.h>

/* The leader reports each second, and a follower repeats that report within another second. */
#define REPORT_DELAY_MS 4000
#define POLL_MS 200

struct query {
    const struct cli_invocation *invocation;
    struct cli_backup_state state;
    bool has_leader; /* only for the status */
};

/* ---- Asking ---------------------------------------------------------------------------------- */

static void attempt_report(void *report, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    rpc_client_report(client, timeout_ms, report, ret_outcome);
}

/* One server without BACKUP_URL does not mean that the cluster has no backup. */
static enum cli_exit check_other_members(const char *command, struct cli_caller *caller) {
    struct node_report *report = calloc(1, sizeof *report);
    CHECK(report != NULL);
    enum cli_exit end = cli_caller_read(caller, command, true, attempt_report, report);
    for (size_t i = 0; end == CLI_EXIT_OK && i < report->member_count; i++) {
        if (!report->members[i].digest.archive.is_enabled)
            continue;
        cli_error("%s: %s has a BACKUP_URL, but %s has none: set it on every member", command,
                  report->members[i].name, report->members[0].name);
        end = CLI_EXIT_ERROR;
    }
    free(report);
    return end;
}

static enum cli_exit ask(void *context, struct cli_caller *caller) {
    struct query *query = context;
    const char *command = query->invocation->command->name;
    enum cli_exit end = cli_caller_read(caller, command, true, cli_backup_state_ask, &query->state);
    if (end != CLI_EXIT_OK || query->state.url[0] != '\0')
        return end;
    return check_other_members(command, caller);
}

/* ---- The URL --------------------------------------------------------------------------------- */

/* A restore runs while the local service is stopped, so its settings come before a request. */
static enum cli_exit find_cluster_url(struct query *query) {
    struct cli_flags flags = *query->invocation->flags;
    const char *command = query->invocation->command->name;
    char *url = query->state.url;
    if (!cli_context_apply(&flags))
        return CLI_EXIT_USAGE;
    if (cli_host_is_local(flags.addresses))
        (void)snprintf(url, sizeof query->state.url, "%s", cli_host_setting("BACKUP_URL"));
    if (url[0] != '\0')
        return CLI_EXIT_OK;
    enum cli_exit end =
        cli_login_complete(&flags) ? cli_caller_run(&flags, ask, query) : CLI_EXIT_USAGE;
    if (end != CLI_EXIT_OK) {
        cli_error("%s: the server did not name the backup: give its URL, or set BACKUP_URL",
                  command);
    } else if (url[0] == '\0') {
        cli_error("%s: the cluster has no backup: give the URL of one, or see `phalanx backup`",
                  command);
        end = CLI_EXIT_ERROR;
    }
    return end;
}

enum cli_exit cli_backup_find_url(const struct cli_invocation *invocation,
                                  char ret_url[static BACKUP_URL_BYTES_MAX]) {
    struct query query = {.invocation = invocation};
    const char *variable = getenv("BACKUP_URL");
    bool has_variable = variable != NULL && variable[0] != '\0';
    enum cli_exit end = has_variable ? CLI_EXIT_OK : find_cluster_url(&query);
    if (end != CLI_EXIT_OK)
        return end;
    (void)snprintf(ret_url, BACKUP_URL_BYTES_MAX, "%s", has_variable ? variable : query.state.url);
    if (cli_shows_hints(invocation->flags))
        cli_error_hiding_secrets("%s: using %s", invocation->command->name, ret_url);
    return CLI_EXIT_OK;
}

/* ---- The status ------------------------------------------------------------------------------ */

static void put_time(struct json *json, const char *name, uint64_t at_ms) {
    char time[DATE_TEXT_BYTES];
    if (at_ms != 0)
        json_text(json, name, date_print_ms(time, at_ms));
    else
        json_null(json, name);
}

static void print_json(const struct cli_backup_state *state) {
    struct json json = cli_json_begin();
    json_bool(&json, "enabled", state->url[0] != '\0');
    if (state->url[0] != '\0') {
        json_text(&json, "url", state->url);
        json_u64(&json, "lag_ms", state->lag_ms);
        put_time(&json, "from_time", state->from_ms);
        put_time(&json, "until_time", state->until_ms);
        put_time(&json, "verified_time", state->verified_at_ms);
        json_text(&json, "problem", state->problem);
    }
    cli_json_end(&json);
}

static void print_text(const struct cli_backup_state *state) {
    char from[DATE_TEXT_BYTES], until[DATE_TEXT_BYTES], duration[TEXT_DURATION_BYTES];
    printf("backup      %s, at %s\n", state->problem[0] != '\0' ? "failing" : "on", state->url);
    if (state->problem[0] != '\0')
        printf("problem     %s\n", state->problem);
    if (state->lag_ms > 0)
        printf("lag         %s\n", text_print_latency(duration, 1000 * state->lag_ms));
    else
        puts("lag         none");
    if (state->from_ms != 0)
        printf("restorable  %s to %s\n", date_print_ms(from, state->from_ms),
               date_print_ms(until, state->until_ms));
    else
        puts("restorable  nothing is known yet; `phalanx backup list` reads the backup itself");
    if (state->verified_at_ms != 0)
        printf("verified    %s ago\n",
               text_print_duration(duration, state->as_of_ms -
                                                 least(state->verified_at_ms, state->as_of_ms)));
    else
        puts("verified    not yet");
}

static void print_setup(void) {
    puts("The cluster has no backup. To turn it on, add these settings on every member (with the\n"
         "package, in " CLI_HOST_SETTINGS "), and restart one member at a time:\n"
         "\n"
         "  BACKUP_URL=s3://BUCKET/PREFIX   with the AWS_* variables; or file:///SHARED/DIRECTORY\n"
         "  BACKUP_KEY=KEY                  one key from `phalanx keygen`; keep a copy elsewhere\n"
         "\n"
         "For a single copy now, run `phalanx snapshot save FILE`.");
}

static bool lacks_span(const struct cli_backup_state *state) {
    return state->url[0] != '\0' && state->problem[0] == '\0' && state->from_ms == 0;
}

/* A first base that has just been uploaded is not in the server's report yet. */
static enum cli_exit ask_for_span(struct query *query, struct cli_caller *caller) {
    uint64_t end_at_ms = clock_ms() + least(REPORT_DELAY_MS, query->invocation->flags->timeout_ms);
    enum cli_exit end = ask(query, caller);
    while (end == CLI_EXIT_OK && lacks_span(&query->state) && clock_ms() < end_at_ms) {
        (void)poll(NULL, 0, POLL_MS); /* a shorter wait is fine */
        end = ask(query, caller);
    }
    return end;
}

static enum cli_exit ask_with_leader(void *context, struct cli_caller *caller) {
    struct query *query = context;
    struct node_status status = {0};
    enum cli_exit end = ask_for_span(query, caller);
    if (end == CLI_EXIT_OK)
        end = cli_caller_status(caller, "backup status", &status);
    query->has_leader = status.leader_name[0] != '\0';
    return end;
}

enum cli_exit cli_run_backup_status(const struct cli_invocation *invocation) {
    struct query query = {.invocation = invocation};
    enum cli_exit end = cli_caller_run(invocation->flags, ask_with_leader, &query);
    if (end != CLI_EXIT_OK)
        return end;
    if (invocation->flags->is_json)
        print_json(&query.state);
    else if (query.state.url[0] != '\0')
        print_text(&query.state);
    else
        print_setup();
    if (query.state.url[0] != '\0' && !query.has_leader) {
        (void)cli_output_flush(); /* keeps stdout before stderr; errors are reported at exit */
        cli_error(
            "backup status: this may be outdated, because the server knows no leader, and only "
            "the leader uploads; `phalanx backup list` reads the backup itself");
        return CLI_EXIT_UNAVAILABLE;
    }
    return query.state.problem[0] != '\0' ? CLI_EXIT_ERROR : CLI_EXIT_OK;
}
