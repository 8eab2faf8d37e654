/* reads, reads set and remove: which members answer linearizable reads, and of which keys. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/membership/places.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

static void attempt_rules(void *context, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome) {
    rpc_client_read_rules(client, timeout_ms, context, ret_outcome);
}

static struct bytes prefix_of(const struct node_read_rule *rule) {
    return bytes_of(rule->rule.prefix, rule->rule.prefix_len);
}

static bool is_reader(const struct node_read_rule *rule, size_t member) {
    return rule->readers >> member & 1;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void print_json_rule(struct json *json, const struct node_report *report,
                            const struct node_read_rule *rule, enum cli_encoding encoding) {
    json_open(json, NULL, '{');
    cli_json_bytes(json, "prefix", prefix_of(rule), encoding);
    json_text(json, "mode", read_rule_mode_text(&rule->rule));
    json_open(json, "readers", '[');
    for (size_t i = 0; i < report->member_count; i++)
        if (is_reader(rule, i))
            json_text(json, NULL, report->members[i].name);
    json_close(json, ']');
    if (rule->write_us != NODE_UNKNOWN)
        json_u64(json, "write_us", rule->write_us);
    json_close(json, '}');
}

static void print_json(const struct node_report *report, enum cli_encoding encoding) {
    struct json json = cli_json_begin();
    json_open(&json, "rules", '[');
    for (size_t i = 0; i < report->reads.count; i++)
        print_json_rule(&json, report, &report->reads.rules[i], encoding);
    json_close(&json, ']');
    cli_json_end(&json);
}

/* ---- Text ------------------------------------------------------------------------------------ */

/* A prefix of 64 bytes is the longest as \xHH for each of them. */
struct row {
    char prefix[4 * READ_PREFIX_BYTES_MAX + 1];
    const char *mode;
    char places[(MEMBERS_MAX + 1) * NAME_BYTES_MAX];
    char wait[32];
};

static void fill_prefix(struct row *row, const struct node_read_rule *rule,
                        enum cli_encoding encoding) {
    snprintf(row->prefix, sizeof row->prefix, "(others)");
    if (rule->rule.prefix_len == 0)
        return;
    FILE *out = fmemopen(row->prefix, sizeof row->prefix, "w");
    CHECK(out != NULL);
    cli_print_line_bytes(out, prefix_of(rule), encoding);
    fclose(out);
}

static int compare(const void *left, const void *right) {
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* The regions of the members that read, each once. Members without a region have a name. */
static void fill_places(struct row *row, const struct node_report *report,
                        const struct node_read_rule *rule) {
    const char *places[MEMBERS_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < report->member_count; i++) {
        const char *region = report->members[i].digest.region;
        if (is_reader(rule, i))
            places[count++] = region[0] != '\0' ? region : report->members[i].name;
    }
    qsort(places, count, sizeof *places, compare);
    struct text_writer w = text_writer_of(row->places, sizeof row->places - 1);
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && strcmp(places[i], places[i - 1]) == 0)
            continue;
        text_put(&w, i > 0 ? " " : "");
        text_put(&w, places[i]);
    }
    text_put(&w, count == 0 ? "-" : "");
    row->places[w.len] = '\0';
}

static void fill_row(struct row *row, const struct node_report *report,
                     const struct node_read_rule *rule, enum cli_encoding encoding) {
    fill_prefix(row, rule, encoding);
    fill_places(row, report, rule);
    row->mode = read_rule_mode_text(&rule->rule);
    snprintf(row->wait, sizeof row->wait, "-");
    if (rule->write_us != NODE_UNKNOWN)
        snprintf(row->wait, sizeof row->wait, "%" PRIu64 " ms", (rule->write_us + 500) / 1000);
}

static void widen(int *width, const char *text) {
    int len = (int)strlen(text);
    *width = len > *width ? len : *width;
}

static void print_text(const struct node_report *report, enum cli_encoding encoding) {
    static struct row rows[1 + READ_RULES_MAX] = {
        {"PREFIX", "MODE", "READ LOCALLY IN", "A WRITE WAITS FOR"}};
    int prefix = 0, mode = 0, places = 0;
    size_t count = 1 + report->reads.count;
    for (size_t i = 1; i < count; i++)
        fill_row(&rows[i], report, &report->reads.rules[i - 1], encoding);
    for (size_t i = 0; i < count; i++) {
        widen(&prefix, rows[i].prefix);
        widen(&mode, rows[i].mode);
        widen(&places, rows[i].places);
    }
    for (size_t i = 0; i < count; i++)
        printf("%-*s  %-*s  %-*s  %s\n", prefix, rows[i].prefix, mode, rows[i].mode, places,
               rows[i].places, rows[i].wait);
}

