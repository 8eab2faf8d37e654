/* Client load statistics. Failed calls take the lock, as do a few hundred samples per second. */
#include "rpc/server/load.h"

#include "base/mix.h"
#include "os/clock.h"
#include "rpc/server/caller.h"
#include "rpc/server/prefixes.h"

#include <stdlib.h>

/* Each queue samples one call every few milliseconds. At lower rates it samples every call. */
#define SAMPLE_MS_MIN 4
#define SAMPLE_MS_MAX 16
#define GAP_MAX 4096

/* After a pause this long, the load that the gap was chosen for is over. */
#define PAUSE_MS 250

/* Calls this large or slow are always counted, as sampling would miss a few among many. */
#define HEAVY_BYTES (64 * KIB)
#define HEAVY_WAIT_US 100000

/* Keys of one transaction that are looked at. */
#define SAMPLED_KEYS_MAX 8

_Static_assert(NODE_LOAD_WINDOW_MS == HITTERS_WINDOW_MS, "one window");

/* A key in load->failures: the method, the code, then the reason. */
#define REASON_AT 2
_Static_assert(NODE_METHODS_MAX <= UINT8_MAX, "a method is one byte");
_Static_assert(REASON_AT + NODE_REASON_BYTES_MAX <= HITTER_KEY_BYTES_MAX, "a reason has room");

void rpc__load_init(struct rpc__load *load) {
    CHECK(pthread_mutex_init(&load->lock, NULL) == 0);
    load->begun_ms = clock_ms();
    load->clients = rpc__clients_new();
}

void rpc__load_close(struct rpc__load *load) {
    rpc__clients_free(load->clients);
    CHECK(pthread_mutex_destroy(&load->lock) == 0);
}

/* ---- Failures ------------------------------------------------------------------------------ */

void rpc__load_failed(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                      const char *detail) {
    struct rpc__load *load = &server->load;
    uint8_t key[REASON_AT + NODE_REASON_BYTES_MAX] = {(uint8_t)(route - server->routes),
                                                      (uint8_t)code};
    size_t len = strnlen(detail ? detail : "", NODE_REASON_BYTES_MAX - 1);
    /* A denial names its user, but the reasons are shown without a login. */
    const char *user = len > 0 ? strstr(detail, " (user \"") : NULL;
    if (user)
        len = least(len, (size_t)(user - detail));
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
    /* The gap is random, because a fixed gap could always miss clients with periodic traffic. */
    sampling->gap = mix_next(&sampling->random) % (sampling->gap_max + 1);
}

/* Returns how many calls or messages this sample represents. 0: this one is not sampled. */
static uint64_t sample(struct rpc__sampling *sampling, uint64_t now_ms) {
    if (now_ms - sampling->last_ms > PAUSE_MS)
        sampling->passed = sampling->gap = sampling->gap_max = 0;
    uint64_t count = ++sampling->passed;
    if (count <= sampling->gap)
        return 0;
    sampling->passed = 0;
    set_gap(sampling, now_ms);
    return count;
}

static void add_keys(struct rpc__load *load, const struct kv_request *request, uint64_t count,
                     uint64_t now_ms) {
    struct sample sample = {.prefixes = &load->prefixes[kv_request_is_write(request)],
                            .count = count,
                            .now_ms = now_ms};
    pthread_mutex_lock(&load->lock);
    bool is_whole = kv_request_spans(request, add_span, &sample);
    pthread_mutex_unlock(&load->lock);
    (void)is_whole; /* what was visited counts in any case */
}

/* The bytes of a request on a stream were counted with its message. */
static void add_call(const struct rpc_call *call, uint64_t count, size_t bytes, uint64_t wait_us,
                     uint64_t now_ms) {
    struct rpc__identity who = rpc__identity_of(call);
    bool is_alone = call->on_answer == NULL;
    const uint64_t measures[NODE_WINDOW_MEASURES] = {[NODE_CALLS] =
                                                         is_alone || call->is_pipelined ? count : 0,
                                                     [NODE_BYTES] = is_alone ? count * bytes : 0,
                                                     [NODE_WAIT_US] = count * wait_us};
    if (who.address[0] != '\0')
        rpc__clients_add(call->queue->server->load.clients, &who, measures, now_ms);
}

