/* Streams of a service of our own, on a real server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "rpc/server/stream.h"
#include "support/await.h"
#include "support/raw_call.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

/* ---- The service ---------------------------------------------------------------------------- */

#define QUEUE_BYTES_MAX (256 * KIB)
#define ECHO_BYTES_MAX (64 * KIB)

/* What has happened so far, on all streams. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct rpc__stream *stream; /* the newest; with a reference of ours */
    size_t opened;
    size_t messages;
    size_t half_closes;
    size_t rooms;
    size_t wakes;
    size_t overs;
} seen = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void count(size_t *counter) {
    pthread_mutex_lock(&seen.lock);
    (*counter)++;
    pthread_cond_broadcast(&seen.changed);
    pthread_mutex_unlock(&seen.lock);
}

static void wait_until(const size_t *counter, size_t value) {
    pthread_mutex_lock(&seen.lock);
    AWAIT_LOCKED(*counter >= value, &seen.changed, &seen.lock);
    pthread_mutex_unlock(&seen.lock);
}

static size_t now(const size_t *counter) {
    pthread_mutex_lock(&seen.lock);
    size_t value = *counter;
    pthread_mutex_unlock(&seen.lock);
    return value;
}

static void echo(struct rpc__stream *stream, grpc_slice message) {
    count(&seen.messages);
    CHECK(rpc__stream_send(stream, &message, 1) == STATUS_OK);
    rpc__stream_receive(stream);
}

static void note_half_close(struct rpc__stream *stream) {
    count(&seen.half_closes);
    rpc__stream_end(stream, GRPC_STATUS_OK, NULL);
}

static void note_room(struct rpc__stream *stream) {
    (void)stream;
    count(&seen.rooms);
}

static void note_wake(struct rpc__stream *stream) {
    (void)stream;
    count(&seen.wakes);
}

static void note_over(struct rpc__stream *stream) {
    count(&seen.overs);
    rpc__stream_unref(stream);
}

static const struct rpc__stream_kind echoing = {
    .queue_bytes_max = QUEUE_BYTES_MAX,
    .on_message = echo,
    .on_half_close = note_half_close,
    .on_room = note_room,
    .on_wake = note_wake,
    .on_over = note_over,
};

/* ---- A server with it ------------------------------------------------------------------------ */

#define PATH "/test.Echo/Talk"

static struct rpc_server *server;
static struct raw_client *client;

static void on_call(struct rpc_call *call) {
    struct rpc__stream *stream = rpc__stream_open(call, &echoing);
    rpc__stream_receive(stream);
    rpc__stream_ref(stream);
    pthread_mutex_lock(&seen.lock);
    struct rpc__stream *former = seen.stream;
    seen.stream = stream;
    pthread_mutex_unlock(&seen.lock);
    if (former != NULL)
        rpc__stream_unref(former);
    count(&seen.opened);
}

static const struct rpc__method talk = {PATH, RPC__BIDI_STREAM, RPC__FOR_ALL, ECHO_BYTES_MAX,
                                        .on_call = on_call};
static const struct rpc_service service = {&talk, 1, .api = &rpc__plain_api};
static const struct rpc_service *const services[] = {&service, NULL};

static int start(void **state) {
    (void)state;
    struct rpc_server_config config = {.listeners = {{.address = "127.0.0.1:0",
                                                      .services = services}},
                                       .threads = 1};
    if (rpc_server_new(&config, &server) != STATUS_OK)
        return -1;
    seen.opened = seen.messages = seen.half_closes = seen.rooms = seen.overs = 0;
    seen.wakes = 0;
    rpc_server_start(server);
    rpc_server_set_leader(server, "leader:9000");
    client = raw_client_new(rpc_server_port(server));
    return 0;
}

static int stop(void **state) {
    (void)state;
    rpc_server_free(server);
    raw_client_free(client);
    if (seen.stream != NULL)
        rpc__stream_unref(seen.stream);
    seen.stream = NULL;
    return 0;
}

static struct raw_stream *open_stream(void) {
    size_t opened = now(&seen.opened);
    struct raw_stream *stream = raw_stream_open(client, PATH);
    wait_until(&seen.opened, opened + 1);
    return stream;
}

static struct raw_outcome finish(struct raw_stream *stream) {
    struct raw_outcome outcome;
    raw_stream_finish(stream, &outcome);
    return outcome;
}

/* gRPC's client tells the status once everything before it was read. */
static struct raw_outcome read_and_finish(struct raw_stream *stream) {
    uint8_t byte;
    size_t len;
    while (raw_stream_read(stream, &byte, sizeof byte, &len)) {
    }
    return finish(stream);
}

static enum status send_bytes(const void *data, size_t len) {
    grpc_slice slice = grpc_slice_from_copied_buffer(data, len);
    enum status status = rpc__stream_send(seen.stream, &slice, 1);
    grpc_slice_unref(slice);
    return status;
}

