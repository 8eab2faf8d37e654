/* Which leases the source has. A lagging member's list may lack a new lease, so only the leader's
 * response to KV_LEASE_READ proves that a lease has ended. */
#include "base/plant.h"
#include "phalanx/migration/source.h"

#include <stdlib.h>

/* The TTL of a lease that had ended before the import could ask for it. Its keys are still copied
 * with it, or they would never expire. */
#define ENDED_TTL_S 10

static int compare_ids(const void *a, const void *b) {
    int64_t one = *(const int64_t *)a, other = *(const int64_t *)b;
    return (one > other) - (one < other);
}

static enum cli_exit read_ttls(struct cli_source *source, struct cli_lease_calls *calls) {
    calls->operation = KV_LEASE_READ;
    calls->is_gentle = true;
    return cli_lease_calls_run(calls, source->asker, "import");
}

enum cli_exit cli_source_has_lease_ended(struct cli_source *source, int64_t id,
                                         bool *ret_has_ended) {
    struct cli_lease_calls calls = {.count = 1, .list[0].id = id};
    enum cli_exit end = read_ttls(source, &calls);
    if (end != CLI_EXIT_OK)
        return end;
    *ret_has_ended = calls.list[0].ttl_s == 0;
    return *ret_has_ended ? cli_source_check(source) : CLI_EXIT_OK; /* an emptied one has none */
}

/* ---- New leases ------------------------------------------------------------------------------ */

/* `ids` are sorted. A lease that has ended gets `ended_ttl_s`; with 0, it is left out. */
static enum cli_exit hold(struct cli_source *source, struct cli_leases *leases, const int64_t *ids,
                          size_t count, int64_t ended_ttl_s) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < count && end == CLI_EXIT_OK;) {
        struct cli_lease_calls calls = {0};
        for (; i < count && calls.count < CLI_LEASE_CALLS_MAX; i++)
            if ((i == 0 || ids[i] != ids[i - 1]) && !cli_leases_carries(leases, ids[i]))
                calls.list[calls.count++].id = ids[i];
        end = read_ttls(source, &calls);
        for (size_t j = 0; j < calls.count; j++)
            if (calls.list[j].ttl_s == 0)
                calls.list[j].ttl_s = ended_ttl_s;
        if (end == CLI_EXIT_OK)
            end = cli_leases_hold(leases, &calls);
    }
    return end;
}

enum cli_exit cli_source_carry_event_leases(struct cli_source *source, struct cli_leases *leases,
                                            const struct kv_event *events, size_t count) {
    int64_t *ids = calloc(count + 1, sizeof *ids);
    CHECK(ids != NULL);
    size_t id_count = 0;
    for (size_t i = 0; i < count; i++)
        if (!events[i].is_delete && events[i].item.lease != 0)
            ids[id_count++] = events[i].item.lease;
    qsort(ids, id_count, sizeof *ids, compare_ids);
    enum cli_exit end = hold(source, leases, ids, id_count, ENDED_TTL_S);
    free(ids);
    return end;
}

/* Bugs of older etcd versions have left keys whose lease is gone. Those never expire in the source,
 * so they are copied without a lease. */
enum cli_exit cli_source_carry_item_lease(struct cli_source *source, struct cli_leases *leases,
                                          const struct kv_item *item) {
    enum cli_exit end = hold(source, leases, &item->lease, 1, 0);
    if (end != CLI_EXIT_OK || cli_leases_carries(leases, item->lease))
        return end;
    const struct kv_request request = {.operation = KV_RANGE, .range.span.key = item->key};
    struct kv_response now;
    end = cli_caller_etcd(source->asker, "import", &request, NULL, true, &now);
    if (end != CLI_EXIT_OK ||
        (now.result.item_count == 1 && now.result.items[0].mod_revision == item->mod_revision))
        return end;
    return hold(source, leases, &item->lease, 1, ENDED_TTL_S);
}

/* ---- Ended leases ---------------------------------------------------------------------------- */

/* The revision is read afterward, so it includes the deletes of the leases' keys. */
static enum cli_exit confirm_ends(struct cli_source *source, struct cli_leases *leases,
                                  struct cli_lease_calls *calls) {
    enum cli_exit end = PLANTED(lease_list_is_current) ? CLI_EXIT_OK : read_ttls(source, calls);
    if (end == CLI_EXIT_OK && calls->count > 0)
        end = cli_source_find_revision(source);
    for (size_t i = 0; i < calls->count && end == CLI_EXIT_OK; i++)
        if (calls->list[i].ttl_s == 0)
            cli_leases_find(leases, calls->list[i].id)->ended_at = source->revision;
    calls->count = 0;
    return end == CLI_EXIT_OK ? cli_leases_renew(leases) : end;
}

static enum cli_exit find_ended(struct cli_source *source, struct cli_leases *leases,
                                const int64_t *listed, size_t count) {
    struct cli_lease_calls calls = {0};
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < leases->count && end == CLI_EXIT_OK; i++) {
        struct cli_lease_entry *entry = &leases->list[i];
        if (bsearch(&entry->id, listed, count, sizeof *listed, compare_ids) != NULL)
            entry->ended_at = 0; /* a client may have granted its ID again */
        else if (entry->state == CLI_LEASE_HELD && entry->ended_at == 0)
            calls.list[calls.count++] = (struct cli_lease_call){.id = entry->id};
        if (calls.count == CLI_LEASE_CALLS_MAX)
            end = confirm_ends(source, leases, &calls);
    }
    return end == CLI_EXIT_OK ? confirm_ends(source, leases, &calls) : end;
}

enum cli_exit cli_source_sync_leases(struct cli_source *source, struct cli_leases *leases) {
    const struct kv_request request = {.operation = KV_LEASE_LIST};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(source->asker, "import", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    size_t count = response.lease_count;
    int64_t *ids = calloc(count + 1, sizeof *ids); /* the next response replaces the list */
    CHECK(ids != NULL);
    if (count > 0)
        memcpy(ids, response.leases, count * sizeof *ids);
    qsort(ids, count, sizeof *ids, compare_ids);
    end = hold(source, leases, ids, count, 0);
    if (end == CLI_EXIT_OK)
        end = find_ended(source, leases, ids, count);
    free(ids);
    return end;
}
