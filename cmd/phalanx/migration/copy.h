/* Makes the keys of a cluster, the target, those of another store: what differs is put or deleted,
 * and the rest stays. So a copy that was cut short continues when it is run again.
 *
 * All functions that send requests fail as cli_caller_etcd(). */
#ifndef PHALANX_CLI_COPY_H
#define PHALANX_CLI_COPY_H

#include "base/failure.h"
#include "phalanx/migration/guard.h"
#include "phalanx/migration/leases.h"

enum cli_copy_side { CLI_NEITHER_SIDE, CLI_SOURCE_SIDE, CLI_TARGET_SIDE };

/* The result of work that reads many keys at one revision. */
struct cli_copy_status {
    enum cli_exit end;
    enum cli_copy_side compacted; /* it has failed because this side no longer has that revision */
};

/* Where the keys come from. */
struct cli_copy_source {
    void *context;
    /* Begin with the first key, or begin again. */
    void (*rewind)(void *context);
    /* The next one in order, borrowed until the next call; NULL: there is none. */
    struct cli_copy_status (*next)(void *context, const struct kv_item **ret_item);
    /* These two are NULL if the source's leases cannot change. The first is called before an item
     * is copied or compared whose lease is not carried. The second asks for the present state of a
     * lease. */
    enum cli_exit (*carry_lease)(void *context, const struct kv_item *item);
    enum cli_exit (*has_lease_ended)(void *context, int64_t id, bool *ret_has_ended);
};

/* What becomes of other keys that the cluster has. */
enum cli_copy_mode {
    CLI_COPY_ALONE,   /* there must be none at the start; later ones stay */
    CLI_COPY_MERGE,   /* they stay, unless the source has a key of that name */
    CLI_COPY_REPLACE, /* they are deleted */
};

/* Of each key that a copy has read from the source, in the order of the keys. */
struct cli_checksums {
    uint64_t *list;
    size_t count;
    size_t capacity;
};

struct cli_copy {
    const char *command;
    enum cli_copy_mode mode;
    bool keeps_revision;       /* also if it is below the source's */
    struct cli_caller *reader; /* of the cluster, while the batch writes */
    struct cli_batch *batch;
    struct cli_guard guard;
    struct cli_leases leases;
    struct cli_own_writes own;
    bool is_checked; /* cli_copy_check() has passed */
    struct cli_progress progress;
    /* Results of the last copy or comparison: */
    uint64_t source_count;     /* keys of the source */
    uint64_t kept_count;       /* keys of other clients that the source lacks */
    struct failure first_kept; /* the first of them, quoted */
    /* Results of the last copy: */
    uint64_t present_count;   /* keys of the source that the cluster had */
    uint64_t leaseless_count; /* keys that were copied without their lease */
    int64_t raised_revision;  /* 0: it was not raised */
    struct cli_checksums checksums;
};

/* Into the cluster of `caller`, which `flags` name, too; it and `command` are borrowed. To be
 * closed in any case. */
enum cli_exit cli_copy_init(struct cli_copy *copy, const struct cli_flags *flags,
                            struct cli_caller *caller, const char *command);
void cli_copy_close(struct cli_copy *copy);

/* Whether the source may be copied into the cluster. Changes nothing.
 * CLI_EXIT_PRECONDITION: CLI_COPY_ALONE has found another key. Once passed, it always passes. */
struct cli_copy_status cli_copy_check(struct cli_copy *copy, const struct cli_copy_source *source);

/* CLI_EXIT_PRECONDITION  CLI_COPY_ALONE would overwrite another client's write.
 * CLI_EXIT_NOT_FOUND     a put has named a lease that the target has lost. */
struct cli_copy_status cli_copy_run(struct cli_copy *copy, const struct cli_copy_source *source);

/* Succeeds only if the target has all keys, values and leases of the source, and no other keys than
 * those that the mode keeps. It repairs what a late attempt of its own has written, and nothing
 * else. CLI_EXIT_ERROR: they differ, and a line on stderr names a key or a lease. */
struct cli_copy_status cli_copy_compare(struct cli_copy *copy,
                                        const struct cli_copy_source *source);

/* The same for a source that has compacted the revision of the last copy, if nothing was written
 * since. A checksum cannot name a key, so keys that differ only make `ret_is_equal` false. */
struct cli_copy_status cli_copy_compare_checksums(struct cli_copy *copy,
                                                  const struct cli_copy_source *source,
                                                  bool *ret_is_equal);
uint64_t cli_copy_checksum(struct bytes key, struct bytes value, int64_t lease);

/* The operation that gives the target this item of the source. It borrows from the item. */
struct kv_op cli_copy_put_of(const struct cli_copy *copy, const struct kv_item *item);
/* As cli_batch_add(), and renews the leases that are due. */
enum cli_exit cli_copy_write(struct cli_copy *copy, const struct kv_op *ops, size_t count);

/* ---- revision.c ------------------------------------------------------------------------------ */

/* Fails if the target has become another cluster. */
enum cli_exit cli_copy_check_cluster(struct cli_copy *copy);
/* Raise the cluster's revision if it is below the source's. Fails if the user may not. etcd cannot
 * raise it at all, which only gets a warning. */
enum cli_exit cli_copy_pass_revision(struct cli_copy *copy, int64_t source_revision);

/* ---- summary.c ------------------------------------------------------------------------------- */

/* Say what was carried out, and in `left_behind` what cannot be carried. */
void cli_copy_print(const struct cli_copy *copy, bool is_json, int64_t revision,
                    const char *left_behind);
/* Say that the comparison has found the target equal to the source at this revision. */
void cli_copy_print_in_sync(const struct cli_copy *copy, bool is_json, int64_t revision);

#endif
