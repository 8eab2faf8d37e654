/* How soon do many watchers hear of changes? Prints a line of JSON.
 *
 *   watchers HOST:PORT all WATCHERS PUTS
 *       They watch one key. Until the last of them has heard of a put.
 *   watchers HOST:PORT each WATCHERS PUTS
 *       Each has a key of its own. Until it has heard of its put, while there are 1,000 a second.
 *
 * By etcd's API, so that every server that has it can be asked. Watchers share streams, and streams
 * share connections, as those of etcd's own clients do. */
#include "histogram.h"
#include "resolver/resolver.h"
#include "rpc/client/client.h"
#include "rpc/transport/grpc_release.h"

#include <grpc/byte_buffer_reader.h>
#include <grpc/grpc.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define WATCHERS_A_STREAM 100
#define STREAMS_A_CONNECTION 10
#define PAUSE_NS 20000000 /* between puts of one key */
#define GAP_NS 1000000    /* between the moments of puts that do not wait for each other */
#define PATIENCE_MS 60000

/* Keys are "key-" and six digits; values are the moment of their put, in 16 digits. */
#define KEY "\x0A\x0Akey-%06zu"
#define CREATE_REQUEST "\x0A\x0C" KEY
#define PUT_REQUEST KEY "\x12\x10%016" PRIu64
#define VALUE_BYTES 16

struct stream {
    grpc_call *call;
    grpc_byte_buffer *answer;
    grpc_metadata_array metadata;
    size_t wanted;    /* watchers that are still to be asked for */
    size_t next_key;  /* of the next one */
    size_t key_count; /* of all */
};

static uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static void fail(const char *why) {
    fprintf(stderr, "watchers: %s\n", why);
    exit(1);
}

/* ---- Streams --------------------------------------------------------------------------------- */

static grpc_channel *connect_to(const char *address) {
    grpc_arg is_its_own = {
        .type = GRPC_ARG_INTEGER,
        .key = (char *)(uintptr_t)GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL,
        .value.integer = 1,
    };
    grpc_channel_args args = {.num_args = 1, .args = &is_its_own};
    grpc_channel_credentials *plain = grpc_insecure_credentials_create();
    grpc_channel *channel = grpc_channel_create(address, plain, &args);
    grpc_channel_credentials_release(plain);
    return channel;
}

static void start_batch(struct stream *stream, grpc_op op, void *tag) {
    CHECK(grpc_call_start_batch(stream->call, &op, 1, tag, NULL) == GRPC_CALL_OK);
}

/* Its completion has the stream itself as its tag. */
static void ask_for_watcher(struct stream *stream) {
    char request[64];
    snprintf(request, sizeof request, CREATE_REQUEST, stream->next_key++ % stream->key_count);
    grpc_slice text = grpc_slice_from_copied_string(request);
    grpc_byte_buffer *message = grpc_raw_byte_buffer_create(&text, 1);
    grpc_op op = {.op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = message};
    stream->wanted--;
    start_batch(stream, op, stream);
    grpc_byte_buffer_destroy(message);
    grpc_slice_unref(text);
}

/* The tag is the address of the answer. */
static void wait_for_answer(struct stream *stream) {
    grpc_op op = {
        .op = GRPC_OP_RECV_MESSAGE,
        .data.recv_message.recv_message = &stream->answer,
    };
    start_batch(stream, op, &stream->answer);
}

static void open_stream(struct stream *stream, grpc_channel *channel,
                        grpc_completion_queue *queue) {
    stream->call =
        grpc_channel_create_call(channel, NULL, GRPC_PROPAGATE_DEFAULTS, queue,
                                 grpc_slice_from_static_string("/etcdserverpb.Watch/Watch"), NULL,
                                 gpr_inf_future(GPR_CLOCK_REALTIME), NULL);
    grpc_metadata_array_init(&stream->metadata);
    start_batch(stream, (grpc_op){.op = GRPC_OP_SEND_INITIAL_METADATA}, NULL);
    start_batch(stream,
                (grpc_op){
                    .op = GRPC_OP_RECV_INITIAL_METADATA,
                    .data.recv_initial_metadata.recv_initial_metadata = &stream->metadata,
                },
                NULL);
    ask_for_watcher(stream);
    wait_for_answer(stream);
}

/* When the put was due that this event tells of: its value, which comes last. */
static uint64_t moment_of(grpc_byte_buffer *event) {
    char digits[VALUE_BYTES + 1] = "";
    grpc_byte_buffer_reader reader;
    CHECK(grpc_byte_buffer_reader_init(&reader, event) != 0);
    grpc_slice text = grpc_byte_buffer_reader_readall(&reader);
    size_t len = GRPC_SLICE_LENGTH(text);
    if (len > VALUE_BYTES)
        memcpy(digits, GRPC_SLICE_START_PTR(text) + len - VALUE_BYTES, VALUE_BYTES);
    grpc_slice_unref(text);
    grpc_byte_buffer_reader_destroy(&reader);
    return strtoull(digits, NULL, 10);
}

/* ---- Watchers -------------------------------------------------------------------------------- */

struct crowd {
    grpc_completion_queue *queue;
    struct stream *streams;
    size_t stream_count;
    size_t watchers;
    struct histogram latencies; /* of events, from the moments of their puts on */
};

/* Whether this was an answer. */
static bool handle(struct crowd *crowd, void *tag) {
    size_t at = (size_t)((char *)tag - (char *)crowd->streams) / sizeof *crowd->streams;
    if (tag == NULL || at >= crowd->stream_count)
        return false;
    struct stream *stream = &crowd->streams[at];
    if (tag == stream) {
        if (stream->wanted > 0)
            ask_for_watcher(stream);
        return false;
    }
    if (stream->answer == NULL)
        fail("a stream has ended");
    histogram_add(&crowd->latencies, now_ns() - moment_of(stream->answer));
    grpc_byte_buffer_destroy(stream->answer);
    wait_for_answer(stream);
    return true;
}

