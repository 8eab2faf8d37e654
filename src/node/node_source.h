/* A cluster's source and its number of voters, as a node stores and advertises them. */
#ifndef PHALANX_NODE_SOURCE_H
#define PHALANX_NODE_SOURCE_H

#include "base/wire.h"
#include "node/node_lineage.h"

static inline void node_source_put(struct wire_writer *w, const struct node_source *source,
                                   size_t voter_count) {
    wire_put_u64(w, source->cluster_id);
    wire_put_u64(w, (uint64_t)source->revision);
    wire_put_u64(w, source->seal);
    wire_put_u8(w, (uint8_t)voter_count);
}

/* Returns the number of voters. */
static inline size_t node_source_get(struct wire_reader *r, struct node_source *ret_source) {
    ret_source->cluster_id = wire_get_u64(r);
    ret_source->revision = (int64_t)wire_get_u64(r);
    ret_source->seal = wire_get_u64(r);
    return wire_get_u8(r);
}

#endif
