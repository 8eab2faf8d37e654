/* Copies all keys at one revision of the source. With -follow, it then applies each later change,
 * until Ctrl-C. In both cases it ends with a comparison, and only that can lead to IN_SYNC.
 *
 *   COPYING --> FOLLOWING -- Ctrl-C --> DRAINING --> COMPARING --> IN_SYNC
 *      |                                                 ^
 *      +---------------- without -follow ----------------+
 *
 * `successors` has all transitions. Those that lead back have two causes: a side has compacted a
 * revision that is needed, or the target has lost a lease. A copy sends only what differs, so it
 * can be repeated at any time. test/import searches the orders of these events. */
#include "phalanx/migration/from_etcd.h"

#include "base/plant.h"
#include "os/clock.h"
#include "phalanx/client/wait.h"
#include "phalanx/migration/copy.h"
#include "phalanx/migration/source.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

/* How often the source is asked for its revision and its leases. */
#define POLL_EVERY_MS 1000

/* Without -follow, the import fails once this many copies have each lost a lease. */
#define LOSSES_MAX 3

/* Without -follow, checksums replace the source's keys once it has compacted the revisions of this
 * many comparisons. They come last because they cannot show that the source was restored. */
#define COMPACTIONS_MAX 2

enum state {
    COPYING,   /* makes the target equal to the source's newest revision */
    FOLLOWING, /* applies the changes after `applied` */
    DRAINING,  /* likewise, but only until it has applied `last` */
    COMPARING, /* compares the target with the source at `applied` */
    /* The final states: */
    IN_SYNC,
    INTERRUPTED, /* by a second Ctrl-C, or by the first one while the source is unreachable */
    FAILED,      /* with the status `failure` */
};

#define TO(state) (1U << (state))
#define TO_ANY_FAILURE (TO(INTERRUPTED) | TO(FAILED))

static const unsigned successors[FAILED + 1] = {
    [COPYING] = TO(FOLLOWING) | TO(COMPARING) | TO(COPYING) | TO_ANY_FAILURE,
    [FOLLOWING] = TO(DRAINING) | TO(COPYING) | TO_ANY_FAILURE,
    [DRAINING] = TO(COMPARING) | TO(COPYING) | TO_ANY_FAILURE,
    [COMPARING] = TO(IN_SYNC) | TO(FOLLOWING) | TO(COPYING) | TO_ANY_FAILURE,
};

struct mirror {
    const struct cli_flags *flags;
    struct cli_source source;
    struct cli_copy copy; /* into the target */
    enum state state;     /* only enter() changes it */
    enum cli_exit failure;
    /* Revisions of the source: */
    int64_t applied;  /* the target has all changes up to here; 0: no copy has finished yet */
    int64_t received; /* the target or the batch has all changes up to here */
    int64_t last;     /* the newest after Ctrl-C; only while DRAINING */
    struct cli_progress lag; /* shown while it watches */
    uint64_t poll_at_ms;
    uint64_t response_count;   /* of all watches */
    unsigned loss_count;       /* copies that have lost a lease */
    unsigned compaction_count; /* comparisons whose revision the source has compacted */
};

/* ---- States ---------------------------------------------------------------------------------- */

static volatile sig_atomic_t signals;

static void on_signal(int number) {
    (void)number;
    signals++;
}

static void take_signals(void) {
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    CHECK(sigaction(SIGINT, &action, NULL) == 0 && sigaction(SIGTERM, &action, NULL) == 0);
}

static bool is_watching(const struct mirror *mirror) {
    return mirror->state == FOLLOWING || mirror->state == DRAINING;
}

static void enter(struct mirror *mirror, enum state next) {
    CHECK(successors[mirror->state] & TO(next));
    switch (next) {
    case FOLLOWING: CHECK(mirror->flags->follows && mirror->applied > 0); break;
    case DRAINING: CHECK(signals > 0 && mirror->last > 0); break;
    case COMPARING: CHECK(mirror->applied > 0 && mirror->applied >= mirror->last); break;
    case INTERRUPTED: CHECK(signals > 0); break;
    case FAILED: CHECK(mirror->failure != CLI_EXIT_OK); break;
    case COPYING:
    case IN_SYNC: break;
    }
    if (next != DRAINING) {
        mirror->last = 0;
        cli_progress_close(&mirror->lag);
    }
    mirror->state = next;
}

