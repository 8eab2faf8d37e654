#include "rpc/transport/burst.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

/* So that the first client need not wait for the last answer. */
#define ANSWERS_AT_ONCE 32

/* Another socket may have the descriptor by now. It is uncorked too, so that costs nothing. */
static void set_cork(int fd, int is_corked) {
    (void)setsockopt(fd, IPPROTO_TCP, TCP_CORK, &is_corked, sizeof is_corked);
}

static void uncork(struct rpc__burst *burst) {
    for (size_t i = 0; i < burst->count; i++)
        set_cork(burst->corked[i], 0);
    burst->count = 0;
    burst->answers = 0;
}

static bool is_corked(const struct rpc__burst *burst, int fd) {
    for (size_t i = 0; i < burst->count; i++)
        if (burst->corked[i] == fd)
            return true;
    return false;
}

void rpc__burst_open(struct rpc__burst *burst) {
    burst->is_open = true;
}

void rpc__burst_join(struct rpc__burst *burst, int fd) {
    if (!burst->is_open)
        return;
    if (burst->answers++ == ANSWERS_AT_ONCE)
        uncork(burst);
    if (burst->count == RPC__CORKED_MAX || is_corked(burst, fd))
        return;
    set_cork(fd, 1);
    burst->corked[burst->count++] = fd;
}

void rpc__burst_close(struct rpc__burst *burst) {
    uncork(burst);
    burst->is_open = false;
}
