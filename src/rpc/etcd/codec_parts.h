/* What the files that read requests and write responses share. Private to them.
 *
 *   codec_request.c, codec_response.c   KV, Lease and Maintenance
 *   range_wire.c                        the responses of Range, Put, DeleteRange and Txn
 *   codec_queue.c                       Lock and Election
 *   codec_auth.c                        Auth, which shares only the headers with the others */
#ifndef PHALANX_RPC_ETCD_CODEC_PARTS_H
#define PHALANX_RPC_ETCD_CODEC_PARTS_H

#include "rpc/etcd/codec.h"

struct etcdserverpb_ResponseHeader;

/* A request on its way from its message to the state machine. */
struct rpc__decoding {
    const struct rpc__etcd_limits *limits;
    struct bytes body;
    struct upb_Arena *arena;
    struct kv_request *request;
    void *memory; /* malloc'd, for what the request points to; or NULL */
};

/* The request for a transaction, once it is checked. */
struct rpc__error rpc__etcd_take_txn(struct rpc__decoding *d, const struct kv_txn *txn);

/* A response on its way to its message. */
struct rpc__encoding {
    const struct rpc__etcd_member *member;
    const struct kv_response *response;
    struct upb_Arena *arena; /* of the messages and the result */
    size_t size;
};

struct etcdserverpb_ResponseHeader *rpc__etcd_make_header(const struct rpc__encoding *e);

#endif
