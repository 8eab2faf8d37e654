#include "backup/marks.h"

static void append(struct backup_marks *marks, struct backup_mark mark) {
    if (marks->count > 0 && marks->list[marks->count - 1].point.at_ms >> marks->shift ==
                                mark.point.at_ms >> marks->shift) {
        uint64_t earliest_ms = backup__earliest_ms(&marks->list[--marks->count]);
        mark.applied_at_ms = marks->list[marks->count].applied_at_ms;
        mark.late_ms = mark.point.at_ms - least(earliest_ms, backup__earliest_ms(&mark));
    }
    marks->list[marks->count++] = mark;
}

void backup__marks_add(struct backup_marks *marks, const struct backup_mark *mark) {
    while (marks->count == BACKUP_MARKS_MAX) {
        marks->shift++;
        marks->count = 0;
        for (size_t i = 0; i < BACKUP_MARKS_MAX; i++)
            append(marks, marks->list[i]);
    }
    append(marks, *mark);
}

const struct backup_mark *backup__marks_find(const struct backup_marks *marks, raft_index index) {
    size_t low = 0;
    size_t high = marks->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (marks->list[middle].point.index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low < marks->count ? &marks->list[low] : NULL;
}

void backup__marks_drop(struct backup_marks *marks, raft_index index) {
    size_t dropped = 0;
    while (dropped + 1 < marks->count && marks->list[dropped].point.index <= index)
        dropped++;
    marks->count -= dropped;
    memmove(marks->list, marks->list + dropped, marks->count * sizeof *marks->list);
    if (marks->count < BACKUP_MARKS_MAX / 4)
        marks->shift = 0;
}
