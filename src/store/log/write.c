#include "store/internal.h"

#include <stdlib.h>
#include <sys/statvfs.h>

/* The size at which a segment is full: the next frame goes to a new one. */
#define SEGMENT_BYTES ((uint64_t)16 * MIB)

/* If a new segment could not be created, this many more bytes go to the current one before the next
 * attempt. */
#define ROTATE_AGAIN_BYTES ((uint64_t)MIB)

/* The most memory for frames that is kept between two writes. */
#define FRAME_BYTES_KEPT (1 * MIB)

/* The most that heads and padding add to a client's batch, which has few entries or small ones. */
#define OVERHEAD_BYTES (64 * KIB)

/* ---- Writing ------------------------------------------------------------------------------- */

static size_t size_of_batch(const struct kv_log_batch *batch, size_t *records) {
    size_t fixed = (batch->truncate_from != 0) + (batch->hard != NULL);
    size_t size = fixed * store__segment_record_bytes(0);
    for (size_t i = 0; i < batch->entry_count; i++) {
        CHECK(batch->entries[i].payload.len <= ENTRY_BYTES_MAX);
        size += store__segment_record_bytes(batch->entries[i].payload.len);
    }
    *records += fixed + batch->entry_count;
    return size;
}

/* Add a batch's records to a frame: truncation, then hard state, then entries. */
static void add_batch(struct store_frame_writer *w, const struct kv_log_batch *batch) {
    if (batch->truncate_from != 0)
        (void)store__frame_add(w, &(struct store_segment_record){.type = STORE_SEGMENT_TRUNCATE,
                                                                 .index = batch->truncate_from});
    if (batch->hard)
        (void)store__frame_add(w, &(struct store_segment_record){.type = STORE_SEGMENT_HARD,
                                                                 .index = batch->hard->vote,
                                                                 .term = batch->hard->term});
    for (size_t i = 0; i < batch->entry_count; i++) {
        const struct raft_entry *entry = &batch->entries[i];
        (void)store__frame_add(w, &(struct store_segment_record){.type = (uint8_t)entry->type,
                                                                 .index = entry->index,
                                                                 .term = entry->term,
                                                                 .payload = entry->payload});
    }
}

/* Update the index after add_batch() wrote a batch at `place`, and advance `place`. */
static void follow_batch(struct store_log *log, const struct kv_log_batch *batch,
                         struct store_log_place *place) {
    size_t fixed = (batch->truncate_from != 0) + (batch->hard != NULL);
    place->offset += fixed * store__segment_record_bytes(0);
    if (batch->truncate_from != 0)
        store__log_index_truncate(&log->index, batch->truncate_from);
    if (batch->hard)
        log->hard = *batch->hard;
    for (size_t i = 0; i < batch->entry_count; i++) {
        store__log_index_add(&log->index, &batch->entries[i], place);
        place->offset += store__segment_record_bytes(batch->entries[i].payload.len);
    }
}

/* How much of the reserve must stay free. The batches share one frame, so the strictest one
 * decides. */
static uint64_t kept_bytes(const struct store_log *log, const struct kv_log_batch *const *batches,
                           size_t batch_count) {
    uint64_t kept = 0;
    for (size_t b = 0; b < batch_count; b++) {
        uint64_t own = batches[b]->is_freeing ? log->reserve_bytes / 4 : log->reserve_bytes / 2;
        if (!batches[b]->is_essential && own > kept)
            kept = own;
    }
    return kept;
}

static enum status reserve_memory(struct store_log *log, size_t size, size_t entries) {
    size_t wanted = size + STORE_SEGMENT_AHEAD_BYTES;
    bool is_spare = log->frame_bytes > FRAME_BYTES_KEPT + STORE_SEGMENT_AHEAD_BYTES;
    if (wanted > log->frame_bytes || is_spare) {
        uint8_t *frame = realloc(log->frame, wanted);
        if (!frame)
            return STATUS_NO_MEMORY;
        log->frame = frame;
        log->frame_bytes = wanted;
    }
    (void)pthread_mutex_lock(&log->mutex);
    enum status status = store__log_index_reserve(&log->index, entries);
    (void)pthread_mutex_unlock(&log->mutex);
    return status;
}

