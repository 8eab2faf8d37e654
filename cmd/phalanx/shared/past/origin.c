#include "phalanx/shared/past/origin.h"

#include "base/date.h"
#include "os/clock.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

/* ---- Reading ------------------------------------------------------------------------------- */

/* Limit on the total size of the keys in one origins request, excluding the last key. */
#define ORIGIN_KEY_BYTES_MAX (64 * KIB)

/* With the event before it. Revision 0 stands for each key's own newest change. */
static bool shares_origin(const struct kv_event *event) {
    return event->item.mod_revision != 0 && event->item.mod_revision == event[-1].item.mod_revision;
}

enum cli_exit cli_origins_visit_some(struct cli_caller *caller, const char *command,
                                     const struct kv_event *events, size_t count,
                                     cli_origin_visit *visit, void *context, size_t *ret_count) {
    struct kv_key_change changes[KV_ORIGINS_MAX];
    struct kv_request request = {.operation = KV_ORIGINS, .changes = changes};
    struct kv_response response;
    size_t taken = 0;
    for (size_t bytes = 0; taken < count; taken++) {
        const struct kv_item *item = &events[taken].item;
        if (taken > 0 && shares_origin(&events[taken]))
            continue;
        if (request.change_count == KV_ORIGINS_MAX || bytes > ORIGIN_KEY_BYTES_MAX)
            break;
        changes[request.change_count++] = (struct kv_key_change){item->key, item->mod_revision};
        bytes += item->key.len;
    }
    enum cli_exit end = cli_caller_kv(caller, command, &request, &response);
    if (end != CLI_EXIT_OK)
        return end;
    if (response.origin_count != request.change_count) {
        cli_error("%s: the server's response has the wrong number of origins", command);
        return CLI_EXIT_ERROR;
    }
    for (size_t i = 0, at = 0; i < taken; i++) {
        at += i > 0 && !shares_origin(&events[i]);
        visit(context, &events[i], &response.origins[at]);
    }
    *ret_count = taken;
    return CLI_EXIT_OK;
}

enum cli_exit cli_origins_visit(struct cli_caller *caller, const char *command,
                                const struct kv_event *events, size_t count,
                                cli_origin_visit *visit, void *context) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0, visited = 0; i < count && end == CLI_EXIT_OK; i += visited)
        end = cli_origins_visit_some(caller, command, &events[i], count - i, visit, context,
                                     &visited);
    return end;
}

/* ---- Printing ------------------------------------------------------------------------------ */

const char *cli_origin_client(const struct kv_origin *origin,
                              char ret_text[static CLI_CLIENT_BYTES]) {
    char address[IP_TEXT_BYTES];
    if (origin->cause != KV_CAUSE_REQUEST)
        (void)snprintf(ret_text, CLI_CLIENT_BYTES, "%s", kv_cause_text(origin->cause));
    else
        (void)snprintf(ret_text, CLI_CLIENT_BYTES, "%.*s%s%s", (int)origin->user.len,
                       origin->user.len > 0 ? (const char *)origin->user.data : "",
                       origin->user.len > 0 ? "@" : "",
                       origin->address.len > 0 ? ip_text(&origin->address, address) : "unknown");
    return ret_text;
}

bool cli_origin_is_by(const struct kv_origin *origin, const char *by) {
    char client[CLI_CLIENT_BYTES];
    return by == NULL || strcmp(by, cli_origin_client(origin, client)) == 0 ||
           (origin->cause == KV_CAUSE_REQUEST && bytes_equal(origin->user, bytes_of_text(by)));
}

void cli_origin_end_line(const struct kv_origin *origin) {
    if (origin->message.len > 0) {
        putchar('\t');
        cli_print_escaped(stdout, origin->message);
    }
    putchar('\n');
}

void cli_origin_print(FILE *out, const struct kv_origin *origin) {
    char time[DATE_TEXT_BYTES];
    char address[IP_TEXT_BYTES];
    if (origin->at_ms == 0) {
        (void)fputs("unknown\tunknown\tunknown\tunknown", out);
        return;
    }
    (void)fprintf(out, "%s\t", date_print_ms(time, origin->at_ms));
    cli_print_escaped(out, origin->user.len > 0 ? origin->user : bytes_of_text("-"));
    (void)fprintf(out, "\t%s\t%s",
                  origin->address.len > 0 ? ip_text(&origin->address, address) : "-",
                  kv_cause_text(origin->cause));
}

void cli_origin_json(struct json *json, const struct kv_origin *origin) {
    char time[DATE_TEXT_BYTES];
    char address[IP_TEXT_BYTES];
    if (origin->at_ms == 0) {
        json_null(json, "origin");
        return;
    }
    json_open(json, "origin", '{');
    json_text(json, "time", date_print_ms(time, origin->at_ms));
    cli_json_bytes(json, "user", origin->user, CLI_RAW);
    json_text(json, "address", ip_text(&origin->address, address));
    json_text(json, "cause", kv_cause_text(origin->cause));
    if (origin->message.len > 0)
        cli_json_bytes(json, "message", origin->message, CLI_RAW);
    json_close(json, '}');
}

static void print_text(const struct cli_flags *flags, const struct kv_event *event,
                       const struct kv_origin *origin) {
    printf("%" PRId64 "\t", event->item.mod_revision);
    if (origin != NULL) {
        cli_origin_print(stdout, origin);
        putchar('\t');
    }
    printf("%s\t", event->is_delete ? "delete" : "put");
    cli_print_item(stdout, &event->item, flags->encoding, !event->is_delete);
}

