/* Streams the state into the parts of a base, without a copy on local disk.
 *
 * An open snapshot keeps LMDB from reusing pages, and a request to the store may hang for good. So
 * another thread reads the snapshot into a socket, and gives up if the file grows too much. */
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/thread.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define ROOM_POLL_MS 100

struct reader {
    struct backup_uploader *uploader;
    uint64_t cluster_id;
    int fd;
    struct store_state *state;
    uint64_t state_bytes_max;
    enum status status;
};

static uint64_t size_of(struct store_state *state) {
    uint64_t bytes, used_bytes;
    store_state_size(state, &bytes, &used_bytes);
    return bytes;
}

static enum status send_chunk(void *context, struct bytes chunk) {
    const struct reader *r = context;
    while (!r->uploader->bases.archive->storage->is_cancelled) {
        ssize_t len = send(r->fd, chunk.data, chunk.len, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (len == (ssize_t)chunk.len)
            return STATUS_OK;
        if (len >= 0)
            chunk = bytes_of(chunk.data + len, chunk.len - (size_t)len);
        else if (errno != EAGAIN)
            break;
        else if (store_state_is_held_up(r->state) || size_of(r->state) > r->state_bytes_max)
            return STATUS_OVERLOAD;
        (void)poll(&(struct pollfd){.fd = r->fd, .events = POLLOUT}, 1, ROOM_POLL_MS);
    }
    return STATUS_ABORTED;
}

static void *read_state(void *context) {
    struct reader *r = context;
    struct backup_uploader *u = r->uploader;
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    struct state_ref *held = state_hold(u->config.states);
    uint64_t growth_bytes = store_state_growth_bytes(held->store);
    r->state = held->store;
    r->state_bytes_max = size_of(r->state) + growth_bytes;
    r->status = store_snapshot_save(r->state, r->cluster_id, growth_bytes, send_chunk, r);
    state_release(u->config.states, held);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
    (void)close(r->fd);
    return NULL;
}

/* Uploads parts until the stream ends, whether or not the snapshot is complete. */
static enum status upload_stream(struct backup_archive *a, int fd, struct backup_object *base,
                                 struct store_restore *checker) {
    uint8_t data[16 * KIB];
    enum status status = STATUS_OK;
    a->content.len = 0;
    for (ssize_t len = 1; len > 0 && status == STATUS_OK;) {
        len = TEMP_FAILURE_RETRY(read(fd, data, sizeof data));
        CHECK(len >= 0);
        if (base->end.at_ms == 0) /* the snapshot is open, so nothing in it is later */
            base->end.at_ms = clock_unix_ms();
        const struct bytes chunk = bytes_of(data, (size_t)len);
        status = backup__append(&a->content, chunk) ? store_restore_write(checker, chunk)
                                                    : STATUS_NO_MEMORY;
        if (status != STATUS_OK || (len > 0 && a->content.len < BACKUP_CONTENT_BYTES))
            continue;
        const struct backup_object part = backup__part_of(base, base->first++);
        status = backup__write(a, &part, backup__bytes(&a->content));
        base->bytes += a->sealed.len;
        a->content.len = 0;
    }
    return status;
}

enum status backup__upload_parts(struct backup_uploader *u, struct backup_object *base) {
    struct backup_archive *a = u->bases.archive;
    struct store_restore *checker = NULL;
    struct store_snapshot_info info;
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
        return FAILURE(&a->failure, STATUS_IO, "cannot read the state: %s", strerror(errno));
    struct reader reader = {.uploader = u, .cluster_id = base->cluster_id, .fd = fds[1]};
    pthread_t thread = thread_start("backup-state", read_state, &reader);
    *a->failure.text = '\0';
    enum status status = store_restore_new(NULL, NULL, &checker);
    if (status == STATUS_OK)
        status = upload_stream(a, fds[0], base, checker);
    (void)close(fds[0]);
    CHECK(pthread_join(thread, NULL) == 0);
    bool has_store_failed = status != STATUS_OK && *a->failure.text;
    if (status == STATUS_OK)
        status =
            reader.status == STATUS_OK ? store_restore_end_stream(checker, &info) : reader.status;
    store_restore_free(checker);
    if (has_store_failed)
        return status;
    if (status != STATUS_OK)
        return FAILURE(
            &a->failure, status, "cannot read the state: %s",
            status == STATUS_OVERLOAD
                ? "writes during the upload took too much of the free space in DATA_DIR; "
                  "extend the volume, or use a faster store"
                : status_text(status));
    base->end.index = info.meta.applied_index;
    base->end.revision = backup__revision_of(&info);
    return STATUS_OK;
}
