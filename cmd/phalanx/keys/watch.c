/* watch: prints each change, or runs a command for it, and goes on after failures. */
#include "phalanx/client/wait.h"
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/past/origin.h"
#include "phalanx/shared/process/shell.h"

#include <inttypes.h>
#include <stdlib.h>

struct watch {
    const struct cli_invocation *invocation;
    struct cli_caller *caller;
    struct rpc_watch_request request;
    struct node_status server; /* the newest one; zeroed: not known */
    uint64_t answers;          /* of all servers so far */
    bool has_lacked_leader;    /* at some server, before the first answer */
    bool is_cut;               /* the newest stream had answers, and ended in a way that passes */
    bool is_over;              /* nobody reads what is printed */
    struct cli_caller *origin_caller; /* with -origin; the other one is busy with the stream */
    enum cli_exit end;                /* of reading origins */
};

/* ---- Changes ------------------------------------------------------------------------------- */

/* Each variable is printed as a line, so the key is encoded as in the output. `origin` may be
 * NULL. */
static void run_command(const struct cli_flags *flags, const struct kv_event *event,
                        const struct kv_origin *origin) {
    char *text = NULL, *variables[4];
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out != NULL);
    fprintf(out, "PHALANX_WATCH_REVISION=%" PRId64 "\nPHALANX_WATCH_EVENT=%s\nPHALANX_WATCH_KEY=",
            event->item.mod_revision, event->is_delete ? "delete" : "put");
    cli_print_line_bytes(out, event->item.key, flags->encoding);
    if (origin != NULL) {
        fputs("\nPHALANX_WATCH_ORIGIN=", out);
        cli_origin_print(out, origin);
    }
    CHECK(fclose(out) == 0);
    struct cli_shell shell = {"watch", flags->exec, event->item.value, variables,
                              .timeout_ms = flags->exec_timeout_ms};
    for (char *rest = text; rest != NULL && shell.variable_count < 4;)
        variables[shell.variable_count++] = strsep(&rest, "\n");
    (void)cli_shell_run(&shell); /* the watch goes on */
    free(text);
    cli_shell_exit_if_interrupted();
}

static void tell(void *context, const struct kv_event *event, const struct kv_origin *origin) {
    struct watch *watch = context;
    const struct cli_flags *flags = watch->invocation->flags;
    if (flags->exec != NULL)
        run_command(flags, event, origin);
    else
        cli_print_change(flags, event, origin);
}

/* Tells the first events, and returns how many. 0: their origins cannot be read. */
static size_t tell_with_origins(struct watch *watch, const struct kv_event *events, size_t count) {
    size_t told = 0;
    do
        watch->end = cli_origins_visit_some(watch->origin_caller, watch->invocation->command->name,
                                            events, count, tell, watch, &told);
    while (cli_exit_is_outage(watch->end));
    return told;
}

static void tell_all(struct watch *watch, const struct kv_event *events, size_t count) {
    for (size_t i = 0; i < count && watch->end == CLI_EXIT_OK;)
        if (watch->origin_caller != NULL)
            i += tell_with_origins(watch, &events[i], count - i);
        else
            tell(watch, &events[i++], NULL);
}

static enum status take(void *context, const struct kv_event *events, size_t count,
                        int64_t revision) {
    struct watch *watch = context;
    watch->answers++;
    tell_all(watch, events, count);
    if (revision >= watch->request.from)
        watch->request.from = revision + 1;
    watch->is_over = !cli_output_flush() || watch->end != CLI_EXIT_OK;
    bool must_ask_for_leader = watch->request.may_be_stale && revision >= watch->server.revision;
    return watch->is_over || must_ask_for_leader ? STATUS_ABORTED : STATUS_OK;
}

/* ---- Answers ------------------------------------------------------------------------------- */

/* A watch's responses do not name the cluster. The watch does not return to its first address,
 * because a new stream could fail where the old one works: after a compaction, or with an expired
 * token. False: this server does not serve. */
static bool ask_cluster(struct watch *watch, struct rpc_client *client, uint64_t timeout_ms,
                        struct rpc_outcome *ret_outcome) {
    char version[VERSION_BYTES_MAX];
    rpc_client_status(client, timeout_ms, &watch->server, version, sizeof version, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        watch->server = (struct node_status){0};
    return cli_remedy_of(ret_outcome) != CLI_ANOTHER_SERVER;
}

/* A new watch passes over one member without a leader, which may be partitioned. If the next
 * attempt finds no leader either, the watch takes its first revision and the old changes from that
 * member. It then waits for a leader, and misses no change. */
static void allow_stale_start(struct watch *watch) {
    bool lacks_leader = watch->answers == 0 && watch->server.leader_address[0] == '\0';
    watch->request.may_be_stale = lacks_leader && watch->has_lacked_leader;
    watch->has_lacked_leader |= lacks_leader;
}

static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    struct watch *watch = context;
    uint64_t before = watch->answers;
    if (!ask_cluster(watch, client, timeout_ms, ret_outcome))
        return;
    allow_stale_start(watch);
    rpc_client_watch(client, &watch->request, timeout_ms, take, watch, ret_outcome);
    if (watch->answers > before) {
        cli_caller_stay_in(watch->caller, watch->server.cluster_id);
        watch->is_cut = cli_watch_resume(ret_outcome);
    }
    if (watch->is_over)
        ret_outcome->code = RPC_OK;
}

/* Once a server has answered, there is no end but the user's, or that of history. */
static enum cli_exit follow(void *context, struct cli_caller *caller) {
    struct watch *watch = context;
    enum cli_exit end = CLI_EXIT_OK;
    do {
        watch->is_cut = false;
        end = cli_caller_read_keys(caller, watch->invocation->command->name, watch->request.key,
                                   watch->request.is_prefix, attempt, watch);
    } while (!watch->is_over && (watch->is_cut || (watch->answers > 0 && cli_exit_is_outage(end))));
    return end == CLI_EXIT_OK ? watch->end : end;
}

static enum cli_exit run_body(void *context, struct cli_caller *caller) {
    struct watch *watch = context;
    const struct cli_flags *flags = watch->invocation->flags;
    if (flags->wants_origin &&
        (watch->origin_caller = cli_caller_new_beside(caller, flags)) == NULL)
        return CLI_EXIT_USAGE;
    if (watch->origin_caller != NULL)
        cli_caller_set_use(watch->origin_caller, RPC_USE_WATCHES);
    cli_caller_set_use(caller, RPC_USE_WATCHES);
    watch->caller = caller;
    enum cli_exit end = follow(watch, caller);
    cli_caller_free(watch->origin_caller);
    return end;
}

enum cli_exit cli_run_watch(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    struct cli_argument key = {0};
    enum cli_exit end = CLI_EXIT_USAGE;
    if (!cli_argument_read(invocation, "KEY", invocation->arguments[0], &key))
        return end;
    struct watch watch = {.invocation = invocation,
                          .request = {.key = key.bytes,
                                      .is_prefix = flags->is_prefix,
                                      .from = flags->from}};
    end = cli_caller_run(flags, run_body, &watch);
    cli_argument_free(&key);
    return end;
}
