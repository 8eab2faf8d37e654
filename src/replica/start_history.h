/* What a node remembers of the other nodes' starts. All its handshakes share it (handshake.h).
 *
 * Fixed memory without a lock: it belongs to the server's event loop. It lives as long as the
 * process and begins with what the log's store holds. */
#ifndef PHALANX_REPLICA_START_HISTORY_H
#define PHALANX_REPLICA_START_HISTORY_H

#include "raft/raft.h"

#include <bsd/sys/queue.h>

/* Identities remembered: members, former members, and nodes that never became one. */
#define HANDSHAKE_PEERS_MAX ((size_t)64)

/* A node sends Raft messages after so many election timeouts, even if no quorum remembers its
 * start. */
#define HANDSHAKE_PATIENCE 4

/* Once a quorum remembers its start, a node waits 1/HANDSHAKE_SHARE of an election timeout for the
 * remaining members. Those that can be reached answer sooner, and a leader that counts on this node
 * has not yet given up. */
#define HANDSHAKE_SHARE 4

/* One start of a node. */
struct handshake_pair {
    uint64_t counter; /* start counter of the node, from 1; 0: no pair */
    uint64_t nonce;   /* random: tells two starts with the same counter apart */
};

/* Evidence against older copies of a node: its log has held the committed entries up to `index`. It
 * says nothing against the start during which the log grew, so it names that start. */
struct handshake_held {
    raft_index index;
    uint64_t start_nonce; /* 0: unknown, because a version before 2.7 stored the index */
};

struct handshake_peer {
    raft_id id;
    struct handshake_pair durable;    /* synced in the log's store; counter 0: none */
    struct handshake_pair newest;     /* the same, or a newer one that is being written */
    bool has_met;                     /* it has this node's current start on its disk */
    struct handshake_pair cleared_by; /* its last start that accepted this node; counter 0: none */
    struct handshake_held held;       /* the highest index that is known */
};

struct handshake;

struct start_history {
    struct handshake_peer peers[HANDSHAKE_PEERS_MAX];
    size_t count;
    LIST_HEAD(, handshake) handshakes; /* of all connections that are up */
    bool is_asking;                    /* for objections to this node's start (start_inquiry.h) */
    bool may_speak;                    /* start_history_may_speak() has returned true */
    raft_id leader;                    /* that this node follows; 0: none. The caller sets it */
    raft_id accusers[2];
    size_t accuser_count;
    uint64_t refused_messages_total;
    uint64_t refused_connections_total;
};

static inline bool handshake_pair_equal(struct handshake_pair a, struct handshake_pair b) {
    return a.counter == b.counter && a.nonce == b.nonce;
}

void start_history_init(struct start_history *memory);

/* When the process starts: load what the log's store holds of a peer. STATUS_OVERLOAD:
 * HANDSHAKE_PEERS_MAX reached; nothing changed. */
enum status start_history_load(struct start_history *memory, raft_id id,
                               struct handshake_pair pair);

/* A pair that a handshake wanted written (handshake_take_note) is durable. Then call
 * handshake_noted() for every handshake. A pair older than the durable one changes nothing. */
void start_history_noted(struct start_history *memory, raft_id id, struct handshake_pair pair);

/* The newest recorded start of a peer has reported this held index. */
void start_history_held(struct start_history *memory, raft_id id, raft_index index);

/* Takes evidence about a peer from another member, or from the log's store. It may concern a start
 * that this node has not met yet. */
void start_history_learn_held(struct start_history *memory, raft_id id, struct handshake_held held);

/* Call it for each outgoing message, even without a connection. Heartbeats and appends tell which
 * committed entries the receiver has acknowledged, before that node can report them itself. */
void start_history_sending(struct start_history *memory, const struct raft_message *message);

/* This identity is gone for good. The caller deletes its pair from the log's store. */
void start_history_forget(struct start_history *memory, raft_id id);

/* NULL: nothing is remembered of it. */
const struct handshake_peer *start_history_find(const struct start_history *memory, raft_id id);

/* Whether a majority of voters remember this node's start; the node counts as one of them. In a
 * joint configuration both halves need a majority. True without voters. `_all`: whether every other
 * member remembers it. handshake.h says why this matters. */
bool start_history_has_met_quorum(const struct start_history *memory,
                                  const struct raft_configuration *configuration, raft_id self);
bool start_history_has_met_all(const struct start_history *memory,
                               const struct raft_configuration *configuration, raft_id self);

/* Whether any peer has recorded this node's start. Until then, its log cannot grow. */
bool start_history_has_met_any(const struct start_history *memory);

/* Whether this node may send Raft messages over its open handshakes, `waited_ms` after its start.
 * handshake.h has the rule. Once true, it stays true until the process ends, unless a member
 * accuses this node. Without a configuration it is true for the time being. */
bool start_history_may_speak(struct start_history *memory,
                             const struct raft_configuration *configuration, raft_id self,
                             uint64_t waited_ms, uint64_t election_timeout_ms);

/* Whether the objection or accusation of a peer counts: it is a member, or no members are known. */
bool start_history_believes(const struct raft_configuration *configuration, raft_id id);

/* What follows when a peer remembers a start that this node's directory does not know. */
enum handshake_verdict {
    HANDSHAKE_UNJUDGED,  /* the peer is no member: ignored */
    HANDSHAKE_ACCUSED,   /* one member says so: this node stays silent, but keeps its data */
    HANDSHAKE_CONVICTED, /* two members say so, or all others: it may only return as a new node */
};

/* Peer `id` has proven its identity and refuses this node with HANDSHAKE_ROLLED_BACK_SELF. An
 * accusation holds until another start of that peer accepts this node. A single damaged member
 * cannot make a node give up its data; and a node that a member refuses could not form a quorum
 * with it anyway. */
enum handshake_verdict start_history_accuse(struct start_history *memory,
                                            const struct raft_configuration *configuration,
                                            raft_id self, raft_id id);

static inline bool start_history_is_accused(const struct start_history *memory) {
    return memory->accuser_count > 0;
}

/* For handshake.c. `expect`: this pair of a peer is being written. `met`: the peer has this node's
 * start on its disk. `cleared`: this start of the peer has no objection and no accusation. */
enum status start_history_expect(struct start_history *memory, raft_id id,
                                 struct handshake_pair pair);
void start_history_met(struct start_history *memory, raft_id id);
void start_history_cleared(struct start_history *memory, raft_id id, struct handshake_pair start);

#endif
