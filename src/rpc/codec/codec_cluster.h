/* ClusterService's messages about members (codec_cluster.c), GetReport's (codec_report.c), and
 * those about the leader's place and who answers reads (codec_placement.c, codec_read_rules.c), as
 * bytes and back. Private to the room. */
#ifndef PHALANX_RPC_CODEC_CLUSTER_H
#define PHALANX_RPC_CODEC_CLUSTER_H

#include "base/bytes.h"
#include "node/node_report.h"
#include "rpc/rpc.h"

#include <grpc/slice.h>

grpc_slice rpc__change_encode(const struct rpc_change *change);
/* NULL: `ret_change` is filled. Else what is wrong with it, a static sentence for people. */
const char *rpc__change_decode(enum rpc_change_kind kind, struct bytes body,
                               struct rpc_change *ret_change);

grpc_slice rpc__members_encode(const struct rpc_members *members);
/* STATUS_CORRUPT: not that message, or beyond a bound. */
MUST_USE enum status rpc__members_decode(struct bytes body, struct rpc_members *ret_members);

grpc_slice rpc__report_encode(const struct node_report *report);
/* Likewise; what the message does not carry is 0. */
MUST_USE enum status rpc__report_decode(struct bytes body, struct node_report *ret_report);

grpc_slice rpc__wish_encode(const struct placement_wish *wish);
/* As rpc__change_decode(). */
const char *rpc__wish_decode(struct bytes body, struct placement_wish *ret_wish);

/* Of the report: `placement`, and the members' names, regions and who leads. */
grpc_slice rpc__placement_encode(const struct node_report *report);
MUST_USE enum status rpc__placement_decode(struct bytes body, struct node_report *ret_report);

grpc_slice rpc__read_rule_encode(struct bytes prefix, struct bytes mode);
/* As rpc__change_decode(); what is filled is borrowed from `body`. */
const char *rpc__read_rule_decode(struct bytes body, struct bytes *ret_prefix,
                                  struct bytes *ret_mode);

/* Of the report: `reads`, and the members' names and regions. */
grpc_slice rpc__read_rules_encode(const struct node_report *report);
MUST_USE enum status rpc__read_rules_decode(struct bytes body, struct node_report *ret_report);

/* For RPC__MAP_ENUM. A role of a later version is decoded as a follower. */
extern const int32_t rpc__role_numbers[NODE_LEARNER + 1];

#endif
