/* A stream as a thread uses it that may wait: it reads and writes message by message. Private to
 * the room.
 *
 * The struct is the first member of the stream's user memory, and the kind has these handlers. The
 * thread is one at a time, and has a reference of its own. */
#ifndef PHALANX_RPC_BLOCKING_H
#define PHALANX_RPC_BLOCKING_H

#include "rpc/server/stream.h"

struct rpc__blocking {
    struct rpc__stream *stream;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool has_message;
    grpc_slice message; /* while has_message */
    bool has_heard_all;
    bool has_room;
    bool is_over;
};

void rpc__blocking_init(struct rpc__blocking *blocking, struct rpc__stream *stream);

void rpc__blocking_on_message(struct rpc__stream *stream, grpc_slice message);
void rpc__blocking_on_half_close(struct rpc__stream *stream);
void rpc__blocking_on_room(struct rpc__stream *stream);
/* Also gives the owner's reference back. */
void rpc__blocking_on_over(struct rpc__stream *stream);
void rpc__blocking_on_free(struct rpc__stream *stream);

/* The next message, the caller's; the one after it is asked for. False in `ret_has_message`: the
 * client sends no more.
 *
 * STATUS_TIMEOUT  nothing came for timeout_ms.
 * STATUS_ABORTED  the client is gone, or the server stops. */
enum status rpc__blocking_read(struct rpc__blocking *blocking, uint64_t timeout_ms,
                               grpc_slice *ret_message, bool *ret_has_message);

/* Send a message once the one before is away. While it waits, `is_to_give_up` is asked ten times a
 * second whether the client should be.
 *
 * STATUS_ABORTED  the client is gone or was given up, or the server stops. */
enum status rpc__blocking_write(struct rpc__blocking *blocking, grpc_slice message,
                                bool (*is_to_give_up)(struct rpc__blocking *blocking,
                                                      uint64_t waited_ms));

#endif
