/* What a data directory remembers about its backup, in the file `backup-origin`. A copy of the
 * directory has the same content in another inode. */
#ifndef PHALANX_BACKUP_ORIGIN_H
#define PHALANX_BACKUP_ORIGIN_H

#include <stdbool.h>
#include <stdint.h>

enum backup_origin_state {
    BACKUP_ORIGIN_NONE,    /* the node has seen no base of this cluster at this destination */
    BACKUP_ORIGIN_RUNNING, /* the node is running, or has crashed */
    BACKUP_ORIGIN_STOPPED, /* stopped gracefully, so the directory may be moved */
    BACKUP_ORIGIN_COPY,    /* copied from a running node, or from one that ran on afterward */
};

struct backup_origin {
    const char *data_dir;
    uint64_t cluster_id;
    uint64_t destination;
};

/* A `destination` that matches every BACKUP_URL. */
#define BACKUP_ORIGIN_ANYWHERE UINT64_MAX

enum backup_origin_state backup__read_origin(const struct backup_origin *origin);

/* A failure is only logged, because the claims in the archive also detect a copy. */
void backup__write_origin(const struct backup_origin *origin, enum backup_origin_state state);

#endif
