/* backup now: asks the leader to upload a new base snapshot, and waits for the upload. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <time.h>

#define POLL_NS 100000000

static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    rpc_client_take_backup(client, context, timeout_ms, ret_outcome);
}

static void print(const struct cli_flags *flags, const struct node_backup_taking *taking) {
    char size[TEXT_SIZE_BYTES];
    if (!flags->is_json) {
        printf("base uploaded: revision %" PRId64 ", %s\n", taking->revision,
               text_print_size(size, taking->bytes));
        return;
    }
    struct json json = cli_json_begin();
    json_u64(&json, "revision", (uint64_t)taking->revision);
    json_u64(&json, "bytes", taking->bytes);
    cli_json_end(&json);
}

static enum cli_exit take(void *context, struct cli_caller *caller) {
    struct node_backup_taking taking = {0};
    for (;;) {
        enum cli_exit end = cli_caller_read(caller, "backup now", true, attempt, &taking);
        if (end != CLI_EXIT_OK)
            return end;
        if (taking.problem[0] != '\0') {
            cli_error("backup now: %s", taking.problem);
            return CLI_EXIT_ERROR;
        }
        if (taking.is_done) {
            print(context, &taking);
            return CLI_EXIT_OK;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL); /* a shorter wait is fine */
    }
}

enum cli_exit cli_run_backup_now(const struct cli_invocation *invocation) {
    struct cli_flags flags = *invocation->flags;
    return cli_caller_run(&flags, take, &flags);
}
