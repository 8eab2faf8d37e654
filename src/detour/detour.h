/* Detours: when the link between two members fails, their messages pass through a third member, the
 * relay. This module decides when and through whom, and which relayed messages count.
 *
 * Pure, like handshake.h. The caller reports what it sends and hears, and provides the ports.
 *
 *   1. A response is late after a round trip and DETOUR_LATE_MS. The peer then gets a ping.
 *   2. If the pong is late too, the link is suspect. Requests wait unsent, and a probe goes to the
 *      peer through each other member. The probes are repeated every DETOUR_SEARCH_MS.
 *   3. The first response to a probe selects the relay. Messages and requests take that route for
 *      as long as the link is suspect and the relay's probes are answered.
 *   4. If the link still delivers nothing at the next probe, it is broken. The probes say so, and
 *      the peer then suspects the link too, because it may have failed in one direction only.
 *
 * Only a response to a probe makes a route. So there is none through or to a member that does not
 * know detours, or that refuses the stamp.
 *
 * Safety. A relayed message has a stamp, which names the starts of its sender and its receiver. It
 * counts only if these two starts have completed a handshake with each other, and the receiver has
 * recorded no later start of the sender. So the receiver takes nothing that their own connection
 * could not have delivered late, and the guards of handshake.h against rolled-back and copied disks
 * hold. Only members relay, and only what comes straight from its sender.
 *
 * A leader has vanished if it responds on no route, and its machine responds to nothing either. A
 * process that only stands still keeps the whole election timeout, as its kernel responds. */
#ifndef PHALANX_DETOUR_DETOUR_H
#define PHALANX_DETOUR_DETOUR_H

#include "replica/handshake.h"

#define DETOUR_LATE_MS 100
#define DETOUR_SEARCH_MS 1000

struct detour_stamp {
    raft_id from;
    raft_id to;
    uint64_t from_nonce;
    uint64_t to_nonce;
};

struct detour_ports {
    void *context;
    /* Sends a ping on the peer's own connection: detours_pong(). */
    void (*ping)(void *context, raft_id id);
    /* Sends a probe through `relay`: detours_probed() there, then detours_probe_answered() here. */
    void (*probe)(void *context, raft_id relay, struct detour_stamp stamp, bool is_broken);
    /* Whether the bytes of a large message have arrived from the peer within this time. */
    bool (*is_receiving)(void *context, raft_id id, uint64_t within_ms);
    /* Messages to this peer have begun to take a route. Earlier ones may be lost. */
    void (*on_route)(void *context, raft_id id);
    /* Asks the peer's kernel for a sign of life. False: it has given one within this time.
     * Otherwise knock_is_answered() follows once, a round trip later. */
    bool (*knock)(void *context, raft_id id, uint64_t within_ms);
    bool (*knock_is_answered)(void *context, raft_id id);
    void (*on_vanished)(void *context, raft_id id);
};

/* A peer that has completed a handshake with this start. Moments are 0 if there was none. */
struct detour_peer {
    raft_id id;
    uint64_t nonce; /* of the start that completed it last */
    bool is_connected;
    bool is_broken;            /* its link, as of the last probes */
    bool has_knocked;          /* since it was last heard */
    uint64_t knock_from_ms;    /* no knock before it */
    uint64_t trip_ms;          /* on its link */
    uint64_t heard_at_ms;      /* its last message on its link */
    uint64_t asked_at_ms;      /* the first message to need a response, since it was heard at all */
    uint64_t pinged_at_ms;     /* the first ping without a pong */
    uint64_t complained_at_ms; /* its last probe that called the link broken */
    uint64_t searched_at_ms;   /* this node's last probes */
    raft_id relay;             /* 0: none */
    uint64_t answered_at_ms;   /* the last response to a probe through `relay` */
    uint64_t route_us;         /* the round trip of that probe */
};

struct detours {
    const struct handshake_self *self;        /* borrowed */
    struct start_history *memory;             /* borrowed; it names the leader */
    const struct raft_configuration *members; /* borrowed; the caller keeps it the newest */
    uint64_t election_ms;
    struct detour_ports ports;
    /* The caller sets the fields above, and zeroes those below. */
    struct detour_peer peers[HANDSHAKE_PEERS_MAX];
    size_t count;
    raft_id knocked; /* 0: no knock is open */
    uint64_t judge_at_ms;
};

/* ---- What happens. Peers without a completed handshake are ignored. -------------------------- */

/* A handshake is open. */
void detours_connected(struct detours *d, const struct handshake *handshake);
/* The peer's last connection has closed. Returns whether a route still reaches it. */
bool detours_disconnected(struct detours *d, raft_id id, uint64_t now_ms);
/* With start_history_forget(). */
void detours_forget(struct detours *d, raft_id id);

/* Something has arrived on the peer's own link; a pong also counts as that. */
void detours_heard(struct detours *d, raft_id id, uint64_t now_ms);
void detours_pong(struct detours *d, raft_id id, uint64_t trip_ms);
/* Pings a connected peer. Call it about once a second, so that idle links are tested too. */
void detours_ping(struct detours *d, raft_id id, uint64_t now_ms);

/* After detours_admit() has taken a probe, or the response to one. The caller responds to each
 * probe through the same relay. */
void detours_probed(struct detours *d, raft_id id, bool is_broken, uint64_t now_ms);
void detours_probe_answered(struct detours *d, raft_id id, raft_id relay, uint64_t trip_us,
                            uint64_t now_ms);

/* Call detours_tick() at detours_deadline_ms(); more often does no harm. */
void detours_tick(struct detours *d, uint64_t now_ms);
uint64_t detours_deadline_ms(const struct detours *d);

/* ---- Sending --------------------------------------------------------------------------------- */

/* The relay for messages to this peer; 0: they go on its own link. */
raft_id detours_relay(const struct detours *d, raft_id id, uint64_t now_ms);
/* For a message to a peer that has a relay, or whose probe was taken. */
struct detour_stamp detours_stamp(const struct detours *d, raft_id id);

/* Returns to whom to send a Raft message with `entry_count` entries, and stamps it for a relay. */
raft_id detours_send(struct detours *d, struct raft_message *message, size_t entry_count,
                     uint64_t now_ms);

enum detour_request {
    DETOUR_READ,
    DETOUR_WRITE,   /* the leader's append is its prompt response */
    DETOUR_RELAYED, /* it has come through a detour, and takes no second one */
};

/* To whom to forward a client's request for the leader. 0: to nobody for now. A request that waits
 * unsent can still go to the next leader, whereas the outcome of a sent one would be unknown. */
raft_id detours_forward(struct detours *d, raft_id leader, enum detour_request request,
                        uint64_t now_ms);

/* A peer whose link is broken and that has had a relay since; NULL: not so. */
const struct detour_peer *detours_around(const struct detours *d, raft_id id);

/* ---- Receiving ------------------------------------------------------------------------------- */

enum detour_verdict {
    DETOUR_DROP,
    DETOUR_TAKE,    /* it is for this node, and counts */
    DETOUR_PASS_ON, /* send it unchanged on the link to `stamp.to`, if there is one */
};

/* Judges what has arrived with a stamp on the connection of `handshake`. */
enum detour_verdict detours_admit(struct detours *d, const struct handshake *handshake,
                                  struct detour_stamp stamp);
/* Likewise a Raft message with nonces, in place of handshake_lets_in(). */
enum detour_verdict detours_admit_message(struct detours *d, const struct handshake *handshake,
                                          const struct raft_message *message);

#endif