static void fail(struct mirror *mirror, enum cli_exit failure) {
    mirror->failure = failure;
    enter(mirror, signals > 1 ? INTERRUPTED : FAILED);
}

/* Whether to outwait this failure. Before the first copy, the addresses may be wrong. */
static bool waits_for(const struct mirror *mirror, enum cli_exit failure) {
    return cli_exit_is_outage(failure) && mirror->flags->follows && mirror->applied > 0 &&
           signals == 0;
}

/* ---- Copying and comparing ------------------------------------------------------------------- */

static void rewind_keys(void *context) {
    struct mirror *mirror = context;
    cli_source_rewind(&mirror->source, mirror->state == COMPARING ? mirror->applied : 0);
}

static struct cli_copy_status next_key(void *context, const struct kv_item **ret_item) {
    struct mirror *mirror = context;
    return signals > 1 ? (struct cli_copy_status){.end = CLI_EXIT_ERROR}
                       : cli_source_next(&mirror->source, ret_item);
}

static enum cli_exit carry_lease(void *context, const struct kv_item *item) {
    struct mirror *mirror = context;
    return cli_source_carry_item_lease(&mirror->source, &mirror->copy.leases, item);
}

static enum cli_exit has_lease_ended(void *context, int64_t id, bool *ret_has_ended) {
    struct mirror *mirror = context;
    return cli_source_has_lease_ended(&mirror->source, id, ret_has_ended);
}

static struct cli_copy_source keys_of(struct mirror *mirror) {
    return (struct cli_copy_source){mirror, rewind_keys, next_key, carry_lease, has_lease_ended};
}

/* Whether a compaction has ended the copy or the comparison. If so, this says that it restarts. */
static bool tell_compaction(struct cli_copy_status status) {
    if (status.compacted != CLI_NEITHER_SIDE)
        cli_error("import: the %s has compacted that revision: continuing with a newer one",
                  status.compacted == CLI_SOURCE_SIDE ? "source" : "target");
    return status.compacted != CLI_NEITHER_SIDE;
}

static enum cli_exit sync_leases(struct mirror *mirror) {
    enum cli_exit end = cli_source_sync_leases(&mirror->source, &mirror->copy.leases);
    mirror->poll_at_ms = clock_ms() + POLL_EVERY_MS;
    return end;
}

static struct cli_copy_status check_sides(struct mirror *mirror,
                                          const struct cli_copy_source *keys) {
    enum cli_exit end = cli_copy_check_cluster(&mirror->copy);
    if (end == CLI_EXIT_OK)
        end = cli_source_find_revision(&mirror->source);
    return end == CLI_EXIT_OK ? cli_copy_check(&mirror->copy, keys)
                              : (struct cli_copy_status){.end = end};
}

static enum cli_exit prepare_copy(struct mirror *mirror) {
    struct cli_copy *copy = &mirror->copy;
    enum cli_exit end = cli_copy_pass_revision(copy, mirror->source.revision);
    if (end == CLI_EXIT_OK)
        end = cli_leases_renew_all(&copy->leases);
    if (end != CLI_EXIT_OK)
        return end;
    cli_leases_release_lost(&copy->leases);
    return sync_leases(mirror);
}

static enum cli_exit finish_copy(struct mirror *mirror) {
    struct cli_copy *copy = &mirror->copy;
    enum cli_exit end = cli_leases_renew_all(&copy->leases);
    if (end != CLI_EXIT_OK)
        return end;
    if (copy->leases.lost_count > 0) {
        cli_error("import: a lease expired on the target during the copy, so keys may be missing");
        return CLI_EXIT_NOT_FOUND;
    }
    mirror->applied = mirror->source.pager.request.range.revision;
    return cli_leases_revoke_ended(&copy->leases, mirror->applied);
}