static void expect_number(struct raw_stream *stream, uint32_t expected) {
    uint32_t number = UINT32_MAX;
    size_t len = 0;
    assert_true(raw_stream_read(stream, &number, sizeof number, &len));
    assert_int_equal(number, expected);
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void answers_each_message_until_the_client_has_no_more(void **state) {
    (void)state;
    struct raw_stream *stream = open_stream();
    for (uint32_t i = 0; i < 100; i++) {
        raw_stream_write(stream, bytes_of((uint8_t *)&i, sizeof i));
        expect_number(stream, i);
    }
    assert_int_equal(now(&seen.half_closes), 0);
    raw_stream_close_writes(stream);
    struct raw_outcome outcome = finish(stream);
    assert_int_equal(outcome.code, GRPC_STATUS_OK);
    assert_string_equal(outcome.leader, "leader:9000");
    wait_until(&seen.overs, 1);
    assert_int_equal(seen.half_closes, 1);
}

static void ends_with_a_status_after_what_was_queued(void **state) {
    (void)state;
    struct raw_stream *stream = open_stream();
    for (uint32_t i = 0; i < 100; i++)
        assert_int_equal(send_bytes(&i, sizeof i), STATUS_OK);
    rpc__stream_end(seen.stream, GRPC_STATUS_OUT_OF_RANGE, "compacted");
    rpc__stream_end(seen.stream, GRPC_STATUS_INTERNAL, "too late");
    assert_int_equal(send_bytes("x", 1), STATUS_UNAVAILABLE);
    for (uint32_t i = 0; i < 100; i++)
        expect_number(stream, i);
    struct raw_outcome outcome = finish(stream);
    assert_int_equal(outcome.code, GRPC_STATUS_OUT_OF_RANGE);
    assert_string_equal(outcome.detail, "compacted");
    wait_until(&seen.overs, 1);
}

static void tells_once_that_the_client_has_cancelled(void **state) {
    (void)state;
    struct raw_stream *stream = open_stream();
    raw_stream_cancel(stream);
    assert_int_equal(finish(stream).code, GRPC_STATUS_CANCELLED);
    wait_until(&seen.overs, 1);
    assert_int_equal(send_bytes("x", 1), STATUS_UNAVAILABLE);
    rpc__stream_end(seen.stream, GRPC_STATUS_OK, NULL);
    rpc__stream_cancel(seen.stream, GRPC_STATUS_OK, NULL);
    rpc__stream_receive(seen.stream);
    assert_int_equal(seen.overs, 1);
}

static void a_slow_reader_fills_his_own_queue_and_no_more(void **state) {
    (void)state;
    static uint8_t chunk[16 * KIB];
    struct raw_stream *slow = open_stream();
    uint32_t sent = 0;
    enum status status = STATUS_OK;
    for (; status == STATUS_OK; sent += status == STATUS_OK) {
        memcpy(chunk, &sent, sizeof sent);
        status = send_bytes(chunk, sizeof chunk);
        assert_true(sent < 4096); /* gRPC takes a window and a little from us */
    }
    assert_int_equal(status, STATUS_OVERLOAD);
    for (uint32_t i = 0; i < sent; i++)
        expect_number(slow, i);
    wait_until(&seen.rooms, 1);
    assert_int_equal(send_bytes(&sent, sizeof sent), STATUS_OK);
    expect_number(slow, sent);
    raw_stream_close_writes(slow);
    assert_int_equal(finish(slow).code, GRPC_STATUS_OK);
}

static void one_that_takes_nothing_can_be_cancelled(void **state) {
    (void)state;
    static uint8_t chunk[64 * KIB];
    struct raw_stream *stream = open_stream();
    while (send_bytes(chunk, sizeof chunk) == STATUS_OK) {
    }
    rpc__stream_end(seen.stream, GRPC_STATUS_OK, NULL);
    rpc__stream_cancel(seen.stream, GRPC_STATUS_RESOURCE_EXHAUSTED, "too slow");
    wait_until(&seen.overs, 1);
    assert_int_equal(admission_used(server->admission, ADMISSION_RESPONSES), 0);
    (void)read_and_finish(stream);
}

static void sends_more_than_four_megabytes_in_pieces(void **state) {
    (void)state;
    size_t size = 8 * MIB;
    uint8_t *data = calloc(1, size);
    struct raw_stream *stream = open_stream();
    grpc_slice pieces[2] = {grpc_slice_from_copied_string("head"), grpc_slice_malloc(size)};
    memset(GRPC_SLICE_START_PTR(pieces[1]), 7, size);
    assert_int_equal(rpc__stream_send(seen.stream, pieces, 2), STATUS_OK);
    grpc_slice_unref(pieces[0]);
    grpc_slice_unref(pieces[1]);
    size_t len = 0;
    assert_true(raw_stream_read(stream, data, size, &len));
    assert_int_equal(len, size + 4);
    assert_memory_equal(data, "head\7\7", 6);
    raw_stream_cancel(stream);
    (void)finish(stream);
    free(data);
}

static void refuses_a_message_that_is_too_large(void **state) {
    (void)state;
    static const uint8_t body[ECHO_BYTES_MAX + 1] = {0};
    struct raw_stream *stream = open_stream();
    raw_stream_write(stream, bytes_of(body, ECHO_BYTES_MAX));
    raw_stream_write(stream, bytes_of(body, ECHO_BYTES_MAX + 1));
    assert_int_equal(read_and_finish(stream).code, GRPC_STATUS_RESOURCE_EXHAUSTED);
    assert_int_equal(seen.messages, 1);
}

static void *send_many(void *argument) {
    uint32_t *failures = argument;
    for (uint32_t i = 0; i < 1000; i++)
        *failures += send_bytes(&i, sizeof i) != STATUS_OK;
    return NULL;
}

static void any_thread_may_send(void **state) {
    (void)state;
    struct raw_stream *stream = open_stream();
    pthread_t threads[4];
    uint32_t failures[4] = {0};
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, send_many, &failures[i]), 0);
    uint64_t sum = 0;
    for (int i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
    uint32_t refused = failures[0] + failures[1] + failures[2] + failures[3];
    for (uint32_t i = 0; i < 4000 - refused; i++) {
        uint32_t number = 0;
        size_t len = 0;
        assert_true(raw_stream_read(stream, &number, sizeof number, &len));
        sum += number;
    }
    if (refused == 0)
        assert_int_equal(sum, 4 * 999 * 500);
    raw_stream_close_writes(stream);
    assert_int_equal(finish(stream).code, GRPC_STATUS_OK);
}

