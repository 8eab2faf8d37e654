/* Runs the CLI against a gRPC server on loopback, which serves the first cluster of backed_up.h
 * without Raft. The CLI is a copy of the test program. */
#ifndef PHALANX_TEST_SERVED_H
#define PHALANX_TEST_SERVED_H

#include "support/backed_up.h"

#include <sys/types.h>

#define SERVED_OPERATIONS 64

/* The server responds only while the test waits in one of the functions below. In between, the test
 * may change the cluster and these fields. */
struct served {
    size_t counts[SERVED_OPERATIONS]; /* requests, by their kv_operation */
    size_t watch_count;
    bool denies[SERVED_OPERATIONS];
    bool denies_prefixes;
    bool is_unavailable;
    const char *backup_url; /* on its status page */
    pid_t cli;              /* 0: it is not running */
    char output[65536];     /* stdout and stderr of the CLI and of its job, so far */
};

extern struct served served;

/* Call it first in main(). In the CLI's process, it does not return. */
void served_main(int argc, char **argv);
int served_setup(void **state);
int served_teardown(void **state);

/* `command` has words with spaces between them. A `script` is appended as "-- sh -c SCRIPT". */
void served_start(const char *command, const char *script);
/* Writes to the stdin of the CLI and its job. */
void served_type(const char *text);

/* Serves for a moment. If the CLI has exited or has run for too long, the test fails and names what
 * it has `awaited`. */
void served_poll(const char *awaited);
#define SERVE_UNTIL(condition) \
    while (!(condition)) \
    served_poll(#condition)
bool served_has_printed(const char *text);

/* Waits until the CLI and all processes with its stdout have exited. Returns its status as a shell
 * does. */
int served_finish(void);
/* Starts and finishes a command whose stdin is empty. */
int served_run(const char *command);

/* All keys, as "a=1 b=2". */
const char *served_keys(void);

#endif
