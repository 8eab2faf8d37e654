/* What clients do. Calls that fail take the lock, and a few hundred a second of the others. */
#include "rpc/server/internal.h"
#include "rpc/server/prefixes.h"

#include "base/mix.h"
#include "os/clock.h"

/* Each queue looks at a call every few milliseconds. While fewer come, it looks at all. */
#define SAMPLE_MS_MIN 4
#define SAMPLE_MS_MAX 16
#define GAP_MAX 4096

/* Keys of one transaction that are looked at. */
#define SAMPLED_KEYS_MAX 8

_Static_assert(NODE_LOAD_WINDOW_MS == HITTERS_WINDOW_MS, "one window");

/* A key in load->failures: the method, the code, then the reason. */
#define REASON_AT 2
_Static_assert(RPC__PEER_BYTES_MAX <= HITTER_KEY_BYTES_MAX, "an address has room");
_Static_assert(RPC__PEER_BYTES_MAX <= NODE_CLIENT_BYTES_MAX, "and in the report as well");
_Static_assert(NODE_METHODS_MAX <= UINT8_MAX, "a method is one byte");
_Static_assert(REASON_AT + NODE_REASON_BYTES_MAX <= HITTER_KEY_BYTES_MAX, "a reason has room");

void rpc__load_init(struct rpc__load *load) {
    CHECK(pthread_mutex_init(&load->lock, NULL) == 0);
    load->begun_ms = clock_ms();
}

void rpc__load_close(struct rpc__load *load) {
    CHECK(pthread_mutex_destroy(&load->lock) == 0);
}

/* ---- Failures ------------------------------------------------------------------------------ */

void rpc__load_failed(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                      const char *detail) {
    struct rpc__load *load = &server->load;
    uint8_t key[REASON_AT + NODE_REASON_BYTES_MAX] = {(uint8_t)(route - server->routes),
                                                      (uint8_t)code};
    size_t len = strnlen(detail ? detail : "", NODE_REASON_BYTES_MAX - 1);
    if (len > 0)
        memcpy(key + REASON_AT, detail, len);
    uint64_t now_ms = clock_ms();
    pthread_mutex_lock(&load->lock);
    heavy_hitters_add(&load->failures, bytes_of(key, REASON_AT + len), 1, 0, now_ms);
    pthread_mutex_unlock(&load->lock);
}

static struct node_failure failure_of(const struct rpc_server *server, const struct hitter *hitter,
                                      uint64_t now_ms) {
    struct node_failure failure = {
        .method = rpc__method_name(server->routes[hitter->key[0]].method),
        .code = hitter->key[1],
        .recent = hitter->count,
        .total = hitter->total,
        .age_ms = now_ms - hitter->last_ms,
    };
    memcpy(failure.reason, hitter->key + REASON_AT, hitter->key_len - REASON_AT);
    return failure;
}

/* ---- Samples ------------------------------------------------------------------------------- */

struct sample {
    struct heavy_hitters *prefixes;
    uint64_t count; /* requests that it stands for */
    uint64_t now_ms;
    unsigned key_count;
};

static void add_span(void *context, const struct kv_span *span) {
    struct sample *sample = context;
    if (sample->key_count++ < SAMPLED_KEYS_MAX)
        rpc__prefixes_add(sample->prefixes, span->key, sample->count, sample->now_ms);
}

static void set_gap(struct rpc__sampling *sampling, uint64_t now_ms) {
    uint64_t elapsed_ms = now_ms - sampling->last_ms;
    sampling->last_ms = now_ms;
    if (elapsed_ms < SAMPLE_MS_MIN && sampling->gap_max < GAP_MAX)
        sampling->gap_max = 2 * sampling->gap_max + 1;
    else if (elapsed_ms > SAMPLE_MS_MAX)
        sampling->gap_max /= 2;
    /* Gaps of one length could leave out a part of clients that have a rhythm. */
    sampling->gap = mix_next(&sampling->random) % (sampling->gap_max + 1);
}

/* For how many a call or message stands, itself included; 0: it is not looked at. */
static uint64_t sample(struct rpc__sampling *sampling, uint64_t *ret_now_ms) {
    uint64_t count = ++sampling->passed;
    if (count <= sampling->gap)
        return 0;
    *ret_now_ms = clock_ms();
    sampling->passed = 0;
    set_gap(sampling, *ret_now_ms);
    return count;
}

/* With the lock. */
static void add_keys(struct rpc__load *load, const struct kv_request *request, uint64_t count,
                     uint64_t now_ms) {
    struct sample sample = {.prefixes = &load->prefixes[kv_request_is_write(request)],
                            .count = count,
                            .now_ms = now_ms};
    bool is_whole = kv_request_spans(request, add_span, &sample);
    (void)is_whole; /* what was visited counts in any case */
}

static void add_client(struct rpc__load *load, grpc_call *grpc, uint64_t count, size_t bytes,
                       uint64_t now_ms) {
    char peer[RPC__PEER_BYTES_MAX];
    rpc__peer_of(grpc, peer);
    heavy_hitters_add(&load->clients, bytes_of_text(peer), count, count * bytes, now_ms);
}

