#include "store/internal.h"
#include "store/read_at.h"

#include <stdlib.h>

/* Space that a new segment has at once. It grows as it is written. */
#define ROOM_BYTES ((uint64_t)MIB)

/* ---- The list ------------------------------------------------------------------------------ */

/* Make space in the list for one more segment. */
static enum status lengthen(struct store_log *log) {
    if (log->segment_count < log->segment_capacity)
        return STATUS_OK;
    size_t capacity = log->segment_capacity * 2 + 8;
    struct store_segment **grown =
        realloc(log->segments, capacity * sizeof(struct store_segment *));
    if (!grown)
        return STATUS_NO_MEMORY;
    log->segments = grown;
    log->segment_capacity = capacity;
    return STATUS_OK;
}

enum status store__log_segments_add(struct store_log *log, struct store_segment *segment) {
    enum status status = lengthen(log);
    if (status == STATUS_OK)
        log->segments[log->segment_count++] = segment;
    return status;
}

static struct store_segment *find(const struct store_log *log, uint64_t number) {
    uint64_t first = log->segments[0]->head.number;
    CHECK(number >= first && number - first < log->segment_count);
    return log->segments[number - first];
}

struct store_segment *store__log_segment_take(struct store_log *log, uint64_t number) {
    struct store_segment *segment = find(log, number);
    segment->users++;
    return segment;
}

void store__log_segment_release(struct store_log *log, struct store_segment *segment) {
    (void)pthread_mutex_lock(&log->mutex);
    bool is_last = --segment->users == 0 && segment->is_dropped;
    (void)pthread_mutex_unlock(&log->mutex);
    if (is_last)
        store__segment_close(segment);
}

/* Take the oldest segment out of the list. NULL: it is still needed. */
static struct store_segment *detach(struct store_log *log, bool *ret_is_free) {
    struct store_segment *segment = NULL;
    (void)pthread_mutex_lock(&log->mutex);
    if (log->segments[0]->head.number < log->head.segments.first) {
        segment = log->segments[0];
        segment->is_dropped = true;
        *ret_is_free = segment->users == 0;
        log->segment_count--;
        memmove(log->segments, log->segments + 1,
                log->segment_count * sizeof(struct store_segment *));
    }
    (void)pthread_mutex_unlock(&log->mutex);
    return segment;
}

void store__log_segments_drop(struct store_log *log) {
    struct store_segment *segment;
    bool is_free;
    while ((segment = detach(log, &is_free)) != NULL) {
        (void)store__segment_remove(log->folder,
                                    segment->head.number); /* the next start tries again */
        if (is_free)
            store__segment_close(segment);
    }
    store__segment_punch(log->segments[0], log->head.segments.start.offset);
}

void store__log_segments_close(struct store_log *log) {
    for (size_t i = 0; i < log->segment_count; i++)
        store__segment_close(log->segments[i]);
    free(log->segments);
    log->segments = NULL;
    log->segment_count = 0;
    /* A failed write of the meta records may have named the spare. The next start finds out. */
    if (log->spare && store__log_has_failed(log))
        store__segment_close(log->spare);
    else
        store__segment_discard(log->spare, log->folder);
    log->spare = NULL;
}

/* ---- The first frame that counts ----------------------------------------------------------- */

static enum status frame_of(struct store_log *log, const struct store_log_place *place,
                            struct store_segment_place *ret_frame) {
    uint8_t memory[STORE_SEGMENT_FRAME_BYTES];
    struct store_segment *segment = find(log, place->segment);
    struct store_frame_head frame;
    _Static_assert(STORE_SEGMENT_FRAME_BYTES == STORE_SEGMENT_RECORD_BYTES, "heads of one size");
    enum status status = store__read_at(segment->fd, place->offset, memory, sizeof memory);
    if (status != STATUS_OK)
        return status;
    uint64_t offset = place->offset - store__segment_record_back(memory);
    status = store__read_at(segment->fd, offset, memory, sizeof memory);
    if (status != STATUS_OK)
        return status;
    struct bytes head = bytes_of(memory, STORE_SEGMENT_FRAME_BYTES);
    if (!store__frame_head_decode(segment->head.salt, offset, head, &frame))
        return STATUS_CORRUPT;
    *ret_frame = (struct store_segment_place){.offset = offset, .frame = frame.number};
    return STATUS_OK;
}

