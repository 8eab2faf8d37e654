#include "server/restarts.h"

#include "base/wire.h"
#include "os/clock.h"
#include "os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The state of the last process, and then each restart's time and whether it followed a crash. */
#define FILE_BYTES (1 + NODE_RESTARTS_MAX * (sizeof(uint64_t) + 1))

enum process_state { PROCESS_UNKNOWN, PROCESS_RUNNING, PROCESS_SHUT_DOWN };

static int open_file(const char *data_dir, int flags) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/restarts", data_dir);
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

static enum process_state load(const char *data_dir, struct node_restart *ret_restarts) {
    uint8_t data[FILE_BYTES];
    int fd = open_file(data_dir, O_RDONLY);
    if (fd < 0)
        return PROCESS_UNKNOWN;
    bool is_read = read(fd, data, sizeof data) == sizeof data;
    (void)close(fd); /* only read from */
    struct wire_reader r = wire_reader_of(bytes_of(data, sizeof data));
    uint8_t state = is_read ? wire_get_u8(&r) : PROCESS_UNKNOWN;
    if (state != PROCESS_RUNNING && state != PROCESS_SHUT_DOWN)
        return PROCESS_UNKNOWN;
    for (size_t i = 0; i < NODE_RESTARTS_MAX; i++) {
        ret_restarts[i].at_ms = wire_get_u64(&r);
        ret_restarts[i].is_after_crash = wire_get_u8(&r) != 0;
    }
    return state;
}

/* Overwrites the file in place, which also works on a full disk. */
static void save(const char *data_dir, enum process_state state,
                 const struct node_restart *restarts) {
    uint8_t data[FILE_BYTES];
    struct wire_writer w = wire_writer_of(data, sizeof data);
    wire_put_u8(&w, (uint8_t)state);
    for (size_t i = 0; i < NODE_RESTARTS_MAX; i++) {
        wire_put_u64(&w, restarts[i].at_ms);
        wire_put_u8(&w, restarts[i].is_after_crash);
    }
    int fd = open_file(data_dir, O_WRONLY | O_CREAT);
    if (fd < 0 || write(fd, data, sizeof data) != sizeof data)
        log_warn("cannot write the file restarts in the data directory", log_errno("error", errno));
    if (fd >= 0)
        (void)close(fd); /* a lost write only changes a count */
}

void restarts_note_start(const char *data_dir, struct node_report *report) {
    struct node_restart *restarts = report->restarts;
    enum process_state previous = load(data_dir, restarts);
    if (previous != PROCESS_UNKNOWN) {
        memmove(restarts + 1, restarts, (NODE_RESTARTS_MAX - 1) * sizeof *restarts);
        restarts[0] = (struct node_restart){clock_unix_ms(), previous == PROCESS_RUNNING};
    }
    save(data_dir, PROCESS_RUNNING, restarts);
}

void restarts_note_graceful_shutdown(const char *data_dir, const struct node_report *report) {
    save(data_dir, PROCESS_SHUT_DOWN, report->restarts);
}
