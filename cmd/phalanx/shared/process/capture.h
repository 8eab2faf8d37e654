/* Passes a command's output on to the CLI's own stdout and stderr, and keeps its last lines. */
#ifndef PHALANX_CLI_CAPTURE_H
#define PHALANX_CLI_CAPTURE_H

#include "base/bytes.h"

#include <poll.h>

/* Enough for an error with its context, and little enough to show for hundreds of hosts. */
#define CLI_TAIL_BYTES_MAX 1024
#define CLI_TAIL_LINES_MAX 10

struct cli_tail {
    char text[CLI_TAIL_BYTES_MAX + 1]; /* any bytes but zero */
};

/* Appends text, beginning on a new line. The oldest text beyond the limits is dropped. */
void cli_tail_add_line(struct cli_tail *tail, const char *text);

struct cli_capture {
    struct cli_tail *tail;
    size_t count;      /* of open pipes */
    int write_ends[2]; /* the command's stdout and stderr; 0: not captured */
    struct pollfd read_ends[2];
};

/* Clears the tail. With a NULL tail, nothing is captured. False: errno says why; close it too. */
bool cli_capture_open(struct cli_capture *capture, struct cli_tail *tail);

/* Waits up to `wait_ms` for output, and passes it on. */
void cli_capture_relay(struct cli_capture *capture, int wait_ms);

/* Call it after the command has exited. Daemons that it has started can go on writing. */
void cli_capture_close(struct cli_capture *capture);

#endif
