#include "rpc/transport/knock.h"

#include "rpc/transport/congestion.h"
#include "rpc/transport/connections.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

struct other_end {
    struct sockaddr_storage address;
    socklen_t len; /* 0: not known */
};

static void find_other_end(void *context, int fd) {
    struct other_end *end = context;
    socklen_t len = sizeof end->address;
    if (getpeername(fd, (struct sockaddr *)&end->address, &len) == 0)
        end->len = len;
}

bool rpc__knock(grpc_call *call, uint64_t within_ms, struct rpc_knock *ret_knock) {
    struct other_end end = {0};
    if (!rpc__congestion_is_unacknowledged(call, within_ms))
        return false;
    rpc__connections_visit(call, find_other_end, &end);
    int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    int fd = end.len > 0 ? socket(end.address.ss_family, type, 0) : -1;
    if (fd < 0)
        return false;
    bool has_begun = connect(fd, (struct sockaddr *)&end.address, end.len) == 0;
    *ret_knock = (struct rpc_knock){.fd = fd, .error = has_begun ? 0 : errno};
    return true;
}

/* A refusal comes from a kernel too. */
bool rpc_knock_end(struct rpc_knock *knock) {
    struct pollfd ready = {.fd = knock->fd, .events = POLLOUT};
    socklen_t len = sizeof knock->error;
    if (knock->error == EINPROGRESS && poll(&ready, 1, 0) == 1)
        (void)getsockopt(knock->fd, SOL_SOCKET, SO_ERROR, &knock->error, &len); /* or it stays */
    (void)close(knock->fd); /* nothing was written to it */
    return knock->error == 0 || knock->error == ECONNREFUSED;
}
