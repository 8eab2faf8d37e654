#include "phalanx/migration/copy.h"

#include "phalanx/client/messages.h"
#include "phalanx/migration/walk.h"
#include "phalanx/output/output.h"

#include <stdlib.h>

enum cli_exit cli_copy_init(struct cli_copy *copy, const struct cli_flags *flags,
                            struct cli_caller *caller, const char *command) {
    *copy = (struct cli_copy){
        .command = command,
        .mode = flags->replaces ? CLI_COPY_REPLACE
                : flags->merges ? CLI_COPY_MERGE
                                : CLI_COPY_ALONE,
        .keeps_revision = flags->has_no_bump,
    };
    copy->batch = cli_batch_new(caller, command, &copy->progress);
    cli_guard_init(&copy->guard, copy->batch, &copy->own);
    copy->reader = cli_caller_new_beside(caller, flags);
    CHECK(copy->reader != NULL); /* the addresses are those of `caller` */
    if (flags->follows)
        cli_caller_set_use(copy->reader, RPC_USE_TRANSFERS);
    return cli_leases_init(&copy->leases, caller, command);
}

void cli_copy_close(struct cli_copy *copy) {
    cli_progress_close(&copy->progress);
    cli_leases_close(&copy->leases);
    cli_guard_close(&copy->guard);
    cli_own_writes_close(&copy->own);
    free(copy->checksums.list);
    cli_batch_free(copy->batch);
    cli_caller_free(copy->reader);
}

struct kv_op cli_copy_put_of(const struct cli_copy *copy, const struct kv_item *item) {
    bool has_lease = cli_leases_carries(&copy->leases, item->lease);
    return (struct kv_op){.kind = KV_OP_PUT,
                          .put = {.key = item->key,
                                  .value = item->value,
                                  .lease = has_lease ? item->lease : 0}};
}

enum cli_exit cli_copy_write(struct cli_copy *copy, const struct kv_op *ops, size_t count) {
    enum cli_exit end = cli_batch_add(copy->batch, ops, count);
    return end == CLI_EXIT_OK ? cli_leases_renew(&copy->leases) : end;
}

/* ---- Checking -------------------------------------------------------------------------------- */

/* Nothing may be lost by copying into the cluster: each key there is that of the source. */
struct cli_copy_status cli_copy_check(struct cli_copy *copy, const struct cli_copy_source *source) {
    if (copy->mode != CLI_COPY_ALONE || copy->is_checked)
        return (struct cli_copy_status){.end = CLI_EXIT_OK};
    struct cli_walk walk;
    cli_walk_open(&walk, copy, source);
    while (cli_walk_next(&walk) && walk.target_head != NULL) {
        if (walk.found == NULL ||
            (walk.wanted != NULL && bytes_equal(walk.wanted->value, walk.found->value)))
            continue;
        cli_error("%s: the cluster has other keys, and nothing was changed: -merge keeps them, "
                  "-replace deletes them",
                  copy->command);
        walk.status.end = CLI_EXIT_PRECONDITION;
    }
    copy->is_checked = walk.status.end == CLI_EXIT_OK;
    if (copy->is_checked)
        cli_own_writes_add_revisions(&copy->own, 0, walk.pager.request.range.revision);
    return cli_walk_close(&walk);
}

/* ---- Locks and elections --------------------------------------------------------------------- */

/* A key in a queue for a lock or an election. They are created last, in the order in which they
 * were created in the source, as those who wait are served in it. */
struct place {
    struct kv_op put; /* its strings are malloc()ed, the key and the value as one */
    int64_t create_revision;
};

struct places {
    struct place *list;
    size_t count;
    size_t capacity;
};

static void add_place(struct places *places, const struct kv_item *item, const struct kv_op *put) {
    if (places->count == places->capacity) {
        places->capacity = places->capacity == 0 ? 64 : 2 * places->capacity;
        places->list = reallocarray(places->list, places->capacity, sizeof *places->list);
    }
    uint8_t *memory = malloc(item->key.len + item->value.len);
    CHECK(places->list != NULL && memory != NULL);
    memcpy(memory, item->key.data, item->key.len);
    if (item->value.len > 0)
        memcpy(memory + item->key.len, item->value.data, item->value.len);
    struct place *place = &places->list[places->count++];
    *place = (struct place){*put, item->create_revision};
    place->put.put.key = bytes_of(memory, item->key.len);
    place->put.put.value = bytes_of(memory + item->key.len, item->value.len);
}

