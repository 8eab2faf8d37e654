/* The results of KV's methods, and large lists, on the wire. upb encodes and decodes only whole
 * messages, which takes three times their size in memory, and it costs a get 5 % more CPU time. */
#ifndef PHALANX_RPC_ETCD_RANGE_WIRE_H
#define PHALANX_RPC_ETCD_RANGE_WIRE_H

#include "rpc/etcd/codec.h"

/* The header, and what `put_result` writes of the response's result. */
grpc_slice rpc__etcd_result_encode(rpc__etcd_result_writer *put_result,
                                   const struct rpc__etcd_member *member,
                                   const struct kv_response *response);

/* For LeaseTimeToLive, and for the lists of leases, users and roles. */
extern const struct rpc__appender rpc__etcd_lease_key_appender;
extern const struct rpc__appender rpc__etcd_list_appender;

/* What a stream needs to know of a RangeResponse. Borrows from it. */
struct rpc__etcd_page {
    struct kv_response response; /* without items, but with their count */
    struct bytes items;          /* as encoded */
    struct bytes last_key;
};

/* Returns false if the message is malformed, or its items are not adjacent. */
MUST_USE bool rpc__etcd_page_parse(struct bytes message, struct rpc__etcd_page *ret_page);

/* The tag and length that wrap a RangeResponse of `bytes` bytes in a RangeStreamResponse. */
grpc_slice rpc__etcd_page_prefix(size_t bytes);

#endif
