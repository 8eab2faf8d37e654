/* One node's disk: what was synced, and two writers that finish late, in order, or never.
 *
 * The log is the real store's (store.h). This remembers what was written to it, for the checkers,
 * and holds every start to it: what was synced is there, and nothing else but what was being
 * written when the process ended. The state is the real store's too, but the replica reads a copy
 * in memory. */
#ifndef PHALANX_SIM_DISK_H
#define PHALANX_SIM_DISK_H

#include "lifecycle/lifecycle.h"
#include "replica/replica.h"
#include "replica/start_history.h"
#include "replica/write_order.h"
#include "sim/random.h"
#include "sim/store.h"
#include "support/memory_base.h"

struct sim;
struct sim_node;
struct sim_snapshot;

struct sim_entry {
    struct raft_entry entry; /* payload from malloc */
    uint64_t chain;          /* digest of this entry and of all before it */
};

/* A start of another node, as this one's disk remembers it. */
struct sim_note {
    raft_id id;
    struct handshake_pair pair;
};

#define SIM_STARTS_MAX ((size_t)16384)
#define SIM_NOTES_MAX HANDSHAKE_PEERS_MAX

/* What the process was writing when it ended: the next start finds it, or not. */
struct sim_doubt {
    raft_index from;    /* entries from here on may be others, or gone; 0: none */
    raft_index through; /* the log may be cut up to here */
    struct raft_hard_state hard[BATCHES_IN_FLIGHT_MAX];
    size_t hard_count;
    struct memory_base *base; /* the state with the flush that was under way; or NULL */
};

struct sim_lifecycle_note {
    uint8_t data[LIFECYCLE_NOTE_BYTES_MAX];
    size_t len;
};

struct sim_disk {
    struct sim *sim;
    struct sim_node *node;
    struct sim_random random;

    struct sim_store store;
    struct sim_doubt doubt;

    /* Durable. */
    struct raft_hard_state hard;
    struct sim_entry *entries; /* by index; 0 is a sentinel */
    size_t capacity;
    raft_index first_index;
    raft_index last_index;
    raft_index
        installed_index; /* of the last snapshot: what was before it may never have been here */
    struct raft_configuration *configurations; /* oldest first, back to the cut; none: blank */
    size_t configuration_count;
    size_t configuration_capacity;
    uint64_t start_count;
    uint64_t nonces[SIM_STARTS_MAX]; /* of the starts, from 1 */
    struct sim_note notes[SIM_NOTES_MAX];
    size_t note_count;
    struct sim_lifecycle_note lifecycle_notes[LIFECYCLE_NOTE_COUNT];
    raft_index synced_commit_index;  /* the next start must know as much, */
    raft_index written_commit_index; /* and this, unless the power fails */
    struct memory_base *base;
    struct memory_base *old_base; /* replaced, but the replica still looks at it; or NULL */

    /* The log writer. */
    struct replica_batch *batches[BATCHES_IN_FLIGHT_MAX]; /* in the order of submission */
    size_t batch_count;
    size_t group_count;      /* of them, being written */
    raft_index commit_index; /* to be recorded */
    struct replica_cut *cut;
    struct replica_room *room;
    struct sim_note asked_notes[SIM_NOTES_MAX]; /* to be written */
    size_t asked_note_count;
    struct sim_snapshot *snapshot; /* being installed */
    struct write_order order;
    bool is_writing;
    bool is_waiting; /* for the hang to end, to begin */

    /* The state writer. */
    struct replica_flush *flush;
    const struct kv_flush *halfway; /* a part of it is written; or NULL */

    uint64_t life;        /* completions of an earlier one are void */
    uint64_t slow_factor; /* of all latencies */
    bool is_hung;         /* begins no write */
    bool is_full;         /* clients' batches and flushes find no room, */
    bool is_exhausted;    /* and at times not even what may use the reserve */
    bool is_broken;       /* the next write fails, which ends the process */

    bool is_log_rotten;     /* it has a flipped bit */
    bool has_rotten_meta;   /* term, vote, identity; or the flipped bit was met */
    bool has_corrupt_state; /* and that was met */
};

void sim_disk_open(struct sim_disk *disk, struct sim *sim, struct sim_node *node,
                   const struct raft_configuration *bootstrap);
void sim_disk_close(struct sim_disk *disk);

/* The process or the machine stops; to be called while the replica's memory is still there. */
void sim_disk_crash(struct sim_disk *disk);

/* What the replica asks for; each comes back through sim_node_post(). */
void sim_disk_submit(struct sim_disk *disk, struct replica_batch *batch);
void sim_disk_cut(struct sim_disk *disk, struct replica_cut *cut);
void sim_disk_commit(struct sim_disk *disk, raft_index index); /* does not come back */
void sim_disk_flush(struct sim_disk *disk, struct replica_flush *flush);
void sim_disk_check_room(struct sim_disk *disk, struct replica_room *room);

/* A note is to be written; sim_links_noted() follows. */
void sim_disk_note(struct sim_disk *disk, raft_id id, struct handshake_pair pair);
void sim_disk_install(struct sim_disk *disk, struct sim_snapshot *snapshot);

/* Nobody looks at the state that was replaced any more. */
void sim_disk_forget_old(struct sim_disk *disk);

/* starts.c: what a start showed; the nonce of one; whether a start of another node, or a later
 * one, is remembered; remember it. */
void sim_disk_note_start(struct sim_disk *disk, struct handshake_pair start);
bool sim_disk_find_start(const struct sim_disk *disk, uint64_t counter, uint64_t *ret_nonce);
bool sim_disk_has_noted(const struct sim_disk *disk, raft_id id, struct handshake_pair pair);
void sim_disk_write_note(struct sim_disk *disk, const struct sim_note *note);

/* `memory` forgets a start of `id` that the disk was never asked to write. */
void sim_disk_recall_note(const struct sim_disk *disk, raft_id id, struct start_history *memory);

/* state.c: write a part of a flush; the process is killed in one; what a start finds. */
enum status sim_disk_write_flush(struct sim_disk *disk, struct replica_flush *flush);
void sim_disk_flush_halfway(struct sim_disk *disk);
void sim_disk_find_state(struct sim_disk *disk, uint64_t generation);

/* A planted bug: a state loses what sessions were answered. */
void sim_disk_forget_answers(struct memory_base *base);

/* An empty one, in its place. */
void sim_disk_erase(struct sim_disk *disk);

/* Flip a bit somewhere: of the vote, of the log, of the state. */
void sim_disk_rot(struct sim_disk *disk, uint64_t pick);

/* Closes the stores, and removes the state for the log to rebuild. */
void sim_disk_empty_state(struct sim_disk *disk);

void sim_disk_hang(struct sim_disk *disk, bool is_hung);

/* The real store is opened, and held to what was written. False: it is damaged, as it should be. */
bool sim_disk_start(struct sim_disk *disk, struct store_log_summary *ret_summary);

/* A start that ends before the node runs. */
void sim_disk_fail_start(struct sim_disk *disk);

/* NULL: not on the disk (any more, or yet). */
const struct sim_entry *sim_disk_entry(const struct sim_disk *disk, raft_index index);

/* The digest of the log up to an index that is there, or 0. */
uint64_t sim_disk_chain(const struct sim_disk *disk, raft_index index);

/* Whether it holds what was committed at an index, or a snapshot of a state that has it. */
bool sim_disk_holds(const struct sim_disk *disk, raft_index index);

#endif
