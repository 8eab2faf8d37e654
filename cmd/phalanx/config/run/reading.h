/* What `run` knows about the folders that a program's variables come from. */
#ifndef PHALANX_CLI_RUN_READING_H
#define PHALANX_CLI_RUN_READING_H

#include "base/failure.h"
#include "phalanx/config/run/values.h"
#include "phalanx/shared/folder/folder.h"
#include "phalanx/shared/mirrors/turns.h"

struct run_folder {
    struct cli_place place;
    int64_t key_count; /* of the folder X/ */
};

/* The caller sets the first two fields, zeroes the others, and frees `values.block` at the end. */
struct run_reading {
    const char *const *names;
    size_t count;
    struct run_values values;
    struct failure refusal;  /* why `env` would start nothing; then there is no block */
    enum cli_exit exit_code; /* of `env` in that case */
    uint64_t cluster_id;
    struct run_folder folders[MIRROR_TURNS_FOLDERS_MAX];
};

/* Reads all arguments at one revision; 0: the newest. Fails as cli_caller_etcd(), but logs no
 * RPC_OUT_OF_RANGE. A failure leaves the reading unchanged. */
enum cli_exit run_read(struct run_reading *reading, struct cli_caller *caller, int64_t revision);

#endif
