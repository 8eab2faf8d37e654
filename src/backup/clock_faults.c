#include "backup/clock_faults.h"

#include "base/date.h"
#include "base/text.h"
#include "os/clock.h"

/* How many segments to search. A larger step back of the clock shows in the objects' names. */
#define SEARCHED_SEGMENTS 16

struct backup_mark backup__date_of(const struct backup_cursor *cursor) {
    bool is_command = cursor->entry.type == RAFT_ENTRY_COMMAND;
    uint64_t at_ms = is_command ? kv_command_wall_at_ms(cursor->entry.payload) : 0;
    return at_ms > 0 ? (struct backup_mark){.point.at_ms = at_ms} : cursor->mark;
}

bool backup__is_in_future(uint64_t at_ms) {
    return at_ms > clock_unix_ms() + BACKUP_CLOCK_JUMP_MS;
}

void backup__warn_of_clock(const struct backup_archive *a, uint64_t error_ms,
                           const struct backup_point *point) {
    char error[TEXT_DURATION_BYTES];
    char time[DATE_TEXT_BYTES];
    struct failure warning;
    failure_print(&warning,
                  "the leader's clock jumped or was wrong by %s when it showed %s, so -time may "
                  "be off by as much: check the result, or use -revision",
                  text_print_duration(error, error_ms), date_print_ms(time, point->at_ms));
    backup__warn(a, warning.text);
}

/* How much earlier an object is dated than the segment before it. A base is dated after its last
 * entry, so the segments after it may be older. */
static uint64_t step_back_ms(const struct backup_object *object,
                             const struct backup_object *segment) {
    return segment && segment->end.index <= object->end.index
               ? segment->end.at_ms - least(object->end.at_ms, segment->end.at_ms)
               : 0;
}

static const struct backup_object *segment_before(const struct backup_archive *a,
                                                  const struct backup_object *base) {
    const struct backup_object *found = NULL;
    for (const struct backup_object *o = base; o < a->objects + a->count; o++)
        if (backup__is_segment(o) && o->cluster_id == base->cluster_id &&
            o->end.index < base->end.index)
            found = o;
    return found;
}

bool backup__warn_of_listed_clock(const struct backup_archive *a, uint64_t cluster_id) {
    const struct backup_object *last = NULL;
    for (size_t i = 0; i < a->notes.count; i++) {
        const struct backup_object *note = &a->notes.list[i];
        if (note->kind == BACKUP_CLOCK && note->cluster_id == cluster_id) {
            backup__warn_of_clock(a, note->first, &note->end);
            return true;
        }
    }
    for (const struct backup_object *o = a->objects; o < a->objects + a->count; o++) {
        if (o->cluster_id != cluster_id || o->kind == BACKUP_PART ||
            (last && o->end.index <= last->end.index))
            continue;
        uint64_t error_ms =
            backup__is_in_future(o->end.at_ms)
                ? o->end.at_ms - clock_unix_ms()
                : step_back_ms(o, o->kind == BACKUP_BASE ? segment_before(a, o) : last);
        if (error_ms > BACKUP_CLOCK_JUMP_MS) {
            backup__warn_of_clock(a, error_ms, &o->end);
            return true;
        }
        last = backup__is_segment(o) ? o : NULL;
    }
    return false;
}

struct backup_point backup__find_earlier(struct backup_archive *a, uint64_t cluster_id,
                                         raft_index index, uint64_t at_ms) {
    size_t searched = 0;
    for (size_t i = 0; i < a->count && searched < SEARCHED_SEGMENTS; i++) {
        struct backup_object *segment = &a->objects[i];
        if (!backup__is_segment(segment) || segment->cluster_id != cluster_id ||
            segment->end.index <= index)
            continue;
        searched += !backup__is_in_future(segment->end.at_ms);
        enum status status = backup__read_in_order(a, segment, UINT64_MAX);
        if (status != STATUS_OK && !backup__is_fault(status)) {
            failure_print(&a->failure,
                          "cannot check later writes for a clock that was set back: %s",
                          a->failure.text);
            backup__warn(a, a->failure.text);
            break;
        }
        struct backup_cursor c = {.rest = backup__bytes(&a->content)};
        while (status == STATUS_OK && backup__next_entry(&c)) {
            uint64_t dated_ms = backup__date_of(&c).point.at_ms;
            if (c.entry.index > index && c.entry.type == RAFT_ENTRY_COMMAND && dated_ms <= at_ms)
                return (struct backup_point){c.entry.index, c.mark.point.revision, dated_ms};
        }
    }
    return (struct backup_point){0};
}
