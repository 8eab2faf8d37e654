#include "rpc/transport/handshakes.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

/* Covers several periods of a CPU quota, which usually last 80 or 100 ms. */
#define SAMPLE_MS 250

/* Unix sockets and gVisor count no traffic, so their handshakes are not bounded. */
static bool awaits_response(struct rpc__socket socket) {
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    return getsockopt(socket.fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           info.tcpi_data_segs_in > 0 && info.tcpi_data_segs_out == 0 &&
           info.tcpi_notsent_bytes == 0 && rpc__connection_is_open(socket);
}

static void adjust_limit(struct rpc__handshakes *h, uint64_t now_ms, uint64_t cpu_ms) {
    if (now_ms < h->sampled_at_ms + SAMPLE_MS)
        return;
    uint64_t used_ms = cpu_ms - h->sampled_cpu_ms;
    h->limit = least(RPC__HANDSHAKES_PER_CORE * used_ms / (now_ms - h->sampled_at_ms),
                     RPC__HANDSHAKES_MAX);
    h->sampled_at_ms = now_ms;
    h->sampled_cpu_ms = cpu_ms;
}

bool rpc__handshakes_may_begin(struct rpc__handshakes *h, uint64_t now_ms, uint64_t cpu_ms) {
    adjust_limit(h, now_ms, cpu_ms);
    if (h->count < h->limit)
        return true;
    for (size_t i = h->count; i-- > 0;)
        if (!awaits_response(h->in_progress[i]))
            h->in_progress[i] = h->in_progress[--h->count];
    return h->count == 0 || h->count < h->limit;
}

void rpc__handshakes_begin(struct rpc__handshakes *h, struct rpc__socket socket) {
    CHECK(h->count < RPC__HANDSHAKES_MAX);
    h->in_progress[h->count++] = socket;
}
