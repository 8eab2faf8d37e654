/* leader, leader pin, auto and off: where the leader is, and where it is to be. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/membership/places.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

static void attempt_placement(void *context, struct rpc_client *client, uint64_t timeout_ms,
                              struct rpc_outcome *ret_outcome) {
    rpc_client_placement(client, timeout_ms, context, ret_outcome);
}

/* A member with its place. */
struct row {
    const struct node_member *member;
    const struct node_place *place;
};

static bool is_leader(const struct row *row) {
    return row->member->digest.role == NODE_LEADER;
}

/* The cheapest place first. */
static int compare(const void *left, const void *right) {
    const struct row *a = left, *b = right;
    int order = (a->place->cost_us > b->place->cost_us) - (a->place->cost_us < b->place->cost_us);
    return order != 0 ? order : strcmp(a->member->name, b->member->name);
}

static size_t sort(const struct node_report *report, struct row *rows) {
    for (size_t i = 0; i < report->member_count; i++)
        rows[i] = (struct row){&report->members[i], &report->placement.places[i]};
    qsort(rows, report->member_count, sizeof *rows, compare);
    return report->member_count;
}

static const struct row *leader_of(const struct row *rows, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (is_leader(&rows[i]))
            return &rows[i];
    return NULL;
}

static const char *name_of(const struct node_report *report, uint64_t id) {
    const struct node_member *member = node_member_find(report, id);
    return member ? member->name : "a former member";
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void print_json_row(struct json *json, const struct row *row) {
    json_open(json, NULL, '{');
    json_text(json, "name", row->member->name);
    json_text(json, "region", row->member->digest.region);
    json_bool(json, "is_leader", is_leader(row));
    json_u64(json, "requests_per_1000s", row->place->requests_per_1000s);
    if (row->place->cost_us != NODE_UNKNOWN)
        json_u64(json, "cost_us", row->place->cost_us);
    json_close(json, '}');
}

static void print_json(const struct node_report *report, const struct row *rows, size_t count) {
    const struct node_placement *placement = &report->placement;
    struct json json = cli_json_begin();
    json_text(&json, "mode", placement_mode_name(placement->wish.mode));
    json_text(&json, "pinned", placement->wish.places);
    if (placement->held != 0)
        json_text(&json, "held", name_of(report, placement->held));
    if (placement->better != 0) {
        json_text(&json, "better", name_of(report, placement->better));
        json_u64(&json, "better_ms", placement->better_ms);
    }
    if (placement->moves_in_ms != NODE_UNKNOWN)
        json_u64(&json, "moves_in_ms", placement->moves_in_ms);
    json_open(&json, "members", '[');
    for (size_t i = 0; i < count; i++)
        print_json_row(&json, &rows[i]);
    json_close(&json, ']');
    cli_json_end(&json);
}

/* ---- Text ------------------------------------------------------------------------------------ */

static void print_gain(const struct row *row, const struct row *leader) {
    uint64_t here_us = leader ? leader->place->cost_us : NODE_UNKNOWN;
    uint64_t there_us = row->place->cost_us;
    if (here_us != NODE_UNKNOWN && there_us < here_us)
        printf("%" PRIu64 " %% better", (here_us - there_us) * 100 / here_us);
    else
        printf("preferred");
}

/* What is said of the place where the leader should be. */
static void print_move(const struct node_placement *placement, const struct row *row,
                       const struct row *leader) {
    char since[TEXT_DURATION_BYTES], in[TEXT_DURATION_BYTES];
    print_gain(row, leader);
    printf(" for %s; ", text_print_duration(since, placement->better_ms));
    if (placement->moves_in_ms == NODE_UNKNOWN)
        printf("the move is blocked: run `phalanx transfer-leader %s`", row->member->name);
    else
        printf("moves in %s", text_print_duration(in, placement->moves_in_ms));
}

static void print_row(const struct node_report *report, const struct row *row,
                      const struct row *leader, int width) {
    const char *region = row->member->digest.region;
    char place[NAME_BYTES_MAX + 2], cost[32] = "-";
    snprintf(place, sizeof place, "%s%s", region[0] == '\0' ? "-" : region,
             is_leader(row) ? " *" : "");
    if (row->place->cost_us != NODE_UNKNOWN)
        snprintf(cost, sizeof cost, "%" PRIu64 " ms a request", (row->place->cost_us + 500) / 1000);
    bool is_better = row->member->identity == report->placement.better;
    printf("%-8s  %-*s  %10" PRIu64 "  %-*s", place, width, row->member->name,
           (row->place->requests_per_1000s + 500) / 1000, is_better ? 18 : 0, cost);
    if (is_better)
        print_move(&report->placement, row, leader);
    putchar('\n');
}

static void print_wish(const struct node_report *report) {
    const struct node_placement *placement = &report->placement;
    if (placement->wish.mode == PLACEMENT_OFF)
        printf("off: the leader stays where it is\n");
    else if (placement->held != 0)
        printf("transferred to %s by hand: stays there for an hour\n",
               name_of(report, placement->held));
    else if (placement->wish.mode == PLACEMENT_PINNED)
        printf("pinned to %s\n", placement->wish.places);
}

static void print_text(const struct node_report *report, const struct row *rows, size_t count) {
    int width = (int)strlen("NODE");
    for (size_t i = 0; i < count; i++) {
        int len = (int)strlen(rows[i].member->name);
        width = len > width ? len : width;
    }
    print_wish(report);
    printf("%-8s  %-*s  %10s  %s\n", "PLACE", width, "NODE", "REQUESTS/S", "COST AS LEADER");
    for (size_t i = 0; i < count; i++)
        print_row(report, &rows[i], leader_of(rows, count), width);
}

/* ---- Commands -------------------------------------------------------------------------------- */

static enum cli_exit show(void *context, struct cli_caller *caller) {
    const struct cli_invocation *invocation = context;
    static struct node_report report;
    struct row rows[MEMBERS_MAX + 1];
    enum cli_exit end = cli_caller_read(caller, "leader", true, attempt_placement, &report);
    if (end != CLI_EXIT_OK)
        return end;
    size_t count = sort(&report, rows);
    if (invocation->flags->is_json)
        print_json(&report, rows, count);
    else
        print_text(&report, rows, count);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_leader(const struct cli_invocation *invocation) {
    return cli_caller_run(invocation->flags, show, (void *)(uintptr_t)invocation);
}

/* A wish on its way. */
struct order {
    const struct cli_invocation *invocation;
    struct placement_wish wish;
};

static void attempt_wish(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    const struct order *order = context;
    rpc_client_set_placement(client, &order->wish, timeout_ms, ret_outcome);
}

static enum cli_exit check_places(const struct order *order, struct cli_caller *caller) {
    static struct node_report report;
    const char *command = order->invocation->command->name;
    enum cli_exit end = cli_caller_read(caller, command, true, attempt_placement, &report);
    return end == CLI_EXIT_OK ? cli_places_check(command, order->wish.places, &report) : end;
}

static enum cli_exit give(void *context, struct cli_caller *caller) {
    struct order *order = context;
    const struct cli_invocation *invocation = order->invocation;
    enum cli_exit end = check_places(order, caller);
    if (end == CLI_EXIT_OK)
        end = cli_caller_change(caller, invocation->command->name, attempt_wish, order);
    if (end != CLI_EXIT_OK || invocation->flags->is_json)
        return end;
    switch (order->wish.mode) {
    case PLACEMENT_AUTO: printf("the leader goes where clients wait the least\n"); break;
    case PLACEMENT_PINNED: printf("the leader is pinned to %s\n", order->wish.places); break;
    case PLACEMENT_OFF: printf("the leader stays where it is\n"); break;
    }
    return end;
}

static enum cli_exit set(const struct cli_invocation *invocation, enum placement_mode mode) {
    struct order order = {.invocation = invocation, .wish = {.mode = mode}};
    const char *places = invocation->argument_count > 0 ? invocation->arguments[0] : "";
    if (mode == PLACEMENT_PINNED && !placement_places_are_valid(bytes_of_text(places)))
        return CLI_USAGE("%s: %s: must be comma-separated regions or node names",
                         invocation->command->name, places);
    snprintf(order.wish.places, sizeof order.wish.places, "%s", places);
    return cli_caller_run(invocation->flags, give, &order);
}

enum cli_exit cli_run_leader_pin(const struct cli_invocation *invocation) {
    return set(invocation, PLACEMENT_PINNED);
}

enum cli_exit cli_run_leader_auto(const struct cli_invocation *invocation) {
    return set(invocation, PLACEMENT_AUTO);
}

enum cli_exit cli_run_leader_off(const struct cli_invocation *invocation) {
    return set(invocation, PLACEMENT_OFF);
}