/* Both sides are checked before anything is written.
 * CLI_EXIT_NOT_FOUND: the target has lost a lease meanwhile. */
static struct cli_copy_status copy_keys(struct mirror *mirror) {
    const struct cli_copy_source keys = keys_of(mirror);
    struct cli_copy_status status = check_sides(mirror, &keys);
    if (status.end == CLI_EXIT_OK)
        status.end = prepare_copy(mirror);
    if (status.end == CLI_EXIT_OK)
        status = cli_copy_run(&mirror->copy, &keys);
    if (status.end == CLI_EXIT_OK)
        status.end = finish_copy(mirror);
    return status;
}

static void print_copy(const struct mirror *mirror) {
    cli_copy_print(&mirror->copy, mirror->flags->is_json, mirror->applied,
                   "older versions; the keys' revisions, as each has a new one; users and roles");
}

static void begin_following(struct mirror *mirror) {
    take_signals(); /* before the line that tells scripts to go on */
    print_copy(mirror);
    if (cli_output_flush())
        enter(mirror, FOLLOWING);
    else
        fail(mirror, CLI_EXIT_ERROR);
}

static void run_copying(struct mirror *mirror) {
    bool follows = mirror->flags->follows;
    const struct cli_copy_status status = copy_keys(mirror);
    enum cli_exit end = status.end;
    if (end == CLI_EXIT_OK && follows) {
        begin_following(mirror);
    } else if (end == CLI_EXIT_OK) {
        enter(mirror, COMPARING);
    } else if (end == CLI_EXIT_NOT_FOUND && (follows || ++mirror->loss_count < LOSSES_MAX)) {
        cli_error("import: comparing all keys again");
        enter(mirror, COPYING);
    } else if (tell_compaction(status) || waits_for(mirror, end)) {
        enter(mirror, COPYING);
    } else {
        fail(mirror, end);
    }
}

/* A busy source may keep each revision long enough for the copy, but never for the comparison too.
 * More copies would then never end. */
static struct cli_copy_status compare_checksums(struct mirror *mirror,
                                                const struct cli_copy_source *keys) {
    /* A source that has gone back lacks the revision too. */
    struct cli_copy_status status = {.end = cli_source_find_revision(&mirror->source)};
    if (status.end != CLI_EXIT_OK)
        return status;
    cli_error("import: the source has compacted that revision: comparing the target with "
              "checksums of the copied keys");
    bool is_equal;
    status = cli_copy_compare_checksums(&mirror->copy, keys, &is_equal);
    if (status.end != CLI_EXIT_OK || is_equal)
        return status;
    /* Only another copy can find the key that differs. */
    return (struct cli_copy_status){CLI_EXIT_ERROR, CLI_SOURCE_SIDE};
}

static void run_comparing(struct mirror *mirror) {
    const struct cli_copy_source keys = keys_of(mirror);
    bool follows = mirror->flags->follows;
    struct cli_copy_status status = cli_copy_compare(&mirror->copy, &keys);
    if (status.compacted == CLI_SOURCE_SIDE && !follows &&
        ++mirror->compaction_count >= COMPACTIONS_MAX)
        status = compare_checksums(mirror, &keys);
    if (status.end == CLI_EXIT_OK && follows) {
        /* A batch merges revisions, so the target's revision may have fallen behind. */
        mirror->copy.raised_revision = 0;
        status.end = cli_copy_pass_revision(&mirror->copy, mirror->source.revision);
    }
    if (status.end == CLI_EXIT_OK)
        enter(mirror, IN_SYNC);
    else if (tell_compaction(status) && !PLANTED(compaction_ends_comparison))
        enter(mirror, follows ? FOLLOWING : COPYING);
    else
        fail(mirror, status.end);
}

/* ---- Following ------------------------------------------------------------------------------- */

