/* What the files of the server share. `struct server` holds one of each room.
 *
 *   server.c             start, the loop, stop
 *   open.c               open the data directory, and make a replica of what it holds
 *   rebuild.c            replace a damaged state by another node's
 *   listen.c             open the ports
 *   listener_upgrade.c   keeps the ports open to 2.1 during a rolling upgrade
 *   credentials.c        TLS for the ports, and for connections to peers
 *   ports.c              carry out what the replica asks for; pass on what peers and gossip report
 *   handlers.c           calls of clients and nodes, on gRPC's threads
 *   bootstrap_node.c     a blank node's way into a cluster
 *   restored_node.c      the same for a node that was restored from a snapshot
 *   advertise.c          the URLs, addresses and IDs under which others know this node
 *   events.c             tells the log and the timeline what happens to this node
 *   report.c             once a second: what this node knows of its cluster
 *   key_browser.c        reads keys and values for the debug page
 *   watches.c            connects the streams of watches with the watch runner
 *   caretaker.c          watches the data directory and the certificates */
#ifndef PHALANX_SERVER_INTERNAL_H
#define PHALANX_SERVER_INTERNAL_H

#include "auth/auth.h"
#include "backup/uploader.h"
#include "bootstrap/bootstrap.h"
#include "debug/debug.h"
#include "gateway/gateway.h"
#include "members/members.h"
#include "os/exit_status.h"
#include "os/signals.h"
#include "peers/discovery.h"
#include "peers/forwarder.h"
#include "peers/peers.h"
#include "reads/readers.h"
#include "replica/replica.h"
#include "rpc/server/server.h"
#include "runtime/callback.h"
#include "runtime/early_requests.h"
#include "runtime/event_queue.h"
#include "runtime/log_writer.h"
#include "runtime/scrubber.h"
#include "runtime/state_ref.h"
#include "runtime/state_writer.h"
#include "runtime/watch_runner.h"
#include "server/caretaker.h"
#include "server/report.h"
#include "server/settings/settings.h"
#include "snapshots/snapshots.h"
#include "store/store.h"

#include <pthread.h>

/* How long a stop may take to finish what was accepted. That takes one sync, so this is for a disk
 * that is slow or full. */
#define STOP_MS 10000

/* A note in the log's store: CLUSTER, as it was when this node joined its cluster. */
#define LABEL_KEY "label"

/* A note: this node has been a member. When it is removed, it stops, and the note then holds the
 * index (u64) of the configuration without it. The next start waits until an operator adds it. */
#define MEMBER_KEY "member"

struct member_note {
    struct log_job job;
    struct callback done;
    raft_index outside_index; /* 0: it is a member */
};

/* What bootstrap asked to be written, on its way to the log's store. */
struct bootstrap_node_write {
    struct log_job job;
    struct callback done;
    struct server *server;
    uint64_t number; /* of the record */
    uint8_t record[BOOTSTRAP_RECORD_BYTES_MAX];
    size_t len;
    struct bootstrap_decision decision; /* that is being carried out */
    char label[ADDRESS_BYTES_MAX];      /* CLUSTER, kept from then on */
};

struct restored_start {
    struct settings settings;               /* with the members that etcd has stored */
    uint64_t since_at_ms;                   /* when it began to wait for the others */
    char waiting[BOOTSTRAP_TEXT_BYTES_MAX]; /* what an operator has to do; empty: nothing */
    struct log_job job;
    struct callback done;
};

struct listener_upgrade {
    bool is_running;
    struct log_job job; /* records its end */
    struct callback done;
};

