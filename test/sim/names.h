/* The names that a node's disk has. Creating or removing a file or folder is durable only once its
 * parent folder is synced, and a power loss may undo each such change independently. Syncing a file
 * does not make its name durable. That is all that POSIX promises, and less than ext4 does.
 *
 * A rename counts as a removal and a creation, and replaces its target atomically. Renames of
 * folders and symbolic links are not modeled. */
#ifndef PHALANX_SIM_NAMES_H
#define PHALANX_SIM_NAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_names {
    char *root; /* the data directory */
    struct sim_name *durable;
    size_t count;
};

/* `root` is an absolute path whose parent exists. No name is durable yet. */
void sim_names_open(struct sim_names *names, const char *root);
void sim_names_close(struct sim_names *names);

/* Makes the entries of the open folder `fd` durable. Does nothing for a file. */
void sim_names_sync(struct sim_names *names, int fd);
void sim_names_sync_all(struct sim_names *names);

/* Undoes all unsynced changes, or those that `salt` selects. */
void sim_names_lose_power(struct sim_names *names, bool loses_all, uint64_t salt);

#endif
