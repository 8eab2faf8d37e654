#include "resolver/sockets.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

void resolver__sockets_reuse(struct resolver_sockets *sockets, int fd) {
    struct sockaddr_storage server = {0};
    socklen_t len = sizeof server;
    if (getpeername(fd, (struct sockaddr *)&server, &len) != 0)
        return;
    for (size_t i = 0; i < sockets->count; i++) {
        if (memcmp(&sockets->servers[i], &server, len) == 0) {
            (void)dup3(sockets->fds[i], fd, O_CLOEXEC); /* a failure leaves `fd` usable */
            return;
        }
    }
    int kept = sockets->count < RESOLVER__SOCKETS_MAX ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (kept < 0)
        return;
    sockets->servers[sockets->count] = server;
    sockets->fds[sockets->count++] = kept;
}

void resolver__sockets_close(struct resolver_sockets *sockets) {
    while (sockets->count > 0)
        (void)close(sockets->fds[--sockets->count]); /* a UDP socket has nothing to flush */
}
