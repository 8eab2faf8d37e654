#include "phalanx/import/copy.h"

#include "phalanx/client/messages.h"
#include "phalanx/client/pager.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

/* A key in a queue for a lock or an election. They are created last, in the order in which they
 * were created in the source, as those who wait are served in it. */
struct place {
    struct kv_op put; /* its strings are malloc()ed, the key and the value as one */
    int64_t create_revision;
};

/* One comparison of the source with the cluster, key by key. */
struct walk {
    struct cli_copy *copy;
    const struct cli_copy_source *source;
    struct cli_pager pager;
    const struct kv_item *wanted; /* of the source; NULL: it has no more */
    const struct kv_item *found;  /* in the cluster; likewise */
    struct place *places;
    size_t place_count;
    size_t place_capacity;
};

enum cli_exit cli_copy_init(struct cli_copy *copy, const struct cli_flags *flags,
                            struct cli_caller *caller, const char *command) {
    *copy = (struct cli_copy){
        .command = command,
        .mode = flags->replaces ? CLI_COPY_REPLACE
                : flags->merges ? CLI_COPY_MERGE
                                : CLI_COPY_ALONE,
    };
    copy->batch = cli_batch_new(caller, command, &copy->progress);
    copy->batch->observer = cli_own_writes_add_batch;
    copy->batch->observer_context = &copy->own;
    copy->reader = cli_caller_new_beside(caller, flags);
    CHECK(copy->reader != NULL); /* the addresses are those of `caller` */
    if (flags->follows)
        cli_caller_set_use(copy->reader, RPC_USE_TRANSFERS);
    return cli_leases_init(&copy->leases, caller, command);
}

void cli_copy_close(struct cli_copy *copy) {
    cli_progress_close(&copy->progress);
    cli_leases_close(&copy->leases);
    cli_own_writes_close(&copy->own);
    cli_batch_free(copy->batch);
    cli_caller_free(copy->reader);
}

/* ---- Changes --------------------------------------------------------------------------------- */

static struct kv_op put_of(const struct cli_copy *copy, const struct kv_item *item) {
    bool has_lease = item->lease != 0 && cli_leases_holds(&copy->leases, item->lease);
    return (struct kv_op){.kind = KV_OP_PUT,
                          .put = {.key = item->key,
                                  .value = item->value,
                                  .lease = has_lease ? item->lease : 0}};
}

static void add_place(struct walk *walk, const struct kv_item *item, const struct kv_op *put) {
    if (walk->place_count == walk->place_capacity) {
        walk->place_capacity = walk->place_capacity == 0 ? 64 : 2 * walk->place_capacity;
        walk->places = reallocarray(walk->places, walk->place_capacity, sizeof *walk->places);
    }
    uint8_t *memory = malloc(item->key.len + item->value.len);
    CHECK(walk->places != NULL && memory != NULL);
    memcpy(memory, item->key.data, item->key.len);
    if (item->value.len > 0)
        memcpy(memory + item->key.len, item->value.data, item->value.len);
    struct place *place = &walk->places[walk->place_count++];
    *place = (struct place){*put, item->create_revision};
    place->put.put.key = bytes_of(memory, item->key.len);
    place->put.put.value = bytes_of(memory + item->key.len, item->value.len);
}

static enum cli_exit put(struct walk *walk, const struct kv_item *item) {
    struct kv_op op = put_of(walk->copy, item);
    walk->copy->leaseless_count += item->lease != 0 && op.put.lease == 0;
    if (!cli_is_queued(item->key, op.put.lease))
        return cli_batch_add(walk->copy->batch, &op, 1);
    add_place(walk, item, &op);
    return CLI_EXIT_OK;
}

static enum cli_exit overwrite(struct walk *walk) {
    const struct cli_copy *copy = walk->copy;
    if (copy->mode != CLI_COPY_ALONE || cli_own_writes_include(&copy->own, walk->found))
        return put(walk, walk->wanted);
    cli_error("%s: another client has written the key %s on the target, so the copy is incomplete; "
              "to discard all writes of other clients, import again with -replace",
              copy->command, cli_quote_key(walk->found->key).text);
    return CLI_EXIT_PRECONDITION;
}

