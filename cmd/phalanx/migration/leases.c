#include "phalanx/migration/leases.h"

#include "base/plant.h"
#include "os/clock.h"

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

struct cli_lease_entry *cli_leases_find(const struct cli_leases *leases, int64_t id) {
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
    *leases = (struct cli_leases){.caller = caller, .command = command};
    enum cli_exit end = cli_caller_etcd(caller, command, &request, NULL, true, &response);
    for (size_t i = 0; end == CLI_EXIT_OK && i < response.lease_count; i++)
        if (cli_leases_find(leases, response.leases[i]) == NULL)
            (void)insert(leases, response.leases[i]);
    return end;
}

void cli_leases_close(struct cli_leases *leases) {
    free(leases->list);
}

bool cli_leases_carries(const struct cli_leases *leases, int64_t id) {
    const struct cli_lease_entry *entry = cli_leases_find(leases, id);
    return entry != NULL && entry->state != CLI_LEASE_FOUND;
}

size_t cli_leases_held(const struct cli_leases *leases) {
    size_t count = 0;
    for (size_t i = 0; i < leases->count; i++)
        count += leases->list[i].state == CLI_LEASE_HELD;
    return count;
}

/* ---- Renewing -------------------------------------------------------------------------------- */

/* When the lease has used this fraction of its TTL. */
static uint64_t used_at_ms(const struct cli_lease_entry *entry, uint64_t divisor) {
    return entry->renewed_at_ms + entry->ttl_ms / divisor;
}

static void note_renewal(struct cli_leases *leases, struct cli_lease_entry *entry, int64_t ttl_s,
                         uint64_t sent_at_ms) {
    entry->ttl_ms = (uint64_t)ttl_s * 1000;
    entry->renewed_at_ms = sent_at_ms;
    leases->renew_at_ms = least(leases->renew_at_ms, used_at_ms(entry, 3));
}

static enum cli_exit send_renewals(struct cli_leases *leases, struct cli_lease_calls *calls) {
    uint64_t now = clock_ms();
    enum cli_exit end = cli_lease_calls_run(calls, leases->caller, leases->command);
    for (size_t i = 0; i < calls->count && end == CLI_EXIT_OK; i++) {
        struct cli_lease_entry *entry = cli_leases_find(leases, calls->list[i].id);
        CHECK(entry->state == CLI_LEASE_HELD);
        if (calls->list[i].ttl_s > 0) {
            note_renewal(leases, entry, calls->list[i].ttl_s, now);
        } else {
            entry->state = CLI_LEASE_LOST;
            leases->lost_count++;
        }
    }
    calls->count = 0;
    return end;
}

/* Leases that are halfway to their renewal join those that are due. Otherwise leases that were
 * granted at different times would each keep a round trip of their own. */
enum cli_exit cli_leases_renew(struct cli_leases *leases) {
    uint64_t now = clock_ms();
    if (now < leases->renew_at_ms)
        return CLI_EXIT_OK;
    struct cli_lease_calls calls = {.operation = KV_LEASE_RENEW};
    enum cli_exit end = CLI_EXIT_OK;
    leases->renew_at_ms = UINT64_MAX;
    for (size_t i = 0; i < leases->count && end == CLI_EXIT_OK; i++) {
        const struct cli_lease_entry *entry = &leases->list[i];
        if (entry->state != CLI_LEASE_HELD)
            continue;
        if (now >= used_at_ms(entry, 6))
            calls.list[calls.count++] = (struct cli_lease_call){.id = entry->id};
        else
            leases->renew_at_ms = least(leases->renew_at_ms, used_at_ms(entry, 3));
        if (calls.count == (PLANTED(renewals_take_turns) ? 1 : CLI_LEASE_CALLS_MAX))
            end = send_renewals(leases, &calls);
    }
    if (end == CLI_EXIT_OK)
        end = send_renewals(leases, &calls);
    if (end != CLI_EXIT_OK)
        leases->renew_at_ms = 0;
    return end;
}

enum cli_exit cli_leases_renew_all(struct cli_leases *leases) {
    for (size_t i = 0; i < leases->count; i++)
        note_renewal(leases, &leases->list[i], 0, 0);
    return cli_leases_renew(leases);
}

/* ---- Granting and revoking ------------------------------------------------------------------- */

/* A lease that existed has an unknown TTL and age, so its renewal is due at once. */
static void note_grant(struct cli_leases *leases, const struct cli_lease_call *call,
                       uint64_t sent_at_ms) {
    struct cli_lease_entry *entry = cli_leases_find(leases, call->id);
    if (entry == NULL)
        entry = insert(leases, call->id);
    if (!call->is_done)
        return;
    entry->state = CLI_LEASE_HELD;
    note_renewal(leases, entry, call->ttl_s, sent_at_ms);
}

enum cli_exit cli_leases_hold(struct cli_leases *leases, const struct cli_lease_calls *wanted) {
    struct cli_lease_calls calls = {.operation = KV_LEASE_GRANT};
    for (const struct cli_lease_call *w = wanted->list; w < wanted->list + wanted->count; w++)
        if (w->ttl_s > 0 && !cli_leases_carries(leases, w->id))
            calls.list[calls.count++] =
                (struct cli_lease_call){w->id, w->ttl_s,
                                        .may_exist = cli_leases_find(leases, w->id) != NULL};
    uint64_t now = clock_ms();
    enum cli_exit end = cli_lease_calls_run(&calls, leases->caller, leases->command);
    for (size_t i = 0; i < calls.count; i++)
        note_grant(leases, &calls.list[i], now);
    return end == CLI_EXIT_OK ? cli_leases_renew(leases) : end;
}

static void forget(struct cli_leases *leases, struct cli_lease_entry *entry) {
    size_t behind = leases->count - (size_t)(entry + 1 - leases->list);
    memmove(entry, entry + 1, behind * sizeof *entry);
    leases->count--;
}

static bool has_ended_by(const struct cli_lease_entry *entry, int64_t revision) {
    return entry->state == CLI_LEASE_HELD && entry->ended_at != 0 && entry->ended_at <= revision;
}

enum cli_exit cli_leases_revoke_ended(struct cli_leases *leases, int64_t revision) {
    for (;;) {
        struct cli_lease_calls calls = {.operation = KV_LEASE_REVOKE};
        for (size_t i = leases->count; i-- > 0 && calls.count < CLI_LEASE_CALLS_MAX;)
            if (has_ended_by(&leases->list[i], revision))
                calls.list[calls.count++] = (struct cli_lease_call){.id = leases->list[i].id};
        enum cli_exit end = cli_lease_calls_run(&calls, leases->caller, leases->command);
        if (end != CLI_EXIT_OK || calls.count == 0)
            return end;
        for (size_t i = 0; i < calls.count; i++)
            forget(leases, cli_leases_find(leases, calls.list[i].id));
        end = cli_leases_renew(leases);
        if (end != CLI_EXIT_OK)
            return end;
    }
}

void cli_leases_release_lost(struct cli_leases *leases) {
    for (struct cli_lease_entry *entry = leases->list; leases->lost_count > 0; entry++) {
        CHECK(entry < leases->list + leases->count);
        if (entry->state != CLI_LEASE_LOST)
            continue;
        *entry = (struct cli_lease_entry){entry->id, .state = CLI_LEASE_FOUND};
        leases->lost_count--;
    }
}
