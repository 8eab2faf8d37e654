/* What a link does for a distant peer: it selects BBR, and follows its last packet with a probe.
 *
 * TCP notices a lost packet when a later one arrives (RFC 8985). If none follows, it waits for two
 * round trips and 200 ms. An empty message is that later packet. */
#include "os/clock.h"
#include "rpc/peer/link.h"
#include "rpc/transport/congestion.h"
#include "rpc/transport/knock.h"

/* The probe follows after this fraction of the RTT. TCP allows a quarter for reordering anyway. */
#define PROBE_SHARE 8

/* How often BBR is tried again, so that enabling it needs no restart. */
#define RETUNE_MS 30000

static void send_probe(struct rpc__timer *timer) {
    struct rpc_link *link = CONTAINER_OF(timer, struct rpc_link, probe);
    enum status status = rpc__link_queue(link, grpc_empty_slice(), RPC__URGENT);
    (void)status; /* a full queue needs none */
}

void rpc__link_path_tune(struct rpc_link *link) {
    const struct rpc__path path = rpc__congestion_tune(link->grpc);
    link->probe.run = send_probe;
    link->probe_ms = path.rtt_ms / PROBE_SHARE;
    link->tuned_at_ms = clock_ms();
    atomic_store(&link->lacks_bbr, path.lacks_bbr);
}

void rpc__link_path_sent(struct rpc_link *link) {
    if (link->probe_ms > 0 && atomic_exchange(&link->needs_probe, false))
        rpc__timer_set(link->queue, &link->probe, link->probe_ms);
    if (rpc_link_lacks_bbr(link) && clock_ms() >= link->tuned_at_ms + RETUNE_MS)
        rpc__link_path_tune(link);
}

bool rpc_link_lacks_bbr(const struct rpc_link *link) {
    return atomic_load(&link->lacks_bbr);
}

/* The lock keeps the call from ending meanwhile, as in the next function. */
bool rpc_link_is_receiving(struct rpc_link *link, uint64_t within_ms) {
    pthread_mutex_lock(&link->lock);
    bool is_so = !link->is_down && !rpc__congestion_is_silent(link->grpc, within_ms);
    pthread_mutex_unlock(&link->lock);
    return is_so;
}

bool rpc_link_knock(struct rpc_link *link, uint64_t within_ms, struct rpc_knock *ret_knock) {
    pthread_mutex_lock(&link->lock);
    bool has_knocked = !link->is_down && rpc__knock(link->grpc, within_ms, ret_knock);
    pthread_mutex_unlock(&link->lock);
    return has_knocked;
}
