/* Linearizable reads that a member with a read lease answers from its own state (raft.h).
 *
 * A key can be read so once each entry is applied here that this node's log held when the read came
 * and that changes the key. Which keys those are is remembered by the hash of the key: two keys in
 * one slot only make a read wait in vain. */
#ifndef PHALANX_REPLICA_LOCAL_READS_H
#define PHALANX_REPLICA_LOCAL_READS_H

#include "kv/kv.h"
#include "node/read_rules.h"

#define LOCAL_READS_SLOTS ((size_t)4096)
#define LOCAL_READS_LEASE_SLOTS ((size_t)1024)

struct local_reads {
    struct read_rules rules; /* as applied here */
    uint64_t division;       /* the index of the entry that set them; 0: never set */
    raft_sets leased_sets;   /* those that the rules allow to be read under a lease */
    /* The last entries in this node's log that change */
    raft_index unknown_index;                        /* nobody knows what, */
    raft_index set_index[READ_RULES_MAX];            /* some key of a set, */
    raft_index span_index[READ_RULES_MAX];           /* more than one key at once, of a set, */
    raft_index key_index[LOCAL_READS_SLOTS];         /* a key, */
    raft_index revoke_index;                         /* the keys of some lease, */
    raft_index lease_index[LOCAL_READS_LEASE_SLOTS]; /* the keys of a lease. */
};

/* The rules as applied; a `division` other than the last one. What the log holds up to `last` was
 * noted under other rules. */
void local_reads_divide(struct local_reads *reads, const struct read_rules *rules,
                        uint64_t division, raft_index last);

/* An entry was appended to this node's log. */
void local_reads_note(struct local_reads *reads, const struct raft_entry *entry);
void local_reads_skip(struct local_reads *reads, raft_index index);    /* without a look at it */
void local_reads_truncate(struct local_reads *reads, raft_index last); /* those after it are gone */

/* Whether a member that may read `sets` can answer the read from its own state, and from which
 * applied index on. */
MUST_USE bool local_reads_allow(const struct local_reads *reads, const struct kv_request *request,
                                raft_sets sets, raft_index *ret_index);

/* local_reads_allow() leaves out revocations, as only the state knows the keys of a lease. Returns
 * its `index`, or a later one if a revocation that is not applied may delete a key of the read. */
raft_index local_reads_after_revocations(const struct local_reads *reads,
                                         struct kv_machine *machine,
                                         const struct kv_request *request, raft_index index);

/* Like local_reads_allow(), for the store's revision: every write changes it. */
MUST_USE bool local_reads_allow_revision(const struct local_reads *reads, raft_sets sets,
                                         raft_index *ret_index);

/* Whether the rules allow the leader's lease to confirm this read. A read that is not about certain
 * keys, such as a keepalive, needs that permission for all keys. */
bool local_reads_may_use_lease(const struct local_reads *reads, const struct kv_request *request);

/* Whether the request names keys, and an operator has set a rule for each of them. */
bool local_reads_have_rule(const struct local_reads *reads, const struct kv_request *request);

/* Whether it depends on the leader's place how long a linearizable read of the keys takes, wherever
 * the client is. */
bool local_reads_depend_on_leader(const struct local_reads *reads,
                                  const struct kv_request *request);

/* The sets of which this command surely changes no key. */
raft_sets local_reads_unchanged(const struct local_reads *reads, const struct kv_request *command);

#endif
