/* The exit statuses of the server, for the supervisor that restarts it.
 *
 * An exit is passing when the same start may succeed later although nobody changed this node:
 * restart it. It is final when only an operator can remove the cause: a supervisor should not
 * restart it, and deploy/phalanx.service does not. The log always gives the reason. The numbers are
 * free of meanings that shells or systemd give them. docs/troubleshooting.md lists them. */
#ifndef PHALANX_EXIT_STATUS_H
#define PHALANX_EXIT_STATUS_H

#include "base/status.h"

enum server_exit {
    SERVER_EXIT_STOPPED = 0,      /* it was asked to stop */
    SERVER_EXIT_PASSING = 1,      /* a port is taken, a disk fails or is full, memory is short */
    SERVER_EXIT_SETTINGS = 2,     /* final: a setting or a flag cannot be right */
    SERVER_EXIT_REMOVED = 10,     /* removed from its cluster; it can be added again */
    SERVER_EXIT_ROLLED_BACK = 11, /* final: the data directory is an older copy */
    SERVER_EXIT_DAMAGED = 12,     /* final: the data directory is damaged beyond what others mend */
    SERVER_EXIT_OTHER_NAME = 13,  /* final: the data directory belongs to another NODE_ID */
    SERVER_EXIT_CUT_SHORT = 14,   /* final: a --rejoin or a restore was interrupted; repeat it */
    SERVER_EXIT_VERSION = 15,     /* final: another version wrote the data directory */
    SERVER_EXIT_MOVED = 16,       /* final: the data directory was moved or removed while in use */
};

/* The exit status for a failure whose place in the code does not choose one itself. */
static inline enum server_exit server_exit_of(enum status status) {
    switch ((int)status) {
    case STATUS_OK: return SERVER_EXIT_STOPPED;
    case STATUS_CORRUPT: return SERVER_EXIT_DAMAGED;
    case STATUS_UNSUPPORTED: return SERVER_EXIT_VERSION;
    default: return SERVER_EXIT_PASSING;
    }
}

#endif
