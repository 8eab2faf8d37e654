/* Snapshots on their way: from node to node, and to clients. Each has a thread of its own, because
 * it waits for the network and the disk.
 *
 *   snapshots.c      how many there may be, and how all of them end
 *   send.c           to other nodes
 *   receive.c        from other nodes, and into the place of the current state
 *   client_stream.c  to clients
 *   defragment.c     into a smaller file that replaces the state's
 *   etcd_file.c      to etcd's clients, as a file of etcd */
#ifndef PHALANX_SNAPSHOTS_SNAPSHOTS_H
#define PHALANX_SNAPSHOTS_SNAPSHOTS_H

#include "peers/proof.h"
#include "rpc/server/server.h"
#include "runtime/event_queue.h"
#include "runtime/log_writer.h"
#include "runtime/state_ref.h"
#include "runtime/state_writer.h"

struct snapshots;

struct snapshots_config {
    const struct kv_identity *identity; /* borrowed, like all pointers here */
    struct live_keys *keys;             /* GOSSIP_KEY */
    struct store_directory *directory;
    struct state_refs *states; /* NULL: this node's state is damaged, and a snapshot replaces it */
    uint64_t generation;       /* of the damaged state */
    struct store_state_options state;
    struct log_writer *log_writer;
    struct state_writer *state_writer;
    struct event_queue *event_queue;
    const struct rpc_server *server; /* has the credentials for sending; NULL: plaintext */
    /* On the loop: `states` has a new current state, which the replica must use from now on. */
    void (*on_defragmented)(void *context, struct kv_room room);
    /* On the loop: the work of snapshots_reclaim() has ended. */
    void (*on_reclaimed)(void *context, enum status status);
    /* On the loop: STATUS_UNAVAILABLE while the state lacks entries that the log had at the
     * start. STATUS_PRECONDITION if there is no leader either, as etcdctl would keep retrying. */
    enum status (*check_replayed)(void *context, raft_index applied_index);
    void *context;
};

enum status snapshots_new(const struct snapshots_config *config, struct snapshots **ret_snapshots);

/* This node belongs to `cluster_id` from now on. From the loop. */
void snapshots_join(struct snapshots *snapshots, uint64_t cluster_id);

/* The members from which snapshots are accepted, as far as this node knows them; up to 2 *
 * MEMBERS_MAX. `count` 0: from any node of the cluster. From the loop. */
void snapshots_trust(struct snapshots *snapshots, const raft_id *ids, size_t count);

/* Start no more transfers, and cancel those between nodes. Clients' streams end with the server
 * that carries them (rpc_server_drain). Any thread. */
void snapshots_stop(struct snapshots *snapshots);

/* Whether a thread still runs; it may be waiting for the loop. */
bool snapshots_is_busy(struct snapshots *snapshots);

/* Waits for all threads. None of them may still be waiting for the loop. */
void snapshots_free(struct snapshots *snapshots);

/* ---- To clients ------------------------------------------------------------------------------ */

/* The first argument of these is a struct snapshots, so that they can be handlers of the RPC server
 * and ports of the replica.
 *
 * snapshots_ask(): a client asks for a snapshot. Post that to the loop, or refuse it. Any thread.
 * snapshots_save(): from the loop, once the state on disk holds what was applied when the client
 * asked. Starts the thread. */
void snapshots_ask(void *snapshots, struct rpc_stream *stream);
void snapshots_save(void *snapshots, struct replica_snapshot *snapshot);

/* From the loop, instead of snapshots_save(): there is no state yet. */
void snapshots_refuse(struct replica_snapshot *snapshot, const char *detail);

/* Handler of the RPC server: defragment the state, then answer the call. Any thread. */
void snapshots_defragment(void *snapshots, struct rpc_call *call);

/* Port of the replica: start a defragmentation that no client has asked for. It gives up before the
 * disk gets full. STATUS_OVERLOAD, STATUS_NO_MEMORY: it was not started. */
enum status snapshots_reclaim(void *snapshots);

/* Whether a defragmentation or a peer's snapshot has used disk space since the last call. */
bool snapshots_take_copied(struct snapshots *snapshots);

/* Whether a peer's snapshot has failed for lack of disk space, and a node that has applied
 * `applied_index` still needs it. From any thread. */
bool snapshots_lack_space(const struct snapshots *snapshots, raft_index applied_index);

/* ---- Sent ------------------------------------------------------------------------------------ */

/* From the loop: send the state on disk to a peer's address (NULL: unknown). `transfer` comes back
 * as REPLICA_TRANSFERRED. `start` is the peer's present start; the snapshot is signed for that one
 * only. */
void snapshots_send(struct snapshots *snapshots, struct replica_transfer *transfer, raft_term term,
                    const char *address, struct rpc_start start);

/* The progress of a transfer to a peer: the snapshot's index and the bytes sent; both 0 without a
 * transfer. */
void snapshots_look(struct snapshots *snapshots, raft_id peer, uint64_t *ret_index,
                    uint64_t *ret_sent_bytes);

/* ---- Received -------------------------------------------------------------------------------- */

/* Handler of the RPC server; `snapshots` is a struct snapshots. Receive a snapshot and build its
 * state, which then comes as REPLICA_INSTALL. */
void snapshots_receive(void *snapshots, struct rpc_incoming *incoming,
                       const struct rpc_install_head *head);

/* From the loop, as the replica asks for it through its ports. snapshots_install() makes
 * the received state the current one in the log's store and opens it; it comes back as
 * REPLICA_INSTALLED. snapshots_done() ends the transfer and reports `status` to the
 * sender. A state that replaces a damaged one is not opened: the next start does that. */
void snapshots_install(void *snapshots, struct replica_install *install);
void snapshots_done(struct snapshots *snapshots, struct replica_install *install,
                    enum status status);

#endif
