/* The handshake of one connection to another node. It answers three questions: who is the other
 * node, has it lost promises that it made because its disk is an older copy, and is it a copy of a
 * node that still runs?
 *
 * Pure: no clock, I/O, thread or memory of its own. Hellos of the other side go in. Hellos to send
 * and pairs to write come out. No Raft message passes in either direction until the handshake is
 * open. Both sides run the same handshake, whoever dialled. The connection must keep the order of
 * what is sent on it.
 *
 * Names. A hello tells the cluster, the sender, and whom the sender takes the other side for. The
 * handshake refuses another cluster, an unexpected node behind an address, and a connection of a
 * node to itself.
 *
 * Proof. Each side makes a random challenge for the connection. A hello that answers the other
 * side's challenge is signed with the sender's key, and with GOSSIP_KEY where there is one. The
 * sender's identity is the digest of that key (node_key.h). The caller makes and checks the
 * signatures (peers/proof.h). Until the other side has answered the challenge, its words can do no
 * more than have this connection refused. A signature is worthless on any other connection.
 *
 * Starts. Each start of a node makes a pair (counter, random nonce), and syncs it before it shows
 * it to anyone. Each node remembers the newest pair of each peer, and asks the peer to show that
 * this pair is in the peer's own history. A peer that cannot was rolled back: it runs on an older
 * copy of its disk, and may have forgotten votes and acknowledgements, however high its counter has
 * climbed since. The other side refuses it, and it must itself stay silent under this identity.
 * Pairs are no secrets. They tell one start from another, and the signature tells whose they are.
 *
 * Copies. A copy of a running node's disk has the newest pair in its history, so it looks like a
 * restart. A peer objects to a new start in two cases. The start before it responds to a ping that
 * was sent after the new one's hello, so both run at once. Or the new start began with a shorter
 * log than the committed entries that another start reported to hold (raft_message.held_index).
 * Neither can happen to a node that restarts on its own disk, at whatever address. While a
 * connection to the earlier start is open, the new one waits until that connection responds or
 * breaks.
 *
 * One peer may know what the others do not. So a node that starts first asks for objections, and no
 * peer records its start until it stops asking (start_inquiry.h). A copy thus leaves no trace, and
 * the original is still welcome everywhere. Meanwhile the node withholds the pair that it is asked
 * for.
 *
 * The leader knows best what a member has acknowledged, and may be slow to respond. So a peer names
 * the start of its leader, and the node goes on asking until that start has cleared it or the peer
 * has lost its leader.
 *
 * Copies of several members may accept each other, and then remember starts that the originals
 * never had. So a node judges a peer's start before it believes that peer. It does not believe an
 * accusation if another start of the same peer has accepted its history.
 *
 *      HELLO --> STORING --> OPEN
 *        |
 *        +-----> BOOTSTRAP         and from each of the four to a refusal
 *
 *      HELLO     the other side has not yet proven its identity, has not yet shown the pair that
 *                this node remembers of it, or may still turn out to be a copy
 *      STORING   it has. Its pair is being written here, or this node's pair over there
 *      OPEN      each side has the other's pair on its disk, and this side knows that
 *      BOOTSTRAP one of the two belongs to no cluster yet: only bootstrap messages may pass. Once
 *                that node knows its cluster, it closes the connection and connects again
 *      refusals  final: send what handshake_take_hello() still gives, then close
 *
 * Use, for each connection:
 *
 *      handshake_open(...)                  when the connection is up
 *      handshake_receive(handshake, &hello) for each hello that arrives
 *      handshake_review(handshake)          for every handshake, after start_history_noted(), the
 *                                           end of the inquiry, a change of leader, or when
 *                                           another has closed or has cleared this node
 *      handshake_outlived(handshake)        when the probe has its response
 *      and after each of these calls:
 *          while (handshake_take_hello(handshake, &hello))
 *              sign and send it; there are a handful in all
 *          if (handshake_take_note(handshake, &id, &pair))
 *              write the pair with the log writer. It replaces an older pair of that identity that
 *              is still unwritten. When it is durable, call start_history_noted()
 *          if (handshake_take_probe(handshake))
 *              ping the same peer on its open connections
 *          look at handshake->state; on HANDSHAKE_ROLLED_BACK_SELF call start_history_accuse(),
 *          and on HANDSHAKE_COPY_SELF end the process if the peer is a member
 *      handshake_close(handshake)           when the connection is down
 *
 * Why this is enough. Say node B ran with the pair p, and then its disk went back to a time before
 * p. B has forgotten the votes and acknowledgements that it gave with p. But no peer accepted any
 * of them before p was on the peer's own disk. So each of these peers refuses B from then on, also
 * after restarts: p is not in B's history, and its random nonce cannot come again. B can therefore
 * break its word to none of them, and the first of them that it meets silences it for good.
 *
 * What is not promised. A peer that never heard of p cannot tell B from a node that merely
 * restarted, and lets it in. That peer can do nothing about it. So whoever sends for B asks
 * start_history_may_speak() first:
 *
 *   - At first B sends nothing until a quorum of voters, B included, remembers its start
 *     (start_history_has_met_quorum). With fewer, B could not be part of a quorum anyway. So a
 *     majority of voters, B included, knows p, and a B that was rolled back must get past as many.
 *   - Then B waits a fourth of an election timeout, unless all members remember its start
 *     (start_history_has_met_all). So everyone who knows better and can be reached is asked.
 *   - After four election timeouts without a quorum, B sends to those that it has met. The members
 *     that it knows may all have been replaced while it was away, and then nobody else can tell it.
 *
 * With an even number of voters the two majorities share a peer other than B, and that peer knows
 * p. With an odd number, 2f + 1, they may be disjoint, but only if all f peers that know p are out
 * of reach for the whole wait. One lost disk and f unreachable nodes are more failures than 2f + 1
 * voters tolerate.
 *
 * A disk that goes back within one start, to an image taken after p was written, still shows p. It
 * is noticed only by a peer that has an objection and can be reached during the inquiry. Otherwise
 * it passes for a move, and the original is refused if it returns.
 *
 * What may be forgotten. Members are remembered for as long as they are members. Of the others,
 * those not heard of for the longest time make room (address_book.c). A node that is no member has
 * no vote and no acknowledgement that still counts. If it becomes a member, it does so as a
 * learner, with the log that the leader sends it.
 *
 * A late hello from a connection of an earlier start looks like a rolled-back peer. It is refused,
 * and that does no harm: the refusal concerns this connection alone, and the peer's new connection
 * is judged anew. ROLLED_BACK_SELF cannot be wrong in this way. A peer remembers a pair only if
 * this node showed it, and a node shows a pair only after syncing it. */
