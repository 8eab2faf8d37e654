#include "phalanx/config/mirror/rejection.h"

#include "base/mix.h"
#include "os/clock.h"
#include "phalanx/config/mirror/files.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The first line is the hash in hexadecimal digits. The check's output follows. */
#define FILE_NAME ".rejected"
#define FILE_BYTES_MAX (32 + CLI_TAIL_BYTES_MAX)

#define PAUSE_MS_MIN 10000
#define PAUSE_MS_MAX 3600000

static uint64_t hash_of_update(const struct mirror_rejection *r) {
    return mix_fnv(r->tree->plan_hash, bytes_of_text(r->check));
}

static void announce(const struct mirror_rejection *r, int64_t revision) {
    cli_error("mirror: the check rejected revision %" PRId64 ": %s keeps its previous files",
              revision, r->tree->path);
    if (!r->is_stored)
        return;
    (void)fputs("phalanx: mirror: push a correction. To check the same files again, run: rm",
                stderr);
    mirror_tree_print_state_path(r->tree, FILE_NAME);
}

static void load(struct mirror_rejection *r) {
    char text[FILE_BYTES_MAX] = "", *rest = NULL;
    struct stat info;
    int fd = openat(r->tree->state, FILE_NAME, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    r->is_stored = read(fd, text, sizeof text - 1) >= 0;
    r->checked_at_ms = fstat(fd, &info) == 0 ? (uint64_t)info.st_mtime * 1000 : 0;
    (void)close(fd);
    r->hash = strtoull(text, &rest, 16);
    r->output.text[0] = '\0';
    cli_tail_add_line(&r->output, rest + strspn(rest, "\n"));
}

bool mirror_rejection_applies(struct mirror_rejection *r, int64_t revision) {
    bool is_announced = r->hash != 0;
    if (!is_announced)
        load(r);
    bool is_same = r->check != NULL && r->hash == hash_of_update(r);
    if (!is_same || mirror_rejection_is_lifted(r)) {
        (void)unlinkat(r->tree->state, FILE_NAME, 0); /* usually there is none */
        *r = (struct mirror_rejection){.tree = r->tree,
                                       .check = r->check,
                                       .pause_ms = is_same ? r->pause_ms : 0};
        return false;
    }
    if (!is_announced) {
        cli_error("mirror: an earlier check of these files ended with:");
        (void)fprintf(stderr, "%s\n", r->output.text); /* as the check has printed it */
        announce(r, revision);
    }
    r->is_reused = true;
    return true;
}

void mirror_rejection_add(struct mirror_rejection *r, int64_t revision) {
    char text[FILE_BYTES_MAX];
    r->checked_at_ms = clock_unix_ms();
    if (r->tree->has_changed) { /* otherwise, checking again exposes nothing */
        r->hash = hash_of_update(r);
        (void)snprintf(text, sizeof text, "%016" PRIx64 "\n%s", r->hash, r->output.text);
        r->is_stored = mirror_file_replace(r->tree->state, FILE_NAME, bytes_of_text(text));
        if (!r->is_stored)
            cli_error("mirror: cannot store the rejection in %s: %s; the next start checks again",
                      r->tree->path, strerror(errno));
    }
    announce(r, revision);
}

void mirror_rejection_postpone(struct mirror_rejection *r, int64_t revision, const char *reason) {
    r->hash = hash_of_update(r);
    r->checked_at_ms = clock_unix_ms();
    r->pause_ms = r->pause_ms != 0 ? least(2 * r->pause_ms, PAUSE_MS_MAX) : PAUSE_MS_MIN;
    r->retry_at_ms = clock_ms() + r->pause_ms;
    announce(r, revision);
    cli_error("mirror: the check %s, so it runs again in %" PRIu64 " s, or at the next start",
              reason, r->pause_ms / 1000);
}

void mirror_rejection_describe(const struct mirror_rejection *r, struct mirror_report *report) {
    report->verdict_at_ms = r->checked_at_ms;
    report->is_stored = r->is_reused;
    if (r->is_stored)
        mirror_tree_state_path(r->tree, FILE_NAME, report->rejection_file);
}

bool mirror_rejection_is_lifted(const struct mirror_rejection *r) {
    if (r->retry_at_ms != 0)
        return clock_ms() >= r->retry_at_ms;
    return r->is_stored && faccessat(r->tree->state, FILE_NAME, F_OK, 0) != 0 && errno == ENOENT;
}
