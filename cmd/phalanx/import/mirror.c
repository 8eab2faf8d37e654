/* All keys as they are at one revision; with -follow, then each change from the next one on:
 *
 *   copy -- all is there --> follow -- Ctrl-C, and all is there --> end
 *    ^                         |
 *    +-- history is compacted, or a lease has ended in the cluster too early
 *
 * What the cluster has is compared and not sent again, so that any failure may end in another copy.
 * So does a copy that takes longer than the source keeps the revision that is read. */
#include "phalanx/import/mirror.h"

#include "os/clock.h"
#include "phalanx/client/pager.h"
#include "phalanx/client/wait.h"
#include "phalanx/import/copy.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

/* How often the source is asked for its leases, and how far it is. */
#define ASK_EVERY_MS 1000

/* Without -follow, the import fails once this many copies have each lost a lease. */
#define LOSSES_MAX 3

struct mirror {
    const struct cli_invocation *invocation;
    struct cli_caller *source; /* its pages, then its changes */
    struct cli_caller *asker;  /* of the source, for all else */
    struct cli_copy copy;      /* into the cluster */
    struct cli_pager pager;    /* of the source */
    int64_t level;             /* the cluster has all changes up to this revision */
    int64_t newest;            /* revision of the source, as last heard */
    int64_t last;              /* revision to end at, once a signal has come; 0: none has */
    uint64_t ask_at_ms;
    uint64_t answers;     /* of all watches so far */
    enum cli_exit failed; /* the cluster or the source refuses a request; or CLI_EXIT_OK */
    bool must_copy;       /* changes alone do not make the cluster equal any more */
    bool is_compacted;    /* the source no longer has the revision that the copy was reading */
    bool is_over;
};

/* ---- Signals --------------------------------------------------------------------------------- */

static volatile sig_atomic_t signals;

static void on_signal(int number) {
    (void)number;
    signals++;
}

static void take_signals(void) {
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    CHECK(sigaction(SIGINT, &action, NULL) == 0 && sigaction(SIGTERM, &action, NULL) == 0);
}

/* ---- Leases ---------------------------------------------------------------------------------- */

/* As it was granted; one that has ended meanwhile is left out. */
static enum cli_exit hold_lease(struct mirror *mirror, int64_t id) {
    const struct kv_request request = {.operation = KV_LEASE_READ, .lease = id};
    struct kv_response response;
    if (id == 0 || cli_leases_holds(&mirror->copy.leases, id))
        return CLI_EXIT_OK;
    enum cli_exit end = cli_caller_etcd(mirror->asker, "import", &request, NULL, true, &response);
    if (end == CLI_EXIT_OK && mirror->copy.leases.has_lost) /* another cluster lacks them all */
        end = cli_copy_check_cluster(&mirror->copy);
    if (end != CLI_EXIT_OK || response.granted_ttl_s <= 0) /* ttl_s is 0 in the last second */
        return end;
    return cli_leases_hold(&mirror->copy.leases, id, response.granted_ttl_s);
}

static enum cli_exit hold_leases(struct mirror *mirror, int64_t *ids, size_t count,
                                 int64_t revision) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < count && end == CLI_EXIT_OK; i++) {
        end = hold_lease(mirror, ids[i]);
        if (end == CLI_EXIT_OK)
            end = cli_leases_renew(&mirror->copy.leases);
    }
    return end != CLI_EXIT_OK
               ? end
               : cli_leases_end_others(&mirror->copy.leases, ids, count, revision, mirror->level);
}

/* Only a linearizable read shows how far the source is. A partitioned member lists its leases and
 * names its revision too, but they are stale. */
static enum cli_exit find_newest(struct mirror *mirror) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = kv_smallest_key(),
                                                 .is_count_only = true}};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(mirror->asker, "import", &request, NULL, true, &response);
    if (end == CLI_EXIT_OK)
        mirror->newest = response.revision;
    return end;
}