static void any_thread_may_wake_it(void **state) {
    (void)state;
    struct raw_stream *stream = open_stream();
    for (size_t i = 1; i <= 3; i++) {
        rpc__stream_wake(seen.stream);
        wait_until(&seen.wakes, i);
    }
    raw_stream_close_writes(stream);
    assert_int_equal(finish(stream).code, GRPC_STATUS_OK);
    wait_until(&seen.overs, 1);
    rpc__stream_wake(seen.stream);
    assert_int_equal(now(&seen.wakes), 3);
}

/* More than one connection had room for before. */
#define MANY ((size_t)1000)

static void a_stopping_server_ends_all_that_are_open(void **state) {
    (void)state;
    struct raw_stream **streams = calloc(MANY, sizeof *streams);
    for (size_t i = 0; i < MANY; i++)
        streams[i] = open_stream();
    assert_int_equal(atomic_load(&server->streams), MANY);
    rpc_server_drain(server);
    for (size_t i = 0; i < MANY; i++) {
        struct raw_outcome outcome = finish(streams[i]);
        assert_int_equal(outcome.code, GRPC_STATUS_UNAVAILABLE);
        assert_string_equal(outcome.detail, "the server is stopping");
    }
    wait_until(&seen.overs, MANY);
    free(streams);
}

/* The owner's reference outlives the server. */
static void one_that_nobody_reads_stops_no_server(void **state) {
    static uint8_t chunk[64 * KIB];
    struct raw_stream *stream = open_stream();
    while (send_bytes(chunk, sizeof chunk) == STATUS_OK) {
    }
    rpc_server_free(server);
    assert_int_equal(seen.overs, 1);
    assert_int_equal(send_bytes("x", 1), STATUS_UNAVAILABLE);
    (void)read_and_finish(stream);
    raw_client_free(client);
    rpc__stream_unref(seen.stream);
    seen.stream = NULL;
    assert_int_equal(start(state), 0);
}

#define STREAM_TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void) {
    const struct CMUnitTest tests[] = {
        STREAM_TEST(answers_each_message_until_the_client_has_no_more),
        STREAM_TEST(ends_with_a_status_after_what_was_queued),
        STREAM_TEST(tells_once_that_the_client_has_cancelled),
        STREAM_TEST(a_slow_reader_fills_his_own_queue_and_no_more),
        STREAM_TEST(one_that_takes_nothing_can_be_cancelled),
        STREAM_TEST(sends_more_than_four_megabytes_in_pieces),
        STREAM_TEST(refuses_a_message_that_is_too_large),
        STREAM_TEST(any_thread_may_send),
        STREAM_TEST(any_thread_may_wake_it),
        STREAM_TEST(a_stopping_server_ends_all_that_are_open),
        STREAM_TEST(one_that_nobody_reads_stops_no_server),
    };
    rpc_init();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rpc_shutdown();
    return failed;
}
