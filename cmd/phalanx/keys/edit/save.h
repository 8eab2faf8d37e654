/* Writes an edited value with a compare-and-swap, and finds out who was faster if that fails. */
#ifndef PHALANX_CLI_SAVE_H
#define PHALANX_CLI_SAVE_H

#include "base/failure.h"
#include "phalanx/client/caller.h"

struct cli_save {
    const struct cli_flags *flags;
    struct bytes key;
    struct bytes value;
    int64_t mod_revision;  /* of the key when it was read; 0: it was missing */
    int64_t read_revision; /* of the store at that time */
    /* Results. */
    int64_t revision;        /* of the write */
    struct failure conflict; /* what happened to the key meanwhile; empty: nothing is known */
};

/* The key keeps its lease. Returns CLI_EXIT_PRECONDITION for a conflict, which it does not print,
 * and otherwise as cli_caller_etcd(). */
enum cli_exit cli_save(struct cli_save *save, struct cli_caller *caller);

#endif