static enum cli_exit delete_or_keep(struct walk *walk, const struct kv_item *item) {
    if (walk->copy->mode != CLI_COPY_REPLACE && !cli_own_writes_include(&walk->copy->own, item)) {
        if (walk->copy->kept_count++ == 0)
            walk->copy->first_kept = cli_quote_key(item->key);
        return CLI_EXIT_OK;
    }
    const struct kv_op op = {.kind = KV_OP_DELETE, .delete.span.key = item->key};
    return cli_batch_add(walk->copy->batch, &op, 1);
}

static int compare_places(const void *a, const void *b) {
    int64_t one = ((const struct place *)a)->create_revision;
    int64_t other = ((const struct place *)b)->create_revision;
    return (one > other) - (one < other);
}

static enum cli_exit put_places(struct walk *walk) {
    enum cli_exit end = CLI_EXIT_OK;
    if (walk->place_count > 0)
        qsort(walk->places, walk->place_count, sizeof *walk->places, compare_places);
    for (size_t i = 0; i < walk->place_count && end == CLI_EXIT_OK; i++)
        end = cli_batch_add(walk->copy->batch, &walk->places[i].put, 1);
    return end;
}

/* ---- Walking --------------------------------------------------------------------------------- */

/* Lower than 0: the cluster lacks the key that is wanted. Higher: it has one that is not. */
static int order_of(const struct walk *walk) {
    if (walk->wanted == NULL || walk->found == NULL)
        return walk->wanted == NULL ? 1 : -1;
    return bytes_compare(walk->wanted->key, walk->found->key);
}

static bool is_equal(const struct walk *walk) {
    const struct kv_op put = put_of(walk->copy, walk->wanted);
    return bytes_equal(walk->wanted->value, walk->found->value) &&
           put.put.lease == walk->found->lease;
}

static enum cli_exit next_wanted(struct walk *walk) {
    return walk->source->next(walk->source->context, &walk->wanted);
}

static enum cli_exit next_found(struct walk *walk) {
    return cli_pager_next(&walk->pager, &walk->found);
}

/* Carry out what makes the lower one of both keys equal, and go on behind it. */
static enum cli_exit settle(struct walk *walk) {
    int order = order_of(walk);
    enum cli_exit end = CLI_EXIT_OK;
    if (order > 0)
        end = delete_or_keep(walk, walk->found);
    else if (order < 0)
        end = put(walk, walk->wanted);
    else if (!is_equal(walk))
        end = overwrite(walk);
    else
        walk->copy->present_count++;
    if (end == CLI_EXIT_OK)
        end = cli_leases_renew(&walk->copy->leases);
    walk->copy->source_count += order <= 0;
    if (end == CLI_EXIT_OK && order <= 0)
        end = next_wanted(walk);
    return end == CLI_EXIT_OK && order >= 0 ? next_found(walk) : end;
}

/* Nothing may be lost by copying into the cluster: each key there is that of the source. */
static enum cli_exit check(struct walk *walk) {
    while (walk->found != NULL) {
        int order = order_of(walk);
        if (order > 0 || (order == 0 && !bytes_equal(walk->wanted->value, walk->found->value))) {
            cli_error("%s: the cluster has other keys, and nothing was changed: -merge keeps them, "
                      "-replace deletes them",
                      walk->copy->command);
            return CLI_EXIT_PRECONDITION;
        }
        enum cli_exit end = next_wanted(walk);
        if (end == CLI_EXIT_OK && order == 0)
            end = next_found(walk);
        if (end != CLI_EXIT_OK)
            return end;
    }
    cli_own_writes_add_revisions(&walk->copy->own, 0, walk->pager.request.range.revision);
    walk->copy->is_checked = true;
    return CLI_EXIT_OK;
}

