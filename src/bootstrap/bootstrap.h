/* Bootstrap: how blank nodes form exactly one cluster. A pure state machine: no clock, no I/O, no
 * thread, no log line, no memory allocated after bootstrap_new().
 *
 * It has the shape of the Raft engine: events go in by bootstrap_step(), outputs come from
 * bootstrap_ready(), and bootstrap_advance() follows once they were taken over. Inputs are borrowed
 * for the call, outputs until bootstrap_advance().
 *
 * The protocol, for N expected members:
 *
 *  1. A blank node proposes once it sees N blank nodes, itself included, and has the smallest
 *     identity of them. It proposes a number above all that it has seen, and N exact members
 *     (identity, name). The cluster's id follows from the number and the proposer.
 *  2. A member accepts durably, if the number is above all that it has accepted or declined, and if
 *     it holds no other proposal. It holds this one until it knows the outcome.
 *  3. Until all N have accepted, the proposer may cancel. A holder that has waited too long asks
 *     the other members, and one that has not accepted yet then declines, durably and for good.
 *     Either way the proposal is dead: it can never be started.
 *  4. Once all N have accepted, the members decide by ballots between "start" and "drop". This is
 *     Lamport's single-decree Paxos ("Paxos Made Simple", 2001), with a majority for each step. The
 *     proposer owns ballot 0, and only ballot 0 can introduce "start". Any other holder that hears
 *     nothing for long begins a higher ballot. That one repeats the value that an earlier ballot
 *     may have chosen; if there is none, it drops.
 *  5. If "start" is chosen, each member that learns it, from any node, starts the cluster. If
 *     "drop" is chosen, the proposal is dead.
 *  6. A member was wiped if it is silent and another node has its name. It has left if its operator
 *     has reset it. Neither will ever start the cluster. Once half of the N or more are wiped or
 *     have left, no majority remains, and all others drop the proposal. A member that has started
 *     the cluster drops it too, unless it knows of a committed entry.
 *
 * Two started clusters share no member: a common member would have had to let go of the first
 * proposal, which it may only do once that is dead. So two clusters never both have a majority, if
 * the set of names is fixed, or if there are fewer than 2N blank starts (or up to N/2 machines more
 * than N, however often they are wiped). The protocol ends whenever fewer than half of the members
 * are lost without a successor of the same name. Otherwise the operator needs --reset-bootstrap.
 *
 * With a plan, the caller chooses the proposer and the members instead of step 1. Some members may
 * be witnesses. They take part in steps 2 to 4 like the others, so they cannot help to start a
 * second cluster. But they are no initial voters: they join the cluster once it runs. */
#ifndef PHALANX_BOOTSTRAP_BOOTSTRAP_H
#define PHALANX_BOOTSTRAP_BOOTSTRAP_H

#include "base/bounds.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"
#include "raft/raft.h"

#include <stdbool.h>
#include <stdint.h>

/* Other nodes that are remembered. When the table is full, the node that has been silent for the
 * longest time is dropped for a new one. If none is silent, the new one is refused. */
#define BOOTSTRAP_NODES_MAX (4 * MEMBERS_MAX)

/* The largest message, and the largest durable record. */
#define BOOTSTRAP_MESSAGE_BYTES_MAX ((size_t)128 + MEMBERS_MAX * (10 + NAME_BYTES_MAX))
#define BOOTSTRAP_RECORD_BYTES_MAX ((size_t)192 + MEMBERS_MAX * (10 + NAME_BYTES_MAX))

/* The longest text of bootstrap_waiting(), with its final zero. */
#define BOOTSTRAP_TEXT_BYTES_MAX ((size_t)512)

/* Messages in one bootstrap_ready(). Any further ones are lost, as on a network. */
#define BOOTSTRAP_MESSAGES_MAX (4 * BOOTSTRAP_NODES_MAX)

struct bootstrap_config {
    raft_id self;     /* this data directory's identity; not 0 */
    const char *name; /* NODE_ID; copied */

