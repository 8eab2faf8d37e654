/* The encoded events of one read of the history. Each is encoded once, whichever watchers get it:
 * a list of them is a run of an earlier piece, or is copied together from such pieces. This works
 * because they are the elements of a repeated field, which protobuf simply concatenates. */
#ifndef PHALANX_RPC_WATCH_ENCODING_H
#define PHALANX_RPC_WATCH_ENCODING_H

#include "watch/watch.h"

#include <grpc/slice.h>

/* Zeros: nothing is encoded yet. It holds references to its pieces until it is cleared. */
struct rpc__watch_encoding {
    struct rpc__encoded_event *events; /* by their place in the history */
    grpc_slice *pieces;
    size_t piece_count;
};

/* Some of the events of `history`, in order; at least one. */
struct rpc__event_list {
    const struct watch_history *history;
    const struct kv_event *const *events;
    size_t count;
    bool has_previous; /* the same for all lists of one encoding */
};

typedef grpc_slice rpc__events_encoder(const struct kv_event *const *events, size_t count,
                                       bool has_previous);

/* Returns the list as a subslice of a kept piece. False: the list needs a new piece. */
MUST_USE bool rpc__watch_encoding_share(const struct rpc__watch_encoding *encoding,
                                        const struct rpc__event_list *list, grpc_slice *ret_piece);

/* A new piece. `encode` gets only the events that are in no piece that was kept. */
grpc_slice rpc__watch_encoding_make(const struct rpc__watch_encoding *encoding,
                                    const struct rpc__event_list *list,
                                    rpc__events_encoder *encode);

/* Keeps a new piece for later lists, if it has an event that no other one has. */
void rpc__watch_encoding_keep(struct rpc__watch_encoding *encoding,
                              const struct rpc__event_list *list, grpc_slice piece);

void rpc__watch_encoding_clear(struct rpc__watch_encoding *encoding);

#endif