/* The size of the record that ends the next frame with a new commit index; 0: there is none. */
static size_t size_of_commit(const struct store_log *log) {
    return log->commit_index > log->framed_commit_index ? store__segment_record_bytes(0) : 0;
}

static enum status write_frame(struct store_log *log, const struct kv_log_batch *const *batches,
                               size_t batch_count, size_t size) {
    struct store_segment *segment = store__log_newest(log);
    struct store_frame_writer w = store__frame_begin(&segment->head, &log->next, log->frame, size);
    for (size_t b = 0; b < batch_count; b++)
        add_batch(&w, batches[b]);
    if (size_of_commit(log) > 0)
        (void)store__frame_add(&w,
                               &(struct store_segment_record){.type = STORE_SEGMENT_TRUNCATE,
                                                              .index = STORE_SEGMENT_COMMIT_INDEX,
                                                              .term = log->commit_index});
    struct bytes frame = store__frame_end(&w);
    CHECK(frame.len == size);
    enum status status = store__segment_write(segment, log->next.offset, log->frame, size);
    log->has_failed = status == STATUS_IO;
    return status;
}

static void follow(struct store_log *log, const struct kv_log_batch *const *batches,
                   size_t batch_count, size_t size) {
    struct store_log_place place = {.segment = store__log_newest(log)->head.number,
                                    .offset = log->next.offset + STORE_SEGMENT_FRAME_BYTES};
    log->next.offset += size;
    log->next.frame++;
    (void)pthread_mutex_lock(&log->mutex);
    for (size_t b = 0; b < batch_count; b++)
        follow_batch(log, batches[b], &place);
    log->room_from = log->next.offset;
    (void)pthread_mutex_unlock(&log->mutex);
    CHECK(place.offset + size_of_commit(log) == log->next.offset);
    log->framed_commit_index = log->commit_index;
}

/* A new segment is not essential. Without disk space, a descriptor or memory for it, the current
 * segment grows beyond its usual size, and a later write tries again. */
static bool is_passing(enum status status) {
    return status == STATUS_DISK_FULL || status == STATUS_OVERLOAD || status == STATUS_NO_MEMORY;
}

static enum status rotate(struct store_log *log) {
    if (log->next.offset < SEGMENT_BYTES + log->overlong_bytes)
        return STATUS_OK;
    enum status status = store__log_segments_rotate(log);
    log->overlong_bytes = 0;
    if (!is_passing(status))
        return status;
    log->overlong_bytes = log->next.offset + ROTATE_AGAIN_BYTES - SEGMENT_BYTES;
    return STATUS_OK;
}

/* Check before anything is written: the entries are consecutive, and nothing at or below the cut
 * point is truncated. */
static void check_order(const struct store_log *log, const struct kv_log_batch *const *batches,
                        size_t batch_count) {
    raft_index last = store__log_index_last(&log->index);
    for (size_t b = 0; b < batch_count; b++) {
        raft_index from = batches[b]->truncate_from;
        CHECK(from == 0 || from >= log->index.first);
        if (from != 0 && from <= last)
            last = from - 1;
        for (size_t i = 0; i < batches[b]->entry_count; i++)
            CHECK(batches[b]->entries[i].index == ++last);
    }
}