    /* The members' names in PEERS, `name` among them, each once; copied. NULL: use discovery. */
    const char *const *names;
    size_t name_count;
    size_t expect; /* with discovery: BOOTSTRAP_EXPECT, 1..MEMBERS_MAX; unused with names */

    struct bytes record; /* the newest durable one; empty: none; copied */

    /* From the log's store: the cluster to which this node belongs, bootstrapped or joined; 0:
     * none. And whether the store has a committed entry of it (applied index above 0). */
    uint64_t cluster_id;
    bool has_committed;

    /* The time that a message and its answer usually take, with a synced write at the far end. 200
     * is right for most networks. All other times are multiples of it:
     *
     *    1           a message is sent again
     *    2           discovery must be unchanged before a node proposes
     *   15           the proposer cancels
     *   30 .. 60     a holder begins a ballot
     *   50           a silent member whose name another node has counts as wiped */
    uint64_t retry_ms; /* 10 .. 60000 */
    uint64_t seed;
    uint64_t now_ms; /* at the start, on the replica's clock */
};

/* Another node with this cluster label, as a hello or gossip reports it. */
struct bootstrap_node {
    raft_id id; /* not 0 */
    const char *name;
    uint64_t cluster_id; /* the cluster to which it belongs; 0: it is blank */
};

struct bootstrap_plan {
    bool is_set;      /* false: follow step 1 */
    raft_id proposer; /* the only node whose proposal this one accepts; 0: none */
    /* What this node proposes; a count of 0: nothing. First the voters, this node with the smallest
     * identity among them; then the witnesses, as RAFT_LEARNER; each in the order of identities. */
    struct raft_configuration members;
};

enum bootstrap_event_kind {
    BOOTSTRAP_EVENT_TIMEOUT,   /* fire the timers that are due at now_ms */
    BOOTSTRAP_EVENT_CONNECTED, /* a node is reachable; again whenever something about it is new */
    BOOTSTRAP_EVENT_DISCONNECTED, /* it is not reachable: disconnected, or dead by gossip */
    BOOTSTRAP_EVENT_RECEIVE,      /* a message from a node, reported as reachable or not */
    BOOTSTRAP_EVENT_DURABLE,      /* a record is on the disk, synced */
    BOOTSTRAP_EVENT_COMMITTED,    /* this node's new cluster has a committed entry */
    /* This node is about to store another cluster's id, because BOOTSTRAP_JOIN was decided and that
     * cluster's leader has added it. Step this event before that write begins: from here on this
     * node accepts no proposal. STATUS_BUSY: BOOTSTRAP_JOIN with this id is no longer the decision;
     * do not write. */
    BOOTSTRAP_EVENT_JOINED,
    /* --reset-bootstrap: let go of the held proposal without knowing its outcome. If this node has
     * started that cluster, BOOTSTRAP_DROP follows. Stop the Raft engine before stepping this
     * event: it must not acknowledge what is about to be dropped. STATUS_PRECONDITION: this node
     * belongs to a cluster that has a committed entry, or that it joined. */
    BOOTSTRAP_EVENT_RESET,
    /* Replaces the plan. A proposal that this node holds still comes first, and so does a cluster
     * that it can join. */
    BOOTSTRAP_EVENT_PLAN,
};

struct bootstrap_event {
    enum bootstrap_event_kind kind;
    uint64_t now_ms; /* the replica's clock */
    union {
        struct bootstrap_node connected;
        raft_id disconnected;
        struct {
            raft_id from;
            struct bytes bytes;
        } receive;
        uint64_t durable;                  /* the record's number */
        uint64_t cluster_id;               /* joined */
        const struct bootstrap_plan *plan; /* copied */
    };
};

struct bootstrap_message {
    raft_id to;
    struct bytes bytes;
};

/* The durable record; replaces the one before it. The store adds the checksum. Only one record is
 * being written at a time. */
