/* Which connection the memory guard closes, given real traffic and a series of memory samples. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/server/guard.h"
#include "rpc/transport/connections.h"

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define TICK_BYTES (20 * MIB)

struct client {
    int sender;
    int accepted;
};

static struct rpc__guard guard;
static size_t excess_bytes;
static uint64_t message_bytes;

static struct client given_a_client(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    assert_int_equal(listen(listener, 1), 0);
    struct client client = {.sender = socket(AF_INET, SOCK_STREAM, 0)};
    assert_int_equal(connect(client.sender, (struct sockaddr *)&address, len), 0);
    client.accepted = accept(listener, NULL, NULL);
    assert_true(rpc__connection_enter(&guard, client.accepted));
    close(listener);
    return client;
}

static void read_from(struct client client, size_t bytes) {
    static char data[16 * KIB];
    for (size_t done = 0; done < bytes; done += sizeof data) {
        assert_int_equal(send(client.sender, data, sizeof data, 0), sizeof data);
        assert_int_equal(recv(client.accepted, data, sizeof data, MSG_WAITALL), sizeof data);
    }
}

static void grow_by(size_t bytes) {
    for (size_t done = 0; done < bytes; done += TICK_BYTES) {
        excess_bytes += TICK_BYTES;
        rpc__guard_check_surge(&guard, excess_bytes, message_bytes);
    }
}

static void given_a_surge(void) {
    guard = (struct rpc__guard){0};
    excess_bytes = 0;
    grow_by(TICK_BYTES);
}

static bool is_closed(struct client client) {
    return poll(&(struct pollfd){.fd = client.accepted}, 1, 0) == 1;
}

static void a_flood_that_is_read_at_once_is_closed(void **state) {
    (void)state;
    struct client flood = given_a_client();
    given_a_surge();
    read_from(flood, 2 * MIB);
    grow_by(120 * MIB);
    assert_false(is_closed(flood));
    grow_by(TICK_BYTES);
    assert_true(is_closed(flood));
}

static void a_writer_beside_bulk_traffic_stays(void **state) {
    (void)state;
    struct client writer = given_a_client();
    struct client bulk = given_a_client();
    given_a_surge();
    read_from(writer, 2 * MIB);
    read_from(bulk, 20 * MIB);
    grow_by(300 * MIB);
    assert_false(is_closed(writer));
    assert_false(is_closed(bulk));
}

static void a_writer_whose_waiting_messages_are_delivered_stays(void **state) {
    (void)state;
    struct client writer = given_a_client();
    given_a_surge();
    read_from(writer, 2 * MIB);
    message_bytes += 20 * MIB;
    grow_by(300 * MIB);
    assert_false(is_closed(writer));
}

static void a_writer_with_little_undelivered_data_stays(void **state) {
    (void)state;
    struct client writer = given_a_client();
    given_a_surge();
    read_from(writer, MIB + 32 * KIB);
    rpc__connection_delivered(rpc__connection_client(writer.accepted), MIB);
    grow_by(300 * MIB);
    assert_false(is_closed(writer));
}

/* A watcher's window updates and pings add up, and never become messages. */
static void an_old_debt_is_not_blamed_and_hides_no_flood(void **state) {
    (void)state;
    struct client watcher = given_a_client();
    struct client flood = given_a_client();
    read_from(watcher, 4 * MIB);
    given_a_surge();
    read_from(watcher, 16 * KIB);
    read_from(flood, 2 * MIB);
    grow_by(300 * MIB);
    assert_true(is_closed(flood));
    assert_false(is_closed(watcher));
}

static void a_flood_that_has_disconnected_hides_no_other(void **state) {
    (void)state;
    struct client gone = given_a_client();
    struct client flood = given_a_client();
    given_a_surge();
    read_from(gone, 2 * MIB);
    grow_by(TICK_BYTES);
    close(gone.accepted);
    read_from(flood, MIB);
    grow_by(300 * MIB);
    assert_true(is_closed(flood));
}

/* gRPC still parses what it has read from the closed connection. */
static void an_unfinished_upload_stays_after_a_flood_is_closed(void **state) {
    (void)state;
    struct client writer = given_a_client();
    struct client flood = given_a_client();
    given_a_surge();
    read_from(writer, 512 * KIB);
    read_from(flood, 3 * MIB);
    grow_by(400 * MIB);
    assert_true(is_closed(flood));
    assert_false(is_closed(writer));
}

static void a_flood_that_reconnects_gets_no_new_allowance(void **state) {
    (void)state;
    struct client first = given_a_client();
    given_a_surge();
    read_from(first, MIB);
    grow_by(140 * MIB);
    struct client second = given_a_client();
    read_from(second, 256 * KIB);
    grow_by(TICK_BYTES);
    assert_true(is_closed(second));
}

static void a_connection_may_fill_a_high_stream_limit_but_no_more(void **state) {
    (void)state;
    struct client client = given_a_client();
    given_a_surge();
    guard.streams_max = 16384;
    read_from(client, 3 * MIB);
    grow_by(300 * MIB);
    assert_false(is_closed(client));
    grow_by(100 * MIB);
    assert_true(is_closed(client));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flood_that_is_read_at_once_is_closed),
        cmocka_unit_test(a_writer_beside_bulk_traffic_stays),
        cmocka_unit_test(a_writer_whose_waiting_messages_are_delivered_stays),
        cmocka_unit_test(a_writer_with_little_undelivered_data_stays),
        cmocka_unit_test(an_old_debt_is_not_blamed_and_hides_no_flood),
        cmocka_unit_test(a_flood_that_has_disconnected_hides_no_other),
        cmocka_unit_test(an_unfinished_upload_stays_after_a_flood_is_closed),
        cmocka_unit_test(a_flood_that_reconnects_gets_no_new_allowance),
        cmocka_unit_test(a_connection_may_fill_a_high_stream_limit_but_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