#ifndef PHALANX_REPLICA_HANDSHAKE_H
#define PHALANX_REPLICA_HANDSHAKE_H

#include "replica/start_history.h"

enum handshake_state {
    HANDSHAKE_HELLO,
    HANDSHAKE_STORING,
    HANDSHAKE_OPEN,
    HANDSHAKE_BOOTSTRAP,
    HANDSHAKE_INVALID,          /* refused: not a hello, or it contradicts an earlier one */
    HANDSHAKE_SELF,             /* refused: connected to itself */
    HANDSHAKE_WRONG_CLUSTER,    /* refused: the two belong to different clusters */
    HANDSHAKE_WRONG_NODE,       /* refused: this address belongs to another node */
    HANDSHAKE_UNPROVEN,         /* refused: the other side is not who it says it is */
    HANDSHAKE_FOREIGN,          /* refused: it does not know the GOSSIP_KEY of this cluster */
    HANDSHAKE_ROLLED_BACK_PEER, /* refused: the other side cannot show the start remembered of it */
    HANDSHAKE_ROLLED_BACK_SELF, /* refused: this node cannot: start_history_accuse() */
    HANDSHAKE_COPY_PEER,        /* refused: this node objects to the other side's start */
    HANDSHAKE_COPY_SELF,        /* refused: the other side objects; heard.objection says why */
    HANDSHAKE_KNOWS_COPY,       /* refused: the other side has accepted a copy of this node */
    HANDSHAKE_NO_ROOM,          /* refused: HANDSHAKE_PEERS_MAX identities are in use */
};

/* A sentence for log lines and status pages, without a full stop. */
const char *handshake_state_text(enum handshake_state state);

static inline bool handshake_state_is_refusal(enum handshake_state state) {
    return state >= HANDSHAKE_INVALID;
}

/* Who this node is. All its handshakes borrow the same one. */
struct handshake_self {
    raft_id id;
    uint64_t cluster_id;           /* 0: it belongs to no cluster yet */
    struct handshake_pair current; /* of this start, synced */
    raft_index last_index;         /* of its log at this start */
    /* The nonce of this start or an earlier one (store_log_start_nonce); false: no such start. */
    bool (*find_start)(void *context, uint64_t counter, uint64_t *ret_nonce);
    void *context;
};

