/* Recovers the log from the segments at a start: reads and checks every frame, from the place that
 * the meta records name. */
#include "store/internal.h"

#include "base/plant.h"
#include "os/logger.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct recovery {
    struct store_log *log;
    struct store_directory *directory;
    struct store_segment_place place; /* after the last intact frame */
    uint64_t segment;                 /* the one being read */
};

static enum status problem(const struct recovery *r, enum status status, const char *what) {
    return store__directory_problem(r->directory, status,
                                    "log/%08" PRIu64 ".seg at %" PRIu64 ": %s", r->segment,
                                    r->place.offset, what);
}

/* ---- Records ------------------------------------------------------------------------------- */

/* The meta records may have a newer hard state, which overrides an older term. */
static enum status take_hard(struct store_log *log, const struct store_segment_record *record) {
    if (PLANTED(recover_first_vote) && record->term == log->hard.term)
        return STATUS_OK;
    if (record->term >= log->hard.term)
        log->hard = (struct raft_hard_state){.term = record->term, .vote = record->index};
    return STATUS_OK;
}

static enum status take_truncation(struct store_log *log,
                                   const struct store_segment_record *record) {
    raft_index first = log->index.first, from = record->index;
    if (from == STORE_SEGMENT_COMMIT_INDEX)
        log->framed_commit_index = record->term;
    store__log_index_truncate(&log->index, from > first ? from : first);
    return STATUS_OK;
}

/* The first frame is the one that holds the first entry after the cut point. What precedes that
 * entry in it does not count: entries that were cut, and later ones that the frame truncates. */
static bool precedes_first(const struct recovery *r, raft_index index) {
    const struct store_log_index *kept = &r->log->index;
    bool is_first_frame = r->place.frame == r->log->head.segments.start.frame;
    return index < kept->first || (index > kept->first && kept->count == 0 && is_first_frame &&
                                   !PLANTED(recover_truncated));
}

static enum status take_entry(struct recovery *r, const struct store_segment_record *record,
                              uint64_t offset) {
    struct store_log_index *index = &r->log->index;
    struct raft_entry entry = {.index = record->index,
                               .term = record->term,
                               .type = (enum raft_entry_type)record->type};
    struct store_log_place place = {.segment = r->segment, .offset = offset};
    if (precedes_first(r, entry.index))
        return STATUS_OK;
    if (entry.index != index->first + index->count)
        return STATUS_CORRUPT;
    if (index->count > 0 && entry.term < index->runs[index->run_count - 1].term)
        return STATUS_CORRUPT;
    enum status status = store__log_index_reserve(index, 1);
    if (status == STATUS_OK)
        store__log_index_add(index, &entry, &place);
    return status;
}

static enum status take_record(void *context, const struct store_segment_record *record,
                               uint64_t offset) {
    struct recovery *r = context;
    switch (record->type) {
    case STORE_SEGMENT_HARD: return take_hard(r->log, record);
    case STORE_SEGMENT_TRUNCATE: return take_truncation(r->log, record);
    case RAFT_ENTRY_NOOP:
    case RAFT_ENTRY_COMMAND:
    case RAFT_ENTRY_CONFIGURATION: return take_entry(r, record, offset);
    default: return STATUS_UNSUPPORTED; /* a byte from the file, not one of our enum */
    }
}

/* ---- Segments ------------------------------------------------------------------------------ */

/* Read the frames from r->place on, until the end of the segment or the first that fails its
 * check. */
static enum status scan(struct recovery *r, struct store_segment *segment, struct bytes file,
                        uint64_t *ret_last) {
    enum status status =
        store__segment_scan(&segment->head, file, &r->place, ret_last, take_record, r);
    return status == STATUS_OK ? STATUS_OK : problem(r, status, status_text(status));
}

/* Write the last frame again, if there is one, and the zeros after it. After a failed sync the page
 * cache may show bytes as clean that the disk never got. */
