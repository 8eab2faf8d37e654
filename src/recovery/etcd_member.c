#include "recovery/etcd_member.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>

static enum status map(struct recovery *r, const char *path, struct mapped_file *ret_file) {
    enum status status = mapped_file_open(path, ret_file);
    if (status != STATUS_OK)
        return FAILURE(r->failure, status, "%s: cannot read: %s", path, strerror(errno));
    return STATUS_OK;
}

/* Between compactions, etcd only appends to the bucket "key". */
static bool pin_database(const char *path, const struct mapped_file *file) {
    enum { ATTEMPTS = 20 };
    struct mapped_file shared = {0};
    bool is_pinned = false;
    if (file->bytes.len == 0 || mapped_file_open(path, &shared) != STATUS_OK)
        return false;
    for (int i = 0; i < ATTEMPTS && !is_pinned && mapped_file_make_private(file); i++)
        is_pinned = bolt_pin_transaction(file->bytes, shared.bytes, "key", mapped_file_pin);
    mapped_file_close(&shared);
    return is_pinned;
}

static enum status open_database(struct recovery *r, const char *path, struct mapped_file *file,
                                 struct etcd_member *member) {
    struct stat info;
    enum status status = map(r, path, file);
    if (status != STATUS_OK)
        return status;
    if (member->may_be_running && !pin_database(path, file))
        return FAILURE(r->failure, STATUS_CORRUPT,
                       "%s: the file is corrupt, or changes too fast to be read", path);
    if (!member->may_be_running && flock(file->fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return FAILURE(r->failure, STATUS_BUSY,
                       "%s: a running etcd has locked it: stop it, or use `etcdctl snapshot save`",
                       path);
    if (fstat(file->fd, &info) == 0)
        member->written_at_ms = (uint64_t)info.st_mtime * 1000;
    return recovery__blame(r, path, etcd_database_open(file->bytes, &member->database, r->failure));
}

/* ---- Numbered files ------------------------------------------------------------------------ */

/* Names have two numbers of 16 hexadecimal digits, so they sort by age. */
struct listing {
    struct dirent **names;
    size_t count;
};

static bool is_numbered(const char *name, const char *ending) {
    enum { NUMBERS_BYTES = 33 };
    return strspn(name, "0123456789abcdef-") == NUMBERS_BYTES &&
           strcmp(name + NUMBERS_BYTES, ending) == 0;
}

static int is_wal(const struct dirent *entry) {
    return is_numbered(entry->d_name, ".wal");
}

static int is_v2_store(const struct dirent *entry) {
    return is_numbered(entry->d_name, ".snap");
}

static struct listing list(const char *folder, int (*is_wanted)(const struct dirent *)) {
    struct listing listing = {0};
    int count = scandir(folder, &listing.names, is_wanted, alphasort);
    listing.count = count > 0 ? (size_t)count : 0;
    return listing;
}

static void listing_close(struct listing *listing) {
    for (size_t i = 0; i < listing->count; i++)
        free(listing->names[i]);
    free(listing->names);
}

/* The v2 store is JSON, with the keys of clients below /1. */
static bool has_v2_keys(const char *folder) {
    static const char key[] = "\"Path\":\"/1/";
    char path[PATH_MAX];
    struct mapped_file file = {0};
    struct listing stores = list(folder, is_v2_store);
    bool has_keys =
        stores.count > 0 &&
        mapped_file_open(recovery__join(folder, stores.names[stores.count - 1]->d_name, path),
                         &file) == STATUS_OK &&
        file.bytes.len > 0 && memmem(file.bytes.data, file.bytes.len, key, sizeof key - 1);
    mapped_file_close(&file);
    listing_close(&stores);
    return has_keys;
}

/* ---- The WAL ------------------------------------------------------------------------------- */

static enum status read_wal(struct recovery *r, const char *folder, struct etcd_member *member) {
    char path[PATH_MAX];
    struct listing files = list(folder, is_wal);
    member->wal.first_wanted = member->database.applied_index;
    member->wal_files = calloc(files.count + 1, sizeof *member->wal_files);
    enum status status = member->wal_files ? STATUS_OK : STATUS_NO_MEMORY;
    for (size_t i = 0; i < files.count && status == STATUS_OK; i++) {
        struct mapped_file *file = &member->wal_files[member->wal_file_count++];
        status = map(r, recovery__join(folder, files.names[i]->d_name, path), file);
        if (status == STATUS_OK)
            status = recovery__blame(r, path,
                                     etcd_wal_read(&member->wal, file->bytes, i + 1 == files.count,
                                                   r->failure));
    }
    listing_close(&files);
    if (member->wal.is_torn)
        recovery__warn(r,
                       "%s: an incomplete record after entry %" PRIu64 " is ignored, as etcd does",
                       folder, member->wal.last_index);
    return status == STATUS_CORRUPT ? recovery__loss(r, status, false, "Use another member's data")
                                    : status;
}

/* A follower records its leader's snapshot in the WAL before the snapshot replaces the database. */
static enum status open_received(struct recovery *r, const char *snap, struct etcd_member *member) {
    char name[32];
    char path[PATH_MAX];
    (void)snprintf(name, sizeof name, "%016" PRIx64 ".snap.db", member->wal.snapshot.index);
    if (member->wal.snapshot.index <= member->database.applied_index || !recovery__has(snap, name))
        return STATUS_OK;
    return open_database(r, recovery__join(snap, name, path), &member->received, member);
}

static void correct_members(const char *snap, struct etcd_member *member) {
    char name[48];
    char path[PATH_MAX];
    struct mapped_file file = {0};
    (void)snprintf(name, sizeof name, "%016" PRIx64 "-%016" PRIx64 ".snap",
                   member->wal.snapshot.term, member->wal.snapshot.index);
    bool has_file = mapped_file_open(recovery__join(snap, name, path), &file) == STATUS_OK;
    etcd_wal_correct_members(&member->wal, has_file ? file.bytes : (struct bytes){0},
                             &member->database);
    mapped_file_close(&file);
}

/* Afterwards the WAL's last index and term are those of the data that can be built. */
static enum status check_continuity(struct recovery *r, struct etcd_member *member) {
    struct etcd_wal *wal = &member->wal;
    raft_index expected = wal->last_index > wal->commit_index ? wal->last_index : wal->commit_index;
    raft_index last = member->database.applied_index;
    raft_term term =
        member->database.applied_term > 0 ? member->database.applied_term : wal->last_term;
    size_t count = 0;
    for (; count < wal->count && wal->entries[count].index <= last + 1; count++)
        if (wal->entries[count].index > last) {
            last++;
            term = wal->entries[count].term;
        }
    wal->count = count;
    wal->last_index = last;
    wal->last_term = term;
    if (last >= expected)
        return STATUS_OK;
    failure_print(r->failure,
                  "%s: the WAL does not continue the database: entries %" PRIu64 " to %" PRIu64
                  " cannot be applied",
                  member->path, last + 1, expected);
    return recovery__loss(r, STATUS_CORRUPT, false, "Use another member's data");
}

static enum status check_wal_presence(struct recovery *r, const struct etcd_member *member) {
    if (member->wal_file_count > 0 || member->database.checksum)
        return STATUS_OK;
    failure_print(
        r->failure,
        "%s: this is a member's database without its WAL, so the last acknowledged writes "
        "may be missing",
        member->path);
    bool is_bare_file = r->result.kind == RECOVERY_ETCD_SNAPSHOT && !r->sources->wal_dir;
    bool is_only_read = r->sources->accepts_minority && !r->target_path;
    return recovery__loss(r, STATUS_PRECONDITION, is_bare_file && is_only_read,
                          "Give the whole data directory or -wal-dir, use `etcdctl snapshot save`");
}

/* ---- The member ---------------------------------------------------------------------------- */

enum status recovery__etcd_open(struct recovery *r, const char *path, struct etcd_member *member) {
    char folder[PATH_MAX], snap[PATH_MAX], database[PATH_MAX], wal[PATH_MAX];
    const char *wal_dir = r->sources->wal_dir;
    bool is_directory = recovery__find_member(path, folder);
    member->path = path;
    if (is_directory) {
        path = recovery__join(recovery__join(folder, "snap", snap), "db", database);
        wal_dir = wal_dir ? wal_dir : recovery__join(folder, "wal", wal);
    }
    enum status status = open_database(r, path, &member->file, member);
    if (status == STATUS_OK && wal_dir)
        status = read_wal(r, wal_dir, member);
    if (status == STATUS_OK && is_directory)
        status = open_received(r, snap, member);
    if (status == STATUS_OK)
        status = check_wal_presence(r, member);
    if (status == STATUS_OK)
        correct_members(is_directory ? snap : path, member);
    member->has_v2_keys = member->wal.has_v2_keys || (is_directory && has_v2_keys(snap));
    return status == STATUS_OK ? check_continuity(r, member) : status;
}

void recovery__etcd_close(struct etcd_member *member) {
    etcd_wal_close(&member->wal);
    for (size_t i = 0; i < member->wal_file_count; i++)
        mapped_file_close(&member->wal_files[i]);
    free(member->wal_files);
    mapped_file_close(&member->received);
    mapped_file_close(&member->file);
}