struct server {
    const struct settings *settings;
    const struct credentials *credentials;
    struct listener_upgrade listener_upgrade;
    struct store_directory *directory;
    struct store_log *log;
    struct state_refs *states;
    struct state_ref *replica_state; /* that the replica reads */
    struct store_log_summary summary;
    struct kv_meta meta;
    struct event_queue event_queue;
    struct early_requests early_requests;
    struct log_writer *log_writer;
    struct state_writer *state_writer;
    struct scrubber *scrubber;
    struct caretaker *caretaker;
    struct snapshots *snapshots;
    struct backup_uploader *backup; /* NULL: there is none */
    raft_index archived_index;
    struct auth *auth; /* finds out who calls */
    struct forwarder *forwarder;
    struct watch_runner *watch_runner;
    struct readers *readers;               /* made with the replica */
    struct rpc_watch_writer *watch_writer; /* the watch runner's */
    struct gossip_keys keys;               /* GOSSIP_KEY */
    struct peers *peers;
    struct members *members;
    struct discovery *discovery; /* NULL: PEERS tells all addresses */
    struct rpc_server *rpc;
    struct gateway *gateway;
    struct debug_server *debug;
    struct replica *replica; /* NULL: this node belongs to no cluster yet */
    struct replica_event stop;
    bool is_stopping;
    bool is_leaving;              /* removed from its cluster: a stop is on its way */
    enum server_exit exit_status; /* why this process ends, once that is known */

    bool joins_only;        /* it is blank, and must not bootstrap a cluster */
    bool is_starting_again; /* the program starts again once this node has stopped */

    /* The state is damaged: `states` is NULL, and there is no replica. */
    bool is_rebuilding;
    bool is_rebuilt;       /* the new state is in place: the program starts again */
    size_t rebuild_next;   /* which member is asked next */
    uint64_t damage_found; /* how often, over all starts of this node */

    /* Where clients and nodes reach this one. Where gossip runs, ":port" until the others have told
     * at which address they see it. */
    char address[ADDRESS_BYTES_MAX];
    char peer_address[ADDRESS_BYTES_MAX]; /* where nodes reach it instead; empty: at `address` */
    struct peers_profile profile;
    char http_address[ADDRESS_BYTES_MAX];
    uint64_t leave_ms; /* until when a stop waits for gossip to say goodbye; 0: no stop */
    uint64_t started_ms;
    char label[NAME_BYTES_MAX]; /* CLUSTER: as stored on joining a cluster, else the settings' */
    uint64_t tend_ms;           /* when tend() is due next */
    uint64_t silence_ms;        /* the largest election timeout ever declared before this start */

    struct member_note member_note; /* each is written at most once a run, in this order */
    struct member_note outside_note;
    bool has_been_member;
    /* An earlier run was removed from the cluster by the configuration at this index. 0: it was
     * not, or is a member again. */
    _Atomic raft_index outside_index;

    /* Bootstrap. */
    struct bootstrap *bootstrap; /* NULL: a cluster of one, by the settings */
    struct bootstrap_node_write record_write;
    struct bootstrap_node_write decision_write;
    struct bootstrap_node_write label_write;
    struct restored_start restored;
    uint64_t invited_id; /* the last cluster that invited this node; 0: none */
    bool has_stored_label;
    bool is_record_stuck;   /* record_write failed on a full disk */
    bool is_deciding;       /* decision_write is on its way, or stuck */
    bool is_decision_stuck; /* it failed on a full disk */
    uint64_t join_id;       /* the cluster that bootstrap says to join; 0: none */
    bool is_dropping;       /* its cluster never started: this node starts again as a new one */
    bool has_committed;     /* bootstrap knows that the cluster has committed an entry */

    /* For people. */
    struct reporter reporter;
    struct durations commits;
    struct durations applies;
    raft_id last_leader;
    struct raft_configuration told_members; /* the last that the timeline has told of */
    uint64_t leader_changes_total;

    pthread_mutex_t status_mutex;
    struct node_status status;              /* as last published */
    char waiting[BOOTSTRAP_TEXT_BYTES_MAX]; /* node_status.waiting */
};

/* What the server keeps with each call, in memory that comes with it: rpc_call_user(). */
struct server_call {
    struct replica_request request; /* first: the replica gives it back as this */
    struct rpc_call *rpc;           /* NULL: it is the key browser's */
};

/* start.c. Failures are logged. */
MUST_USE enum status server__start(struct server *s);

