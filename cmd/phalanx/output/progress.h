/* Progress of a long command, on stderr, if that is a terminal. */
#ifndef PHALANX_CLI_PROGRESS_H
#define PHALANX_CLI_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct cli_progress {
    const char *what; /* such as "snapshot save" */
    const char *unit; /* of the count, such as "keys"; NULL: only bytes are counted */
    bool is_shown;    /* stderr is a terminal, and the output does not go to it */
    uint64_t shown_ms;
    uint64_t count;
    uint64_t bytes;
};

/* `to_stdout`: the output goes to stdout. If that is a terminal, it shows progress enough. */
void cli_progress_init(struct cli_progress *progress, const char *what, const char *unit,
                       bool to_stdout);
void cli_progress_add(struct cli_progress *progress, uint64_t count, uint64_t bytes);
/* Instead: how far it is in what goes on, and how far that is. */
void cli_progress_follow(struct cli_progress *progress, int64_t revision, int64_t newest);
/* Instead: a bar, if `total_bytes` is not 0. */
void cli_progress_bar(struct cli_progress *progress, uint64_t done_bytes, uint64_t total_bytes);
/* Instead: a printable text, at once. It must fit one line. */
void cli_progress_say(const struct cli_progress *progress, const char *text);
/* Removes the line; before any other. */
void cli_progress_close(struct cli_progress *progress);

#endif
