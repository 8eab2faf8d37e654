/* The gateway's state. A request passes through these files:
 *
 *   connection.c, tls.c              sockets
 *   http1.c, http2.c, websocket.c    protocols: turn bytes into requests, and responses into bytes
 *   request.c, dispatch.c            a request, and the choice of its handler
 *   body.c                           the memory of request bodies
 *   methods.c, relay.c, health.c     handlers: JSON, gRPC, probes; tunnel.c for native probes
 *   call.c                           calls of the gRPC server
 *
 * Everything runs on the thread of loop.c and never waits. The layers do not call back into each
 * other: one puts bytes into a buffer and schedules the connection or request that reads it.
 * Freeing either takes it off the schedule, so nothing can run after its end. */
#ifndef PHALANX_GATEWAY_INTERNAL_H
#define PHALANX_GATEWAY_INTERNAL_H

#include "admission/admission.h"
#include "gateway/gateway.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

/* The work of a connection or a request. It does what is possible now, and may free its owner. */
struct gateway__task {
    void (*run)(struct gateway__task *task);
    TAILQ_ENTRY(gateway__task) link;
    bool is_scheduled;
};

struct gateway_listener {
    SLIST_ENTRY(gateway_listener) link;
    struct gateway *gateway;
    struct gateway_listener_config config;
};

STAILQ_HEAD(gateway__arrivals, gateway__arrival);

struct gateway {
    struct gateway_config config;
    struct admission *admission;
    struct rpc_json *json;
    SLIST_HEAD(, gateway_listener) listeners;
    int epoll;
    int wake; /* an eventfd: there are arrivals, or it has to stop */
    pthread_t thread;
    bool has_stopped;

    /* The thread's own. */
    uint64_t now_ms;
    uint64_t sweep_at_ms; /* when timeouts are checked next */
    TAILQ_HEAD(, gateway__task) tasks;
    LIST_HEAD(, gateway__connection) connections;
    atomic_size_t client_count; /* the connections that have a listener; any thread reads it */
    LIST_HEAD(, gateway__backend) backends;
    bool has_waiting_requests;
    bool is_dismissing; /* clients are told to send no further request on their connections */

    pthread_mutex_t lock; /* over these: */
    struct gateway__arrivals arrivals;
    bool is_stopping;
    _Atomic uint64_t close_at_ms; /* when the remaining connections are closed; 0: not yet known */
};

/* Both may be repeated. */
void gateway__schedule(struct gateway *gateway, struct gateway__task *task);
void gateway__unschedule(struct gateway *gateway, struct gateway__task *task);
/* Runs a bounded number of scheduled tasks, so that no socket starves. */
void gateway__run_tasks(struct gateway *gateway);

#endif
