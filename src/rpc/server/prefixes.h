/* The prefixes of keys that are asked for the most, without a list of all prefixes: hierarchical
 * heavy hitters (Cormode, Korn, Muthukrishnan, Srivastava 2003).
 *
 * A prefix ends with a delimiter. Each key counts for all of its first prefixes. What is shown is
 * the longest prefix that enough requests have in common, and the rest counts for shorter ones. So
 * "user/" is shown if no single user stands out, and "user/7/" if one does. */
#ifndef PHALANX_RPC_PREFIXES_H
#define PHALANX_RPC_PREFIXES_H

#include "base/heavy_hitters.h"
#include "node/node_report.h"

/* A request for the key has come, and stands for `count` of them. */
void rpc__prefixes_add(struct heavy_hitters *prefixes, struct bytes key, uint64_t count,
                       uint64_t now_ms);

/* The busiest first, NODE_PREFIXES_MAX at most; returns how many. `span_ms` is the time in which
 * they came. */
size_t rpc__prefixes_read(struct heavy_hitters *prefixes, uint64_t now_ms, uint64_t span_ms,
                          struct node_prefix *ret_prefixes);

#endif