struct bootstrap_record {
    uint64_t number; /* counts from 1 in each process */
    struct bytes bytes;
};

enum bootstrap_decision_kind {
    BOOTSTRAP_WAIT, /* nothing to do yet; bootstrap_waiting() says why */
    BOOTSTRAP_JOIN, /* `cluster_id` is reachable, or this node is its witness: wait to be invited */
    /* This node is an initial member of `cluster_id`. Write log entry 1, which is
     * raft_configuration_encode() of `configuration` and the same on all initial members, together
     * with the cluster's id. The decision was durable here before it was told. It is told again
     * after a restart, until the store has it. */
    BOOTSTRAP_FOUND,
    /* Drop `cluster_id`, which this node has started: it can have no majority and has committed
     * nothing that this node knows of, or its operator has reset it. Stop the Raft engine, empty
     * the log, and delete the cluster's id; the identity stays. That must be on the disk before
     * bootstrap_advance(). The decision was durable here before it was told. It is told again after
     * a restart, while the store still has that cluster's id. */
    BOOTSTRAP_DROP,
};

struct bootstrap_decision {
    enum bootstrap_decision_kind kind;
    uint64_t cluster_id; /* JOIN, FOUND, DROP */
    struct raft_configuration
        configuration; /* FOUND: the voters in the order of their identities */
};

struct bootstrap_ready {
    const struct bootstrap_message *messages;
    size_t message_count;
    bool has_record; /* write and sync it, then step BOOTSTRAP_EVENT_DURABLE */
    struct bootstrap_record record;
    /* A new decision. FOUND and DROP are told once each, in order, and never skipped. WAIT and JOIN
     * may alternate as nodes come and go. */
    bool has_decision;
    struct bootstrap_decision decision;
};

struct bootstrap;

/* Create the state machine and continue from its record.
 *
 * STATUS_INVALID      the config contradicts itself: no identity, a name missing, too long, twice,
 *                     or not among `names`; `expect` or `retry_ms` out of range.
 * STATUS_CORRUPT      `record` is not a record, or another identity's.
 * STATUS_UNSUPPORTED  `record` is of a later version.
 * STATUS_NO_MEMORY    no memory left. */
enum status bootstrap_new(const struct bootstrap_config *config, struct bootstrap **ret_f);
void bootstrap_free(struct bootstrap *f);

/* Hand one event to the state machine. Borrows `event` for the call.
 *
 * STATUS_INVALID      a message or a node that no correct node would send; nothing changed.
 * STATUS_UNSUPPORTED  a message of a later version; nothing changed.
 * STATUS_STALE        a record number that was not handed out; nothing changed.
 * STATUS_OVERLOAD     the table of nodes is full, and all are reachable; nothing changed.
 * STATUS_BUSY, STATUS_PRECONDITION   see the events; nothing changed. */
enum status bootstrap_step(struct bootstrap *f, const struct bootstrap_event *event);

/* The outputs. Calling it again without bootstrap_advance() gives the same. A message is held back
 * until the record from which it follows is durable. */
void bootstrap_ready(struct bootstrap *f, struct bootstrap_ready *ret_ready);

/* All outputs of the last bootstrap_ready() were taken over. */
void bootstrap_advance(struct bootstrap *f);

/* When BOOTSTRAP_EVENT_TIMEOUT is due, on the clock of now_ms; UINT64_MAX: no timer runs. */
uint64_t bootstrap_deadline_ms(const struct bootstrap *f);

/* Whether this node holds no proposal, and knows of no cluster, reachable or not. */
bool bootstrap_is_free(const struct bootstrap *f);

/* What this node waits for, as one line of text, such as "waiting for 2 of 5: b, d have not been
 * seen"; empty once it belongs to a cluster. Returns the length without the final zero. */
size_t bootstrap_waiting(const struct bootstrap *f, char text[static BOOTSTRAP_TEXT_BYTES_MAX]);

#endif
