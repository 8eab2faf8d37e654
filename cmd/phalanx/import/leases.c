#include "phalanx/import/leases.h"

#include "os/clock.h"
#include "phalanx/keys/lease.h"

#include <stdlib.h>

/* The first entry whose number is not lower. */
static size_t find(const struct cli_leases *leases, int64_t id) {
    size_t low = 0, high = leases->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (leases->list[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct cli_lease_entry *entry_of(const struct cli_leases *leases, int64_t id) {
    size_t at = find(leases, id);
    return at < leases->count && leases->list[at].id == id ? &leases->list[at] : NULL;
}

static struct cli_lease_entry *insert(struct cli_leases *leases, int64_t id) {
    if (leases->count == leases->capacity) {
        leases->capacity = leases->capacity == 0 ? 64 : 2 * leases->capacity;
        leases->list = reallocarray(leases->list, leases->capacity, sizeof *leases->list);
        CHECK(leases->list != NULL);
    }
    size_t at = find(leases, id);
    struct cli_lease_entry *entry = &leases->list[at];
    memmove(entry + 1, entry, (leases->count++ - at) * sizeof *entry);
    *entry = (struct cli_lease_entry){.id = id};
    return entry;
}

enum cli_exit cli_leases_init(struct cli_leases *leases, struct cli_caller *caller,
                              const char *command) {
    const struct kv_request request = {.operation = KV_LEASE_LIST};
    struct kv_response response;
    *leases = (struct cli_leases){.caller = caller, .command = command, .look_at_ms = UINT64_MAX};
    enum cli_exit end = cli_caller_etcd(caller, command, &request, NULL, true, &response);
    for (size_t i = 0; end == CLI_EXIT_OK && i < response.lease_count; i++)
        if (entry_of(leases, response.leases[i]) == NULL)
            (void)insert(leases, response.leases[i]);
    return end;
}

void cli_leases_close(struct cli_leases *leases) {
    free(leases->list);
}

bool cli_leases_holds(const struct cli_leases *leases, int64_t id) {
    const struct cli_lease_entry *entry = entry_of(leases, id);
    return entry != NULL && entry->is_held;
}

size_t cli_leases_held(const struct cli_leases *leases) {
    size_t count = 0;
    for (size_t i = 0; i < leases->count; i++)
        count += leases->list[i].is_held;
    return count;
}

static uint64_t third_of(const struct cli_lease_entry *entry) {
    return (uint64_t)entry->ttl_s * 1000 / 3;
}

static void plan_renewal(struct cli_leases *leases, struct cli_lease_entry *entry, uint64_t in_ms) {
    entry->renew_at_ms = clock_ms() + in_ms;
    if (entry->renew_at_ms < leases->look_at_ms)
        leases->look_at_ms = entry->renew_at_ms;
}

enum cli_exit cli_leases_hold(struct cli_leases *leases, int64_t id, int64_t ttl_s) {
    const struct kv_request request = {.operation = KV_LEASE_GRANT, .lease = id, .ttl_s = ttl_s};
    struct kv_response response;
    struct cli_lease_entry *entry = entry_of(leases, id);
    bool is_new = entry == NULL;
    if (is_new) {
        enum cli_exit end =
            cli_caller_etcd(leases->caller, leases->command, &request, NULL, true, &response);
        if (end == CLI_EXIT_UNKNOWN) /* a second grant could fail; a renewal will tell */
            (void)insert(leases, id);
        if (end != CLI_EXIT_OK)
            return end;
        entry = insert(leases, id);
    }
    if (entry->is_held)
        return CLI_EXIT_OK;
    entry->ttl_s = ttl_s;
    entry->is_held = true;
    plan_renewal(leases, entry, is_new ? third_of(entry) : 0);
    return CLI_EXIT_OK;
}

static void forget(struct cli_leases *leases, struct cli_lease_entry *entry) {
    size_t behind = leases->count - (size_t)(entry + 1 - leases->list);
    memmove(entry, entry + 1, behind * sizeof *entry);
    leases->count--;
}

static int compare_ids(const void *a, const void *b) {
    int64_t one = *(const int64_t *)a, other = *(const int64_t *)b;
    return (one > other) - (one < other);
}

enum cli_exit cli_leases_end_others(struct cli_leases *leases, int64_t *ids, size_t count,
                                    int64_t revision, int64_t level) {
    qsort(ids, count, sizeof *ids, compare_ids);
    for (size_t i = leases->count; i-- > 0;) {
        struct cli_lease_entry *entry = &leases->list[i];
        if (!entry->is_held || bsearch(&entry->id, ids, count, sizeof *ids, compare_ids) != NULL)
            continue;
        if (entry->ended_at == 0)
            entry->ended_at = revision;
        if (level < entry->ended_at)
            continue;
        cli_caller_expect(leases->caller, RPC_NOT_FOUND); /* it may have expired there too */
        enum cli_exit end = cli_lease_revoke(leases->caller, leases->command, entry->id);
        if (end != CLI_EXIT_OK && end != CLI_EXIT_NOT_FOUND)
            return end;
        forget(leases, entry);
    }
    return CLI_EXIT_OK;
}

static enum cli_exit renew(struct cli_leases *leases, struct cli_lease_entry *entry) {
    int64_t ttl_s = 0;
    enum cli_exit end = cli_lease_renew(leases->caller, leases->command, entry->id, &ttl_s);
    plan_renewal(leases, entry, end == CLI_EXIT_OK ? third_of(entry) : 0);
    if (end != CLI_EXIT_NOT_FOUND)
        return end;
    leases->has_lost = true;
    forget(leases, entry);
    return CLI_EXIT_OK;
}

enum cli_exit cli_leases_renew(struct cli_leases *leases) {
    uint64_t now = clock_ms();
    if (now < leases->look_at_ms)
        return CLI_EXIT_OK;
    leases->look_at_ms = UINT64_MAX;
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = leases->count; i-- > 0 && end == CLI_EXIT_OK;) {
        struct cli_lease_entry *entry = &leases->list[i];
        if (!entry->is_held)
            continue;
        if (now >= entry->renew_at_ms)
            end = renew(leases, entry);
        else if (entry->renew_at_ms < leases->look_at_ms)
            leases->look_at_ms = entry->renew_at_ms;
    }
    return end;
}

/* A lagging member may not list a new lease yet, so only a renewal proves that one is lost. */
static void mark_unlisted_due(struct cli_leases *leases, const int64_t *ids, size_t count) {
    bool *is_listed = calloc(leases->count, sizeof *is_listed);
    CHECK(is_listed != NULL);
    for (size_t i = 0; i < count; i++) {
        const struct cli_lease_entry *entry = entry_of(leases, ids[i]);
        if (entry != NULL)
            is_listed[entry - leases->list] = true;
    }
    for (size_t i = 0; i < leases->count; i++)
        if (!is_listed[i])
            plan_renewal(leases, &leases->list[i], 0);
    free(is_listed);
}

/* One list costs less than a renewal of each lease. */
enum cli_exit cli_leases_check(struct cli_leases *leases) {
    const struct kv_request request = {.operation = KV_LEASE_LIST};
    struct kv_response response;
    if (cli_leases_held(leases) == 0)
        return CLI_EXIT_OK;
    enum cli_exit end =
        cli_caller_etcd(leases->caller, leases->command, &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    mark_unlisted_due(leases, response.leases, response.lease_count);
    return cli_leases_renew(leases);
}