/* A request that came over a stream has no call of gRPC's: rpc__load_message() saw it. */
void rpc__load_call(struct rpc_call *call, size_t bytes) {
    struct rpc__load *load = &call->queue->server->load;
    uint64_t now_ms;
    uint64_t count = sample(&call->queue->sampling, &now_ms);
    if (count == 0)
        return;
    bool is_clients = call->on_answer == NULL && !rpc_call_is_forwarded(call);
    pthread_mutex_lock(&load->lock);
    if (call->has_request)
        add_keys(load, &call->request, count, now_ms);
    if (is_clients)
        add_client(load, call->grpc, count, bytes, now_ms);
    pthread_mutex_unlock(&load->lock);
}

void rpc__load_message(struct rpc__queue *queue, grpc_call *grpc, size_t bytes) {
    struct rpc__load *load = &queue->server->load;
    uint64_t now_ms;
    uint64_t count = sample(&queue->sampling, &now_ms);
    if (count == 0)
        return;
    pthread_mutex_lock(&load->lock);
    add_client(load, grpc, count, bytes, now_ms);
    pthread_mutex_unlock(&load->lock);
}

/* ---- Streams ------------------------------------------------------------------------------- */

static unsigned place_of(const char *peer) {
    uint64_t hash = 0;
    for (; *peer != '\0'; peer++)
        hash = mix_bits(hash + (uint8_t)*peer + 1);
    return (unsigned)(hash % RPC__CLIENT_PLACES);
}

unsigned rpc__load_stream_begins(struct rpc__load *load, grpc_call *grpc) {
    char peer[RPC__PEER_BYTES_MAX];
    rpc__peer_of(grpc, peer);
    unsigned place = place_of(peer);
    atomic_fetch_add_explicit(&load->streams[place], 1, memory_order_relaxed);
    return place;
}

void rpc__load_stream_ends(struct rpc__load *load, unsigned place) {
    atomic_fetch_sub_explicit(&load->streams[place], 1, memory_order_relaxed);
}

/* ---- Clients ------------------------------------------------------------------------------- */

/* "ipv4:10.0.0.1" becomes "10.0.0.1", "ipv6:%5B::1%5D" becomes "::1". The gateway speaks to gRPC
 * over a pair of sockets, for all of its clients. */
static void print_address(const char *peer, char ret_address[static NODE_CLIENT_BYTES_MAX]) {
    if (strcmp(peer, "fd") == 0) {
        memcpy(ret_address, "HTTP", sizeof "HTTP");
        return;
    }
    const char *colon = strchr(peer, ':');
    const char *from = colon != NULL ? colon + 1 : peer;
    from += strncmp(from, "%5B", 3) == 0 ? 3 : *from == '[';
    size_t len = strcspn(from, "%]");
    memcpy(ret_address, from, len);
    ret_address[len] = '\0';
}

static struct node_client client_of(const struct rpc__load *load, const struct hitter *hitter,
                                    uint64_t span_ms) {
    char peer[RPC__PEER_BYTES_MAX] = "";
    memcpy(peer, hitter->key, hitter->key_len);
    struct node_client client = {
        .per_1000s = hitter->count * 1000000 / span_ms,
        .bytes_per_s = hitter->bytes * 1000 / span_ms,
        .streams = atomic_load_explicit(&load->streams[place_of(peer)], memory_order_relaxed),
    };
    print_address(peer, client.address);
    return client;
}

static void read_clients(struct rpc__load *from, uint64_t now_ms, uint64_t span_ms,
                         struct node_load *to) {
    const struct heavy_hitters *clients = &from->clients;
    heavy_hitters_sort(&from->clients, now_ms);
    to->client_count = 0;
    for (size_t i = 0; i < clients->count && to->client_count < NODE_CLIENTS_MAX; i++)
        if (clients->hitters[i].count > 0)
            to->clients[to->client_count++] = client_of(from, &clients->hitters[i], span_ms);
}

/* ---- All of it ----------------------------------------------------------------------------- */

static void read_failures(struct rpc_server *server, uint64_t now_ms, struct node_load *to) {
    struct rpc__load *from = &server->load;
    const struct heavy_hitters *failures = &from->failures;
    heavy_hitters_sort(&from->failures, now_ms);
    to->failure_count = 0;
    for (size_t i = 0; i < failures->count && to->failure_count < NODE_FAILURES_MAX; i++)
        to->failures[to->failure_count++] = failure_of(server, &failures->hitters[i], now_ms);
}

void rpc_server_read_load(struct rpc_server *server, struct node_load *load) {
    struct rpc__load *from = &server->load;
    pthread_mutex_lock(&from->lock);
    uint64_t now_ms = clock_ms(); /* not before what is in the lists */
    uint64_t span_ms = heavy_hitters_span_ms(from->begun_ms, now_ms);
    read_failures(server, now_ms, load);
    load->read_count = rpc__prefixes_read(&from->prefixes[false], now_ms, span_ms, load->reads);
    load->write_count = rpc__prefixes_read(&from->prefixes[true], now_ms, span_ms, load->writes);
    read_clients(from, now_ms, span_ms, load);
    pthread_mutex_unlock(&from->lock);
}
