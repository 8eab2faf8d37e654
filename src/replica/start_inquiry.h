/* The inquiry of a node that starts: it asks the members whether they object to its start, before
 * it lets any peer record that start (handshake.h). Pure.
 *
 * The inquiry ends when all other members have cleared the node. Some may be down, so it also ends
 * 1/HANDSHAKE_SHARE of an election timeout after the first peer did. It does not end while a
 * connected member is still checking or follows a leader that has not cleared the node, or while a
 * member accuses the node. */
#ifndef PHALANX_REPLICA_START_INQUIRY_H
#define PHALANX_REPLICA_START_INQUIRY_H

#include "replica/handshake.h"

struct start_inquiry {
    struct start_history *memory;
    raft_id self;
    uint64_t patience_ms;
    uint64_t ends_at_ms; /* 0: no peer has cleared this node yet */
    bool is_overdue;     /* `ends_at_ms` has passed */
};

/* Call it before the first handshake. A node that knows no other member has nobody to ask. Borrows
 * `memory`. */
void start_inquiry_begin(struct start_inquiry *inquiry, struct start_history *memory,
                         const struct raft_configuration *configuration, raft_id self,
                         uint64_t election_timeout_ms);

/* Call it when a handshake has changed or closed, and at the deadline. True: the inquiry has just
 * ended, and every handshake needs handshake_review(). */
bool start_inquiry_ends(struct start_inquiry *inquiry,
                        const struct raft_configuration *configuration, uint64_t now_ms);

/* UINT64_MAX: only a handshake can end the inquiry, or it is over. */
uint64_t start_inquiry_deadline_ms(const struct start_inquiry *inquiry);

#endif