void rpc__load_call(struct rpc_call *call, size_t bytes, uint64_t wait_us) {
    uint64_t now_ms = clock_ms();
    uint64_t count = sample(&call->queue->sampling, now_ms);
    if (count > 0 && call->has_request)
        add_keys(&call->queue->server->load, &call->request, count, now_ms);
    if (bytes >= HEAVY_BYTES || wait_us >= HEAVY_WAIT_US)
        count = 1;
    if (count > 0)
        add_call(call, count, bytes, wait_us, now_ms);
}

void rpc__load_message(struct rpc__queue *queue, const struct rpc__identity *who, size_t bytes) {
    uint64_t now_ms = clock_ms();
    uint64_t count = bytes >= HEAVY_BYTES ? 1 : sample(&queue->sampling, now_ms);
    const uint64_t measures[NODE_WINDOW_MEASURES] = {
        [NODE_MESSAGES] = count, [NODE_BYTES] = count * bytes};
    if (count > 0 && who->address[0] != '\0')
        rpc__clients_add(queue->server->load.clients, who, measures, now_ms);
}

/* ---- Clients ------------------------------------------------------------------------------- */

struct rpc__identity rpc__identity_of(const struct rpc_call *call) {
    struct rpc__identity who = {.user = rpc__caller_of(call->caller).user};
    if (call->origin != NULL)
        return call->origin->identity;
    if (call->method->access != RPC__FOR_NODES && !rpc_call_is_forwarded(call))
        rpc__call_address(call, who.address);
    return who;
}

/* A client that has just become busy counts as much as one that has been busy for minutes. */
static uint64_t busyness_of(const struct node_client *client) {
    return client->current_per_1000s > client->per_1000s ? client->current_per_1000s
                                                         : client->per_1000s;
}

/* Keeps the list in order, the busiest first. */
static void rank(const struct node_client *client, struct node_load *to) {
    size_t at = to->client_count;
    to->client_count += at < NODE_CLIENTS_MAX;
    for (; at > 0 && busyness_of(&to->clients[at - 1]) < busyness_of(client); at--)
        if (at < NODE_CLIENTS_MAX)
            to->clients[at] = to->clients[at - 1];
    if (at < NODE_CLIENTS_MAX)
        to->clients[at] = *client;
}

static struct node_client client_of(const struct node_client_row *row, uint64_t span_ms) {
    const uint64_t *measures = row->measures;
    struct node_client client = {
        .per_1000s = (measures[NODE_CALLS] + measures[NODE_MESSAGES]) * 1000000 / span_ms,
        .bytes_per_s = measures[NODE_BYTES] * 1000 / span_ms,
        .current_per_1000s = row->current_requests * 1000 / NODE_CURRENT_S,
        .current_bytes_per_s = row->current_bytes / NODE_CURRENT_S,
        .streams = measures[NODE_STREAMS],
    };
    memcpy(client.address, row->address, sizeof client.address);
    memcpy(client.user, row->user, least(row->user_len, sizeof client.user - 1));
    return client;
}

static void read_clients(struct rpc__clients *from, uint64_t now_ms, uint64_t span_ms,
                         struct node_load *to) {
    struct node_clients *list = rpc__clients_read(from, now_ms);
    to->client_count = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct node_client client = client_of(&list->rows[i], span_ms);
        if (client.address[0] != '\0' && client.per_1000s > 0)
            rank(&client, to);
    }
    free(list);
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
    uint64_t now_ms = clock_ms(); /* read under the lock, so that no entry is newer */
    uint64_t span_ms = heavy_hitters_span_ms(from->begun_ms, now_ms);
    read_failures(server, now_ms, load);
    load->read_count = rpc__prefixes_read(&from->prefixes[false], now_ms, span_ms, load->reads);
    load->write_count = rpc__prefixes_read(&from->prefixes[true], now_ms, span_ms, load->writes);
    pthread_mutex_unlock(&from->lock);
    read_clients(from->clients, now_ms, span_ms, load);
}
