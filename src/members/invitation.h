/* Members that were added before they have started, as etcd's operators do. They are known by the
 * address where they will be reached, not by an identity, which a node makes itself.
 *
 * Until such a node has started, and votes if it is to, the configuration has a learner that holds
 * its place, the placeholder: it counts for no quorum. Its name has a colon, which no node's name
 * has, and its identity is the member's ID (roster.h). When the node is connected, the autopilot
 * lets it in. Where it may be a stranger, the leader must have reached it at the invited URL. */
#ifndef PHALANX_MEMBERS_INVITATION_H
#define PHALANX_MEMBERS_INVITATION_H

#include "raft/raft.h"

struct invitation {
    char address[ADDRESS_BYTES_MAX]; /* host:port */
    bool is_to_vote;                 /* once it has caught up */
};

/* The name of the member that holds the place. A hash and a tilde replace the beginning of a long
 * address, so that the name is unique and matches no host. */
void invitation_name(const struct invitation *invitation, char ret_name[static NAME_BYTES_MAX]);
/* The invitation that has this name. False: it is a node's. */
MUST_USE bool invitation_read(const char *name, struct invitation *ret_invitation);

/* Whether a node says that it is the invited one. That proves nothing: any node can say so. Its
 * port has to be that of the invitation, and the invitation's host has to be one of these:
 *
 *  - the host in the node's address
 *  - the node's name, since NODE_ID is the host's name by default
 *
 * A node at 2379, etcd's port for clients, may also be invited by 2380, etcd's port for members.
 * `node_address` may be empty: not known. */
bool invitation_is_for(const char *address, const char *node_name, const char *node_address);

#endif
