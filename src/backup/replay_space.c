/* Estimates the size of a replay that has run out of disk space. The listing has only the
 * compressed size of each object. */
#include "backup/replay.h"

static bool is_past_target(const struct backup_replay *r, const struct backup_object *segment) {
    return (r->target.revision > 0 && segment->end.revision >= r->target.revision) ||
           (r->target.at_ms > 0 && segment->end.at_ms > r->target.at_ms);
}

/* The compressed size of the segments from the base to the target. */
static uint64_t segment_bytes(const struct backup_replay *r, const struct backup_object *base) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < r->archive->count; i++) {
        const struct backup_object *object = &r->archive->objects[i];
        if (!backup__is_segment(object) || object->cluster_id != base->cluster_id ||
            object->end.index <= base->end.index)
            continue;
        bytes += object->bytes;
        if (is_past_target(r, object))
            break;
    }
    return bytes;
}

/* Segments compress like what was read so far, or like the whole base if that compresses better. */
static uint64_t content_bytes(const struct backup_replay *r, const struct backup_object *base) {
    const struct backup_archive *a = r->archive;
    uint64_t part_count = base->first;
    uint64_t full_part_bytes = part_count > 0 ? (part_count - 1) * BACKUP_CONTENT_BYTES : 0;
    double read_ratio = (double)a->content_bytes / (double)(a->done_bytes + 1);
    double base_ratio = (double)full_part_bytes / (double)(backup__base_bytes(a, base) + 1);
    double ratio = read_ratio > base_ratio ? read_ratio : base_ratio;
    return part_count * BACKUP_CONTENT_BYTES + (uint64_t)((double)segment_bytes(r, base) * ratio);
}

void backup__explain_full_disk(const struct backup_replay *r, uint64_t loaded_bytes) {
    const struct backup_object *base = backup__choose_base(r);
    store_restore_explain_full_disk(r->target.directory, loaded_bytes,
                                    base ? content_bytes(r, base) : 0, &r->archive->failure);
}
