/* A callback: an event that the loop handles by calling its function. It comes through the event
 * queue like all events, so there is one order of everything. */
#ifndef PHALANX_RUNTIME_CALLBACK_H
#define PHALANX_RUNTIME_CALLBACK_H

#include "base/container.h"
#include "replica/replica.h"

struct callback {
    struct replica_event event;          /* of kind CALLBACK */
    void (*run)(struct callback *event); /* on the loop, while the replica does not run */
};

#define CALLBACK REPLICA_EVENT_KINDS

static inline struct replica_event *callback_of(struct callback *event,
                                                void (*run)(struct callback *event)) {
    event->event.kind = CALLBACK;
    event->run = run;
    return &event->event;
}

#endif
