/* The comparison that ends an import. A restore of either side, a lost lease or another client's
 * write may leave no other trace, so the import reports success only after it has read both
 * sides. */
#include "base/plant.h"
#include "phalanx/client/messages.h"
#include "phalanx/migration/walk.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

static enum cli_exit report(struct cli_copy *copy, const char *kind, const char *name,
                            const char *difference) {
    cli_progress_close(&copy->progress);
    cli_error("%s: the %s %s %s, so the target differs from the source; %s", copy->command, kind,
              name, difference,
              copy->mode == CLI_COPY_MERGE
                  ? "to overwrite the keys that the source has, run the import again with -merge"
                  : "to discard what differs on the target, including any writes of its clients, "
                    "run the import again with -replace");
    return CLI_EXIT_ERROR;
}

static enum cli_exit report_key(const struct cli_walk *walk) {
    const struct kv_item *item = walk->wanted != NULL ? walk->wanted : walk->found;
    return report(walk->copy, "key", cli_quote_key(item->key).text,
                  walk->found == NULL    ? "is missing on the target"
                  : walk->wanted == NULL ? "exists only on the target"
                  : bytes_equal(walk->wanted->value, walk->found->value)
                      ? "has another lease on the target"
                      : "has another value on the target");
}

/* A lease that has ended on both sides is no difference, and neither are its keys. */
static enum cli_exit has_lease_ended(const struct cli_copy *copy,
                                     const struct cli_copy_source *source, int64_t id,
                                     bool *ret_has_ended) {
    *ret_has_ended = false;
    if (source->has_lease_ended == NULL || !cli_leases_carries(&copy->leases, id))
        return CLI_EXIT_OK;
    return source->has_lease_ended(source->context, id, ret_has_ended);
}

static enum cli_exit compare_key(const struct cli_walk *walk) {
    struct cli_copy *copy = walk->copy;
    CHECK(walk->wanted != NULL || walk->found != NULL);
    enum cli_exit end = cli_walk_carry_lease(walk);
    if (end != CLI_EXIT_OK || cli_walk_is_equal(walk) || cli_walk_keep(walk))
        return end;
    if (walk->found == NULL) {
        bool has_ended;
        end = has_lease_ended(copy, walk->source, walk->wanted->lease, &has_ended);
        return end != CLI_EXIT_OK || has_ended ? end : report_key(walk);
    }
    bool is_late_attempt = cli_own_writes_is_unacknowledged(&copy->own, walk->found);
    if ((!is_late_attempt || PLANTED(no_repair)) && !PLANTED(comparison_overwrites))
        return report_key(walk);
    const struct kv_op op = cli_walk_correction(walk);
    return cli_copy_write(copy, &op, 1);
}

static struct cli_copy_status compare_keys(struct cli_copy *copy,
                                           const struct cli_copy_source *source) {
    struct cli_walk walk;
    cli_progress_init(&copy->progress, "import: comparing", "keys", false);
    cli_walk_open(&walk, copy, source);
    while (cli_walk_next(&walk)) {
        if (walk.wanted != NULL)
            cli_progress_add(&copy->progress, 1, walk.wanted->key.len + walk.wanted->value.len);
        walk.status.end = compare_key(&walk);
    }
    struct cli_copy_status status = cli_walk_close(&walk);
    if (status.end == CLI_EXIT_OK)
        status.end = cli_batch_send(copy->batch);
    cli_progress_close(&copy->progress);
    return status;
}

/* This comes last, because a lease can take its keys away after they were read. It also leaves the
 * owners the whole TTL to take over. */
static enum cli_exit compare_leases(struct cli_copy *copy, const struct cli_copy_source *source) {
    const struct cli_leases *leases = &copy->leases;
    enum cli_exit end = cli_leases_renew_all(&copy->leases);
    for (size_t i = 0; i < leases->count && end == CLI_EXIT_OK; i++) {
        if (leases->list[i].state != CLI_LEASE_LOST)
            continue;
        bool has_ended;
        end = has_lease_ended(copy, source, leases->list[i].id, &has_ended);
        if (end != CLI_EXIT_OK || has_ended)
            continue;
        char id[17];
        (void)snprintf(id, sizeof id, "%" PRIx64, (uint64_t)leases->list[i].id);
        end = report(copy, "lease", id, "has expired or was revoked on the target");
    }
    return end;
}

struct cli_copy_status cli_copy_compare(struct cli_copy *copy,
                                        const struct cli_copy_source *source) {
    if (PLANTED(no_comparison))
        return (struct cli_copy_status){.end = CLI_EXIT_OK};
    cli_batch_discard(copy->batch);
    struct cli_copy_status status = {.end = cli_copy_check_cluster(copy)};
    if (status.end == CLI_EXIT_OK)
        status.end = cli_guard_fence(&copy->guard, copy->command);
    for (bool has_repaired = true; has_repaired && status.end == CLI_EXIT_OK;) {
        uint64_t sent_before = copy->batch->sent;
        status = compare_keys(copy, source);
        has_repaired = copy->batch->sent > sent_before;
    }
    if (status.end == CLI_EXIT_OK)
        status.end = compare_leases(copy, source);
    return status;
}

/* ---- Without the source's keys --------------------------------------------------------------- */

static void rewind_nothing(void *context) {
    (void)context;
}

static struct cli_copy_status next_of_nothing(void *context, const struct kv_item **ret_item) {
    (void)context;
    *ret_item = NULL;
    return (struct cli_copy_status){.end = CLI_EXIT_OK};
}

struct cli_copy_status cli_copy_compare_checksums(struct cli_copy *copy,
                                                  const struct cli_copy_source *source,
                                                  bool *ret_is_equal) {
    const struct cli_copy_source nothing = {.rewind = rewind_nothing, .next = next_of_nothing};
    const struct cli_checksums *checksums = &copy->checksums;
    size_t matched = 0;
    bool has_wrong_key = false;
    struct cli_walk walk;
    cli_progress_init(&copy->progress, "import: comparing", "keys", false);
    cli_walk_open(&walk, copy, &nothing);
    while (!has_wrong_key && cli_walk_next(&walk)) {
        const struct kv_item *item = walk.found;
        cli_progress_add(&copy->progress, 1, item->key.len + item->value.len);
        if (matched < checksums->count &&
            checksums->list[matched] == cli_copy_checksum(item->key, item->value, item->lease))
            matched++;
        else
            has_wrong_key = !cli_walk_keep(&walk);
    }
    struct cli_copy_status status = cli_walk_close(&walk);
    cli_progress_close(&copy->progress);
    copy->source_count = checksums->count;
    *ret_is_equal = !has_wrong_key && matched == checksums->count;
    if (status.end == CLI_EXIT_OK && *ret_is_equal)
        status.end = compare_leases(copy, source);
    return status;
}