/* ---- Commands -------------------------------------------------------------------------------- */

static enum cli_exit show(void *context, struct cli_caller *caller) {
    const struct cli_flags *flags = context;
    static struct node_report report;
    enum cli_exit end = cli_caller_read(caller, "reads", true, attempt_rules, &report);
    if (end != CLI_EXIT_OK)
        return end;
    if (flags->is_json)
        print_json(&report, flags->encoding);
    else if (report.reads.count == 0)
        printf("no leader is known\n");
    else
        print_text(&report, flags->encoding);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_reads(const struct cli_invocation *invocation) {
    return cli_caller_run(invocation->flags, show, (void *)(uintptr_t)invocation->flags);
}

/* A rule on its way. */
struct order {
    const struct cli_invocation *invocation;
    struct bytes prefix;
    const char *mode; /* empty: remove it */
};

static void attempt_rule(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    const struct order *order = context;
    rpc_client_set_read_rule(client, order->prefix, bytes_of_text(order->mode), timeout_ms,
                             ret_outcome);
}

static enum cli_exit check_places(const struct order *order, struct cli_caller *caller) {
    static struct node_report report;
    const char *command = order->invocation->command->name;
    struct read_rule rule;
    if (!read_rule_set_mode(&rule, bytes_of_text(order->mode)) || rule.mode != READ_PLACES)
        return CLI_EXIT_OK;
    enum cli_exit end = cli_caller_read(caller, command, true, attempt_rules, &report);
    return end == CLI_EXIT_OK ? cli_places_check(command, order->mode, &report) : end;
}

static bool uses_leases(const struct order *order) {
    struct read_rule rule;
    return read_rule_set_mode(&rule, bytes_of_text(order->mode)) && rule.mode != READ_QUORUM;
}

static enum cli_exit give(void *context, struct cli_caller *caller) {
    struct order *order = context;
    const struct cli_flags *flags = order->invocation->flags;
    enum cli_exit end = check_places(order, caller);
    if (end == CLI_EXIT_OK)
        end = cli_caller_change(caller, order->invocation->command->name, attempt_rule, order);
    if (end == CLI_EXIT_OK && uses_leases(order))
        cli_error("note: reads of these keys now use leases, which assume that no member's clock "
                  "stands still. A suspended VM can return an old value");
    if (end != CLI_EXIT_OK || flags->is_json)
        return end;
    if (order->prefix.len > 0)
        cli_print_line_bytes(stdout, order->prefix, flags->encoding);
    else
        printf("all other keys");
    printf(order->mode[0] != '\0' ? ": %s\n" : ": no rule any more\n", order->mode);
    return end;
}

static enum cli_exit set(const struct cli_invocation *invocation, const char *prefix,
                         const char *mode) {
    struct cli_argument argument = {0};
    if (!cli_argument_read(invocation, "PREFIX", prefix, &argument))
        return CLI_EXIT_USAGE;
    struct order order = {.invocation = invocation, .prefix = argument.bytes, .mode = mode};
    const char *problem = read_rule_check(order.prefix, bytes_of_text(mode));
    enum cli_exit end = CLI_EXIT_USAGE;
    if (problem)
        cli_error("%s: %s", invocation->command->name, problem);
    else
        end = cli_caller_run(invocation->flags, give, &order);
    cli_argument_free(&argument);
    return end;
}

/* To the server, an empty mode removes the rule, and an empty prefix means all other keys. */
enum cli_exit cli_run_reads_set(const struct cli_invocation *invocation) {
    bool has_prefix = invocation->argument_count == 2;
    const char *prefix = has_prefix ? invocation->arguments[0] : "";
    const char *mode = invocation->arguments[invocation->argument_count - 1];
    if (mode[0] == '\0')
        return CLI_USAGE("reads set: MODE is empty; `phalanx reads remove` deletes a rule");
    if (has_prefix && prefix[0] == '\0')
        return CLI_USAGE("reads set: PREFIX is empty; leave it out to set the rule for all keys");
    return set(invocation, prefix, mode);
}

enum cli_exit cli_run_reads_remove(const struct cli_invocation *invocation) {
    return set(invocation, invocation->arguments[0], "");
}
