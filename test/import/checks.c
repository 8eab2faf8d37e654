#include "world.h"

#include <stdlib.h>

#define KEY(item) (int)(item)->key.len, (const char *)(item)->key.data

static struct kv_result read_keys(struct applier *state, int64_t revision) {
    const struct kv_request request = {KV_RANGE,
                                       .range = {{bytes_of_text("key/"), bytes_of_text("key0")},
                                                 .revision = revision}};
    struct kv_response response;
    kv_machine_read(state->machine, &request, &response);
    if (response.status != STATUS_OK)
        world_fail("exit 0, but the source has no such revision");
    return response.result;
}

static int compare_keys(const void *a, const void *b) {
    return bytes_compare(((const struct kv_item *)a)->key, ((const struct kv_item *)b)->key);
}

static const struct kv_item *find(const struct kv_result *keys, const struct kv_item *item) {
    if (keys->item_count == 0)
        return NULL;
    return bsearch(item, keys->items, keys->item_count, sizeof *item, compare_keys);
}

static int64_t last_printed_revision(const char *output) {
    static const char field[] = "\"revision\":";
    const char *last = NULL;
    for (const char *at = output; (at = strstr(at, field)) != NULL; at++)
        last = at;
    if (last == NULL)
        world_fail("exit 0, but no revision was printed");
    return strtoll(last + strlen(field), NULL, 10);
}

static void expect_copied(const struct kv_item *wanted, const struct kv_item *found) {
    bool has_ended = wanted->lease != 0 && !cluster_has_lease(world_source(), wanted->lease);
    if (found == NULL && has_ended)
        return;
    if (found == NULL)
        world_fail("exit 0, but %.*s is missing", KEY(wanted));
    if (!bytes_equal(found->value, wanted->value))
        world_fail("exit 0, but the value of %.*s differs", KEY(wanted));
    if (found->lease != wanted->lease)
        world_fail("exit 0, but the lease of %.*s differs", KEY(wanted));
}

/* A key that the import did not write may stay, unless the mode is -replace. */
static bool may_stay(const struct kv_item *found) {
    bool is_of_other_client = bytes_equal(found->value, bytes_of_text("other"));
    if (world.mode == MODE_MERGE && found->mod_revision <= world.start_revision)
        return true;
    return world.mode != MODE_REPLACE && is_of_other_client;
}

void checks_expect_equal(const char *output) {
    const struct kv_result wanted =
        read_keys(world_source()->history, last_printed_revision(output));
    const struct kv_result found = read_keys(world_target()->state, 0);
    for (size_t i = 0; i < wanted.item_count; i++)
        expect_copied(&wanted.items[i], find(&found, &wanted.items[i]));
    for (size_t i = 0; i < found.item_count; i++)
        if (find(&wanted, &found.items[i]) == NULL && !may_stay(&found.items[i]))
            world_fail("exit 0, but the deleted key %.*s is present", KEY(&found.items[i]));
    if (world.mode == MODE_REPLACE && cluster_has_key(world_target(), bytes_of_text(OTHER_KEY)))
        world_fail("exit 0, but -replace has left another client's key");
    if (cluster_revision(world_target()) < last_printed_revision(output) && world.follows)
        world_fail("exit 0, but the target's revision is below the source's");
}

/* Only a repeated copy with -merge or -replace may overwrite them, and only -replace deletes. */
static void expect_other_writes(const char *output) {
    if (world.has_other_key && world.mode != MODE_REPLACE &&
        !cluster_has_key(world_target(), bytes_of_text(OTHER_KEY)))
        world_fail("another client's key was deleted");
    bool has_copied_again = strstr(output, "comparing all keys again") != NULL ||
                            strstr(output, "has compacted") != NULL ||
                            strstr(output, "UNAVAILABLE") != NULL;
    if (world.has_other_put && (world.mode == MODE_ALONE || !has_copied_again) &&
        strcmp(applier_value(world_target()->state, STABLE_KEY), "other") != 0)
        world_fail("another client's put was undone");
}

static bool must_succeed(const char *output) {
    unsigned harmless = FAULTS_ORDINARY;
    if (world.mode != MODE_REPLACE)
        harmless |= FAULT_BIT(FAULT_OTHER_KEY);
    if ((world.struck & ~harmless) != 0 || world.has_hidden_loss)
        return false;
    if (world.mode == MODE_ALONE && world.start_revision > 1 &&
        strstr(output, "nothing was changed") != NULL)
        return false; /* the source has changed since an earlier import */
    /* Before its first copy has finished, or after Ctrl-C, an import does not outwait an outage. */
    unsigned outages = FAULT_BIT(FAULT_SOURCE_OUTAGE) | FAULT_BIT(FAULT_TARGET_OUTAGE) |
                       FAULT_BIT(FAULT_LEARNER) | FAULT_BIT(FAULT_LOST_RESPONSE);
    return (world.faults & outages) == 0 ||
           (world.follows && world.is_patient && strstr(output, "\"imported\":") != NULL);
}

void checks_after_exit(enum cli_exit end, const char *output) {
    if (world.struck & FAULTS_OF_LOST_SOURCE) {
        if (world.had_stable_key && !cluster_has_key(world_target(), bytes_of_text(STABLE_KEY)))
            world_fail("the source was lost, and the target has lost its keys too");
        if (end == CLI_EXIT_OK)
            world_fail("exit 0, but the source was lost");
    }
    expect_other_writes(output);
    if (end == CLI_EXIT_OK)
        checks_expect_equal(output);
    else if (must_succeed(output))
        world_fail("ordinary faults ended the import with status %d", end);
}
