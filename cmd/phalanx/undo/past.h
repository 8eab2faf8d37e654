/* Finds the deletes under a prefix, with the values that they removed: in the cluster's history,
 * and in the backup for revisions that are compacted. */
#ifndef PHALANX_CLI_PAST_H
#define PHALANX_CLI_PAST_H

#include "phalanx/client/caller.h"

/* The longest pause within a run of deletes that one client makes one by one. */
#define CLI_RUN_PAUSE_MS 10000

#define CLI_CLIENT_BYTES (KEY_BYTES_MAX + 64)

struct cli_change {
    int64_t revision;
    uint64_t at_ms;             /* since 1970; 0: unknown */
    const char *client;         /* USER@ADDRESS, ADDRESS, or what ended the lease */
    bool is_of_lease;           /* deleted because its lease ended */
    const struct kv_item *item; /* the key's value before the delete */
};

struct cli_past {
    const char *command;
    const struct cli_flags *flags;
    struct cli_caller *caller;
    struct bytes prefix;
    /* Called for each delete of a source, in order. Borrows `delete`. False ends the search. */
    bool (*visit)(struct cli_past *past, const struct cli_change *change);
    void (*restart)(struct cli_past *past); /* a live search begins again; may be NULL */
    /* Results. */
    bool is_one_key; /* the user may read only the key that equals the prefix */
    int64_t newest;  /* the cluster's revision */
    uint64_t cluster_id;
    int64_t compacted; /* the live search lacks the deletes up to this revision; 0: none */
    /* The backup had all revisions from `backup_first` to before `backup_next`; 0: no backup. */
    int64_t backup_first;
    int64_t backup_next;
};

/* These return as cli_caller_etcd(). The read permission checked here also covers the backup. */
enum cli_exit cli_past_begin(struct cli_past *past);
enum cli_exit cli_past_live(struct cli_past *past, int64_t from);
/* Searches the backup of `cluster_id`; 0 selects the running cluster. */
enum cli_exit cli_past_archived(struct cli_past *past, uint64_t cluster_id, int64_t from);

/* `phalanx undo -revisions`, after cli_past_begin(). */
enum cli_exit cli_undo_restore(const struct cli_past *search);

#endif
