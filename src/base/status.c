#include "base/status.h"

#include "base/check.h"

struct status_row {
    const char *name;
    const char *text;
};

static const struct status_row rows[STATUS_COUNT] = {
    [STATUS_OK] = {"ok", "success"},
    [STATUS_INVALID] = {"invalid", "invalid argument"},
    [STATUS_NOT_FOUND] = {"not_found", "not found"},
    [STATUS_PRECONDITION] = {"precondition", "the revision did not match"},
    [STATUS_EXISTS] = {"exists", "already exists"},
    [STATUS_OVERLOAD] = {"overload", "overloaded: too many requests are waiting"},
    [STATUS_DISK_FULL] = {"disk_full", "the disk is full"},
    [STATUS_CORRUPT] = {"corrupt", "stored data is corrupt"},
    [STATUS_IO] = {"io", "disk I/O error"},
    [STATUS_NO_MEMORY] = {"no_memory", "out of memory"},
    [STATUS_STALE] = {"stale", "stale data"},
    [STATUS_NOT_LEADER] = {"not_leader", "this node is not the leader"},
    [STATUS_ABORTED] = {"aborted", "the outcome is unknown"},
    [STATUS_TIMEOUT] = {"timeout", "deadline exceeded before the outcome was known"},
    [STATUS_UNAVAILABLE] = {"unavailable", "there is no leader at the moment"},
    [STATUS_BUSY] = {"busy", "in use by another process"},
    [STATUS_UNSUPPORTED] = {"unsupported", "unsupported format version"},
};

static const struct status_row *row_of(enum status status) {
    CHECK((int)status >= 0 && status < STATUS_COUNT);
    return &rows[status];
}

const char *status_name(enum status status) {
    return row_of(status)->name;
}

const char *status_text(enum status status) {
    return row_of(status)->text;
}
