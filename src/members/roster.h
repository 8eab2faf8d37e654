/* The roster: the IDs and URLs by which etcd's API knows the members. Pure.
 *
 * Raft knows a node by its identity, the digest of a key that the node generates. MemberAdd has to
 * return an ID before that node exists, so the roster maps one to the other. It is a setting of the
 * cluster.
 *
 * Only Raft's configuration decides who is a member. An entry without a member is ignored, and a
 * member without an entry has its identity as its ID and no URLs. */
#ifndef PHALANX_MEMBERS_ROSTER_H
#define PHALANX_MEMBERS_ROSTER_H

#include "base/url.h"
#include "raft/raft.h"

#define ROSTER_SETTING "roster"
#define ROSTER_BYTES_MAX (1 + MEMBERS_MAX * (32 + 2 * URLS_BYTES_MAX))

struct roster_entry {
    uint64_t id;      /* etcd's member ID, which never changes */
    raft_id identity; /* the node's identity, or its placeholder's until it joins (invitation.h) */
    char peer_urls[URLS_BYTES_MAX];
    char client_urls[URLS_BYTES_MAX];
};

struct roster {
    size_t count;
    struct roster_entry entries[MEMBERS_MAX];
};

/* The entry with this ID or identity; NULL: none. */
struct roster_entry *roster_find(struct roster *roster, uint64_t id);

/* A new entry without URLs, whose ID is its identity. There must be room for it. */
struct roster_entry *roster_add(struct roster *roster, raft_id id);

/* Give each member of the configuration exactly one entry, and drop all others. A node and its
 * placeholder share one. */
void roster_align(struct roster *roster, const struct raft_configuration *configuration);

/* Makes the node `identity` the member `id`, and removes any other entry of that node. */
void roster_bind(struct roster *roster, uint64_t id, raft_id identity);

/* Omits entries that have only default values, so a cluster without URLs stores no bytes. */
struct bytes roster_encode(const struct roster *roster, uint8_t memory[static ROSTER_BYTES_MAX]);

/* False: `value` is no roster of this version, and `roster` is empty. */
MUST_USE bool roster_decode(struct bytes value, struct roster *roster);

#endif