static enum status settle(struct recovery *r, struct store_segment *segment, struct bytes file,
                          uint64_t last, uint64_t garbage_end) {
    size_t len = (size_t)(r->place.offset - last);
    enum status status = store__segment_settle(segment, r->place.offset);
    if (status == STATUS_OK && garbage_end > r->place.offset)
        status = store__segment_clear(segment, r->place.offset, garbage_end);
    if (status != STATUS_OK || PLANTED(skip_rewrite) || PLANTED(skip_sync_at_open))
        return status;
    uint8_t *memory = malloc(len + STORE_SEGMENT_AHEAD_BYTES);
    if (!memory)
        return STATUS_NO_MEMORY;
    memcpy(memory, file.data + last, len);
    status = store__segment_write(segment, last, memory, len);
    free(memory);
    return status;
}

static enum status finish_newest(struct recovery *r, struct store_segment *segment,
                                 struct bytes file, uint64_t last) {
    uint64_t garbage_end;
    enum status status = store__segment_check_tail(&segment->head, file, &r->place, &garbage_end);
    if (status != STATUS_OK)
        return problem(r, status, "acknowledged entries are corrupt or missing");
    if (!r->log->is_read_only)
        status = settle(r, segment, file, last, garbage_end);
    return status == STATUS_OK ? STATUS_OK : problem(r, status, status_text(status));
}

static enum status read_segment(struct recovery *r, struct store_segment *segment, bool is_newest) {
    struct bytes file;
    uint8_t *memory;
    uint64_t last;
    if (r->place.offset > segment->size)
        return problem(r, STATUS_CORRUPT, "shorter than what was acknowledged");
    enum status status = store__segment_load(segment, r->place.offset, &memory, &file);
    if (status != STATUS_OK)
        return problem(r, status, status_text(status));
    status = scan(r, segment, file, &last);
    if (status == STATUS_OK && is_newest)
        status = finish_newest(r, segment, file, last);
    free(memory);
    return status;
}

/* A segment's head says where the frames of the previous segment end. */
static enum status check_order(struct recovery *r, const struct store_segment *segment) {
    const struct store_segment_head *head = &segment->head;
    if (head->node != r->log->head.identity.id)
        return problem(r, STATUS_CORRUPT, "of another node");
    if (head->number == r->log->head.segments.first)
        return STATUS_OK;
    bool is_next = head->previous_end == r->place.offset && head->first_frame == r->place.frame;
    r->place.offset = STORE_SEGMENT_HEAD_BYTES;
    return is_next ? STATUS_OK : problem(r, STATUS_CORRUPT, "frames are missing before it");
}

static enum status open_segment(struct recovery *r) {
    struct store_segment *segment;
    enum status status =
        store__segment_open(r->log->folder, r->segment, r->log->is_read_only, &segment);
    if (status == STATUS_NOT_FOUND)
        return problem(r, STATUS_CORRUPT, "missing");
    if (status != STATUS_OK)
        return problem(r, status, status_text(status));
    status = store__log_segments_add(r->log, segment);
    if (status != STATUS_OK) {
        store__segment_close(segment);
        return status;
    }
    status = check_order(r, segment);
    bool is_newest = r->segment == r->log->head.segments.newest;
    return status == STATUS_OK ? read_segment(r, segment, is_newest) : status;
}

/* Remove segments that the meta records do not name: they were cut, or created and never used. */
static enum status remove_other(void *context, const char *folder, uint64_t number) {
    const struct store_segments *segments = context;
    bool is_ours = number >= segments->first && number <= segments->newest;
    if (!is_ours && store__segment_remove(folder, number) != STATUS_OK)
        log_warn("cannot remove an unused log segment; the next start tries again",
                 log_u64("segment", number), log_text("reason", strerror(errno)));
    return STATUS_OK;
}

enum status store__log_segments_open(struct store_log *log, struct store_directory *directory) {
    struct store_segments *segments = &log->head.segments;
    struct recovery r = {.log = log, .directory = directory, .place = segments->start};
    enum status status =
        log->is_read_only ? STATUS_OK : store__segment_each(log->folder, remove_other, segments);
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "log: %s", status_text(status));
    store__log_index_reset(&log->index, log->head.cut.index + 1);
    log->hard = log->head.hard;
    for (r.segment = segments->first; r.segment <= segments->newest && status == STATUS_OK;
         r.segment++)
        status = open_segment(&r);
    log->next = r.place;
    log->room_from = r.place.offset;
    return status;
}