static void print_json(const struct cli_flags *flags, const struct kv_event *event,
                       const struct kv_origin *origin) {
    const struct kv_item *item = &event->item;
    struct json json = cli_json_begin();
    json_text(&json, "event", event->is_delete ? "delete" : "put");
    cli_json_bytes(&json, "key", item->key, flags->encoding);
    if (!event->is_delete)
        cli_json_bytes(&json, "value", item->value, flags->encoding);
    json_i64(&json, "mod_revision", item->mod_revision);
    if (!event->is_delete) {
        json_i64(&json, "create_revision", item->create_revision);
        json_i64(&json, "version", item->version);
    }
    if (origin != NULL)
        cli_origin_json(&json, origin);
    cli_json_end(&json);
}

void cli_print_change(const struct cli_flags *flags, const struct kv_event *event,
                      const struct kv_origin *origin) {
    if (flags->is_json)
        print_json(flags, event, origin);
    else
        print_text(flags, event, origin);
}

/* ---- Times --------------------------------------------------------------------------------- */

bool cli_reads_past(const struct cli_flags *flags) {
    return flags->revision != 0 || flags->at_ms != 0 || flags->before_at_ms != 0;
}

static void explain_missing(const char *command, const char *time, const struct kv_moment *moment) {
    char next[DATE_TEXT_BYTES];
    char advice[128] = "";
    if (moment->revision != 0)
        (void)snprintf(advice, sizeof advice, "; the next known time is %s, of revision %" PRId64,
                       date_print_ms(next, moment->at_ms), moment->revision);
    if (moment->kind == KV_MOMENT_COMPACTED)
        cli_error("%s: the history at %s was compacted%s: use a later time or -rev, or a "
                  "backup. " CLI_HISTORY_ADVICE,
                  command, time, advice);
    else
        cli_error("%s: the revision at %s is unknown: the store did not exist yet, or a member ran "
                  "a version before 2.3%s: use -rev",
                  command, time, advice);
}

/* Returns false, and prints the reason to stderr, if the time selects no single revision. */
static bool check_moment(const char *command, uint64_t at_ms, const struct kv_moment *moment) {
    char time[DATE_TEXT_BYTES];
    date_print_ms(time, at_ms);
    if (moment->kind == KV_MOMENT_AMBIGUOUS)
        cli_error("%s: %s is ambiguous, because the leader's clock stepped back: choose one of the "
                  "revisions %" PRId64 " to %" PRId64 " with -rev",
                  command, time, moment->revision, moment->last_revision);
    else if (moment->kind != KV_MOMENT_FOUND)
        explain_missing(command, time, moment);
    else if (moment->is_newest && at_ms > moment->at_ms && at_ms > clock_unix_ms())
        cli_error("%s: %s is in the future", command, time);
    else
        return true;
    return false;
}

/* A restore raises the revision and compacts there, and that revision has no time. Its state lasts
 * until the first change, and has existed for at least as long as the server has been running. */
static enum cli_exit find_restored(struct cli_caller *caller, const char *command, uint64_t at_ms,
                                   struct kv_moment *moment) {
    struct node_status status;
    char time[DATE_TEXT_BYTES];
    enum cli_exit end = cli_caller_status(caller, command, &status);
    if (end != CLI_EXIT_OK)
        return end;
    int64_t restored = moment->revision != 0 ? moment->revision - 1 : status.revision;
    if (restored != status.compact_revision)
        return CLI_EXIT_OK;
    if (at_ms + status.uptime_ms >= clock_unix_ms()) {
        *moment = (struct kv_moment){KV_MOMENT_FOUND, .revision = restored};
        return CLI_EXIT_OK;
    }
    cli_error("%s: the history at %s was compacted, as by a restore. The oldest state is the one "
              "before the first change since: use -rev %" PRId64 " for it, or a backup",
              command, date_print_ms(time, at_ms), restored);
    return CLI_EXIT_ERROR;
}

enum cli_exit cli_revision_find(struct cli_caller *caller, const char *command,
                                const struct cli_flags *flags, int64_t *ret_revision) {
    if ((flags->revision != 0) + (flags->at_ms != 0) + (flags->before_at_ms != 0) > 1)
        return CLI_USAGE("%s: give only one of -rev, -time and -before", command);
    *ret_revision = flags->revision;
    if (flags->at_ms == 0 && flags->before_at_ms == 0)
        return CLI_EXIT_OK;
    const struct kv_request request = {
        .operation = KV_REVISION_AT,
        .wall_at_ms = flags->at_ms != 0 ? flags->at_ms : flags->before_at_ms - 1,
        .is_stale = flags->is_stale,
    };
    struct kv_response response;
    enum cli_exit end = cli_caller_kv(caller, command, &request, &response);
    if (end != CLI_EXIT_OK)
        return end;
    struct kv_moment moment = response.moment;
    if (moment.kind == KV_MOMENT_COMPACTED)
        end = find_restored(caller, command, request.wall_at_ms, &moment);
    if (end != CLI_EXIT_OK)
        return end;
    if (!check_moment(command, request.wall_at_ms, &moment))
        return CLI_EXIT_ERROR;
    if (moment.is_delete && moment.at_ms == flags->at_ms)
        cli_error("%s: revision %" PRId64 " deleted keys at exactly this time; to read them, use "
                  "-before in place of -time",
                  command, moment.revision);
    *ret_revision = moment.revision;
    return CLI_EXIT_OK;
}