enum status store_log_write(struct store_log *log, const struct kv_log_batch *const *batches,
                            size_t batch_count) {
    size_t size = STORE_SEGMENT_FRAME_BYTES + size_of_commit(log);
    size_t records = 0;
    if (store__log_has_failed(log))
        return STATUS_IO;
    check_order(log, batches, batch_count);
    for (size_t b = 0; b < batch_count; b++)
        size += size_of_batch(batches[b], &records);
    if (records == 0)
        return STATUS_OK;
    CHECK(size <= UINT32_MAX);
    uint64_t keep = kept_bytes(log, batches, batch_count);
    enum status status = rotate(log);
    if (status == STATUS_OK)
        status = store__segment_make_room(store__log_newest(log), log->next.offset,
                                          log->next.offset + size, keep);
    if (status == STATUS_OK)
        status = reserve_memory(log, size, records);
    if (status == STATUS_OK)
        status = write_frame(log, batches, batch_count, size);
    if (status == STATUS_OK)
        follow(log, batches, batch_count, size);
    return status;
}

/* ---- Cutting ------------------------------------------------------------------------------- */

/* The new cut point: the last entry to delete, and the newest configuration up to there. */
static enum status make_cut(struct store_log *log, raft_index through,
                            struct store_log_head *head) {
    struct store_log_configurations configurations;
    enum status status = store__log_configurations(log, &head->cut, through, &configurations);
    if (status != STATUS_OK)
        return status;
    head->cut = (struct store_cut_point){.index = through,
                                         .term = store__log_index_term(&log->index, through),
                                         .configuration = configurations.newest,
                                         .configuration_term = configurations.newest_term};
    head->hard = log->hard;
    return store__log_segments_start(log, through + 1, &head->segments);
}

enum status store_log_cut(struct store_log *log, raft_index through, raft_index *ret_first) {
    CHECK(through <= store__log_index_last(&log->index));
    struct store_log_head head = log->head;
    if (through >= log->index.first) {
        enum status status = make_cut(log, through, &head);
        if (status == STATUS_OK)
            status = store__log_head_save(log, &head);
        if (status != STATUS_OK)
            return status;
        (void)pthread_mutex_lock(&log->mutex);
        store__log_index_cut(&log->index, through);
        (void)pthread_mutex_unlock(&log->mutex);
        store__log_segments_drop(log);
    }
    *ret_first = log->index.first;
    return STATUS_OK;
}

/* ---- Disk space ---------------------------------------------------------------------------- */

uint64_t store_log_file_bytes(struct store_log *log) {
    uint64_t bytes = store__env_file_bytes(log->env);
    (void)pthread_mutex_lock(&log->mutex);
    for (size_t i = 0; i < log->segment_count; i++)
        bytes += store__segment_disk_bytes(log->segments[i]);
    (void)pthread_mutex_unlock(&log->mutex);
    return bytes;
}

struct kv_room store_log_room(struct store_log *log) {
    struct statvfs info;
    (void)pthread_mutex_lock(&log->mutex);
    const struct store_segment *segment = store__log_newest(log);
    uint64_t allocated = atomic_load(&segment->reserve.allocated);
    uint64_t bytes = allocated > log->room_from ? allocated - log->room_from : 0;
    if (fstatvfs(segment->fd, &info) == 0) /* half of it, as the state needs space too */
        bytes += (uint64_t)info.f_bavail * info.f_frsize / 2;
    (void)pthread_mutex_unlock(&log->mutex);
    uint64_t kept = log->reserve_bytes + OVERHEAD_BYTES;
    return (struct kv_room){.bytes = bytes > kept + 1 ? bytes - kept : 1};
}

uint64_t store_log_free_bytes(struct store_log *log) {
    return store__env_free_bytes(log->env);
}

bool store_log_has_room(struct store_log *log, size_t bytes) {
    (void)pthread_mutex_lock(&log->mutex);
    uint64_t used = log->room_from;
    struct store_segment *segment =
        store__log_segment_take(log, store__log_newest(log)->head.number);
    (void)pthread_mutex_unlock(&log->mutex);
    enum status status =
        store__segment_make_room(segment, used, used + bytes + OVERHEAD_BYTES, log->reserve_bytes);
    store__log_segment_release(log, segment);
    return status == STATUS_OK;
}
