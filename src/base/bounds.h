/* Every limit that several rooms share, with its unit and the reason for it. */
#ifndef PHALANX_BOUNDS_H
#define PHALANX_BOUNDS_H

#include <stddef.h>
#include <stdint.h>

#define KIB ((size_t)1024)
#define MIB (1024 * KIB)

/* The value of any number in a node's report that is not known. */
#define NODE_UNKNOWN UINT64_MAX

/* A key of phalanx.v1, and the part of longer ones that LMDB orders. LMDB takes 511 bytes. We put
 * one byte in front, for the table, and keep the rest for future formats. */
#define KEY_BYTES_MAX ((size_t)480)

/* A client's value: large enough for documents, small enough for a log entry. */
#define VALUE_BYTES_MAX (1 * MIB)

/* The largest request of etcd's API, as its servers have it by default. */
#define REQUEST_BYTES_MAX (1536 * KIB)

/* The highest value of the setting REQUEST_BYTES_MAX, and what etcd recommends at most. Every node
 * stores and replicates requests up to this size, whatever its own setting is. */
#define LARGE_REQUEST_BYTES_MAX (10 * MIB)

/* Operations of a transaction, all its lists together. The limit of a list alone would let nested
 * ones have hundreds of thousands, and each put is compared with each delete. */
#define TXN_OPS_MAX ((size_t)16384)

/* What one read of the history for watchers returns, about. Many small changes make one message; a
 * client that takes none may hold it in memory, so with many of those it is less. With the
 * encoding of its events, it stays below the 4 MiB that gRPC clients accept by default. */
#define WATCH_READ_BYTES_MAX (2 * MIB)
#define WATCH_READ_BYTES_MIN (64 * KIB)
#define WATCH_BLOCKED_BYTES_MAX (64 * MIB)

/* The largest storage quota. LMDB's map is larger, because deletes at the quota need space too. */
#define STORE_FILE_BYTES_MAX ((size_t)64 * 1024 * MIB)

/* One log entry's payload: a request and the command's header. */
#define ENTRY_BYTES_MAX (LARGE_REQUEST_BYTES_MAX + 4 * KIB)

/* The same with default settings. Reserves and budgets are sized for this; larger entries are
 * admitted by checks of their own. */
#define USUAL_ENTRY_BYTES_MAX (REQUEST_BYTES_MAX + 4 * KIB)

/* The largest response to one scan: keys and values together. gRPC clients refuse 4 MiB by
 * default. */
#define SCAN_BYTES_MAX (1 * MIB)
#define SCAN_ITEMS_MAX ((size_t)16384)

/* The largest gRPC message that a client may send. This is far more than a value with its wrapping,
 * so a value that is too large reaches our own check, which names the field and the limit. */
#define MESSAGE_BYTES_MAX (4 * MIB)

/* The largest gRPC message at all: a large request, or its entry on the way to a peer. */
#define LARGE_MESSAGE_BYTES_MAX (LARGE_REQUEST_BYTES_MAX + MIB)

/* Entries in one batch for the log: enough to be worth a sync, few enough not to delay the next
 * batch. UNAPPLIED_BYTES_MAX bounds its bytes. */
#define BATCH_ENTRIES_MAX ((size_t)4096)

/* Batches that the log writer has and has not yet reported durable. Further entries wait in the
 * Raft engine. */
#define BATCHES_IN_FLIGHT_MAX ((size_t)4)

/* Payload bytes that are proposed and not yet applied. Beyond this, clients' writes wait until
 * earlier entries are applied. */
#define UNAPPLIED_BYTES_MAX (64 * MIB)
#define UNAPPLIED_ENTRIES_MAX ((size_t)65536)
/* The lowest value that the limit above gets, on a machine with little memory: what one append of a
 * peer may carry, and one more entry. */
#define UNAPPLIED_BYTES_MIN (4 * USUAL_ENTRY_BYTES_MAX)
/* So much of unusually large entries is not counted, so that they fit on any machine. */
#define UNAPPLIED_LARGE_BYTES (2 * ENTRY_BYTES_MAX)

/* Entries that the log keeps because a member still needs them. Each costs eight bytes of memory,
 * besides its place on the disk. */
#define HELD_ENTRIES_MAX ((size_t)8 * 1024 * 1024)

/* Entries applied in one step of the replica, so that a long replay does not block it. */
#define APPLY_ENTRIES_PER_STEP ((size_t)4096)

/* Requests in progress in the server. From here on, Pipelines and lease renewals slow down. */
#define REQUESTS_MAX ((size_t)16384)

/* Bytes of all responses that wait for their callers. From half of this on, reads queue for memory
 * (src/reads). Small responses are always sent: the limit on open calls bounds them. */
#define REPLY_BYTES_MAX (128 * MIB)
#define REPLY_SMALL_BYTES_MAX (4 * KIB)

/* The longest that a request waits, whatever its deadline says, in milliseconds. */
#define REQUEST_WAIT_MS_MAX 5000
/* The same for a lease revocation or a large transaction, once its entry is committed. */
#define LARGE_WRITE_WAIT_MS_MAX 300000

/* Open files that a node asks the system for: more connections than it can serve. The table for
 * them is small. */
#define OPEN_FILES_MAX ((size_t)65536)

/* Sessions: responses kept per client, clients kept, and how long a session may be idle (in logged
 * time). */
#define SESSION_WINDOW 256
#define SESSIONS_MAX ((size_t)262144)
/* Records of all sessions together, some 70 bytes each on the disk. Beyond this, the sessions that
 * were idle longest keep only SESSION_ANSWERS_KEPT responses. */
#define SESSION_RECORDS_MAX ((size_t)1024 * 1024)
#define SESSION_ANSWERS_KEPT 3
#define SESSION_IDLE_MS_MAX ((size_t)3600 * 1000)

/* NODE_ID and host:port, for a DNS name of 253 characters. Both with the final zero. */
#define NAME_BYTES_MAX ((size_t)254)
#define ADDRESS_BYTES_MAX ((size_t)264)

/* CLUSTER, a region, and the names that a node derives, such as a placeholder's. */
#define SHORT_NAME_BYTES_MAX ((size_t)64)

/* The highest cost of a password hash that a login checks. Each step doubles the work: 31 takes
 * days. */
#define BCRYPT_COST_MAX 12

/* Members of one configuration, learners included. */
#define MEMBERS_MAX ((size_t)16)

_Static_assert(SESSIONS_MAX *(1 + SESSION_ANSWERS_KEPT) <= SESSION_RECORDS_MAX,
               "there is room for the last answers of all sessions");
_Static_assert(NAME_BYTES_MAX <= UINT8_MAX + 1, "the length of a name is stored in one byte");
_Static_assert(ENTRY_BYTES_MAX >= VALUE_BYTES_MAX + KEY_BYTES_MAX + 256, "a put fits an entry");
_Static_assert(UNAPPLIED_BYTES_MAX >= 8 * USUAL_ENTRY_BYTES_MAX,
               "large entries still make batches");
_Static_assert(UNAPPLIED_BYTES_MAX / 4096 < 131071 / 2, "a batch stays below LMDB's spill");
_Static_assert(REPLY_BYTES_MAX >= 16 * SCAN_BYTES_MAX, "some large answers fit");
_Static_assert(LARGE_MESSAGE_BYTES_MAX >= ENTRY_BYTES_MAX, "what fits an entry fits a message");

#endif