/* Learn how far the source is, too. */
static enum cli_exit compare_leases(struct mirror *mirror) {
    const struct kv_request request = {.operation = KV_LEASE_LIST};
    struct kv_response response;
    enum cli_exit end = find_newest(mirror);
    if (end == CLI_EXIT_OK)
        end = cli_caller_etcd(mirror->asker, "import", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    size_t count = response.lease_count;
    int64_t *ids = calloc(count + 1, sizeof *ids); /* the next answer replaces the list */
    CHECK(ids != NULL);
    if (count > 0)
        memcpy(ids, response.leases, count * sizeof *ids);
    end = hold_leases(mirror, ids, count, response.revision);
    free(ids);
    return end;
}

/* ---- Copying --------------------------------------------------------------------------------- */

static enum cli_exit rewind_source(void *context) {
    struct mirror *mirror = context;
    const struct kv_span all = {.key = kv_smallest_key(), .end = kv_smallest_key()};
    cli_pager_close(&mirror->pager);
    cli_pager_init(&mirror->pager, mirror->source, "import", &all, 0);
    return CLI_EXIT_OK;
}

static enum cli_exit next_in_source(void *context, const struct kv_item **ret_item) {
    struct mirror *mirror = context;
    enum cli_exit end = cli_pager_next(&mirror->pager, ret_item);
    mirror->is_compacted = cli_caller_code(mirror->source) == RPC_OUT_OF_RANGE;
    return end == CLI_EXIT_OK && *ret_item != NULL ? hold_lease(mirror, (*ret_item)->lease) : end;
}

/* CLI_EXIT_NOT_FOUND: the cluster has lost a lease meanwhile. Earlier losses are repaired. */
static enum cli_exit copy_keys(struct cli_copy *copy, const struct cli_copy_source *source) {
    copy->leases.has_lost = false;
    enum cli_exit end = cli_copy_run(copy, source);
    if (end != CLI_EXIT_OK || !copy->leases.has_lost)
        return end;
    cli_error("import: a lease expired on the target during the copy, so keys may be missing");
    return CLI_EXIT_NOT_FOUND;
}

static enum cli_exit copy_all(struct mirror *mirror) {
    const struct cli_copy_source source = {mirror, rewind_source, next_in_source};
    struct cli_copy *copy = &mirror->copy;
    mirror->is_compacted = false;
    enum cli_exit end = cli_copy_check_cluster(copy);
    if (end == CLI_EXIT_OK)
        end = cli_copy_check(copy, &source);
    if (end == CLI_EXIT_OK)
        end = cli_leases_check(&copy->leases);
    if (end == CLI_EXIT_OK)
        end = compare_leases(mirror);
    if (end == CLI_EXIT_OK)
        end = cli_copy_pass_revision(copy, mirror->newest);
    if (end == CLI_EXIT_OK)
        end = copy_keys(copy, &source);
    mirror->level = mirror->pager.request.range.revision;
    mirror->must_copy = end != CLI_EXIT_OK;
    if (end == CLI_EXIT_OK)
        cli_copy_print(
            copy, mirror->invocation->flags->is_json, mirror->level,
            "older versions; the keys' revisions, as each has a new one; users and roles");
    return end == CLI_EXIT_OK && !cli_output_flush() ? CLI_EXIT_ERROR : end;
}

/* Copies until all is there, or a failure will not pass. While nothing has been copied yet, servers
 * that do not answer count as one: their addresses may be wrong. */
static enum cli_exit copy_again(struct mirror *mirror, bool waits) {
    enum cli_exit end = copy_all(mirror);
    unsigned losses = 0;
    while (end != CLI_EXIT_OK && signals == 0) {
        if (mirror->is_compacted)
            cli_error("import: the source has compacted that revision: the remaining keys come "
                      "from a newer one");
        else if (end == CLI_EXIT_NOT_FOUND &&
                 (mirror->invocation->flags->follows || ++losses < LOSSES_MAX))
            cli_error("import: comparing all keys again");
        else if (!waits || !cli_exit_is_outage(end))
            break;
        end = copy_all(mirror);
    }
    return end;
}

/* ---- Following ------------------------------------------------------------------------------- */

/* What becomes of a key. The lease is held already, unless it has ended. */
static struct kv_op op_of(const struct mirror *mirror, const struct kv_event *event) {
    const struct kv_item *item = &event->item;
    if (event->is_delete)
        return (struct kv_op){.kind = KV_OP_DELETE, .delete.span.key = item->key};
    bool has_lease = cli_leases_holds(&mirror->copy.leases, item->lease);
    return (struct kv_op){.kind = KV_OP_PUT,
                          .put = {.key = item->key,
                                  .value = item->value,
                                  .lease = has_lease ? item->lease : 0}};
}

/* The changes of one revision take effect together. */
static enum cli_exit add_revision(struct mirror *mirror, const struct kv_event *events,
                                  size_t count) {
    struct kv_op *ops = calloc(count, sizeof *ops);
    CHECK(ops != NULL);
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < count && end == CLI_EXIT_OK; i++) {
        end = hold_lease(mirror, events[i].item.lease);
        ops[i] = op_of(mirror, &events[i]);
    }
    if (end == CLI_EXIT_OK)
        end = cli_batch_add(mirror->copy.batch, ops, count);
    free(ops);
    return end;
}

