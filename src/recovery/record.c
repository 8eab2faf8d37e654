/* The start-up record: one small text file that is replaced atomically. */
#include "base/mix.h"
#include "recovery/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define RECORD "startup"
#define DRAFT RECORD ".tmp"
#define TEXT_BYTES_MAX ((size_t)1024)

/* The first line has the checksum of the rest. Later versions may append lines. */
#define CHECKSUM_FORMAT "checksum %" PRIx64 "\n"
#define BODY_FORMAT \
    "obeyed-flags %x\n" \
    "founding %u\n" \
    "member-fingerprint %" PRIx64 "\n" \
    "etcd " RECOVERY_ETCD_LOG_FORMAT "\n" \
    "converting %u\n" \
    "member-deleted %u\n" \
    "initial-cluster %" PRIx64 "\n" \
    "forced-cluster %" PRIx64 "\n"
#define FIELDS_MIN 11 /* the last line is optional */

static uint64_t checksum_of(const char *body) {
    return mix_fnv(MIX_FNV_BASIS, bytes_of_text(body));
}

static bool parse(const char *text, struct node_record *r) {
    uint64_t checksum;
    unsigned founding, is_converting, is_member_deleted;
    int body_at;
    if (sscanf(text, CHECKSUM_FORMAT "%n" BODY_FORMAT, &checksum, &body_at, &r->obeyed_flags,
               &founding, &r->fingerprint, &r->etcd.cluster_id, &r->etcd.id, &r->etcd.last_term,
               &r->etcd.last_index, &is_converting, &is_member_deleted, &r->names_hash,
               &r->forced_id) < FIELDS_MIN)
        return false;
    r->founding = (enum node_founding)founding;
    r->is_converting = is_converting;
    r->is_member_deleted = is_member_deleted;
    return checksum == checksum_of(text + body_at) && founding <= NODE_FOUNDS_NONE;
}

enum status recovery__read_record(const char *directory, struct node_record *record,
                                  struct failure *failure) {
    char text[TEXT_BYTES_MAX];
    *record = (struct node_record){0};
    if (recovery__read_file(directory, RECORD, text, sizeof text) < 0)
        return errno == ENOENT
                   ? STATUS_OK
                   : FAILURE(failure, STATUS_IO, "%s/" RECORD ": %s", directory, strerror(errno));
    if (parse(text, record))
        return STATUS_OK;
    return FAILURE(failure, STATUS_CORRUPT,
                   "%s/" RECORD " is corrupt. Delete that file, and start without --rejoin and "
                   "--force-new-cluster while the other members run",
                   directory);
}

static bool write_draft(int folder, const struct node_record *r) {
    char body[TEXT_BYTES_MAX];
    (void)snprintf(body, sizeof body, BODY_FORMAT, r->obeyed_flags, (unsigned)r->founding,
                   r->fingerprint, r->etcd.cluster_id, r->etcd.id, r->etcd.last_term,
                   r->etcd.last_index, (unsigned)r->is_converting, (unsigned)r->is_member_deleted,
                   r->names_hash, r->forced_id);
    int fd = openat(folder, DRAFT, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    if (fd < 0)
        return false;
    bool is_written =
        dprintf(fd, CHECKSUM_FORMAT "%s", checksum_of(body), body) > 0 && fsync(fd) == 0;
    return close(fd) == 0 && is_written;
}

enum status recovery_write_record(const char *directory, const struct node_record *record) {
    int folder = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return STATUS_IO;
    bool is_written = write_draft(folder, record) && renameat(folder, DRAFT, folder, RECORD) == 0 &&
                      (fsync(folder) == 0 || errno == EINVAL) && recovery__remove_markers(folder);
    enum status failed = errno == ENOSPC || errno == EDQUOT ? STATUS_DISK_FULL : STATUS_IO;
    (void)close(folder); /* it was synced */
    return is_written ? STATUS_OK : failed;
}