static int compare_places(const void *a, const void *b) {
    int64_t one = ((const struct place *)a)->create_revision;
    int64_t other = ((const struct place *)b)->create_revision;
    return (one > other) - (one < other);
}

static enum cli_exit put_places(struct cli_copy *copy, struct places *places) {
    enum cli_exit end = CLI_EXIT_OK;
    if (places->count > 0)
        qsort(places->list, places->count, sizeof *places->list, compare_places);
    for (size_t i = 0; i < places->count && end == CLI_EXIT_OK; i++)
        end = cli_copy_write(copy, &places->list[i].put, 1);
    return end;
}

static void close_places(struct places *places) {
    for (size_t i = 0; i < places->count; i++)
        free((void *)places->list[i].put.put.key.data);
    free(places->list);
}

/* ---- Copying --------------------------------------------------------------------------------- */

static enum cli_exit correct(const struct cli_walk *walk, struct places *places) {
    struct cli_copy *copy = walk->copy;
    if (copy->mode == CLI_COPY_ALONE && walk->found != NULL && walk->wanted != NULL &&
        !cli_own_writes_include(&copy->own, walk->found)) {
        cli_error("%s: another client has written the key %s on the target, so the copy is "
                  "incomplete; to discard all writes of other clients, import again with -replace",
                  copy->command, cli_quote_key(walk->found->key).text);
        return CLI_EXIT_PRECONDITION;
    }
    const struct kv_op op = cli_walk_correction(walk);
    if (walk->wanted != NULL)
        copy->leaseless_count += op.put.lease != walk->wanted->lease;
    if (walk->wanted == NULL || !cli_is_queued(op.put.key, op.put.lease))
        return cli_copy_write(copy, &op, 1);
    add_place(places, walk->wanted, &op);
    return CLI_EXIT_OK;
}

uint64_t cli_copy_checksum(struct bytes key, struct bytes value, int64_t lease) {
    return cli_own_writes_hash(key, value) ^ (uint64_t)lease;
}

static void add_checksum(struct cli_copy *copy, const struct kv_item *item) {
    struct cli_checksums *checksums = &copy->checksums;
    if (checksums->count == checksums->capacity) {
        checksums->capacity = checksums->capacity == 0 ? 64 : 2 * checksums->capacity;
        checksums->list =
            reallocarray(checksums->list, checksums->capacity, sizeof *checksums->list);
        CHECK(checksums->list != NULL);
    }
    checksums->list[checksums->count++] =
        cli_copy_checksum(item->key, item->value, cli_copy_put_of(copy, item).put.lease);
}

static enum cli_exit copy_key(const struct cli_walk *walk, struct places *places) {
    struct cli_copy *copy = walk->copy;
    enum cli_exit end = cli_walk_carry_lease(walk);
    if (end != CLI_EXIT_OK || cli_walk_keep(walk))
        return end;
    if (walk->wanted != NULL)
        add_checksum(copy, walk->wanted);
    if (!cli_walk_is_equal(walk))
        return correct(walk, places);
    copy->present_count++;
    if (copy->mode != CLI_COPY_MERGE) /* there it may be another client's key */
        cli_guard_offer(&copy->guard, walk->found);
    return CLI_EXIT_OK;
}

struct cli_copy_status cli_copy_run(struct cli_copy *copy, const struct cli_copy_source *source) {
    struct places places = {0};
    struct cli_walk walk;
    copy->present_count = copy->leaseless_count = 0;
    copy->checksums.count = 0;
    cli_batch_discard(copy->batch); /* what a failed attempt has left is out of date */
    enum cli_exit end = cli_guard_fence(&copy->guard, copy->command);
    if (end != CLI_EXIT_OK)
        return (struct cli_copy_status){.end = end};
    cli_progress_init(&copy->progress, copy->command, "keys", false);
    cli_walk_open(&walk, copy, source);
    while (cli_walk_next(&walk))
        walk.status.end = copy_key(&walk, &places);
    struct cli_copy_status status = cli_walk_close(&walk);
    if (status.end == CLI_EXIT_OK)
        status.end = put_places(copy, &places);
    if (status.end == CLI_EXIT_OK)
        status.end = cli_batch_send(copy->batch);
    close_places(&places);
    cli_progress_close(&copy->progress);
    return status;
}