static enum cli_exit apply(struct mirror *mirror, const struct kv_event *events, size_t count) {
    enum cli_exit end = CLI_EXIT_OK;
    cli_batch_discard(mirror->copy.batch); /* after a failure, the watch repeats those changes */
    for (size_t first = 0, next = 0; first < count && end == CLI_EXIT_OK; first = next) {
        while (next < count && events[next].item.mod_revision == events[first].item.mod_revision)
            next++;
        end = add_revision(mirror, events + first, next - first);
    }
    if (end == CLI_EXIT_OK)
        end = cli_batch_send(mirror->copy.batch);
    if (end == CLI_EXIT_OK && count > 0)
        mirror->level = events[count - 1].item.mod_revision;
    return end;
}

/* Between changes: the leases, the lag, and the signals. */
static enum cli_exit look_around(struct mirror *mirror) {
    uint64_t now = clock_ms();
    bool must_find_last = signals > 0 && mirror->last == 0;
    bool must_ask = now >= mirror->ask_at_ms || must_find_last;
    enum cli_exit end = must_ask ? compare_leases(mirror) : CLI_EXIT_OK;
    if (must_ask)
        mirror->ask_at_ms = now + ASK_EVERY_MS;
    if (end == CLI_EXIT_OK)
        end = cli_leases_renew(&mirror->copy.leases);
    if (end == CLI_EXIT_OK && must_find_last)
        mirror->last = mirror->newest;
    mirror->is_over =
        signals > 1 || (end == CLI_EXIT_OK && mirror->last != 0 && mirror->level >= mirror->last);
    mirror->must_copy |= mirror->copy.leases.has_lost;
    cli_progress_follow(&mirror->copy.progress, mirror->level, mirror->newest);
    return end;
}

static enum status take(void *context, const struct kv_event *events, size_t count,
                        int64_t revision) {
    struct mirror *mirror = context;
    mirror->answers++;
    if (revision > mirror->newest)
        mirror->newest = revision;
    /* An older copy of the source took its place; it would be silent until it is as far. */
    mirror->must_copy |= revision != 0 && revision < mirror->level;
    enum cli_exit end = mirror->must_copy ? CLI_EXIT_OK : apply(mirror, events, count);
    if (end == CLI_EXIT_OK)
        end = look_around(mirror);
    /* Ctrl-C does not wait for the cluster. follow() deals with an outage of the source. */
    bool gives_up = signals > 0 && cli_caller_code(mirror->asker) == RPC_OK;
    if (end == CLI_EXIT_NOT_FOUND) /* a put named a lease that the cluster has lost */
        mirror->must_copy = true;
    else if (gives_up || !cli_exit_is_outage(end))
        mirror->failed = end;
    return end == CLI_EXIT_OK && !mirror->is_over && !mirror->must_copy ? STATUS_OK
                                                                        : STATUS_ABORTED;
}

static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    struct mirror *mirror = context;
    const struct rpc_watch_request all = {.is_prefix = true, .from = mirror->level + 1};
    uint64_t before = mirror->answers;
    rpc_client_etcd_watch(client, &all, timeout_ms, take, mirror, ret_outcome);
    mirror->must_copy |= ret_outcome->code == RPC_OUT_OF_RANGE;
    if (mirror->must_copy)
        ret_outcome->code = RPC_OK; /* for this round of attempts */
    else if (mirror->answers > before)
        (void)cli_watch_resume(ret_outcome);
}

/* Until it is over, or another copy is needed. A source that is away may come back. */
static enum cli_exit follow(struct mirror *mirror) {
    while (mirror->failed == CLI_EXIT_OK && !mirror->is_over && !mirror->must_copy) {
        enum cli_exit end = cli_caller_read_keys(mirror->source, "import", (struct bytes){0}, true,
                                                 attempt, mirror);
        if (end == CLI_EXIT_OK)
            continue;
        if (!cli_exit_is_outage(end))
            mirror->failed = end;
        mirror->is_over = signals > 0;
        (void)cli_leases_renew(&mirror->copy.leases); /* if not, the keys are copied again */
    }
    cli_progress_close(&mirror->copy.progress);
    return mirror->failed;
}

/* ---- The command ----------------------------------------------------------------------------- */

