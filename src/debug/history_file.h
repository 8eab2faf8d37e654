/* The file that keeps the time series and the timeline across restarts. It needs no care: nothing
 * else depends on it, it is never synced, and what a crash spoils is found by its check sums.
 *
 * A writer's thread alone waits for the disk. A disk that fails or hangs costs what would have been
 * written. The file has its full size from the start, and is only made where plenty of space is
 * left: it takes none from the stores later. */
#ifndef PHALANX_DEBUG_HISTORY_FILE_H
#define PHALANX_DEBUG_HISTORY_FILE_H

#include "base/check.h"
#include "base/status.h"
#include "series/series.h"

#include <limits.h>

struct history_file {
    char path[PATH_MAX]; /* empty: nothing is kept */
    int fd;              /* -1: not open */
};

void history_file_init(struct history_file *file, const char *path);
void history_file_close(struct history_file *file);

/* Take what the file holds. What cannot be used is logged and left out. */
void history_file_load(struct history_file *file, struct series *series);

/* Write a piece to its place, in a new file if there is none. */
enum status history_file_write(struct history_file *file, const struct series_piece *piece);

#endif
