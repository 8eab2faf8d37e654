/* A base of the backup that an operator has asked for with `phalanx backup now`. */
#ifndef PHALANX_NODE_BACKUP_TAKING_H
#define PHALANX_NODE_BACKUP_TAKING_H

#include <stdbool.h>
#include <stdint.h>

struct node_backup_taking {
    uint64_t ticket; /* identifies the backup in later calls; 0 requests a new backup */
    bool is_done;
    int64_t revision;
    uint64_t bytes;
    char problem[256]; /* why the backup failed; empty: no error */
};

#endif