/* The changes of one revision take effect together. */
static enum cli_exit add_revision(struct mirror *mirror, const struct kv_event *events,
                                  size_t count) {
    struct kv_op *ops = calloc(count, sizeof *ops);
    CHECK(ops != NULL);
    for (size_t i = 0; i < count; i++)
        ops[i] = events[i].is_delete
                     ? (struct kv_op){KV_OP_DELETE, .delete.span.key = events[i].item.key}
                     : cli_copy_put_of(&mirror->copy, &events[i].item);
    enum cli_exit end = cli_copy_write(&mirror->copy, ops, count);
    free(ops);
    mirror->received = events->item.mod_revision;
    return end;
}

/* While the source is known to be ahead, its responses share a batch. Otherwise a distant target
 * would get only one change for each round trip. */
static enum cli_exit apply(struct mirror *mirror, const struct kv_event *events, size_t count) {
    enum cli_exit end =
        cli_source_carry_event_leases(&mirror->source, &mirror->copy.leases, events, count);
    for (size_t first = 0, next = 0; first < count && end == CLI_EXIT_OK; first = next) {
        while (next < count && events[next].item.mod_revision == events[first].item.mod_revision)
            next++;
        end = add_revision(mirror, events + first, next - first);
    }
    bool expects_more =
        count > 0 && mirror->received < mirror->source.revision && clock_ms() < mirror->poll_at_ms;
    if (end != CLI_EXIT_OK || expects_more)
        return end;
    end = cli_batch_send(mirror->copy.batch);
    if (end == CLI_EXIT_OK)
        mirror->applied = mirror->received;
    return end;
}

static enum cli_exit begin_draining(struct mirror *mirror) {
    enum cli_exit end = cli_source_find_revision(&mirror->source);
    if (end == CLI_EXIT_OK)
        end = sync_leases(mirror);
    if (end != CLI_EXIT_OK)
        return end;
    mirror->last = mirror->source.revision;
    enter(mirror, DRAINING);
    return CLI_EXIT_OK;
}

static enum cli_exit poll_source(struct mirror *mirror) {
    if (mirror->state == FOLLOWING && signals > 0)
        return begin_draining(mirror);
    if (clock_ms() < mirror->poll_at_ms)
        return CLI_EXIT_OK;
    enum cli_exit end = cli_source_check(&mirror->source);
    return end == CLI_EXIT_OK ? sync_leases(mirror) : end;
}

/* CLI_EXIT_NOT_FOUND: the target has lost a lease. */
static enum cli_exit follow(struct mirror *mirror, const struct kv_event *events, size_t count) {
    struct cli_leases *leases = &mirror->copy.leases;
    enum cli_exit end = apply(mirror, events, count);
    if (end == CLI_EXIT_OK)
        end = poll_source(mirror);
    if (end == CLI_EXIT_OK)
        end = cli_leases_revoke_ended(leases, mirror->applied);
    if (end == CLI_EXIT_OK)
        end = cli_leases_renew(leases);
    cli_progress_follow(&mirror->lag, mirror->applied, mirror->source.revision);
    return end == CLI_EXIT_OK && leases->lost_count > 0 ? CLI_EXIT_NOT_FOUND : end;
}

static void copy_again(struct mirror *mirror) {
    enter(mirror, COPYING);
    cli_error("import: changes were missed: comparing all keys again");
}

/* The state stays if the watch is to be opened again. */
static void handle_failure(struct mirror *mirror, enum cli_exit end, bool is_of_source) {
    if (waits_for(mirror, end))
        return;
    if (cli_exit_is_outage(end) && is_of_source)
        enter(mirror, INTERRUPTED);
    else if (end == CLI_EXIT_NOT_FOUND)
        copy_again(mirror);
    else
        fail(mirror, end);
}

/* Also called several times a second without changes. */
static enum status take_changes(void *context, const struct kv_event *events, size_t count,
                                int64_t revision) {
    struct mirror *mirror = context;
    CHECK(is_watching(mirror) && mirror->applied <= mirror->received);
    mirror->response_count++;
    if (revision > mirror->source.revision)
        mirror->source.revision = revision;
    enum cli_exit end = follow(mirror, events, count);
    if (end != CLI_EXIT_OK)
        handle_failure(mirror, end, cli_caller_code(mirror->source.asker) != RPC_OK);
    else if (signals > 1)
        enter(mirror, INTERRUPTED);
    else if (mirror->state == DRAINING && mirror->applied >= mirror->last)
        enter(mirror, COMPARING);
    return end == CLI_EXIT_OK && is_watching(mirror) ? STATUS_OK : STATUS_ABORTED;
}

