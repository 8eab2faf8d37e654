#include "kv/bookmark.h"
#include "kv/lease_checks.h"
#include "kv/logins.h"
#include "kv/permission.h"
#include "kv/pin_internal.h"

#include <stdlib.h>

/* ---- On the machine's thread ----------------------------------------------------------------- */

static bool lists_names(const struct kv_request *request) {
    enum kv_auth_read_kind read = request->auth.read;
    return request->operation == KV_LEASE_LIST ||
           (request->operation == KV_LEASE_READ && request->wants_keys) ||
           (request->operation == KV_AUTH_READ && (read == KV_AUTH_USERS || read == KV_AUTH_ROLES));
}

/* Reads whose cost depends on the data, and that have no side effect. */
static bool may_be_large(const struct kv_request *request) {
    enum kv_operation operation = request->operation;
    return operation == KV_GET || operation == KV_SCAN || operation == KV_RANGE ||
           operation == KV_READ_TXN || operation == KV_HASH || operation == KV_ORIGINS ||
           operation == KV_REVISION_AT || lists_names(request);
}

bool kv_machine_try_read(struct kv_machine *m, const struct kv_request *request, size_t work_max,
                         struct kv_response *ret_response) {
    if (request->operation == KV_INSPECT)
        return false;
    m->view.stop_at_work = may_be_large(request) ? m->view.work + work_max : 0;
    if (request->operation == KV_LEASE_RENEW && m->step_work > 0)
        m->pause_at_work = m->view.work + least(m->step_work, work_max);
    kv_machine_read(m, request, ret_response);
    m->pause_at_work = 0;
    bool is_done = !kv__view_is_exhausted(&m->view);
    m->view.stop_at_work = 0;
    return is_done;
}

static enum status pin_view(struct kv_view *view, struct kv_view *pinned) {
    enum status status = kv__memtable_pin(view->active, &pinned->active);
    if (status == STATUS_OK && view->frozen)
        status = kv__memtable_pin(view->frozen, &pinned->frozen);
    return status == STATUS_OK ? view->base.ops->pin(view->base.context, &pinned->base) : status;
}

enum status kv_pin_new(struct kv_machine *m, const struct kv_request *request,
                       struct kv_pin **ret_pin) {
    struct kv_pin *pin = calloc(1, sizeof *pin);
    if (!pin)
        return STATUS_NO_MEMORY;
    pin->request = request;
    pin->machine.meta = m->meta;
    pin->machine.read_range = kv__pin_range;
    pin->machine.auth = m->auth;
    pin->machine.is_paused = m->is_paused;
    pin->machine.flush.generation = m->flush.generation;
    kv__login_share(m, request->caller.user, &pin->machine);
    if (request->operation == KV_RANGE)
        kv__counts_find(m, &request->range, &pin->known);
    enum status status = pin_view(&m->view, &pin->machine.view);
    if (status == STATUS_OK && request->operation == KV_SCAN) {
        pin->machine.items = malloc(SCAN_ITEMS_MAX * sizeof *pin->machine.items);
        status = pin->machine.items ? STATUS_OK : STATUS_NO_MEMORY;
    }
    if (status == STATUS_OK)
        *ret_pin = pin;
    else
        kv_pin_free(m, pin);
    return status;
}

void kv_pin_set_ttl(struct kv_pin *pin, int64_t ttl_s) {
    pin->ttl_s = ttl_s;
}

void kv_pin_free(struct kv_machine *m, struct kv_pin *pin) {
    struct kv_view *view = &pin->machine.view;
    if (pin->machine.flush.generation == m->flush.generation) {
        m->view.damaged += view->damaged;
        kv__counts_add(m, &pin->from_start);
        kv__counts_add(m, &pin->from_last);
    }
    if (view->base.ops)
        view->base.ops->unpin(view->base.context);
    kv__memtable_unpin(view->active);
    kv__memtable_unpin(view->frozen);
    arena_close(&pin->machine.results);
    arena_close(&pin->machine.scratch);
    free(pin->machine.items);
    kv__lease_checks_free(pin->machine.lease_checks);
    kv__logins_free(pin->machine.logins);
    free(pin);
}

