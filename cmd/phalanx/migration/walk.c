#include "phalanx/migration/walk.h"

#include "base/plant.h"
#include "phalanx/client/messages.h"

static void advance_source(struct cli_walk *walk) {
    if (walk->status.end == CLI_EXIT_OK)
        walk->status = walk->source->next(walk->source->context, &walk->source_head);
}

static void advance_target(struct cli_walk *walk) {
    if (walk->status.end != CLI_EXIT_OK)
        return;
    walk->status.end = cli_pager_next(&walk->pager, &walk->target_head);
    if (walk->status.end != CLI_EXIT_OK && cli_caller_code(walk->pager.caller) == RPC_OUT_OF_RANGE)
        walk->status.compacted = CLI_TARGET_SIDE;
}

void cli_walk_open(struct cli_walk *walk, struct cli_copy *copy,
                   const struct cli_copy_source *source) {
    const struct kv_span all = {.key = kv_smallest_key(), .end = kv_smallest_key()};
    *walk = (struct cli_walk){.copy = copy, .source = source};
    copy->source_count = copy->kept_count = 0;
    cli_pager_init(&walk->pager, copy->reader, copy->command, &all, 0);
    source->rewind(source->context);
    advance_source(walk);
    advance_target(walk);
}

bool cli_walk_next(struct cli_walk *walk) {
    if (walk->wanted != NULL)
        advance_source(walk);
    if (walk->found != NULL)
        advance_target(walk);
    if (walk->status.end == CLI_EXIT_OK)
        walk->status.end = cli_leases_renew(&walk->copy->leases);
    const struct kv_item *wanted = walk->source_head, *found = walk->target_head;
    if (walk->status.end != CLI_EXIT_OK || (wanted == NULL && found == NULL))
        return false;
    int order = wanted != NULL && found != NULL ? bytes_compare(wanted->key, found->key) : 0;
    walk->wanted = order <= 0 ? wanted : NULL;
    walk->found = order >= 0 ? found : NULL;
    walk->copy->source_count += walk->wanted != NULL;
    return true;
}

struct cli_copy_status cli_walk_close(struct cli_walk *walk) {
    cli_pager_close(&walk->pager);
    return walk->status;
}

enum cli_exit cli_walk_carry_lease(const struct cli_walk *walk) {
    const struct kv_item *item = walk->wanted;
    if (item == NULL || item->lease == 0 || walk->source->carry_lease == NULL ||
        cli_leases_carries(&walk->copy->leases, item->lease))
        return CLI_EXIT_OK;
    return walk->source->carry_lease(walk->source->context, item);
}

bool cli_walk_is_equal(const struct cli_walk *walk) {
    return walk->wanted != NULL && walk->found != NULL &&
           bytes_equal(walk->wanted->value, walk->found->value) &&
           (cli_copy_put_of(walk->copy, walk->wanted).put.lease == walk->found->lease ||
            PLANTED(leases_are_equal));
}

bool cli_walk_keep(const struct cli_walk *walk) {
    struct cli_copy *copy = walk->copy;
    if (walk->wanted != NULL || copy->mode == CLI_COPY_REPLACE ||
        cli_own_writes_include(&copy->own, walk->found) || PLANTED(other_keys_are_own))
        return false;
    if (copy->kept_count++ == 0)
        copy->first_kept = cli_quote_key(walk->found->key);
    return true;
}

struct kv_op cli_walk_correction(const struct cli_walk *walk) {
    if (walk->wanted != NULL)
        return cli_copy_put_of(walk->copy, walk->wanted);
    return (struct kv_op){.kind = KV_OP_DELETE, .delete.span.key = walk->found->key};
}
