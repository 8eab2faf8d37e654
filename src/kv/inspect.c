#include "kv/inspect_internal.h"

#include "kv/lease.h"
#include "kv/origin.h"
#include "kv/permission.h"

#define LEASES_DEFAULT 100
#define VERSIONS_DEFAULT 20
#define READABLE_MAX 100

struct kv_request kv_inspection_request(struct kv_inspection *inspection, bool is_stale) {
    CHECK(inspection->prefix.len <= KEY_BYTES_MAX);
    struct kv_request request = {.operation = KV_INSPECT,
                                 .inspection = inspection,
                                 .is_stale = is_stale,
                                 .wants_ttl = inspection->kind == KV_INSPECT_LOCKS};
    request.range.span = inspection->kind == KV_INSPECT_VERSIONS
                             ? (struct kv_span){.key = inspection->prefix}
                             : kv_prefix_span(inspection->prefix, inspection->end);
    return request;
}

/* ---- Walks ----------------------------------------------------------------------------------- */

enum status kv__inspect_check(struct kv_inspector *in) {
    if (in->m->view.work < in->check_at_work)
        return STATUS_OK;
    in->check_at_work = in->m->view.work + KV_STEP_WORK;
    return in->pin->output->check(in->pin->output->context);
}

size_t kv__inspect_limit(const struct kv_inspector *in, size_t default_limit) {
    size_t limit = in->inspection->limit;
    size_t limit_max = in->inspection->kind == KV_INSPECT_CHANGES ? KV_INSPECTION_CHANGES_MAX
                                                                  : KV_INSPECTION_LIMIT_MAX;
    return limit > 0 ? least(limit, limit_max) : default_limit;
}

struct kv_author kv__inspect_author_of(struct kv_inspector *in, const struct kv_origin *origin) {
    char address[IP_TEXT_BYTES];
    return (struct kv_author){
        .at_ms = origin->at_ms,
        .user = arena_copy(&in->m->results, origin->user),
        .address = arena_copy(&in->m->results, bytes_of_text(ip_text(&origin->address, address))),
        .message = arena_copy(&in->m->results, origin->message),
        .cause = kv_cause_text(origin->cause),
    };
}

enum status kv__inspect_author(struct kv_inspector *in, int64_t revision,
                               struct kv_author *ret_author) {
    struct kv_origin origin;
    enum status status = kv__origin_of_version(in->m, revision, &origin);
    if (status == STATUS_OK)
        *ret_author = kv__inspect_author_of(in, &origin);
    return status;
}

/* The current key. Unlike `cursor->key`, it never points into scratch memory. */
static struct bytes name_at(const struct kv_key_cursor *cursor) {
    return bytes_of(cursor->cursor.key.data + 1, cursor->cursor.key.len - 1);
}

enum status kv__inspect_index(struct kv_inspector *in, const struct kv_span *span,
                              kv_index_visit *visit, void *context) {
    struct kv_key_cursor cursors[2];
    enum status at[2] = {kv__key_seek(&cursors[0], in->m, KV_TABLE_KEY, span),
                         kv__key_seek(&cursors[1], in->m, KV_TABLE_DELETED, span)};
    for (;;) {
        for (size_t i = 0; i < 2; i++)
            if (at[i] != STATUS_OK && at[i] != STATUS_NOT_FOUND)
                return at[i];
        if (at[0] != STATUS_OK && at[1] != STATUS_OK)
            return STATUS_OK;
        size_t next =
            at[0] != STATUS_OK ||
            (at[1] == STATUS_OK && bytes_compare(name_at(&cursors[1]), name_at(&cursors[0])) < 0);
        struct kv_key_cursor *cursor = &cursors[next];
        enum status status = kv__inspect_check(in);
        if (status == STATUS_OK)
            status = visit(context, name_at(cursor), cursor->key.len, &cursor->entry);
        if (status != STATUS_OK)
            return status;
        if (cursor->key.len >= KEY_BYTES_MAX)
            arena_clear(&in->m->scratch);
        at[next] = kv__key_next(cursor);
    }
}

/* Versions that are compacted but not yet swept are left out, and so are those of a paused entry.
 * So all members report the same at one revision. */
enum status kv__inspect_versions(struct kv_inspector *in, struct kv_place newest,
                                 kv_version_visit *visit, void *context) {
    const struct kv_meta *meta = &in->m->meta;
    enum status status = STATUS_OK;
    for (struct kv_place place = newest; status == STATUS_OK && place.revision > 0;) {
        struct kv_version version;
        bool is_oldest = place.revision <= meta->compact_revision;
        status = kv__inspect_check(in);
        if (status == STATUS_OK)
            status = kv__version_get(in->m, place, &version);
        if (status != STATUS_OK || (is_oldest && version.is_tombstone))
            break;
        if (place.revision <= meta->revision)
            status = visit(context, &version);
        place = is_oldest ? (struct kv_place){0} : version.previous;
    }
    return status == STATUS_NOT_FOUND || status == STATUS_STALE ? STATUS_OK : status;
}

/* ---- The versions of a key ------------------------------------------------------------------- */

struct version_walk {
    struct kv_inspector *in;
    int64_t hidden_until;
    int64_t replaced_at; /* the revision of the version that was visited last */
};

