/* The only code that deletes objects. What replaces them is read back first. */
#include "backup/internal.h"

/* Of the object that was read last. */
static bool is_unauthenticated(const struct backup_archive *a) {
    return a->keys.count > 0 && a->protection == BACKUP_PLAINTEXT;
}

/* ---- Retention ----------------------------------------------------------------------------- */

/* `oldest` is the first base to keep. Parts without a manifest are of an interrupted upload. */
static bool is_expired(const struct backup_object *object, const struct backup_object *oldest) {
    if (object->kind == BACKUP_BASE)
        return object < oldest;
    if (backup__is_segment(object))
        return object->end.index <= oldest->end.index;
    for (const struct backup_object *base = oldest; base->kind == BACKUP_BASE; base++)
        if (base->id == object->id)
            return false;
    return object->end.at_ms < oldest->end.at_ms;
}

/* A base that was taken while the clock was set back looks older than what it would replace. */
static bool hides_recent(const struct backup_archive *a, const struct backup_object *oldest,
                         uint64_t keep_from_ms, uint64_t now_ms) {
    for (size_t i = 0; i < a->count; i++) {
        const struct backup_object *object = &a->objects[i];
        if (object->end.at_ms > keep_from_ms && object->end.at_ms <= now_ms &&
            is_expired(object, oldest))
            return true;
    }
    return false;
}

/* Manifests come first in the listing, so no base is ever listed without what it needs. */
enum status backup__prune(struct backup_archive *a, uint64_t now_ms, uint64_t retention_ms) {
    uint64_t keep_from_ms = now_ms - least(retention_ms, now_ms);
    struct backup_object *oldest =
        a->count > 0 ? backup__newest_base(a, a->objects->cluster_id, keep_from_ms) : NULL;
    if (!oldest || hides_recent(a, oldest, keep_from_ms, now_ms))
        return STATUS_OK;
    enum status status = STATUS_OK;
    bool is_checked = false;
    for (size_t i = 0; i < a->count && status == STATUS_OK; i++) {
        if (!is_expired(&a->objects[i], oldest))
            continue;
        if (!is_checked)
            status = backup__check_base(a, oldest);
        is_checked = true;
        if (status == STATUS_OK && is_unauthenticated(a))
            break;
        if (status == STATUS_OK)
            status = backup__remove(a, &a->objects[i]);
    }
    return status;
}

/* ---- Merging ------------------------------------------------------------------------------- */

/* Fewer segments are not worth the requests. */
#define MERGE_COUNT_MIN 8

/* The end of the run of small segments from `first` on that has no gap. */
static size_t end_of_run(const struct backup_archive *a, size_t first) {
    raft_index next = a->objects[first].first;
    size_t end = first;
    for (; end < a->count && a->objects[end].kind == BACKUP_LOG && a->objects[end].first <= next;
         end++)
        if (a->objects[end].end.index >= next)
            next = a->objects[end].end.index + 1;
    return end;
}

/* Replace segments from `*next` on by one, and advance `*next`. A replay skips repeated entries. */
static enum status merge_some(struct backup_archive *a, size_t *next, size_t end) {
    size_t first = *next;
    struct backup_object pack = a->objects[first];
    struct backup_buffer content = {0};
    enum status status = STATUS_OK;
    pack.kind = BACKUP_PACK;
    pack.id = backup__random_id();
    while (*next < end && content.len < BACKUP_CONTENT_BYTES && status == STATUS_OK) {
        struct backup_object *segment = &a->objects[(*next)++];
        status = backup__read(a, segment);
        /* Encrypting it would vouch for content that anybody could have written. */
        if (status == STATUS_OK && is_unauthenticated(a))
            status = STATUS_STALE;
        if (status == STATUS_OK && !backup__append(&content, backup__bytes(&a->content)))
            status = FAILURE(&a->failure, STATUS_NO_MEMORY, "out of memory");
        if (segment->end.index > pack.end.index)
            pack.end = segment->end;
    }
    if (status == STATUS_OK)
        status = backup__write(a, &pack, backup__bytes(&content));
    free(content.data);
    if (status == STATUS_OK)
        status = backup__read(a, &pack);
    for (size_t i = first; i < *next && status == STATUS_OK; i++)
        status = backup__remove(a, &a->objects[i]);
    return status == STATUS_STALE ? STATUS_OK : status;
}

/* A corrupt segment does not stop the others. A missing one was merged by a former leader. */
enum status backup__merge(struct backup_archive *a) {
    enum status result = STATUS_OK;
    for (size_t next = 0; next < a->count && !a->storage->is_cancelled;) {
        size_t end = end_of_run(a, next);
        if (end - next < MERGE_COUNT_MIN) {
            next++;
            continue;
        }
        enum status status = merge_some(a, &next, end);
        if (status != STATUS_OK && !backup__is_fault(status))
            return status;
        if (status == STATUS_CORRUPT)
            result = status;
    }
    return result;
}
