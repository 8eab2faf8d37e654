/* Gives all attempts of a lookup the same UDP socket for each name server, as glibc does.
 *
 * Since 1.34.6, c-ares closes its socket when a query times out, and retries on a new one. It would
 * never receive the responses of a name server that is slower than the retries. */
#ifndef PHALANX_RESOLVER_SOCKETS_H
#define PHALANX_RESOLVER_SOCKETS_H

#include <stddef.h>
#include <sys/socket.h>

/* Further name servers get a new socket for each attempt. */
#define RESOLVER__SOCKETS_MAX 8

/* Starts zeroed, and lasts for one lookup, so each lookup has a new random source port. */
struct resolver_sockets {
    size_t count;
    int fds[RESOLVER__SOCKETS_MAX];
    struct sockaddr_storage servers[RESOLVER__SOCKETS_MAX];
};

/* Makes the connected `fd` refer to the first socket that was connected to the same name server.
 * The caller still owns `fd`. After a failure, `fd` keeps its own socket. */
void resolver__sockets_reuse(struct resolver_sockets *sockets, int fd);

void resolver__sockets_close(struct resolver_sockets *sockets);

#endif
