/* members: the members of the cluster, as its leader sees them. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *role_of(const struct rpc_member *member) {
    if (member->is_leader)
        return "leader";
    return member->is_voter ? "voter" : "learner";
}

/* An unknown value is a dash. */
static const char *gossip_text(const struct rpc_member *member) {
    return member->has_gossip ? node_gossip_name(member->gossip) : "-";
}

static const char *or_dash(const char *text) {
    return text[0] == '\0' ? "-" : text;
}

/* ---- JSON ---------------------------------------------------------------------------------- */

static void print_json_member(struct json *json, const struct rpc_member *member) {
    json_open(json, NULL, '{');
    json_text(json, "name", member->name);
    json_hex(json, "identity", member->id);
    json_hex(json, "member_id", member->member_id != 0 ? member->member_id : member->id);
    json_text(json, "role", role_of(member));
    json_bool(json, "is_voter", member->is_voter);
    json_text(json, "address", member->address);
    if (member->has_gossip)
        json_text(json, "gossip", gossip_text(member));
    json_text(json, "region", member->region);
    json_text(json, "version", member->version);
    if (member->has_progress) {
        json_u64(json, "match_index", member->match_index);
        json_u64(json, "lag", member->lag);
    }
    if (member->is_heard)
        json_u64(json, "silent_ms", member->silent_ms);
    json_close(json, '}');
}

static void print_json(const struct rpc_members *members) {
    struct json json = cli_json_begin();
    json_u64(&json, "term", members->term);
    json_u64(&json, "configuration_index", members->configuration_index);
    json_bool(&json, "is_joint", members->is_joint);
    json_open(&json, "members", '[');
    for (size_t i = 0; i < members->count; i++)
        print_json_member(&json, &members->members[i]);
    json_close(&json, ']');
    cli_json_end(&json);
}

/* ---- Text ---------------------------------------------------------------------------------- */

/* A column is as wide as its widest text. */
static int width_of(int width, const char *text) {
    int len = (int)strlen(text);
    return len > width ? len : width;
}

static const char *count_text(char *room, size_t size, bool is_known, uint64_t count) {
    if (!is_known)
        return "-";
    snprintf(room, size, "%" PRIu64, count);
    return room;
}

static const char *silence_text(char *room, size_t size, const struct rpc_member *member) {
    if (!member->is_heard)
        return "-";
    snprintf(room, size, "%" PRIu64 ".%" PRIu64 " s", member->silent_ms / 1000,
             member->silent_ms % 1000 / 100);
    return room;
}

/* Of the columns whose texts are of any length. */
struct widths {
    int name;
    int address;
    int region;
    int version;
};

static void print_member(const struct rpc_member *member, const struct widths *w) {
    char match[24];
    char lag[24];
    char silence[24];
    bool has_match = member->has_progress && member->match_index > 0; /* it has acknowledged some */
    printf("%-*s  %016" PRIx64 "  %-7s  %-*s  %-7s  %-*s  %-*s  %10s  %8s  %s\n", w->name,
           member->name, (uint64_t)member->id, role_of(member), w->address,
           or_dash(member->address), gossip_text(member), w->region, or_dash(member->region),
           w->version, or_dash(member->version),
           count_text(match, sizeof match, has_match, member->match_index),
           count_text(lag, sizeof lag, has_match, member->lag),
           silence_text(silence, sizeof silence, member));
}

static struct widths widths_of(const struct rpc_members *members) {
    struct widths w = {(int)strlen("NAME"), (int)strlen("ADDRESS"), (int)strlen("REGION"),
                       (int)strlen("VERSION")};
    for (size_t i = 0; i < members->count; i++) {
        w.name = width_of(w.name, members->members[i].name);
        w.address = width_of(w.address, members->members[i].address);
        w.region = width_of(w.region, members->members[i].region);
        w.version = width_of(w.version, members->members[i].version);
    }
    return w;
}

static void print_text(const struct rpc_members *members) {
    struct widths w = widths_of(members);
    printf("%-*s  %-16s  %-7s  %-*s  %-7s  %-*s  %-*s  %10s  %8s  %s\n", w.name, "NAME", "IDENTITY",
           "ROLE", w.address, "ADDRESS", "GOSSIP", w.region, "REGION", w.version, "VERSION",
           "MATCH", "LAG", "SILENT");
    for (size_t i = 0; i < members->count; i++)
        print_member(&members->members[i], &w);
}

/* By name; members of the same name by identity. */
static int compare(const void *left, const void *right) {
    const struct rpc_member *a = left;
    const struct rpc_member *b = right;
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : (a->id > b->id) - (a->id < b->id);
}

/* ---- Asking -------------------------------------------------------------------------------- */

static enum cli_exit ask(void *context, struct cli_caller *caller) {
    const struct cli_flags *flags = context;
    struct rpc_members members;
    enum cli_exit end = cli_caller_members(caller, "members", &members);
    if (end != CLI_EXIT_OK)
        return end;
    qsort(members.members, members.count, sizeof members.members[0], compare);
    if (flags->is_json)
        print_json(&members);
    else
        print_text(&members);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_members(const struct cli_invocation *invocation) {
    struct cli_flags flags = *invocation->flags;
    return cli_caller_run(&flags, ask, &flags);
}
