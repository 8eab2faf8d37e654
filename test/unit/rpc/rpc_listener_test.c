#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "hello.h"
#include "rpc/transport/handshakes.h"
#include "rpc/transport/listener.h"

#include <netinet/in.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#define CLIENT "\2h2"
#define PEER "\2h2\14" RPC__PEER_PROTOCOL

/* A listener whose connections get a response only when the test says so. */
static struct {
    struct rpc__listener *listener;
    struct admission *admission;
    int taken[2]; /* a pipe of descriptors */
    atomic_uint pause_count;
} world;

/* Replaces the C library's. The listener pauses by polling no descriptor. */
int poll(struct pollfd *fds, nfds_t nfds, int timeout) {
    atomic_fetch_add(&world.pause_count, nfds == 0);
    const struct timespec wait = {timeout / 1000, timeout % 1000 * 1000000L};
    return ppoll(fds, nfds, timeout < 0 ? NULL : &wait, NULL);
}

static void take(void *context, enum rpc__protocol protocol, bool has_tls, int fd) {
    (void)context, (void)protocol, (void)has_tls;
    CHECK(write(world.taken[1], &fd, sizeof fd) == sizeof fd);
}

static int set_up(void **state) {
    (void)state;
    world.admission = admission_new(512 * MIB, NULL);
    rpc__connections_bound(world.admission);
    assert_int_equal(pipe(world.taken), 0);
    assert_int_equal(rpc__listener_new("127.0.0.1:0", false, &world.listener), STATUS_OK);
    rpc__listener_start(world.listener, take, NULL);
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    rpc__listener_free(world.listener);
    admission_unref(world.admission);
    return 0;
}

static int dial_from(int fd, struct hello hello) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port =
                                            htons((uint16_t)rpc__listener_port(world.listener)),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(write(fd, hello.data, hello.len), hello.len);
    return fd;
}

static int dial_with(struct hello hello) {
    return dial_from(socket(AF_INET, SOCK_STREAM, 0), hello);
}

static int dial(const char *protocols) {
    return dial_with(hello_with(protocols));
}

/* Returns the server's end of the connection. */
static int expect_next(int client) {
    struct sockaddr_in near = {0}, far = {0};
    int fd = -1;
    assert_int_equal(poll(&(struct pollfd){world.taken[0], .events = POLLIN}, 1, 60000), 1);
    assert_int_equal(read(world.taken[0], &fd, sizeof fd), sizeof fd);
    assert_int_equal(getsockname(client, (struct sockaddr *)&near, &(socklen_t){sizeof near}), 0);
    assert_int_equal(getpeername(fd, (struct sockaddr *)&far, &(socklen_t){sizeof far}), 0);
    assert_int_equal(near.sin_port, far.sin_port);
    return fd;
}

static void respond(int fd) {
    assert_int_equal(write(fd, "x", 1), 1);
}

static void clients_wait_for_a_handshake_in_progress_and_peers_do_not(void **state) {
    (void)state;
    int first = expect_next(dial(CLIENT));
    int oldest = dial(CLIENT), middle = dial("\10http/1.1"), newest = dial(NULL);
    expect_next(dial(PEER));
    respond(first);
    respond(expect_next(newest));
    close(expect_next(oldest));
    expect_next(middle);
}

static void a_client_that_has_gone_is_skipped(void **state) {
    (void)state;
    int first = expect_next(dial(CLIENT));
    int patient = dial(CLIENT), impatient = dial(CLIENT);
    close(impatient);
    expect_next(dial(PEER));
    respond(first);
    respond(expect_next(patient));
    expect_next(dial(CLIENT));
}

static void silent_clients_block_nobody(void **state) {
    (void)state;
    struct hello half = hello_with(CLIENT), fragment = hello_with(CLIENT);
    half.len /= 2;
    fragment.data[7]++; /* the ClientHello continues in a record that never comes */
    dial_with((struct hello){0});
    dial_with(half);
    expect_next(dial_with(fragment));
    respond(expect_next(dial(CLIENT)));
    expect_next(dial(CLIENT));
}

static void the_listener_pauses_only_while_descriptors_are_short(void **state) {
    (void)state;
    struct rlimit files;
    int client = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, files.rlim_max}), 0);
    dial_from(client, hello_with(PEER));
    while (world.pause_count == 0)
        usleep(1000);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    expect_next(client);

    unsigned pause_count = world.pause_count;
    expect_next(dial(PEER));
    assert_int_equal(world.pause_count, pause_count);
}

/* Returns the server's end of the connection, once the listener has accepted it. */
static struct rpc__socket expect_accepted(int client) {
    struct sockaddr_in near = {0};
    char peer[32];
    assert_int_equal(getsockname(client, (struct sockaddr *)&near, &(socklen_t){sizeof near}), 0);
    snprintf(peer, sizeof peer, "ipv4:127.0.0.1:%u", ntohs(near.sin_port));
    expect_next(dial(PEER));
    return rpc__connection_socket(rpc__connection_of_peer(peer));
}

/* The memory guard duplicates each connection's descriptor for a moment. */
static void a_closed_connection_has_no_events_while_a_duplicate_is_open(void **state) {
    (void)state;
    int client = dial_with((struct hello){0});
    const struct rpc__socket accepted = expect_accepted(client);
    int duplicate = dup(accepted.fd);
    assert_int_equal(shutdown(client, SHUT_WR), 0);
    while (rpc__connection_is_open(accepted))
        usleep(1000);
    assert_int_equal(shutdown(duplicate, SHUT_RDWR), 0);
    expect_next(dial(PEER));
}

static size_t limit_at(struct rpc__socket unanswered, uint64_t cpu_ms_per_s) {
    struct rpc__handshakes handshakes = {0};
    while (rpc__handshakes_may_begin(&handshakes, 1000, cpu_ms_per_s))
        rpc__handshakes_begin(&handshakes, unanswered);
    return handshakes.count;
}

static void the_limit_follows_the_cpu_time_that_the_process_gets(void **state) {
    (void)state;
    const struct rpc__socket unanswered = rpc__connection_socket(expect_next(dial(CLIENT)));
    assert_int_equal(limit_at(unanswered, 0), 1);
    assert_int_equal(limit_at(unanswered, 125), 1);
    assert_int_equal(limit_at(unanswered, 2000), 2 * RPC__HANDSHAKES_PER_CORE);
    assert_int_equal(limit_at(unanswered, 64000), RPC__HANDSHAKES_MAX);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(clients_wait_for_a_handshake_in_progress_and_peers_do_not),
        TEST(a_client_that_has_gone_is_skipped),
        TEST(silent_clients_block_nobody),
        TEST(the_listener_pauses_only_while_descriptors_are_short),
        TEST(a_closed_connection_has_no_events_while_a_duplicate_is_open),
        TEST(the_limit_follows_the_cpu_time_that_the_process_gets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
