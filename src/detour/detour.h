/* Detours: when the link between two members fails, their messages pass through a third member, the
 * relay. This module decides when and through whom, and which relayed messages count.
 *
 * Pure, like handshake.h. The caller reports what it sends and hears, and provides the ports.
 *
 * A peer's link has one of four states:
 *
 *            ping()              search()             detours_disconnected()
 *     GOOD ---------> PINGED -------------> BROKEN ---------------------------> CLOSED
 *      ^                |                     |           (from each state)       |
 *      +-- detours_pong() --------------------+                                   |
 *      +-- detours_connected() ---------------------------------------------------+
 *
 *   GOOD    A response is late after a round trip and DETOUR_LATE_MS. The peer then gets a ping.
 *   PINGED  If the pong is late too, the link is suspect. Requests wait unsent, and a probe goes to
 *           the peer through each other member, again every DETOUR_SEARCH_MS. The first response
 *           selects the relay. Messages and requests take that route for as long as the link is
 *           suspect and the relay's probes are answered.
 *   BROKEN  The link still delivered nothing at the next probe. The probes say so, and the peer
 *           then suspects the link too, because it may have failed in one direction only. If
 *           the link stays quiet for longer than a latency spike, and requests may wait on it that
 *           could go another way, this node closes it.
 *   CLOSED  As BROKEN, but there is no connection.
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
    /* Closes the peer's connections, which ends the requests on them. detours_disconnected()
     * follows later. */
    void (*close)(void *context, raft_id id);
    /* Asks the peer's kernel for a sign of life. False: it has given one within this time.
     * Otherwise knock_is_answered() follows once, a round trip later. */
    bool (*knock)(void *context, raft_id id, uint64_t within_ms);
    bool (*knock_is_answered)(void *context, raft_id id);
    void (*on_vanished)(void *context, raft_id id);
};

enum detour_link_state { DETOUR_GOOD, DETOUR_PINGED, DETOUR_BROKEN, DETOUR_CLOSED };

/* This node's own connections to a peer. Here and below, moments are 0 if there was none. */
struct detour_link {
    enum detour_link_state state;
    uint64_t trip_ms;
    uint64_t heard_at_ms;
    uint64_t pinged_at_ms;       /* the first ping without a pong */
    uint64_t complained_at_ms;   /* the peer's last probe that called the link broken */
    uint64_t requests_end_at_ms; /* the requests that were forwarded on it time out by then */
};

/* The way to a peer through a relay. */
struct detour_route {
    raft_id relay;           /* 0: none */
    uint64_t searched_at_ms; /* this node's last probes */
    uint64_t found_at_ms;    /* since when there has been a route */
    uint64_t answered_at_ms; /* the last response to a probe through `relay` */
    uint64_t trip_us;        /* of that probe */
};

enum detour_contact_state {
    DETOUR_HEARD,   /* the peer owes no response */
    DETOUR_AWAITED, /* it owes one */
    DETOUR_KNOCKED, /* it leads, has owed one for long, and its machine has got a knock */
};

/* Whether a peer responds at all, on its link or through a relay. */
struct detour_contact {
    enum detour_contact_state state;
    uint64_t asked_at_ms;   /* when it left DETOUR_HEARD */
    uint64_t knock_from_ms; /* no knock before it */
};

/* A peer that has completed a handshake with this start. */
struct detour_peer {
    raft_id id;
    uint64_t nonce; /* of the start that completed it last */
    struct detour_link link;
    struct detour_route route;
    struct detour_contact contact;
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
void detours_probed(struct detours *d, raft_id id, bool says_broken, uint64_t now_ms);
void detours_probe_answered(struct detours *d, raft_id id, raft_id relay, uint64_t trip_us,
                            uint64_t now_ms);
/* This node has passed on a probe for the peer. So an idle member, too, notices a failure soon. */
void detours_probe_relayed(struct detours *d, raft_id id, uint64_t now_ms);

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

/* The route of a peer whose link is broken and that has had a relay since; NULL: not so. */
const struct detour_route *detours_around(const struct detours *d, raft_id id);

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
