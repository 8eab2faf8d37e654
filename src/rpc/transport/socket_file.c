#include "rpc/transport/socket_file.h"

#include "os/logger.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static int socket_new(void) {
    return socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

/* Only a refused connection proves that nobody listens: a busy server gives EAGAIN. */
static bool is_stale(const struct sockaddr_un *address) {
    int fd = socket_new();
    if (fd < 0)
        return false;
    bool is_refused = connect(fd, (const struct sockaddr *)address, sizeof *address) != 0 &&
                      errno == ECONNREFUSED;
    close(fd);
    return is_refused;
}

/* Returns an errno, or 0. */
static int make_room(const struct sockaddr_un *address) {
    struct stat about;
    if (lstat(address->sun_path, &about) != 0)
        return 0; /* bind() reports any other problem than its absence */
    if (!S_ISSOCK(about.st_mode))
        return EEXIST;
    if (!is_stale(address))
        return EADDRINUSE;
    return unlink(address->sun_path) == 0 ? 0 : errno;
}

enum status rpc__socket_file_listen(struct rpc__socket_file *file, const char *path, int *ret_fd) {
    *file = (struct rpc__socket_file){.address.sun_family = AF_UNIX};
    CHECK(strlen(path) < sizeof file->address.sun_path);
    memcpy(file->address.sun_path, path, strlen(path) + 1);
    int fd = socket_new();
    int error = fd < 0 ? errno : make_room(&file->address);
    if (error == 0 &&
        (bind(fd, (const struct sockaddr *)&file->address, sizeof file->address) != 0 ||
         listen(fd, SOMAXCONN) != 0 || lstat(path, &file->about) != 0))
        error = errno;
    if (error == 0) {
        *ret_fd = fd;
        return STATUS_OK;
    }
    log_error("cannot listen on a Unix socket", log_text("path", path), log_errno("error", error));
    if (fd >= 0)
        close(fd);
    return error == EADDRINUSE ? STATUS_BUSY : STATUS_INVALID;
}

void rpc__socket_file_remove(const struct rpc__socket_file *file) {
    struct stat about;
    if (S_ISSOCK(file->about.st_mode) && lstat(file->address.sun_path, &about) == 0 &&
        about.st_dev == file->about.st_dev && about.st_ino == file->about.st_ino)
        (void)unlink(file->address.sun_path); /* on failure, the next start removes the file */
}