enum status store__log_segments_start(struct store_log *log, raft_index first,
                                      struct store_segments *ret_segments) {
    if (!store__log_index_has(&log->index, first)) {
        ret_segments->first = store__log_newest(log)->head.number;
        ret_segments->start = log->next;
        return STATUS_OK;
    }
    struct store_log_place place = store__log_index_place(&log->index, first);
    enum status status = frame_of(log, &place, &ret_segments->start);
    if (status == STATUS_OK)
        ret_segments->first = place.segment;
    return status;
}

/* ---- Creating segments --------------------------------------------------------------------- */

static enum status create(const char *folder, struct store_segment_head *head, size_t reserve_bytes,
                          struct store_segment **ret_segment) {
    enum status status = store__random_id(&head->salt);
    if (status == STATUS_OK)
        status = store__segment_create(folder, head, ROOM_BYTES + reserve_bytes, ret_segment);
    return status;
}

static enum status create_first(const char *folder, struct store_segment_head head,
                                size_t reserve_bytes, struct store_segments *ret_segments) {
    struct store_segment *segment;
    enum status status = create(folder, &head, reserve_bytes, &segment);
    if (status == STATUS_DISK_FULL) /* reads and essential writes still work */
        status = create(folder, &head, 0, &segment);
    if (status != STATUS_OK)
        return status;
    store__segment_close(segment);
    *ret_segments =
        (struct store_segments){.first = head.number,
                                .start = {.offset = STORE_SEGMENT_HEAD_BYTES, .frame = 1},
                                .newest = head.number};
    return STATUS_OK;
}

enum status store__log_segments_create(const char *folder, uint64_t node, size_t reserve_bytes,
                                       struct store_segments *ret_segments) {
    const struct store_segment_head head = {.number = 1, .node = node, .first_frame = 1};
    return create_first(folder, head, reserve_bytes, ret_segments);
}

enum status store__log_segments_renew(const struct store_log *log, struct store_log_head *head) {
    const struct store_segment_head first = {.number = head->segments.newest + 1,
                                             .node = head->identity.id,
                                             .first_frame = 1};
    return create_first(log->folder, first, log->reserve_bytes, &head->segments);
}

/* The spare segment becomes the newest. After the head is saved nothing can fail. */
static enum status append_spare(struct store_log *log) {
    struct store_log_head head = log->head;
    struct store_segment *before = store__log_newest(log);
    uint64_t end = log->next.offset;
    head.segments.newest = log->spare->head.number;
    (void)pthread_mutex_lock(&log->mutex);
    enum status status = lengthen(log);
    (void)pthread_mutex_unlock(&log->mutex);
    if (status == STATUS_OK)
        status = store__log_head_save(log, &head);
    if (status != STATUS_OK)
        return status;
    (void)pthread_mutex_lock(&log->mutex);
    log->segments[log->segment_count++] = log->spare;
    log->next.offset = STORE_SEGMENT_HEAD_BYTES;
    log->room_from = log->next.offset;
    (void)pthread_mutex_unlock(&log->mutex);
    log->spare = NULL;
    store__segment_trim(before, end);
    return STATUS_OK;
}

enum status store_log_prepare(struct store_log *log) {
    if (log->spare || store__log_has_failed(log))
        return STATUS_OK;
    return store__segment_prepare(log->folder, log->head.segments.newest + 1, &log->spare);
}

/* In this order: create the file, store the record that names it, write frames. */
enum status store__log_segments_rotate(struct store_log *log) {
    struct store_segment_head head = {.number = log->head.segments.newest + 1,
                                      .node = log->head.identity.id,
                                      .previous_end = log->next.offset,
                                      .first_frame = log->next.frame};
    enum status status = store_log_prepare(log);
    if (status == STATUS_OK)
        status = store__random_id(&head.salt);
    if (status == STATUS_OK)
        status = store__segment_begin(log->spare, &head, ROOM_BYTES + log->reserve_bytes);
    return status == STATUS_OK ? append_spare(log) : status;
}

/* ---- Segments without meta records --------------------------------------------------------- */

/* A start that was killed may leave a segment without frames. */
static enum status check_blank(void *context, const char *folder, uint64_t number) {
    bool *exist = context;
    bool is_blank;
    enum status status = store__segment_is_blank(folder, number, &is_blank);
    if (status == STATUS_OK && is_blank)
        return store__segment_remove(folder, number);
    *exist = true;
    return status;
}

enum status store__log_segments_exist(const char *folder, bool *ret_exist) {
    *ret_exist = false;
    return store__segment_each(folder, check_blank, ret_exist);
}