static enum cli_exit change(struct walk *walk) {
    enum cli_exit end = CLI_EXIT_OK;
    while (end == CLI_EXIT_OK && (walk->wanted != NULL || walk->found != NULL))
        end = settle(walk);
    if (end == CLI_EXIT_OK)
        end = put_places(walk);
    return end == CLI_EXIT_OK ? cli_batch_send(walk->copy->batch) : end;
}

static enum cli_exit walk_with(struct cli_copy *copy, const struct cli_copy_source *source,
                               enum cli_exit (*body)(struct walk *walk)) {
    struct walk walk = {.copy = copy, .source = source};
    const struct kv_span all = {.key = kv_smallest_key(), .end = kv_smallest_key()};
    cli_pager_init(&walk.pager, copy->reader, copy->command, &all, 0);
    enum cli_exit end = source->rewind(source->context);
    if (end == CLI_EXIT_OK)
        end = next_wanted(&walk);
    if (end == CLI_EXIT_OK)
        end = next_found(&walk);
    if (end == CLI_EXIT_OK)
        end = body(&walk);
    cli_pager_close(&walk.pager);
    for (size_t i = 0; i < walk.place_count; i++)
        free((void *)walk.places[i].put.put.key.data);
    free(walk.places);
    return end;
}

enum cli_exit cli_copy_check(struct cli_copy *copy, const struct cli_copy_source *source) {
    bool is_needed = copy->mode == CLI_COPY_ALONE && !copy->is_checked;
    return is_needed ? walk_with(copy, source, check) : CLI_EXIT_OK;
}

enum cli_exit cli_copy_run(struct cli_copy *copy, const struct cli_copy_source *source) {
    copy->source_count = copy->present_count = copy->leaseless_count = copy->kept_count = 0;
    cli_batch_discard(copy->batch); /* what a failed attempt has left is out of date */
    cli_progress_init(&copy->progress, copy->command, "keys", false);
    enum cli_exit end = walk_with(copy, source, change);
    return end == CLI_EXIT_OK ? cli_leases_check(&copy->leases) : end;
}

/* ---- Results --------------------------------------------------------------------------------- */

static void print_json(const struct cli_copy *copy, int64_t revision, const char *left_behind) {
    struct json json = cli_json_begin();
    json_u64(&json, "imported", copy->source_count - copy->present_count);
    json_u64(&json, "present", copy->present_count);
    if (copy->kept_count > 0)
        json_u64(&json, "kept", copy->kept_count);
    json_u64(&json, "leases", cli_leases_held(&copy->leases));
    json_i64(&json, "revision", revision);
    if (copy->raised_revision > 0)
        json_i64(&json, "raised_revision", copy->raised_revision);
    json_text(&json, "not_carried", left_behind);
    cli_json_end(&json);
}

void cli_copy_print_raise(const struct cli_copy *copy) {
    if (copy->raised_revision > 0)
        printf("the revision was raised to %" PRId64 "%s\n", copy->raised_revision,
               copy->mode == CLI_COPY_MERGE
                   ? ", without a compaction: restart the source's watchers"
                   : " and compacted: watchers will list again");
}

void cli_copy_print(struct cli_copy *copy, bool is_json, int64_t revision,
                    const char *left_behind) {
    cli_progress_close(&copy->progress);
    if (copy->mode == CLI_COPY_ALONE && copy->kept_count > 0)
        cli_error("%s: warning: %" PRIu64
                  " keys that other clients wrote to the target were kept, such as %s",
                  copy->command, copy->kept_count, copy->first_kept.text);
    if (is_json) {
        print_json(copy, revision, left_behind);
        return;
    }
    printf("%" PRIu64 " keys", copy->source_count);
    if (copy->present_count > 0)
        printf(" (%" PRIu64 " were there)", copy->present_count);
    printf(" and %zu leases, as they were at revision %" PRId64 "\n",
           cli_leases_held(&copy->leases), revision);
    printf("not carried: %s\n", left_behind);
    cli_copy_print_raise(copy);
    if (copy->leaseless_count > 0)
        printf("%" PRIu64 " keys have no lease any more, as it had ended\n", copy->leaseless_count);
}
