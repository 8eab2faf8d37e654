/* Pending entries: proposed or received, and not yet applied. Holds their payloads, and the request
 * that waits for each. A ring by index, allocated at the start; it never grows. */
#ifndef PHALANX_REPLICA_PENDING_H
#define PHALANX_REPLICA_PENDING_H

#include "raft/raft.h"
#include "replica/replica.h"

/* The header of every payload, in the same allocation. */
struct pending_payload {
    struct pending_payload *next; /* in `doomed` */
    uint8_t data[];
};

struct pending_entry {
    struct raft_entry entry;         /* pending_log owns the payload */
    struct replica_request *request; /* NULL: no client waits, or none any more */
    size_t work;                     /* of applying it, if the leader has estimated that */
    size_t unseen_work;              /* at most so much more, on keys of earlier pending entries */
    int64_t granted_lease;           /* once lease_keeper.c has scanned it; 0: none */
};

struct pending_log {
    struct pending_entry *entries; /* UNAPPLIED_ENTRIES_MAX */
    raft_index first;              /* the oldest entry held */
    raft_index last;               /* first - 1 when empty */
    size_t payload_bytes;
    size_t large_bytes;             /* of those, in entries above USUAL_ENTRY_BYTES_MAX */
    size_t bytes_max;               /* limit of payload_bytes; UNAPPLIED_BYTES_MAX by default */
    size_t work;                    /* of all entries */
    size_t unseen_work;             /* likewise */
    struct pending_payload *doomed; /* truncated, but the log writer may still read them */
};

/* Starts empty; the next entry has index `last` + 1. */
enum status pending_init(struct pending_log *pending_log, raft_index last);
void pending_close(struct pending_log *pending_log);

/* Whether the leader may propose a payload of this size. Small ones still fit when larger ones have
 * reached `bytes_max`, and its own commands when those of clients no longer do. */
bool pending_has_room(const struct pending_log *pending_log, size_t payload_bytes, bool is_own);
/* Whether `count` entries with this many bytes in all fit. */
bool pending_has_room_for(const struct pending_log *pending_log, size_t count,
                          size_t payload_bytes);

/* Allocate a payload; NULL: no memory left. */
uint8_t *pending_payload_new(size_t size);
void pending_payload_free(uint8_t *data);

/* Append an entry. Takes ownership of its payload, which is from pending_payload_new() or NULL. */
void pending_push(struct pending_log *pending_log, const struct raft_entry *entry,
                  struct replica_request *request);

/* Notes the work of the newest entry. */
void pending_add_work(struct pending_log *pending_log, size_t work, size_t unseen_work);

/* The entry at an index that is held. */
struct pending_entry *pending_at(struct pending_log *pending_log, raft_index index);
bool pending_holds(const struct pending_log *pending_log, raft_index index);

/* Remove the oldest entry and free its payload. It has been applied, so it is durable. */
void pending_pop(struct pending_log *pending_log);

/* Remove the newest entry. The log writer may still read its payload, so pending_bury() frees it
 * once no batch is with the log writer. */
void pending_drop_last(struct pending_log *pending_log);
void pending_bury(struct pending_log *pending_log);

/* The next entry has index `last` + 1. Only when empty. */
void pending_restart(struct pending_log *pending_log, raft_index last);

#endif
