/* A world for one replica: a disk that behaves as the test says, clients that remember their
 * answers, and a clock that only moves when told. */
#ifndef PHALANX_TEST_WORLD_H
#define PHALANX_TEST_WORLD_H

#include "replica/replica.h"
#include "support/memory_base.h"

#define WORLD_ENTRIES_MAX 20000
#define WORLD_CLIENTS_MAX 9000
#define WORLD_SENT_MAX 512

struct world_client {
    struct replica_request replica; /* first field: the replica gives the client back as this */
    struct kv_request request;
    bool is_answered;
    struct kv_response response;
    char value[64]; /* of the answer to a get */
    /* It was forwarded, and belongs to the test until world_comes_back(). */
    bool is_forwarded;
    raft_id forwarded_to;
};

/* Waits for changes, and remembers their revisions. */
struct world_watcher {
    struct replica_history history; /* first field */
    bool is_answered;
    int64_t revisions[8];
};

/* Waits until a write is applied here. */
struct world_catch_up {
    struct replica_catch_up catch_up; /* first field */
    bool is_back;
    raft_index flushed_index; /* in the published status, when it came back */
};

struct world_entry {
    struct raft_entry entry; /* payload from malloc */
};

struct world {
    struct replica *replica;
    struct replica_config config;
    uint64_t now_ms;
    struct replica_events event_queue;

    /* The disk: what was synced, and what the writers hold. */
    struct raft_hard_state hard;
    struct world_entry entries[WORLD_ENTRIES_MAX]; /* by index */
    raft_term cut_term;
    raft_index first_index;
    raft_index last_index;
    size_t entries_read;           /* back from the log, ever */
    struct replica_events batches; /* with the log writer */
    struct replica_cut *cut;
    struct replica_flush *flush;
    struct replica_room *room;
    bool is_full;       /* there is no space for writes */
    bool is_on_reserve; /* it takes what it is given, and says that clients' writes no longer fit */
    struct kv_room still_fits; /* while neither; zero: plenty */
    struct kv_room state_room; /* what flushes and checks measure */
    uint64_t free_bytes;       /* that the log's disk says it has left */
    struct memory_base *base;
    struct kv_meta meta;

    struct world_client *clients;
    size_t client_count;
    size_t snapshots;
    struct node_status status;
    enum status failure;

    /* The others (world_peers.h): whom the configuration names, what they were sent. */
    struct raft_configuration members;
    struct raft_message sent[WORLD_SENT_MAX]; /* a ring */
    size_t sent_count;                        /* ever */
    size_t messages_done;
    struct replica_transfer *snapshot_transfers[MEMBERS_MAX]; /* under way */
    size_t transfer_count;
    struct replica_install *install; /* with the log writer */
    size_t installs_done;
    enum status install_status; /* of the last */
    size_t changes_done;
    struct raft_configuration told; /* the members, as last told */
    size_t told_count;
};

/* A new node on an empty disk, or on what `world_power_off` left: a sole voter, unless the story
 * changes `members` before it boots. */
struct world *world_new(void);
void world_free(struct world *w);
void world_boot(struct world *w);

/* Kill the process: what was synced stays. */
void world_power_off(struct world *w);

/* A client sends a request; the next run of the replica gets it. */
struct world_client *world_put(struct world *w, const char *key, const char *value);
struct world_client *world_get(struct world *w, const char *key);
struct world_client *world_ask(struct world *w, const struct kv_request *request, uint64_t wait_ms);

/* The next run of the replica gets these; they belong to the test. */
void world_watch(struct world *w, struct world_watcher *watcher, int64_t from);
void world_catch_up(struct world *w, struct world_catch_up *catch_up, raft_index index,
                    raft_term term);

/* The leader sent a forwarded request back. It must not be forwarded again before that time. */
void world_comes_back(struct world *w, struct world_client *client, uint64_t not_before_ms);

/* Runs the replica with all queued events, and again while it has work at once. */
void world_run(struct world *w);
void world_elapse(struct world *w, uint64_t ms);

/* The writers answer: all batches, one of them, the cut, the flush, the check of the disk space. */
void world_log_syncs(struct world *w);
bool world_log_syncs_one(struct world *w);
void world_cut_done(struct world *w);
void world_state_syncs(struct world *w);
void world_room_answers(struct world *w);

/* A snapshot's installation: the log goes up to `index`, and what follows it too unless kept. */
void world_forget_log(struct world *w, raft_index index, raft_term term, bool is_kept);

/* Runs and syncs until nothing is left to do at this time. */
void world_settle(struct world *w);

#endif
