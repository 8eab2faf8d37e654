/* Decides when a node sends a request to the monitor. Pure. */
#ifndef PHALANX_MONITOR_SCHEDULE_H
#define PHALANX_MONITOR_SCHEDULE_H

#include "node/node_report.h"

/* The caller sets `interval_ms` and `ignored`, and zeroes the rest. */
struct monitor_schedule {
    uint64_t interval_ms;
    const char *ignored; /* MONITOR_IGNORE; may be NULL */
    uint64_t due_at_ms;  /* of the next request; 0: this node is not the leader */
};

struct monitor_decision {
    bool is_due;
    const char *obstacle; /* why the leader sends nothing, borrowed from the arguments; or NULL */
};

/* Call it about once a second. After `is_due`, the request counts as sent. */
struct monitor_decision monitor__decide(struct monitor_schedule *schedule, uint64_t now_ms,
                                        const struct node_status *status,
                                        const struct node_report *report);

#endif
