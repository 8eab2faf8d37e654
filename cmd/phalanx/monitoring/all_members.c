/* -cluster of `status` and `health`: as in etcdctl, the member list supplies the addresses. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <stdlib.h>

static enum cli_exit list_members(void *members, struct cli_caller *caller) {
    cli_caller_hurry(caller);
    return cli_caller_members(caller, "-cluster", members);
}

enum cli_exit cli_run_at_all_members(const struct cli_invocation *invocation) {
    static struct rpc_members members; /* large */
    struct cli_flags flags = *invocation->flags;
    enum cli_exit end = cli_caller_run(&flags, list_members, &members);
    if (end != CLI_EXIT_OK)
        return end;
    /* An https or unixs scheme may be all that asks for TLS. */
    const char *scheme = strcasestr(flags.addresses, "s:/") ? "https://" : "";
    char *addresses = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&addresses, &len);
    CHECK(out != NULL);
    for (size_t i = 0; i < members.count; i++) {
        const struct rpc_member *member = &members.members[i];
        if (member->address[0] != '\0') {
            (void)fprintf(out, ",%s%s", scheme, member->address);
        } else {
            cli_error("-cluster: the address of %s is unknown", member->name);
            end = CLI_EXIT_UNAVAILABLE;
        }
    }
    CHECK(fclose(out) == 0);
    if (len > 0) /* a node that belongs to no cluster lists no members */
        flags.addresses = addresses + 1;
    enum cli_exit result =
        invocation->command->run(&(struct cli_invocation){invocation->command, .flags = &flags});
    free(addresses);
    return result != CLI_EXIT_OK ? result : end;
}
