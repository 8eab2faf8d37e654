/* Sends many changes of keys with few transactions. */
#ifndef PHALANX_CLI_BATCH_H
#define PHALANX_CLI_BATCH_H

#include "phalanx/client/caller.h"
#include "phalanx/client/pace.h"
#include "phalanx/output/progress.h"

/* What one transaction may change: more needs nested ones, and servers refuse still more. */
#define CLI_BATCH_OPS_MAX ((size_t)4096)

/* The servers take 128 operations in a list, and count the lists around it too. */
#define CLI_BATCH_FLAT_MAX ((size_t)128)
#define CLI_BATCH_LIST_OPS (CLI_BATCH_FLAT_MAX / 2)

/* What one transaction may change if each change has a guard, in a nested transaction of its
 * own. */
#define CLI_BATCH_GUARDED_MAX ((size_t)4000)

/* Returns a transaction that runs up to CLI_BATCH_OPS_MAX operations in nested lists, of which all
 * but the last have CLI_BATCH_LIST_OPS. It borrows `ops` and `ret_lists`. */
struct kv_txn cli_batch_nest(const struct kv_op *ops, size_t count,
                             struct kv_op ret_lists[static CLI_BATCH_LIST_OPS]);

/* Commits `txn`, which has the operations of a batch, and calls cli_batch_check_cluster(). If the
 * batch is divisible, the sender expects "too large", and is then called for its parts. */
typedef enum cli_exit cli_batch_sender(void *context, const char *command,
                                       const struct kv_txn *txn);

struct cli_batch {
    struct cli_caller *caller;
    const char *command;
    struct cli_progress *progress;
    cli_batch_sender *sender; /* the owner sets it */
    void *sender_context;
    uint64_t sent;            /* changes that were carried out */
    uint64_t cluster_id;      /* of the target; 0: not known yet */
    int64_t revision;         /* of the target, as last checked */
    bool has_changed_cluster; /* cli_batch_check_cluster() has failed */
    size_t op_count;
    size_t bytes; /* of their keys and values */
    struct cli_pace pace;
    bool has_queued;
    void *keys; /* a tsearch() tree of `ops` */
    struct kv_op
        ops[CLI_BATCH_OPS_MAX]; /* their strings are malloc()ed, a key and its value as one */
    bool is_joined[CLI_BATCH_OPS_MAX]; /* it takes effect together with the operation before it */
};

/* Large; on the heap. Borrows all that it is given. */
struct cli_batch *cli_batch_new(struct cli_caller *caller, const char *command,
                                struct cli_progress *progress);
void cli_batch_free(struct cli_batch *batch); /* what was not sent is forgotten */

/* Add changes that take effect together: puts, and deletes of single keys. Copies them. What was
 * added before is sent first, if a transaction has no space for all. Only more than
 * CLI_BATCH_OPS_MAX of them, or more bytes than a request may have, are divided. As
 * cli_caller_etcd(). */
enum cli_exit cli_batch_add(struct cli_batch *batch, const struct kv_op *ops, size_t count);
enum cli_exit cli_batch_send(struct cli_batch *batch);

/* Whether the batch has changes that need not take effect together. */
bool cli_batch_is_divisible(const struct cli_batch *batch);

/* Drops the operations that were added but not yet sent. */
void cli_batch_discard(struct cli_batch *batch);

/* The key of a put or a delete. */
struct bytes cli_batch_key_of(const struct kv_op *op);

/* Whether a request has made a new revision. Any other reports the current one, whoever made it. */
bool cli_batch_has_changes(const struct kv_result *result);

/* Fails with a line on stderr if a response of the target names another cluster than the first one
 * did. A failover cannot always prevent that, as behind a load balancer. It also fails if the
 * revision has gone back, because a restored etcd can keep its ID. Each send checks this. */
enum cli_exit cli_batch_check_cluster(struct cli_batch *batch, const struct kv_response *response);

/* Send a transaction that may be repeated. If the store is full, it waits beyond the timeout for as
 * long as compactions free space. As cli_caller_etcd(). */
enum cli_exit cli_batch_commit(struct cli_caller *caller, const char *command,
                               const struct kv_txn *txn, struct kv_response *ret_response);

/* Whether a key stands in a queue for a lock or an election: it ends with its lease's number. Those
 * are served in the order of the revisions that created them. */
bool cli_is_queued(struct bytes key, int64_t lease);

#endif