/* A watch does not show which cluster serves it, so each one begins with a check of its server. */
static void attempt_watch(void *context, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome) {
    struct mirror *mirror = context;
    if (!cli_source_check_server(&mirror->source, client, timeout_ms, ret_outcome))
        fail(mirror, CLI_EXIT_ERROR);
    if (!is_watching(mirror) || ret_outcome->code != RPC_OK)
        return;
    cli_batch_discard(mirror->copy.batch); /* this watch repeats those changes */
    mirror->received = mirror->applied;
    const struct rpc_watch_request all = {.is_prefix = true, .from = mirror->applied + 1};
    uint64_t responses_before = mirror->response_count;
    rpc_client_etcd_watch(client, &all, timeout_ms, take_changes, mirror, ret_outcome);
    if (is_watching(mirror) && ret_outcome->code == RPC_OUT_OF_RANGE)
        copy_again(mirror);
    if (!is_watching(mirror))
        ret_outcome->code = RPC_OK;
    else if (mirror->response_count > responses_before)
        (void)cli_watch_resume(ret_outcome);
}

static void run_watching(struct mirror *mirror) {
    cli_progress_init(&mirror->lag, "import", NULL, false);
    enum cli_exit end = cli_caller_read_keys(mirror->source.reader, "import", (struct bytes){0},
                                             true, attempt_watch, mirror);
    if (end == CLI_EXIT_OK)
        return;
    handle_failure(mirror, end, true);
    if (is_watching(mirror))
        (void)cli_leases_renew(&mirror->copy.leases); /* a lost lease leads to another copy */
}

/* ---- The command ----------------------------------------------------------------------------- */

static void print_in_sync(const struct mirror *mirror) {
    if (mirror->flags->follows)
        cli_copy_print_in_sync(&mirror->copy, mirror->flags->is_json, mirror->applied);
    else
        print_copy(mirror);
}

static void print_interrupted(const struct mirror *mirror) {
    if (mirror->flags->is_json)
        printf("{\"level\":false,\"revision\":%" PRId64 "}\n", mirror->applied);
    else
        printf("ended at revision %" PRId64 " of the source, which may have newer ones; the keys "
               "were not compared\n",
               mirror->applied);
}

static enum cli_exit run(struct mirror *mirror) {
    for (;;) {
        switch (mirror->state) {
        case COPYING: run_copying(mirror); break;
        case FOLLOWING:
        case DRAINING: run_watching(mirror); break;
        case COMPARING: run_comparing(mirror); break;
        case IN_SYNC: print_in_sync(mirror); return CLI_EXIT_OK;
        case INTERRUPTED: print_interrupted(mirror); return CLI_EXIT_ERROR;
        case FAILED: return mirror->failure;
        }
    }
}

static enum cli_exit import_into(void *context, struct cli_caller *caller) {
    struct mirror *mirror = context;
    enum cli_exit end = CLI_EXIT_USAGE;
    if (mirror->flags->follows)
        cli_caller_set_use(caller, RPC_USE_TRANSFERS);
    if (cli_source_init(&mirror->source, caller, mirror->flags))
        end = cli_copy_init(&mirror->copy, mirror->flags, caller, "import");
    if (end == CLI_EXIT_OK)
        end = run(mirror);
    cli_copy_close(&mirror->copy);
    cli_source_close(&mirror->source);
    return end;
}

enum cli_exit cli_import_etcd(const struct cli_invocation *invocation) {
    struct mirror mirror = {.flags = invocation->flags, .state = COPYING};
    signals = 0;
    return cli_caller_run(invocation->flags, import_into, &mirror);
}
