/* Messages of KVService.Watch as bytes. Private to the room. */
#ifndef PHALANX_RPC_CODEC_WATCH_H
#define PHALANX_RPC_CODEC_WATCH_H

#include "watch/watch.h"

#include <grpc/slice.h>

/* What a WatchRequest says. The key lies in `body`. False: it is none. */
struct rpc__watch_request {
    struct bytes key;
    bool is_prefix;
    int64_t from;
};
bool rpc__watch_decode(struct bytes body, struct rpc__watch_request *ret_request);

/* A WatchResponse in two parts, which follow each other on the wire: the revision, and changes. */
grpc_slice rpc__watch_encode_revision(int64_t revision);
grpc_slice rpc__watch_encode_events(const struct kv_event *const *events, size_t count,
                                    bool has_previous);

#endif
