/* member add, promote, remove, replace, and transfer-leader: one change each, which the leader
 * carries out or refuses. */
#include "phalanx/shared/member.h"

#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

/* ---- Orders -------------------------------------------------------------------------------- */

static bool read_word(const struct cli_invocation *invocation, size_t index,
                      struct rpc_member_name *ret_name) {
    const char *word = invocation->arguments[index];
    if (cli_member_read(word, ret_name))
        return true;
    cli_error("%s: %s: must be a node name, or id: followed by its identity in hexadecimal",
              invocation->command->name, word);
    return false;
}

static void attempt_change(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    rpc_client_change(client, context, timeout_ms, ret_outcome);
}

/* Just after a transfer, a member may have voted without having heard from the winner yet. */
static void attempt_leader(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    char *name = context; /* is already set if the command has named the leader */
    struct rpc_members members;
    rpc_client_members(client, timeout_ms, &members, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        return;
    for (size_t i = 0; i < members.count; i++)
        if (members.members[i].is_leader)
            snprintf(name, NAME_BYTES_MAX, "%s", members.members[i].name);
    if (name[0] == '\0')
        *ret_outcome = (struct rpc_outcome){.code = RPC_UNAVAILABLE, .detail = "no leader"};
}

/* If the leader stays unknown, leadership was transferred all the same. */
static void find_leader(struct cli_caller *caller, char ret_name[static NAME_BYTES_MAX]) {
    cli_caller_expect(caller, RPC_UNAVAILABLE);
    (void)cli_caller_read(caller, "transfer-leader", true, attempt_leader, ret_name);
}

static void print_json(const struct cli_invocation *invocation, enum rpc_change_kind kind,
                       const char *leader) {
    struct json json = cli_json_begin();
    json_text(&json, "done", invocation->command->name);
    if (kind == RPC_CHANGE_TRANSFER && leader[0] != '\0')
        json_text(&json, "leader", leader);
    cli_json_end(&json);
}

static void print_text(const struct cli_invocation *invocation, enum rpc_change_kind kind,
                       const char *leader) {
    const char *const *names = invocation->arguments;
    switch (kind) {
    case RPC_CHANGE_ADD: printf("%s is a learner\n", names[0]); return;
    case RPC_CHANGE_PROMOTE: printf("%s is a voter\n", names[0]); return;
    case RPC_CHANGE_REMOVE: printf("%s is no longer a member\n", names[0]); return;
    case RPC_CHANGE_REPLACE: printf("%s is a voter in place of %s\n", names[1], names[0]); return;
    case RPC_CHANGE_UPDATE: break;
    case RPC_CHANGE_TRANSFER: printf("%s leads\n", leader[0] != '\0' ? leader : "another node");
    }
}

/* `ret_leader`: the new leader's name, after a transfer. */
static enum cli_exit send(const struct cli_invocation *invocation, struct rpc_change *change,
                          char ret_leader[static NAME_BYTES_MAX]) {
    rpc_init();
    enum cli_exit end = CLI_EXIT_USAGE;
    struct cli_caller *caller = cli_caller_new(invocation->flags);
    if (caller != NULL)
        end = cli_caller_change(caller, invocation->command->name, attempt_change, change);
    if (end == CLI_EXIT_OK && change->kind == RPC_CHANGE_TRANSFER)
        find_leader(caller, ret_leader);
    cli_caller_free(caller);
    rpc_shutdown();
    return end;
}

static enum cli_exit give(const struct cli_invocation *invocation, enum rpc_change_kind kind) {
    struct rpc_change change = {.kind = kind};
    if (invocation->argument_count > 0 && !read_word(invocation, 0, &change.member))
        return CLI_EXIT_USAGE;
    if (invocation->argument_count > 1 && !read_word(invocation, 1, &change.next))
        return CLI_EXIT_USAGE;
    char leader[NAME_BYTES_MAX];
    snprintf(leader, sizeof leader, "%s", change.member.name);
    enum cli_exit end = send(invocation, &change, leader);
    if (end != CLI_EXIT_OK)
        return end;
    if (leader[0] == '\0' && invocation->argument_count > 0)
        snprintf(leader, sizeof leader, "%s", invocation->arguments[0]);
    if (invocation->flags->is_json)
        print_json(invocation, kind, leader);
    else
        print_text(invocation, kind, leader);
    return CLI_EXIT_OK;
}

/* ---- Commands ------------------------------------------------------------------------------ */

enum cli_exit cli_run_member_add(const struct cli_invocation *invocation) {
    return give(invocation, RPC_CHANGE_ADD);
}

enum cli_exit cli_run_member_promote(const struct cli_invocation *invocation) {
    return give(invocation, RPC_CHANGE_PROMOTE);
}

enum cli_exit cli_run_member_remove(const struct cli_invocation *invocation) {
    return give(invocation, RPC_CHANGE_REMOVE);
}

enum cli_exit cli_run_member_replace(const struct cli_invocation *invocation) {
    return give(invocation, RPC_CHANGE_REPLACE);
}

enum cli_exit cli_run_transfer_leader(const struct cli_invocation *invocation) {
    return give(invocation, RPC_CHANGE_TRANSFER);
}
