#include "rpc/transport/congestion.h"

#include "rpc/transport/connections.h"

#include <linux/tcp.h> /* glibc's own lacks the minimum RTT */
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

/* Below this RTT, CUBIC recovers quickly, and BBR's pacing would only add latency. */
#define DISTANT_RTT_US 10000

#define BBR "bbr"

/* A host's default of bbr2 or bbr3 counts too. */
static bool has_bbr(int fd) {
    char name[sizeof BBR] = "";
    socklen_t len = sizeof name - 1;
    return getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, &len) == 0 && strcmp(name, BBR) == 0;
}

static struct tcp_info info_of(int fd) {
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len); /* stays zero on failure */
    return info;
}

bool rpc__congestion_is_distant(int fd) {
    uint32_t rtt_us = info_of(fd).tcpi_min_rtt;
    return rtt_us >= DISTANT_RTT_US && rtt_us != UINT32_MAX;
}

static void tune(void *context, int fd) {
    struct rpc__path *path = context;
    if (!rpc__congestion_is_distant(fd))
        return;
    path->rtt_ms = info_of(fd).tcpi_min_rtt / 1000;
    if (!has_bbr(fd) && setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, BBR, strlen(BBR)) != 0)
        path->lacks_bbr = true;
}

struct rpc__path rpc__congestion_tune(grpc_call *call) {
    struct rpc__path path = {0};
    rpc__connections_visit(call, tune, &path);
    return path;
}

static void find_silence(void *context, int fd) {
    uint64_t *silent_ms = context;
    *silent_ms = least(*silent_ms, info_of(fd).tcpi_last_data_recv);
}

bool rpc__congestion_is_silent(grpc_call *call, uint64_t for_ms) {
    uint64_t silent_ms = UINT64_MAX;
    rpc__connections_visit(call, find_silence, &silent_ms);
    return silent_ms >= for_ms && silent_ms != UINT64_MAX;
}

static void find_unacknowledged(void *context, int fd) {
    uint64_t *waited_ms = context;
    const struct tcp_info info = info_of(fd);
    *waited_ms = least(*waited_ms, info.tcpi_unacked > 0 ? info.tcpi_last_ack_recv : 0);
}

bool rpc__congestion_is_unacknowledged(grpc_call *call, uint64_t for_ms) {
    uint64_t waited_ms = UINT64_MAX;
    rpc__connections_visit(call, find_unacknowledged, &waited_ms);
    return waited_ms >= for_ms && waited_ms != UINT64_MAX;
}