/* What the check of a received hello's signature found. */
enum handshake_seal {
    HANDSHAKE_SEAL_NONE,    /* not signed, as the first hello is */
    HANDSHAKE_SEAL_RIGHT,   /* the sender signed it, and knows the GOSSIP_KEY if there is one */
    HANDSHAKE_SEAL_WRONG,   /* the signature is not the sender's */
    HANDSHAKE_SEAL_FOREIGN, /* the sender signed it without the GOSSIP_KEY */
};

/* What the sender of a hello holds against the receiver's start. The numbers are on the wire. */
enum handshake_objection {
    HANDSHAKE_OBJECTION_UNKNOWN = 0, /* not set */
    HANDSHAKE_OBJECTION_PENDING = 1, /* it does not know yet */
    HANDSHAKE_OBJECTION_NONE = 2,
    HANDSHAKE_OBJECTION_RUNNING = 3, /* an earlier start of the receiver still runs */
    HANDSHAKE_OBJECTION_STALE = 4,   /* an earlier start of the receiver held more entries */
};

struct handshake_hello {
    uint64_t cluster_id;           /* the sender's; 0: none yet */
    raft_id from;                  /* the sender */
    raft_id to;                    /* whom it takes the other side for; 0: it does not know yet */
    struct handshake_pair current; /* of the sender's start */
    struct handshake_pair remembered; /* of `to`, durable; counter 0: none */
    /* the counter that the other side remembers, with the sender's nonce for it; counter 0: not
     * asked; nonce 0: the sender has none */
    struct handshake_pair proof;
    uint64_t challenge; /* the sender's for this connection; not 0 */
    uint64_t answer;    /* the other side's; 0: not heard yet, so not signed */
    uint64_t seal;      /* enum handshake_seal, filled in by the receiver */
    uint64_t objection; /* enum handshake_objection */
    uint64_t is_asking; /* the sender's inquiry is not over: its start must not be recorded yet */
    raft_index last_index; /* of the sender's log at its start */
    uint64_t leader_nonce; /* of the start that has to clear the receiver first; 0: none */
};

struct handshake {
    LIST_ENTRY(handshake) link; /* in memory->handshakes */
    const struct handshake_self *self;
    struct start_history *memory;
    enum handshake_state state;
    raft_id peer;       /* 0: not known yet */
    uint64_t challenge; /* that the other side has to answer */
    bool has_heard;
    bool is_new_start; /* the other side was still in its inquiry at its first hello */
    bool has_said;
    bool has_said_no; /* a hello was sent after the refusal */
    bool wants_note;  /* handshake_take_note() has a pair to give */
    bool has_probed;  /* handshake_take_probe() has returned true */
    bool is_outlived; /* the peer's earlier start has responded to the probe */
    bool is_cleared;  /* the other side accepts this node's history, and has no objection */
    enum handshake_objection objection; /* of this node, to the other side's start */
    struct handshake_hello heard;       /* the newest */
    struct handshake_hello said;        /* the last one sent */
};

/* A connection is up. `peer` is the identity that was dialled; 0: any. `challenge` is random, for
 * this connection alone, and not 0. Borrows `self` and `memory` until handshake_close(); until then
 * `handshake` must not move. */
void handshake_open(struct handshake *handshake, const struct handshake_self *self,
                    struct start_history *memory, raft_id peer, uint64_t challenge);
void handshake_close(struct handshake *handshake);

/* A hello has arrived. Ignored after a refusal. */
void handshake_receive(struct handshake *handshake, const struct handshake_hello *hello);

/* Something in `memory` has changed: judge again. */
void handshake_review(struct handshake *handshake);

/* Whether to ping the peer's earlier start now; true once at most. handshake_outlived(): it has
 * responded on an open connection, to a ping that was sent no earlier than that. */
bool handshake_take_probe(struct handshake *handshake);
void handshake_outlived(struct handshake *handshake);

/* Whether the other side has proven its identity, and its objection is still to come. */
bool handshake_awaits_objection(const struct handshake *handshake);

/* Whether the other side follows a leader that has not cleared this node. */
bool handshake_awaits_leader(const struct handshake *handshake);

/* Whether a hello is to be sent now, and which. There is one after a refusal too: it tells the
 * other side the reason. */
bool handshake_take_hello(struct handshake *handshake, struct handshake_hello *ret_hello);

/* Whether a peer's pair is to be written to the log's store now. */
bool handshake_take_note(struct handshake *handshake, raft_id *ret_id,
                         struct handshake_pair *ret_pair);

/* Whether a Raft message may pass, in or out. Refused incoming messages are counted. Of the others,
 * `memory` keeps the held index. */
bool handshake_lets_in(struct handshake *handshake, const struct raft_message *message);
bool handshake_lets_out(const struct handshake *handshake, raft_id to);

#endif