static gpr_timespec after_ns(uint64_t ns) {
    return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                        gpr_time_from_nanos((int64_t)ns, GPR_TIMESPAN));
}

static void wait_for(struct crowd *crowd, size_t answers) {
    gpr_timespec deadline = after_ns(PATIENCE_MS * 1000000ULL);
    while (answers > 0) {
        grpc_event event = grpc_completion_queue_next(crowd->queue, deadline, NULL);
        if (event.type != GRPC_OP_COMPLETE)
            fail("some watchers hear nothing");
        answers -= handle(crowd, event.tag);
    }
}

static void gather(struct crowd *crowd, const char *address, size_t watchers, size_t keys) {
    crowd->queue = grpc_completion_queue_create_for_next(NULL);
    crowd->stream_count = (watchers + WATCHERS_A_STREAM - 1) / WATCHERS_A_STREAM;
    crowd->watchers = watchers;
    crowd->streams = calloc(crowd->stream_count, sizeof *crowd->streams);
    CHECK(crowd->streams != NULL);
    grpc_channel *channel = NULL;
    for (size_t i = 0; i < crowd->stream_count; i++) {
        size_t first = i * WATCHERS_A_STREAM;
        size_t left = watchers - first;
        crowd->streams[i] = (struct stream){
            .wanted = left < WATCHERS_A_STREAM ? left : WATCHERS_A_STREAM,
            .next_key = first,
            .key_count = keys,
        };
        if (i % STREAMS_A_CONNECTION == 0)
            channel = connect_to(address);
        open_stream(&crowd->streams[i], channel, crowd->queue);
    }
    wait_for(crowd, watchers); /* each says that it was created */
    crowd->latencies = (struct histogram){0};
}

/* ---- Puts ------------------------------------------------------------------------------------ */

struct writer {
    struct rpc_queue *queue;
    struct rpc_client *client;
    size_t underway;
};

static void start_put(struct writer *writer, size_t key, uint64_t moment_ns) {
    char request[64];
    snprintf(request, sizeof request, PUT_REQUEST, key, moment_ns);
    CHECK(rpc_client_start_method(writer->client, "/etcdserverpb.KV/Put", bytes_of_text(request),
                                  PATIENCE_MS, NULL) == STATUS_OK);
    writer->underway++;
}

static void take_answers(struct writer *writer, uint64_t wait_ms) {
    struct rpc_completion completion;
    while (writer->underway > 0 &&
           rpc_queue_next(writer->queue, wait_ms, &completion) == STATUS_OK) {
        writer->underway--;
        if (completion.outcome.code != RPC_OK)
            fail("a put was refused");
    }
}

/* One after the other; of each, the time of the last watcher counts. */
static struct histogram put_for_all(struct crowd *crowd, struct writer *writer, size_t puts) {
    struct histogram slowest = {0};
    for (size_t i = 0; i < puts; i++) {
        crowd->latencies = (struct histogram){0};
        start_put(writer, 0, now_ns());
        wait_for(crowd, crowd->watchers);
        histogram_add(&slowest, crowd->latencies.max);
        take_answers(writer, PATIENCE_MS);
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    }
    return slowest;
}

/* At their moments, whatever the watchers have heard. */
static struct histogram put_for_each(struct crowd *crowd, struct writer *writer, size_t puts) {
    uint64_t due_ns = now_ns();
    size_t heard = 0;
    for (size_t i = 0; i < puts; i++, due_ns += GAP_NS) {
        for (uint64_t at_ns; (at_ns = now_ns()) < due_ns;)
            heard += handle(
                crowd,
                grpc_completion_queue_next(crowd->queue, after_ns(due_ns - at_ns), NULL).tag);
        start_put(writer, i * 7919 % crowd->watchers, due_ns);
        take_answers(writer, 0);
    }
    wait_for(crowd, puts - heard);
    take_answers(writer, PATIENCE_MS);
    return crowd->latencies;
}

/* Streams and connections end with the process. */
int main(int argc, char **argv) {
    static struct crowd crowd;
    struct writer writer = {0};
    size_t watchers = argc == 5 ? strtoul(argv[3], NULL, 10) : 0;
    size_t puts = argc == 5 ? strtoul(argv[4], NULL, 10) : 0;
    bool share_key = argc == 5 && strcmp(argv[2], "all") == 0;
    if (watchers == 0 || puts == 0 || (!share_key && strcmp(argv[2], "each") != 0))
        fail("usage: watchers HOST:PORT all|each WATCHERS PUTS");
    rpc_init();
    gather(&crowd, argv[1], watchers, share_key ? 1 : watchers);
    CHECK(rpc_queue_new(&writer.queue) == STATUS_OK);
    (void)resolver_refresh(argv[1], RESOLVER_LOOKUP_MS_MAX); /* calls report a failure */
    CHECK(rpc_client_new_on(writer.queue, argv[1], &writer.client) == STATUS_OK);
    struct histogram latencies =
        share_key ? put_for_all(&crowd, &writer, puts) : put_for_each(&crowd, &writer, puts);
    printf("{\"watchers\":%zu,\"puts\":%zu,\"p50_ms\":%.2f,\"p99_ms\":%.2f}\n", watchers, puts,
           (double)histogram_quantile(&latencies, 0.5) / 1e6,
           (double)histogram_quantile(&latencies, 0.99) / 1e6);
    return 0;
}