static enum status list_version(void *context, const struct kv_version *version) {
    struct version_walk *walk = context;
    struct kv_inspector *in = walk->in;
    struct kv_inspected *result = in->result;
    bool is_hidden = walk->replaced_at <= walk->hidden_until && !version->is_tombstone;
    walk->replaced_at = version->place.revision;
    if (in->inspection->before > 0 && version->place.revision >= in->inspection->before)
        return STATUS_OK;
    result->has_more = result->version_count == kv__inspect_limit(in, VERSIONS_DEFAULT);
    if (result->has_more)
        return STATUS_STALE;
    struct kv_revision *row = &result->versions[result->version_count++];
    row->item = kv__version_item(version);
    row->is_deletion = version->is_tombstone;
    row->is_hidden = is_hidden;
    if (is_hidden)
        row->item.value = (struct bytes){0};
    enum status status = row->item.lease == 0
                             ? STATUS_OK
                             : kv__lease_find(in->m, row->item.lease, &(struct kv_lease){});
    row->has_lease_ended = status == STATUS_NOT_FOUND;
    if (status != STATUS_OK && !row->has_lease_ended)
        return status;
    return kv__inspect_author(in, version->place.revision, &row->author);
}

static enum status inspect_versions(struct kv_inspector *in) {
    struct version_walk walk = {.in = in, .replaced_at = INT64_MAX};
    struct kv_slot slot;
    in->result->versions =
        arena_take_zeroed(&in->m->results, kv__inspect_limit(in, VERSIONS_DEFAULT),
                          sizeof *in->result->versions);
    if (!in->result->versions)
        return STATUS_NO_MEMORY;
    enum status status = kv__permission_hidden_until(in->m, in->pin->request,
                                                     in->inspection->prefix, &walk.hidden_until);
    if (status == STATUS_OK)
        status = kv__key_find(in->m, KV_TABLE_KEY, in->inspection->prefix, &slot);
    if (status == STATUS_OK && !slot.is_found)
        status = kv__key_find(in->m, KV_TABLE_DELETED, in->inspection->prefix, &slot);
    return status == STATUS_OK ? kv__inspect_versions(in, slot.entry.place, list_version, &walk)
                               : status;
}

/* ---- Leases ---------------------------------------------------------------------------------- */

static enum status count_key(void *context, struct bytes key) {
    struct kv_inspector *in = context;
    struct kv_lease_use *use = &in->result->leases[in->result->lease_count - 1];
    if (use->key_count++ == 0)
        use->first_key = key;
    return kv__inspect_check(in);
}

static enum status list_lease(void *context, const struct kv_lease *lease) {
    struct kv_inspector *in = context;
    struct kv_inspected *result = in->result;
    result->has_more = result->lease_count == kv__inspect_limit(in, LEASES_DEFAULT);
    if (result->has_more)
        return STATUS_STALE;
    result->leases[result->lease_count++].lease =
        (struct kv_lease_ttl){.id = lease->id, .granted_s = lease->ttl_s, .remaining_s = -1};
    return kv__lease_each_key(in->m, lease->id, &(struct kv_place){0}, count_key, in);
}

static enum status inspect_leases(struct kv_inspector *in) {
    CHECK(in->inspection->prefix.len == 0); /* the permission check covered all keys */
    in->result->leases = arena_take_zeroed(&in->m->results, kv__inspect_limit(in, LEASES_DEFAULT),
                                           sizeof *in->result->leases);
    if (!in->result->leases)
        return STATUS_NO_MEMORY;
    enum status status = kv_machine_leases(in->m, list_lease, in);
    return status == STATUS_STALE ? STATUS_OK : status;
}

/* ---- What the caller may read and write ------------------------------------------------------ */

static enum status inspect_readable(struct kv_inspector *in) {
    struct kv_inspected *result = in->result;
    size_t readable_count = 0, writable_count = 0;
    enum status status =
        kv__permission_readable(in->m, in->pin->request, &result->readable, &readable_count);
    if (status == STATUS_OK) /* the same user, so the readable spans stay valid */
        status =
            kv__permission_writable(in->m, in->pin->request, &result->writable, &writable_count);
    result->readable_count = least(readable_count, READABLE_MAX);
    result->writable_count = least(writable_count, READABLE_MAX);
    result->has_more = readable_count > READABLE_MAX || writable_count > READABLE_MAX;
    return status;
}

/* ---- All kinds ------------------------------------------------------------------------------- */

static enum status inspect(struct kv_pin *pin, struct kv_inspected **ret_result) {
    struct kv_inspector in = {
        .pin = pin,
        .m = &pin->machine,
        .inspection = pin->request->inspection,
        .result = arena_take_zeroed(&pin->machine.results, 1, sizeof *in.result),
    };
    if (!in.result)
        return STATUS_NO_MEMORY;
    in.result->revision = in.m->meta.revision;
    *ret_result = in.result;
    switch (in.inspection->kind) {
    case KV_INSPECT_USAGE: return kv__inspect_usage(&in);
    case KV_INSPECT_LOCKS: return kv__inspect_locks(&in);
    case KV_INSPECT_LEASES: return inspect_leases(&in);
    case KV_INSPECT_VERSIONS: return inspect_versions(&in);
    case KV_INSPECT_READABLE: return inspect_readable(&in);
    case KV_INSPECT_CHANGES: return kv__inspect_changes(&in);
    case KV_INSPECT_DELETED: return kv__inspect_deleted(&in);
    }
    return STATUS_INVALID;
}

void kv_pin_inspect(struct kv_pin *pin, enum status (*check)(void *context), void *context,
                    struct kv_response *ret_response) {
    const struct kv_output output = {.context = context, .check = check};
    struct kv_response response = {0};
    pin->output = &output;
    enum status status = kv__permission_check(&pin->machine, pin->request, &response);
    if (status == STATUS_OK && response.problem == KV_PROBLEM_NONE)
        status = inspect(pin, &response.inspected);
    if (status != STATUS_OK)
        response = (struct kv_response){.status = status};
    pin->output = NULL;
    *ret_response = response;
}
