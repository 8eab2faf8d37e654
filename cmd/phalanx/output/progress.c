#include "phalanx/output/progress.h"

#include "os/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* Often enough to see it move, and what takes less than this shows nothing. */
#define SHOW_EVERY_MS 250

void cli_progress_init(struct cli_progress *progress, const char *what, const char *unit,
                       bool to_stdout) {
    *progress = (struct cli_progress){
        .what = what,
        .unit = unit,
        .is_shown = isatty(STDERR_FILENO) && !(to_stdout && isatty(STDOUT_FILENO)),
        .shown_ms = clock_ms(),
    };
}

static void show(const struct cli_progress *progress) {
    fprintf(stderr, "\r\033[K%s: ", progress->what);
    if (progress->unit != NULL)
        fprintf(stderr, "%" PRIu64 " %s, ", progress->count, progress->unit);
    fprintf(stderr, "%.1f MB", (double)progress->bytes / 1e6);
    fflush(stderr);
}

/* Whether it is time to show something new. */
static bool is_due(struct cli_progress *progress) {
    uint64_t now = clock_ms();
    if (!progress->is_shown || now - progress->shown_ms < SHOW_EVERY_MS)
        return false;
    progress->shown_ms = now;
    return true;
}

void cli_progress_follow(struct cli_progress *progress, int64_t revision, int64_t newest) {
    if (!is_due(progress))
        return;
    fprintf(stderr, "\r\033[K%s: revision %" PRId64 ", %" PRId64 " behind", progress->what,
            revision, newest > revision ? newest - revision : 0);
    fflush(stderr);
}

void cli_progress_add(struct cli_progress *progress, uint64_t count, uint64_t bytes) {
    progress->count += count;
    progress->bytes += bytes;
    if (is_due(progress))
        show(progress);
}

void cli_progress_bar(struct cli_progress *progress, uint64_t done_bytes, uint64_t total_bytes) {
    static const char full[] = "##############################";
    const int width = sizeof full - 1;
    if (total_bytes == 0) {
        cli_progress_add(progress, 0, done_bytes - progress->bytes);
    } else if (is_due(progress)) {
        int percent = done_bytes < total_bytes ? (int)(100 * done_bytes / total_bytes) : 99;
        fprintf(stderr, "\r\033[K%s: [%-*.*s] %d %%", progress->what, width, percent * width / 100,
                full, percent);
        fflush(stderr);
    }
}

/* The cursor returns to the margin, so that an error overwrites the text. */
void cli_progress_say(const struct cli_progress *progress, const char *text) {
    if (progress->is_shown)
        (void)fprintf(stderr, "\r\033[K%s: %s\r", progress->what, text);
}

void cli_progress_close(struct cli_progress *progress) {
    if (progress->is_shown)
        fprintf(stderr, "\r\033[K");
    progress->is_shown = false;
}
