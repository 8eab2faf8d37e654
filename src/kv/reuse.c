#include "kv/reuse.h"

#include "kv/key_index.h"
#include "kv/version.h"

static bool condition_holds(const struct kv_request *request, int64_t mod_revision) {
    return !request->has_prev_revision || request->prev_revision == mod_revision;
}

/* ---- Writes that changed a key ------------------------------------------------------------- */

static bool could_have_written(const struct kv_request *request, const struct kv_version *version) {
    if (version->is_tombstone != (request->operation == KV_DELETE) ||
        !bytes_equal(version->key, request->key))
        return false;
    if (!version->is_tombstone && !bytes_equal(version->value, request->value))
        return false;
    if (version->version == 1)
        return condition_holds(request, 0);
    /* A version from a snapshot of format 1 does not name its predecessor. */
    return version->previous.revision == 0 || condition_holds(request, version->previous.revision);
}

/* A version outlasts compaction for as long as it is its key's newest. A tombstone at the compacted
 * revision can be missing, because a snapshot of format 1 has none. */
static enum status check_change(struct kv_machine *m, const struct kv_request *request,
                                int64_t revision, bool *ret_is_reused) {
    struct kv_version version;
    enum status status = kv__version_get(m, (struct kv_place){.revision = revision}, &version);
    if (status == STATUS_NOT_FOUND) {
        *ret_is_reused = request->operation == KV_PUT && revision >= m->meta.compact_revision;
        return STATUS_OK;
    }
    if (status == STATUS_OK)
        *ret_is_reused = !could_have_written(request, &version);
    return status;
}

/* ---- Writes that changed nothing ----------------------------------------------------------- */

/* 0: the key did not exist at `revision`, which must not be compacted. */
static enum status mod_revision_at(struct kv_machine *m, struct bytes key, int64_t revision,
                                   int64_t *ret_mod_revision) {
    struct kv_slot slot;
    struct kv_version version = {0};
    enum status status = kv__key_find(m, KV_TABLE_KEY, key, &slot);
    if (status == STATUS_OK && !slot.is_found)
        status = kv__key_find(m, KV_TABLE_DELETED, key, &slot);
    if (status == STATUS_OK && slot.is_found)
        status = kv__version_at(m, slot.entry.place, revision, &version);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    *ret_mod_revision = version.place.revision;
    return STATUS_OK;
}

/* The stored response is a failed precondition, or that of a delete which found no key. */
static enum status check_no_change(struct kv_machine *m, const struct kv_request *request,
                                   const struct kv_response *stored, bool *ret_is_reused) {
    bool has_failed = stored->status == STATUS_PRECONDITION;
    bool is_compacted = stored->revision < m->meta.compact_revision;
    int64_t readable = is_compacted ? m->meta.compact_revision : stored->revision;
    int64_t mod_revision = 0;
    enum status status = mod_revision_at(m, request->key, readable, &mod_revision);
    if (status != STATUS_OK)
        return status;
    bool is_unchanged_since = mod_revision != 0 && mod_revision <= stored->revision;
    if (is_compacted && !is_unchanged_since) /* only the request itself can be judged */
        *ret_is_reused = has_failed ? !request->has_prev_revision : !condition_holds(request, 0);
    else if (has_failed)
        *ret_is_reused = condition_holds(request, mod_revision);
    else
        *ret_is_reused = mod_revision != 0 || !condition_holds(request, 0);
    return STATUS_OK;
}

/* ---- The check ----------------------------------------------------------------------------- */

enum status kv__reuse_check(struct kv_machine *m, const struct kv_request *request,
                            struct kv_response *response) {
    bool is_put = request->operation == KV_PUT;
    if (!is_put && request->operation != KV_DELETE) /* the APIs give no other write an ID */
        return STATUS_OK;
    enum status status = STATUS_OK;
    bool is_reused = false;
    if (is_put && response->is_found) /* only a delete finds a key */
        is_reused = true;
    else if (response->status == STATUS_OK && (is_put || response->is_found))
        status = check_change(m, request, response->revision, &is_reused);
    else
        status = check_no_change(m, request, response, &is_reused);
    if (is_reused)
        *response = (struct kv_response){
            .status = STATUS_INVALID,
            .is_not_applied = true,
            .detail = "request_id: a different write has used this ID: send this one with a new "
                      "client_id, and share none between processes",
        };
    return status;
}
