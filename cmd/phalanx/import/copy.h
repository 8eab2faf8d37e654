/* Makes the keys of a cluster those of another store: what differs is put or deleted, the rest
 * stays. So a copy that was cut short goes on when it is made again. */
#ifndef PHALANX_CLI_COPY_H
#define PHALANX_CLI_COPY_H

#include "base/failure.h"
#include "phalanx/client/batch.h"
#include "phalanx/import/leases.h"
#include "phalanx/import/own_writes.h"

/* Where the keys come from. */
struct cli_copy_source {
    void *context;
    /* Begin with the first key, or begin again. */
    enum cli_exit (*rewind)(void *context);
    /* The next one in order, borrowed until the next call; NULL: there is none. */
    enum cli_exit (*next)(void *context, const struct kv_item **ret_item);
};

/* What becomes of other keys that the cluster has. */
enum cli_copy_mode {
    CLI_COPY_ALONE,   /* there must be none at the start; later ones stay */
    CLI_COPY_MERGE,   /* they stay, unless the source has a key of that name */
    CLI_COPY_REPLACE, /* they are deleted */
};

struct cli_copy {
    const char *command;
    enum cli_copy_mode mode;
    struct cli_caller *reader; /* of the cluster, while the batch writes */
    struct cli_batch *batch;
    struct cli_leases leases; /* a key whose lease is not among them has none afterwards */
    struct cli_own_writes own;
    bool is_checked; /* cli_copy_check() has passed */
    struct cli_progress progress;
    /* Results: keys of the source; those of them that the cluster had, and those without their
     * lease. */
    uint64_t source_count;
    uint64_t present_count;
    uint64_t leaseless_count;
    uint64_t kept_count;       /* keys of other clients that the source lacks */
    struct failure first_kept; /* the first of them, quoted */
    int64_t raised_revision;   /* 0: it was not raised */
};

/* Into the cluster of `caller`, which `flags` name, too; it and `command` are borrowed. As
 * cli_caller_etcd(). To be closed in any case. */
enum cli_exit cli_copy_init(struct cli_copy *copy, const struct cli_flags *flags,
                            struct cli_caller *caller, const char *command);
void cli_copy_close(struct cli_copy *copy);

/* Whether the source may be copied into the cluster. Changes nothing. As cli_caller_etcd().
 * CLI_EXIT_PRECONDITION: CLI_COPY_ALONE has found another key. Once passed, it always passes. */
enum cli_exit cli_copy_check(struct cli_copy *copy, const struct cli_copy_source *source);
/* Fails if the target has become another cluster (revision.c). As cli_caller_etcd(). */
enum cli_exit cli_copy_check_cluster(struct cli_copy *copy);
/* Raise the cluster's revision if it is below the source's (revision.c). As cli_caller_etcd(). */
enum cli_exit cli_copy_pass_revision(struct cli_copy *copy, int64_t source_revision);
/* As cli_caller_etcd(). If `leases.has_lost` is set afterwards, keys may be missing.
 * CLI_EXIT_PRECONDITION: CLI_COPY_ALONE would overwrite another client's write. */
enum cli_exit cli_copy_run(struct cli_copy *copy, const struct cli_copy_source *source);

/* Say what was carried out, and in `left_behind` what cannot be carried. */
void cli_copy_print(struct cli_copy *copy, bool is_json, int64_t revision, const char *left_behind);

/* Print a line if cli_copy_pass_revision() has raised the revision. */
void cli_copy_print_raise(const struct cli_copy *copy);

#endif
