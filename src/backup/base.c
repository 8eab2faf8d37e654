/* A base: the snapshot stream in parts, and then its manifest. */
#include "backup/internal.h"
#include "os/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct backup_object backup__part_of(const struct backup_object *base, uint64_t number) {
    return (struct backup_object){.cluster_id = base->cluster_id,
                                  .kind = BACKUP_PART,
                                  .first = number,
                                  .end.at_ms = base->end.at_ms,
                                  .id = base->id};
}

/* A state that was never flushed stores 0. */
static int64_t revision_of(const struct store_snapshot_info *info) {
    return info->meta.revision > 0 ? info->meta.revision : 1;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* The spool takes at most half of the free space, so that it never stops clients' writes. */
static bool has_space(const struct backup_spool *spool) {
    struct statvfs disk;
    return fstatvfs(spool->fd, &disk) != 0 || disk.f_bavail * disk.f_frsize > spool->base.bytes;
}

static enum status spool_part(struct backup_spool *spool) {
    struct backup_archive *a = spool->archive;
    struct backup_object part = backup__part_of(&spool->base, spool->base.first++);
    char name[BACKUP_NAME_BYTES];
    if (!backup__seal(&a->keys, backup__print_name(name, &part), backup__bytes(&a->content),
                      &a->sealed))
        return STATUS_NO_MEMORY;
    size_t len = a->sealed.len;
    a->content.len = 0;
    spool->base.bytes += len;
    errno = ENOSPC; /* a short write sets none */
    if (has_space(spool) && write(spool->fd, &len, sizeof len) == sizeof len &&
        write(spool->fd, a->sealed.data, len) == (ssize_t)len)
        return STATUS_OK;
    return errno == ENOSPC ? STATUS_DISK_FULL : STATUS_IO;
}

static enum status spool_chunk(void *context, struct bytes chunk) {
    struct backup_spool *spool = context;
    struct backup_archive *a = spool->archive;
    if (a->storage->is_cancelled)
        return STATUS_ABORTED;
    if (spool->base.end.at_ms == 0) /* the snapshot is open, so nothing in it is later */
        spool->base.end.at_ms = clock_unix_ms();
    if (!backup__append(&a->content, chunk))
        return STATUS_NO_MEMORY;
    enum status status = store_restore_write(spool->checker, chunk);
    return status == STATUS_OK && a->content.len >= BACKUP_CONTENT_BYTES ? spool_part(spool)
                                                                         : status;
}

enum status backup__spool_base(struct backup_spool *spool, struct store_state *state,
                               const char *folder) {
    struct backup_archive *a = spool->archive;
    struct store_snapshot_info info;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/backup-XXXXXX", folder);
    spool->fd = mkostemp(path, O_CLOEXEC);
    if (spool->fd < 0 || unlink(path) != 0)
        return FAILURE(&a->failure, STATUS_IO, "cannot create %s: %s", path, strerror(errno));
    a->content.len = 0;
    enum status status = store_restore_new(NULL, NULL, &spool->checker);
    if (status == STATUS_OK)
        status = store_snapshot_save(state, spool->base.cluster_id, store_state_growth_bytes(state),
                                     spool_chunk, spool);
    if (status == STATUS_OK)
        status = spool_part(spool);
    if (status == STATUS_OK)
        status = store_restore_end_stream(spool->checker, &info);
    store_restore_free(spool->checker);
    if (status != STATUS_OK)
        return FAILURE(&a->failure, status, "cannot prepare a base in %s: %s", folder,
                       status_text(status));
    spool->base.end.index = info.meta.applied_index;
    spool->base.end.revision = revision_of(&info);
    return STATUS_OK;
}

enum status backup__upload_base(struct backup_spool *spool) {
    struct backup_archive *a = spool->archive;
    CHECK(lseek(spool->fd, 0, SEEK_SET) == 0);
    for (uint64_t number = 0; number < spool->base.first; number++) {
        struct backup_object part = backup__part_of(&spool->base, number);
        char name[BACKUP_NAME_BYTES];
        size_t len;
        if (a->storage->is_cancelled || read(spool->fd, &len, sizeof len) != sizeof len ||
            len > a->sealed.capacity || read(spool->fd, a->sealed.data, len) != (ssize_t)len)
            return FAILURE(&a->failure, STATUS_IO, "cannot read the prepared base");
        enum status status = a->storage->put(a->storage, backup__print_name(name, &part),
                                             bytes_of(a->sealed.data, len));
        if (status != STATUS_OK)
            return status;
    }
    return backup__write_manifest(a, &spool->base, &spool->manifest);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum status explain(struct backup_archive *a, struct backup_object *base,
                           enum status status) {
    if (status == STATUS_CORRUPT)
        return backup__reject(a, base, "is corrupt: its parts are not its snapshot");
    if (status != STATUS_OK)
        failure_print(&a->failure, "cannot load a base: %s", status_text(status));
    return status;
}

enum status backup__load_base(struct backup_archive *a, struct backup_object *base,
                              struct store_restore *restore) {
    struct store_snapshot_info info;
    enum status status = backup__read(a, base);
    for (uint64_t number = 0; number < base->first && status == STATUS_OK; number++) {
        struct backup_object part = backup__part_of(base, number);
        status = backup__read(a, &part);
        base->is_corrupt = part.is_corrupt;
        if (status == STATUS_OK)
            status = explain(a, base, store_restore_write(restore, backup__bytes(&a->content)));
    }
    if (status != STATUS_OK)
        return status;
    status = store_restore_end_stream(restore, &info);
    if (status == STATUS_OK &&
        (info.cluster_id != base->cluster_id || info.meta.applied_index != base->end.index ||
         revision_of(&info) != base->end.revision))
        status = STATUS_CORRUPT;
    return explain(a, base, status);
}

enum status backup__check_base(struct backup_archive *a, struct backup_object *base) {
    struct store_restore *checker = NULL;
    enum status status = explain(a, base, store_restore_new(NULL, NULL, &checker));
    if (status == STATUS_OK)
        status = backup__load_base(a, base, checker);
    store_restore_free(checker);
    return status;
}
