/* The variables of a program, and what `run` knows about the folders that they come from. */
#ifndef PHALANX_CLI_RUN_VALUES_H
#define PHALANX_CLI_RUN_VALUES_H

#include "base/failure.h"
#include "phalanx/shared/folder/folder.h"
#include "phalanx/shared/mirrors/turns.h"

/* It starts zeroed. */
struct run_values {
    char *block; /* each NAME=value with its zero byte, sorted; NULL: there are no values */
    size_t len;
    int64_t revision; /* the newest at which they were read */
    /* For each argument. A version covers only the keys that are named like a variable. */
    uint64_t versions[MIRROR_TURNS_FOLDERS_MAX];
    int64_t last_changes[MIRROR_TURNS_FOLDERS_MAX];
};

void run_values_copy(struct run_values *to, const struct run_values *from);
bool run_values_are_equal(const struct run_values *a, const struct run_values *b);

/* The environment of the program, which borrows from the values. To be freed. */
char **run_values_environment(const struct run_values *values);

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
