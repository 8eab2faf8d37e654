#include "phalanx/migration/ttls.h"

#include <stdlib.h>

void cli_ttls_close(struct cli_ttls *ttls) {
    cli_caller_free(ttls->asker);
    free(ttls->list);
}

static int compare_ids(const void *a, const void *b) {
    int64_t one = ((const struct cli_lease_call *)a)->id;
    int64_t other = ((const struct cli_lease_call *)b)->id;
    return (one > other) - (one < other);
}

static void list_leases(struct cli_ttls *ttls, const struct kv_result *page) {
    ttls->list = reallocarray(ttls->list, page->item_count + 1, sizeof *ttls->list);
    CHECK(ttls->list != NULL);
    size_t count = 0;
    for (size_t i = 0; i < page->item_count; i++)
        if (page->items[i].lease != 0)
            ttls->list[count++] = (struct cli_lease_call){.id = page->items[i].lease};
    qsort(ttls->list, count, sizeof *ttls->list, compare_ids);
    ttls->count = 0;
    for (size_t i = 0; i < count; i++)
        if (ttls->count == 0 || ttls->list[i].id != ttls->list[ttls->count - 1].id)
            ttls->list[ttls->count++] = ttls->list[i];
}

/* Only Phalanx has this status. */
static bool may_be_etcd(struct cli_caller *caller) {
    struct node_status status;
    cli_caller_expect(caller, RPC_UNIMPLEMENTED);
    cli_caller_expect(caller, RPC_PERMISSION_DENIED);
    return cli_caller_status(caller, "export", &status) != CLI_EXIT_OK;
}

enum cli_exit cli_ttls_read(struct cli_ttls *ttls, const struct kv_result *page) {
    list_leases(ttls, page);
    if (ttls->count > 0 && ttls->asker == NULL) {
        ttls->asker = cli_caller_new_beside(ttls->reader, ttls->flags);
        CHECK(ttls->asker != NULL); /* the addresses are those of the reader */
        ttls->is_gentle = may_be_etcd(ttls->asker);
    }
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t first = 0; first < ttls->count && end == CLI_EXIT_OK;
         first += CLI_LEASE_CALLS_MAX) {
        struct cli_lease_calls calls = {KV_LEASE_READ, ttls->is_gentle,
                                        .count = least(ttls->count - first, CLI_LEASE_CALLS_MAX)};
        memcpy(calls.list, &ttls->list[first], calls.count * sizeof *calls.list);
        end = cli_lease_calls_run(&calls, ttls->asker, "export");
        memcpy(&ttls->list[first], calls.list, calls.count * sizeof *calls.list);
    }
    return end;
}

int64_t cli_ttls_find(const struct cli_ttls *ttls, int64_t lease) {
    const struct cli_lease_call *call = bsearch(&(struct cli_lease_call){.id = lease}, ttls->list,
                                                ttls->count, sizeof *ttls->list, compare_ids);
    return call != NULL ? call->remaining_s : 0;
}