/* open.c. Failures are logged. */
struct store_state_options server__state_options(const struct settings *settings);
MUST_USE enum status server__open_stores(struct server *s);
MUST_USE enum status server__make_replica(struct server *s);

bool server__is_rebuilding(const struct server *s);
/* Once all modules exist: start the replica, or look for a cluster. Failures are logged. */
MUST_USE enum status server__enter_cluster(struct server *s);
/* Adds what follows from the node's phase. From any thread, under status_mutex. */
void server__read_lifecycle(const struct server *s, struct node_status *status);

/* rebuild.c */
void rebuild_tend(struct server *s); /* once a second */
void rebuild_install(struct server *s, struct replica_install *install);
void rebuild_installed(struct server *s, struct replica_install *install);
const char *rebuild_waiting(const struct server *s); /* for people; NULL: for nothing */

/* events.c */
void server__tell(const struct server *s, enum debug_level level, const char *kind,
                  const char *format, ...) __attribute__((format(printf, 4, 5)));
void server__events(struct server *s, const struct node_status *was, const struct node_status *is);
void server__events_members(struct server *s, const struct raft_configuration *members);
void server__events_syncs(struct server *s);
void server__events_findings(struct server *s, const struct node_report *was,
                             const struct node_report *is);

/* listen.c */
MUST_USE enum status server__listen(struct server *s);

/* advertise.c */
void server__make_profile(struct server *s); /* once the ports are open */
const char *server__peer_address(const struct server *s);
void server__fill_etcd_member(const struct server *s, struct node_status *status);

/* listener_upgrade.c */
MUST_USE enum status listener_upgrade_begin(struct server *s); /* before the log writer starts */
void listener_upgrade_tend(struct server *s);                  /* once a second */

/* bootstrap_node.c */
MUST_USE enum status bootstrap_node_new(struct server *s);
void bootstrap_node_connected(struct server *s, raft_id id, const char *name, uint64_t cluster_id);
void bootstrap_node_disconnected(struct server *s, raft_id id);
/* Handlers of the peers; `server` is a struct server. */
void bootstrap_node_receive(void *server, raft_id from, struct bytes bytes);
void bootstrap_node_invited(void *server, uint64_t cluster_id);
void bootstrap_node_committed(struct server *s);
void bootstrap_node_tick(struct server *s); /* in each round of the loop */
void bootstrap_node_tend(struct server *s); /* once a second */
uint64_t bootstrap_node_deadline_ms(const struct server *s);

/* restored_node.c */
MUST_USE enum status restored_node_open(struct server *s); /* once the stores are open */
bool restored_node_is_waiting(const struct server *s);     /* restored, and in no cluster yet */
bool restored_node_starts_alone(struct server *s);
/* Whether this is the cluster of one that a restore wrote into the state, and the log has
 * another. */
bool restored_node_has_left(const struct server *s, const struct raft_configuration *members);
void restored_node_follow(struct server *s, const struct raft_configuration *members);

/* ports.c */
struct replica_ports server__ports(struct server *s);
struct peers_handlers server__peers_handlers(struct server *s);
struct discovery_handlers server__discovery_handlers(struct server *s);

/* key_browser.c: called by the debug room; and the replica's answer to it. */
enum status server__browse(void *context, const char *authorization, struct bytes prefix,
                           struct bytes after, struct debug_keys *ret_keys);
void server__browsed(struct server_call *call, const struct kv_response *response);

/* watches.c */
void server__start_watches(struct server *s);
void server__free_watches(struct server *s); /* after watch_runner_stop() */
struct rpc_watch_handlers server__watch_handlers(struct server *s);

/* handlers.c */
void server__reply(struct replica_request *request, const struct kv_response *response);
void server__refuse_requests(struct replica_events *requests, const char *detail);
struct rpc_call *server__call_of(struct replica_request *request);
struct rpc_handlers server__handlers(struct server *s);

/* report.c; for the rooms that answer with it */
void server__read_status(void *context, struct node_status *ret_status);
void server__read_report(void *context, struct node_report *ret_report);

#endif
