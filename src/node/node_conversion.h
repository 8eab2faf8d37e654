/* What one member of an etcd cluster knew of that cluster when it converted its own data.
 * src/recovery reads it from etcd's files, the log stores it, and src/lifecycle decides by it. */
#ifndef PHALANX_NODE_CONVERSION_H
#define PHALANX_NODE_CONVERSION_H

#include "base/bounds.h"
#include "base/wire.h"

/* The label of a converted cluster is this prefix followed by etcd's cluster ID. */
#define NODE_CONVERTED_LABEL "from-etcd-"

#define NODE_CONVERSION_BYTES_MAX (17 + 9 * MEMBERS_MAX)

/* Bits. The first two describe the end of the log, whose last member change may be uncommitted. */
enum node_etcd_role {
    NODE_ETCD_MEMBER = 1,
    NODE_ETCD_VOTER = 2,
    NODE_ETCD_ELECTOR = 4, /* a voter by the committed changes: etcd elects a leader among these */
    NODE_ETCD_MAY_VOTE = NODE_ETCD_VOTER | NODE_ETCD_ELECTOR,
};

/* A member of an etcd cluster that was converted in place, and the end of its log. */
struct node_etcd_log {
    uint64_t cluster_id;
    uint64_t id; /* 0: there is none */
    uint64_t last_term;
    uint64_t last_index;
};

struct node_conversion {
    uint64_t commit_term; /* term of the last entry that the member knew to be committed */
    uint64_t commit_index;
    size_t count; /* 0: the data is not from a converted etcd member */
    struct node_etcd_member {
        uint64_t id; /* etcd's member ID */
        unsigned roles;
    } members[4 * MEMBERS_MAX]; /* at most MEMBERS_MAX are stored */
};

/* 0: etcd has no such member. */
unsigned node_conversion_roles(const struct node_conversion *conversion, uint64_t member_id);
/* Roles of 0 remove the member. */
void node_conversion_set(struct node_conversion *conversion, uint64_t member_id, unsigned roles);
size_t node_conversion_count(const struct node_conversion *conversion, enum node_etcd_role role);

void node_conversion_put(struct wire_writer *w, const struct node_conversion *conversion);
/* All zeros if the bytes are missing. */
struct node_conversion node_conversion_get(struct wire_reader *r);

#endif