void kv_machine_rebase(struct kv_machine *m, struct kv_base base) {
    m->view.base = base;
}

size_t kv_pin_retained_bytes(const struct kv_pin *pin) {
    return kv__memtable_retained_bytes(pin->machine.view.active) +
           kv__memtable_retained_bytes(pin->machine.view.frozen);
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct kv_walk kv__pin_walk_of(const struct kv_pin *pin, struct kv_span span) {
    const struct kv_machine *m = &pin->machine;
    int64_t revision = kv__range_revision(m, &pin->request->range);
    return (struct kv_walk){.span = span,
                            .revision = revision,
                            .is_old = kv__walk_is_old(m, revision, m->meta.revision)};
}

enum status kv__pin_walk(struct kv_pin *pin, struct kv_walk *walk, kv_item_visit *visit,
                         void *context) {
    struct kv_bookmark from = {0};
    enum status status;
    walk->work_max = KV_STEP_WORK;
    do {
        arena_clear(&pin->machine.scratch);
        status = pin->output->check(pin->output->context);
        if (status == STATUS_OK)
            status = kv__range_each(&pin->machine, walk, visit, context);
        if (status == STATUS_OK)
            status = kv__bookmark_set(&from, walk->next);
        walk->span.key = from.key;
    } while (status == STATUS_OK && from.key.len > 0);
    arena_close(&from.memory);
    return status;
}

static enum status hash(struct kv_pin *pin, struct kv_response *response) {
    struct kv_reading reading;
    kv__reading_begin(&reading, &pin->machine, &pin->request->range, pin->machine.meta.revision);
    enum status status = kv__pin_walk(pin, &reading.walk, kv__hash_item, &reading);
    kv__reading_hash(&reading, response);
    return status;
}

static bool is_valid_list(struct kv_machine *m, const struct kv_request *request) {
    struct kv_response refusal = {0};
    return (request->operation == KV_RANGE || request->operation == KV_HASH ||
            lists_names(request)) &&
           kv__range_problem(m, request->range.revision) == KV_PROBLEM_NONE &&
           kv__permission_check(m, request, &refusal) == STATUS_OK &&
           refusal.problem == KV_PROBLEM_NONE;
}

/* A scan has few items, but encoding them as a message can take much memory. */
static enum status reserve_scan(const struct kv_output *output, const struct kv_response *scan) {
    size_t bytes = 2 * scan->next.len;
    for (size_t i = 0; i < scan->item_count; i++)
        bytes += 2 * (sizeof scan->items[i] + scan->items[i].key.len + scan->items[i].value.len);
    for (size_t i = 0; i < scan->folder_count; i++)
        bytes += 2 * (sizeof scan->folders[i] + scan->folders[i].len);
    return output->reserve(output->context, bytes);
}

void kv_pin_read(struct kv_pin *pin, const struct kv_output *output,
                 struct kv_response *ret_response) {
    struct kv_machine *m = &pin->machine;
    enum kv_operation operation = pin->request->operation;
    struct kv_response response = {.revision = m->meta.revision, .term = m->meta.applied_term};
    pin->output = output;
    if (!is_valid_list(m, pin->request))
        kv_machine_read(m, pin->request, &response);
    else if (operation == KV_HASH)
        response.status = hash(pin, &response);
    else if (operation == KV_RANGE)
        response.status = kv__pin_list(pin, &response);
    else
        response.status = kv__pin_names(pin, &response);
    if (operation == KV_SCAN && response.status == STATUS_OK)
        response.status = reserve_scan(output, &response);
    if (pin->failure != STATUS_OK)
        response.status = pin->failure;
    *ret_response = response;
}

void kv_pin_free_response(struct kv_pin *pin) {
    arena_close(&pin->machine.results);
}