/* How many keys the source had at the revision that was reached. */
static enum cli_exit count_keys(struct mirror *mirror, int64_t *ret_count) {
    const struct kv_request request = {
        .operation = KV_RANGE,
        .range = {.span = {.key = kv_smallest_key(), .end = kv_smallest_key()},
                  .revision = mirror->level,
                  .is_count_only = true},
    };
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(mirror->asker, "import", &request, NULL, true, &response);
    if (end == CLI_EXIT_OK)
        *ret_count = response.result.count;
    return end;
}

static void print_level(const struct mirror *mirror, int64_t key_count) {
    size_t lease_count = cli_leases_held(&mirror->copy.leases);
    if (mirror->invocation->flags->is_json)
        printf("{\"level\":true,\"revision\":%" PRId64 ",\"keys\":%" PRId64 ",\"leases\":%zu}\n",
               mirror->level, key_count, lease_count);
    else
        printf("level with the source at its revision %" PRId64 ": %" PRId64
               " keys and %zu leases\n",
               mirror->level, key_count, lease_count);
}

/* A batch merges revisions, so the cluster may have fallen behind while it followed. */
static enum cli_exit pass_last_revision(struct mirror *mirror) {
    mirror->copy.raised_revision = 0;
    enum cli_exit end = cli_copy_pass_revision(&mirror->copy, mirror->newest);
    if (!mirror->invocation->flags->is_json)
        cli_copy_print_raise(&mirror->copy);
    return end;
}

/* Another copy would repair a loss, but may undo the writes of clients that switched early. */
static enum cli_exit confirm_leases(struct cli_leases *leases) {
    enum cli_exit end = cli_leases_check(leases);
    if (end != CLI_EXIT_OK || !leases->has_lost)
        return end;
    cli_error("import: a lease expired or was revoked on the target, so keys may be missing: run "
              "the import again, unless clients already write to the target");
    return CLI_EXIT_ERROR;
}

/* What the operator decides the switch by. */
static enum cli_exit print_end(struct mirror *mirror) {
    int64_t key_count = 0;
    if (mirror->last != 0 && mirror->level >= mirror->last) {
        enum cli_exit end = count_keys(mirror, &key_count);
        if (end == CLI_EXIT_OK)
            end = pass_last_revision(mirror);
        if (end == CLI_EXIT_OK)
            end = confirm_leases(&mirror->copy.leases);
        if (end == CLI_EXIT_OK)
            print_level(mirror, key_count);
        return end;
    }
    if (mirror->invocation->flags->is_json)
        printf("{\"level\":false,\"revision\":%" PRId64 "}\n", mirror->level);
    else
        printf("ended at revision %" PRId64 " of the source, which has newer ones\n",
               mirror->level);
    return CLI_EXIT_ERROR;
}

static enum cli_exit run(struct mirror *mirror) {
    bool follows = mirror->invocation->flags->follows;
    enum cli_exit end = copy_again(mirror, false);
    if (end != CLI_EXIT_OK || !follows)
        return end;
    take_signals();
    while (end == CLI_EXIT_OK && !mirror->is_over) {
        end = follow(mirror);
        if (end != CLI_EXIT_OK || !mirror->must_copy)
            continue;
        cli_error("import: changes were missed: comparing all keys again");
        end = copy_again(mirror, true);
    }
    return end == CLI_EXIT_OK ? print_end(mirror) : end;
}

static enum cli_exit import_into(void *context, struct cli_caller *caller) {
    struct mirror *mirror = context;
    struct cli_flags source = *mirror->invocation->flags;
    source.addresses = source.source;
    source.user = source.source_user;
    source.token = "";
    mirror->source = cli_caller_new_beside(caller, &source);
    if (mirror->source == NULL)
        return CLI_EXIT_USAGE;
    mirror->asker = cli_caller_new_beside(caller, &source);
    if (source.follows) {
        cli_caller_set_use(mirror->source, RPC_USE_TRANSFERS);
        cli_caller_set_use(mirror->asker, RPC_USE_TRANSFERS);
        cli_caller_set_use(caller, RPC_USE_TRANSFERS);
    }
    enum cli_exit end = cli_copy_init(&mirror->copy, mirror->invocation->flags, caller, "import");
    if (end == CLI_EXIT_OK)
        end = run(mirror);
    cli_pager_close(&mirror->pager);
    cli_copy_close(&mirror->copy);
    cli_caller_free(mirror->asker);
    cli_caller_free(mirror->source);
    return end;
}

enum cli_exit cli_import_etcd(const struct cli_invocation *invocation) {
    struct mirror mirror = {.invocation = invocation};
    return cli_caller_run(invocation->flags, import_into, &mirror);
}
