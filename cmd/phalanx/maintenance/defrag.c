/* defrag: shrinks the state files of the members, one member at a time. */
#include "phalanx/client/probe.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/member.h"

#include <stdlib.h>

/* How long one member's copy may take, unless -timeout is given. */
#define COPY_TIMEOUT_MS 3600000

/* The defragmentation of one member. */
struct job {
    const struct rpc_member *member;
    uint64_t copy_timeout_ms;
    bool is_reached; /* the member has responded, and the request was sent to it */
    uint64_t old_file_bytes;
    uint64_t file_bytes;
    struct rpc_outcome outcome;
};

struct defrag {
    const struct cli_invocation *invocation;
    struct rpc_members members;
    bool is_named[MEMBERS_MAX];
};

/* ---- One member ------------------------------------------------------------------------------ */

/* The RPC acts on whichever node receives it, so the node's identity is checked first. */
static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    struct job *job = context;
    struct cli_probe probe = {.is_status_only = true};
    cli_probe_attempt(&probe, client, timeout_ms, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        return;
    if (probe.status.identity != job->member->id) {
        *ret_outcome = (struct rpc_outcome){.code = RPC_UNAVAILABLE,
                                            .detail = "another node responds at its address"};
        return;
    }
    job->is_reached = true;
    job->old_file_bytes = probe.status.state_file_bytes;
    rpc_client_defragment(client, job->copy_timeout_ms, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        return;
    struct rpc_outcome ignored; /* the copy is done, even if its size stays unknown */
    cli_probe_attempt(&probe, client, timeout_ms, &ignored);
    job->file_bytes = probe.status.state_file_bytes;
}

/* The given addresses come first, since they may be tunnels to otherwise unreachable members. */
static void run_job(struct job *job, struct cli_caller *caller, struct cli_flags flags) {
    for (size_t i = 0; i < cli_caller_count(caller) && !job->is_reached; i++)
        cli_caller_ask(caller, i, attempt, job, &job->outcome);
    if (job->is_reached)
        return;
    job->outcome =
        (struct rpc_outcome){.code = RPC_UNAVAILABLE, .detail = "its address is unknown"};
    flags.addresses = job->member->address;
    struct cli_caller *direct = *flags.addresses ? cli_caller_new_beside(caller, &flags) : NULL;
    if (direct != NULL)
        cli_caller_ask(direct, 0, attempt, job, &job->outcome);
    cli_caller_free(direct);
}

static void print_sizes(const struct job *job, bool is_json) {
    char before[TEXT_SIZE_BYTES], after[TEXT_SIZE_BYTES];
    if (is_json) {
        struct json json = cli_json_begin();
        json_text(&json, "member", job->member->name);
        json_u64(&json, "old_file_bytes", job->old_file_bytes);
        json_u64(&json, "file_bytes", job->file_bytes);
        cli_json_end(&json);
    } else {
        printf("defragmented %s: its state file went from %s to %s\n", job->member->name,
               text_print_size(before, job->old_file_bytes),
               text_print_size(after, job->file_bytes));
    }
    (void)cli_output_flush(); /* errors are reported at exit */
}

static enum cli_exit report_failure(const struct job *job) {
    const char *name = job->member->name, *detail = job->outcome.detail;
    enum rpc_code code = job->outcome.code;
    if (code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED) {
        cli_error("defrag: %s: %s; the command needs the role root", name, detail);
        return CLI_EXIT_ERROR;
    }
    if (!job->is_reached) {
        cli_error("defrag: %s (%s) was skipped: %s; if it is running, add an address that reaches "
                  "it to -addr",
                  name, job->member->address, detail);
        return CLI_EXIT_UNAVAILABLE;
    }
    if (code == RPC_DEADLINE_EXCEEDED || code == RPC_UNAVAILABLE) {
        cli_error("defrag: %s: %s; it may still be copying, so no further member was started", name,
                  detail);
        return CLI_EXIT_UNKNOWN;
    }
    cli_error("defrag: %s: %s", name, detail);
    return CLI_EXIT_ERROR;
}

static enum cli_exit defragment(const struct rpc_member *member, struct cli_caller *caller,
                                const struct cli_flags *flags) {
    bool has_timeout = (flags->given & CLI_FLAG_BIT(CLI_FLAG_TIMEOUT)) != 0;
    struct job job = {.member = member,
                      .copy_timeout_ms = has_timeout ? flags->timeout_ms : COPY_TIMEOUT_MS};
    run_job(&job, caller, *flags);
    if (job.outcome.code != RPC_OK)
        return report_failure(&job);
    print_sizes(&job, flags->is_json);
    return CLI_EXIT_OK;
}

/* ---- All members ----------------------------------------------------------------------------- */

/* The leader speeds up a running compaction while it waits to defragment, so it goes first. */
static int leader_first(const void *left, const void *right) {
    const struct rpc_member *a = left, *b = right;
    if (a->is_leader != b->is_leader)
        return a->is_leader ? -1 : 1;
    return strcmp(a->name, b->name);
}

static enum cli_exit mark_named(struct defrag *d, const char *word) {
    struct rpc_member_name name;
    bool is_valid = cli_member_read(word, &name);
    bool is_found = false;
    for (size_t i = 0; is_valid && i < d->members.count; i++) {
        const struct rpc_member *member = &d->members.members[i];
        if (name.id != 0 ? name.id == member->id : strcmp(name.name, member->name) == 0)
            d->is_named[i] = is_found = true;
    }
    if (is_found)
        return CLI_EXIT_OK;
    cli_error("defrag: %s is not a member; `phalanx members` lists them", word);
    return CLI_EXIT_NOT_FOUND;
}

static enum cli_exit choose_members(struct defrag *d, struct cli_caller *caller) {
    enum cli_exit end = cli_caller_members(caller, "defrag", &d->members);
    if (end != CLI_EXIT_OK)
        return end;
    if (d->members.count == 0) {
        cli_error("defrag: the server belongs to no cluster yet");
        return CLI_EXIT_UNAVAILABLE;
    }
    qsort(d->members.members, d->members.count, sizeof *d->members.members, leader_first);
    for (size_t i = 0; i < d->invocation->argument_count && end == CLI_EXIT_OK; i++)
        end = mark_named(d, d->invocation->arguments[i]);
    return end;
}

static enum cli_exit defragment_all(void *context, struct cli_caller *caller) {
    struct defrag *d = context;
    enum cli_exit end = choose_members(d, caller);
    if (end != CLI_EXIT_OK)
        return end;
    for (size_t i = 0; i < d->members.count && end != CLI_EXIT_UNKNOWN; i++) {
        const struct rpc_member *member = &d->members.members[i];
        if (d->invocation->argument_count > 0 ? !d->is_named[i] : member->is_invited)
            continue;
        enum cli_exit result = defragment(member, caller, d->invocation->flags);
        end = result != CLI_EXIT_OK ? result : end;
    }
    return end;
}

enum cli_exit cli_run_defrag(const struct cli_invocation *invocation) {
    struct defrag *d = calloc(1, sizeof *d);
    CHECK(d != NULL);
    d->invocation = invocation;
    enum cli_exit end = cli_caller_run(invocation->flags, defragment_all, d);
    free(d);
    return end;
}
