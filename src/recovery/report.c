/* What the operator is told: progress, warnings, and losses that need consent. */
#include "recovery/internal.h"

#include <stdarg.h>
#include <stdio.h>

enum status recovery__progress(void *recovery, struct bytes done) {
    struct recovery *r = recovery;
    uint64_t before = r->done_bytes;
    r->done_bytes += done.len;
    if (r->sources->progress && before / MIB != r->done_bytes / MIB)
        r->sources->progress(r->sources->context, r->done_bytes, r->total_bytes);
    return STATUS_OK;
}

void recovery__warn(const struct recovery *r, const char *format, ...) {
    char text[sizeof r->failure->text];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (r->sources->warn)
        r->sources->warn(r->sources->context, text);
}

enum status recovery__loss(struct recovery *r, enum status status, bool is_accepted,
                           const char *way_out) {
    r->result.is_complete = false;
    if (!is_accepted && !r->sources->accepts_loss)
        return FAILURE(r->failure, status, "%s. %s, or %s", r->failure->text, way_out,
                       r->sources->is_in_place ? "join the others with --rejoin"
                                               : "pass -accept-loss");
    recovery__warn(r, "%s", r->failure->text);
    *r->failure->text = '\0';
    return STATUS_OK;
}

enum status recovery__check_quorum(struct recovery *r, size_t given, size_t voters) {
    if (2 * given >= voters)
        return STATUS_OK;
    failure_print(r->failure,
                  "this is the data of %zu of %zu voters: the others may have acknowledged writes "
                  "that it lacks",
                  given, voters);
    return recovery__loss(r, STATUS_PRECONDITION, r->sources->accepts_minority,
                          "Stop all members and give the directories of a majority to `phalanx "
                          "snapshot restore`");
}
