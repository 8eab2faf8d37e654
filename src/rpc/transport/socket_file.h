/* The file of a Unix socket on which this process listens. */
#ifndef PHALANX_RPC_TRANSPORT_SOCKET_FILE_H
#define PHALANX_RPC_TRANSPORT_SOCKET_FILE_H

#include "base/check.h"
#include "base/status.h"

#include <sys/stat.h>
#include <sys/un.h>

struct rpc__socket_file {
    struct sockaddr_un address;
    struct stat about; /* zeros: there is no file */
};

/* Creates the file with the permissions that the umask allows, and listens. It replaces a socket
 * that a dead process has left, and nothing else. Logs why it fails. `path` fits a sockaddr_un.
 *
 * STATUS_BUSY     another process listens there.
 * STATUS_INVALID  the path is another kind of file, or cannot be created. */
enum status rpc__socket_file_listen(struct rpc__socket_file *file, const char *path, int *ret_fd);

/* Removes the file, unless another has replaced it. Call it before the descriptor is closed. */
void rpc__socket_file_remove(const struct rpc__socket_file *file);

#endif
