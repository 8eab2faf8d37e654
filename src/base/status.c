#include "base/status.h"

#include "base/check.h"

struct status_row {
    const char *name;
    const char *text;
};

static const struct status_row rows[STATUS_COUNT] = {
    [STATUS_OK] = {"ok", "it worked"},
    [STATUS_INVALID] = {"invalid", "the argument is not allowed"},
    [STATUS_NOT_FOUND] = {"not_found", "there is no such thing"},
    [STATUS_PRECONDITION] = {"precondition", "the revision did not match"},
    [STATUS_EXISTS] = {"exists", "it is there already"},
    [STATUS_OVERLOAD] = {"overload", "too much is waiting already"},
    [STATUS_DISK_FULL] = {"disk_full", "the disk is full"},
    [STATUS_CORRUPT] = {"corrupt", "stored data is damaged"},
    [STATUS_IO] = {"io", "the device failed to read or write"},
    [STATUS_NO_MEMORY] = {"no_memory", "no memory left"},
    [STATUS_STALE] = {"stale", "it is out of date"},
    [STATUS_NOT_LEADER] = {"not_leader", "this node is not the leader"},
    [STATUS_ABORTED] = {"aborted", "it is unknown whether it took effect"},
    [STATUS_TIMEOUT] = {"timeout", "the deadline passed before the answer was known"},
    [STATUS_UNAVAILABLE] = {"unavailable", "there is no leader at the moment"},
    [STATUS_BUSY] = {"busy", "another process holds it"},
    [STATUS_UNSUPPORTED] = {"unsupported", "another version made it"},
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
