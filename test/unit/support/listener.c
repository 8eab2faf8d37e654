#include "support/listener.h"

#include "base/check.h"

#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>

/* Returns the socket. */
static int bind_free_port(int *ret_port) {
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof name;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(fd >= 0);
    CHECK(bind(fd, (struct sockaddr *)&name, sizeof name) == 0);
    CHECK(getsockname(fd, (struct sockaddr *)&name, &len) == 0);
    *ret_port = ntohs(name.sin_port);
    return fd;
}

int listener_open(char *ret_address, size_t size) {
    int port;
    int listener = bind_free_port(&port);
    CHECK(listen(listener, 16) == 0);
    snprintf(ret_address, size, "127.0.0.1:%d", port);
    return listener;
}

/* Sockets with SO_REUSEADDR may share a port if at most one of them listens. */
int listener_reserve_port(void) {
    int port;
    int holder = bind_free_port(&port);
    CHECK(setsockopt(holder, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
    return port;
}
