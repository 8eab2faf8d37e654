/* Reads of the applied state. */
#include "kv/alarm.h"
#include "kv/auth.h"
#include "kv/first_pages.h"
#include "kv/lease.h"
#include "kv/origin.h"
#include "kv/permission.h"
#include "kv/range.h"
#include "kv/scan.h"
#include "kv/txn.h"

/* The key's newest version may belong to the paused entry. */
static void read_get_from_history(struct kv_machine *m, const struct kv_request *request,
                                  struct kv_response *response) {
    const struct kv_range range = {.span.key = request->key};
    struct kv_result result;
    response->status = kv__range_read(m, &range, m->meta.revision, &result);
    response->is_found = response->status == STATUS_OK && result.item_count > 0;
    if (response->is_found)
        response->item = result.items[0];
}

static void read_get(struct kv_machine *m, const struct kv_request *request,
                     struct kv_response *response) {
    struct kv_slot slot;
    struct kv_version version;
    if (m->is_paused) {
        read_get_from_history(m, request, response);
        return;
    }
    response->status = kv__key_find(m, KV_TABLE_KEY, request->key, &slot);
    if (response->status != STATUS_OK || !slot.is_found)
        return;
    response->status = kv__version_get(m, slot.entry.place, &version);
    if (response->status == STATUS_NOT_FOUND)
        response->status = STATUS_CORRUPT;
    if (response->status != STATUS_OK)
        return;
    response->is_found = true;
    response->item = kv__version_item(&version);
    response->item.key = request->key;
}

static void read_range(struct kv_machine *m, const struct kv_request *request,
                       struct kv_response *response) {
    response->problem = kv__range_problem(m, request->range.revision);
    response->status =
        response->problem != KV_PROBLEM_NONE
            ? STATUS_PRECONDITION
            : kv__range_read(m, &request->range, m->meta.revision, &response->result);
}

static void read_txn(struct kv_machine *m, const struct kv_request *request,
                     struct kv_response *response) {
    enum status status = kv__txn_read(m, request->txn, response);
    if (status != STATUS_OK)
        response->status = status;
}

/* ---- Public -------------------------------------------------------------------------------- */

static void answer(struct kv_machine *m, const struct kv_request *request,
                   struct kv_response *response) {
    switch (request->operation) {
    case KV_GET: read_get(m, request, response); return;
    case KV_SCAN: kv__scan_read(m, request, response); return;
    case KV_RANGE: read_range(m, request, response); return;
    case KV_READ_TXN: read_txn(m, request, response); return;
    case KV_LEASE_RENEW:
    case KV_LEASE_READ:
    case KV_LEASE_LIST: kv__lease_read(m, request, response); return;
    case KV_ALARM_LIST: response->status = kv__alarm_list(m, request, response); return;
    case KV_HASH: kv__range_hash(m, &request->range, response); return;
    case KV_AUTH_READ: kv__auth_read(m, &request->auth, response); return;
    case KV_PERMIT: return;
    case KV_INSPECT: response->status = STATUS_UNSUPPORTED; return;
    case KV_ORIGINS: response->status = kv__origins_read(m, request, response); return;
    case KV_REVISION_AT:
        response->status = kv__revision_at(m, request->wall_at_ms, &response->moment);
        return;
    case KV_PUT:
    case KV_DELETE:
    case KV_TXN:
    case KV_COMPACT:
    case KV_SWEEP:
    case KV_LEASE_CHECKPOINT:
    case KV_ALARM:
    case KV_LEASE_GRANT:
    case KV_LEASE_REVOKE:
    case KV_AUTH_CHANGE:
    case KV_SETTING: break;
    }
    CHECK(!"a read");
}

static void check_and_answer(struct kv_machine *m, const struct kv_request *request,
                             struct kv_response *response) {
    enum status status = kv__permission_check(m, request, response);
    if (status != STATUS_OK)
        response->status = status;
    else if (response->problem == KV_PROBLEM_NONE)
        answer(m, request, response);
}

bool kv_machine_can_read(const struct kv_machine *m, const struct kv_request *request) {
    enum kv_operation operation = request->operation;
    return !m->is_paused || (operation != KV_LEASE_RENEW && operation != KV_LEASE_READ &&
                             operation != KV_LEASE_LIST);
}

void kv_machine_read(struct kv_machine *m, const struct kv_request *request,
                     struct kv_response *ret_response) {
    struct kv_response response = {0};
    arena_clear(&m->results);
    arena_clear(&m->scratch);
    if (!kv__first_pages_read(m, request, &response))
        check_and_answer(m, request, &response);
    response.revision = m->meta.revision;
    response.term = m->meta.applied_term;
    *ret_response = response;
}
