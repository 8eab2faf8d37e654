#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/transport/connections.h"
#include "rpc/transport/debts.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

/* `port`: 0 gets a free one. */
static int bound_to(const char *host, struct sockaddr_in *address, uint16_t port) {
    const int yes = 1;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t len = sizeof *address;
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = port};
    assert_int_equal(inet_pton(AF_INET, host, &address->sin_addr), 1);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)address, &len), 0);
    return fd;
}

static int find(const char *host, const struct sockaddr_in *address) {
    char peer[64];
    (void)snprintf(peer, sizeof peer, "%s:%d", host, ntohs(address->sin_port));
    return rpc__connection_of_peer(peer);
}

static void hosts_that_use_the_same_port_are_different_clients(void **state) {
    (void)state;
    static const char *const hosts[] = {"127.77.0.2", "127.77.0.3", "127.77.0.4"};
    struct sockaddr_in server;
    struct sockaddr_in client = {0};
    int accepted[3];
    int listener = bound_to("127.0.0.1", &server, 0);
    assert_int_equal(listen(listener, 3), 0);
    for (size_t i = 0; i < 3; i++) {
        int fd = bound_to(hosts[i], &client, client.sin_port);
        assert_int_equal(connect(fd, (struct sockaddr *)&server, sizeof server), 0);
        accepted[i] = accept(listener, NULL, NULL);
        assert_true(rpc__connection_enter(&server, accepted[i]));
    }
    assert_int_equal(find("ipv4:127.77.0.2", &client), accepted[0]);
    assert_int_equal(find("ipv6:%5B::ffff:127.77.0.3%5D", &client), accepted[1]);
    assert_int_equal(find("ipv6:[::ffff:127.77.0.4]", &client), accepted[2]);
    assert_int_equal(rpc__connection_of_peer("fd:7"), -1);
}

static void a_hello_names_a_connection_only_if_no_other_has_sent_it(void **state) {
    (void)state;
    const struct bytes hello = bytes_of_text("one"), other = bytes_of_text("another");
    struct rpc__socket found;
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    for (size_t i = 0; i < 2; i++) {
        assert_true(rpc__connection_enter(fds, fds[i]));
        rpc__connection_note_hello(fds[i], hello);
    }
    assert_false(rpc__connection_of_hello(hello, &found));
    rpc__connection_note_hello(fds[0], other);
    assert_true(rpc__connection_of_hello(hello, &found) && found.fd == fds[1]);
    assert_true(rpc__connection_of_hello(other, &found) && found.fd == fds[0]);
    close(fds[1]);
    assert_false(rpc__connection_of_hello(hello, &found));
}

/* Returns the server's end. */
static int given_a_connection(const void *owner, int *ret_sender) {
    struct sockaddr_in server;
    struct sockaddr_in client;
    int listener = bound_to("127.0.0.1", &server, 0);
    *ret_sender = bound_to("127.0.0.1", &client, 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(connect(*ret_sender, (struct sockaddr *)&server, sizeof server), 0);
    int accepted = accept(listener, NULL, NULL);
    assert_true(rpc__connection_enter(owner, accepted));
    return accepted;
}

static void only_an_open_connection_with_recent_data_is_active(void **state) {
    (void)state;
    enum { HOUR_MS = 3600 * 1000 };
    char byte = 0, other_owner = 0;
    int sender;
    int accepted = given_a_connection(&byte, &sender);
    assert_false(rpc__connections_are_active(&byte, HOUR_MS));

    assert_int_equal(send(sender, &byte, 1, 0), 1);
    assert_int_equal(recv(accepted, &byte, 1, 0), 1);
    assert_true(rpc__connections_are_active(&byte, HOUR_MS));
    assert_false(rpc__connections_are_active(&byte, 0));
    assert_false(rpc__connections_are_active(&other_owner, HOUR_MS));

    close(accepted);
    assert_false(rpc__connections_are_active(&byte, HOUR_MS));
}

static char unread[3000];

static int given_a_connection_with_unread_data(void) {
    int sender;
    int accepted = given_a_connection(unread, &sender);
    assert_int_equal(send(sender, unread, sizeof unread, 0), sizeof unread);
    assert_int_equal(recv(accepted, unread, sizeof unread, MSG_PEEK | MSG_WAITALL), sizeof unread);
    return accepted;
}

/* A full receive buffer is refilled in bursts, while memory grows with each read. */
static void traffic_counts_when_it_is_read_and_not_when_it_arrives(void **state) {
    (void)state;
    int fd = given_a_connection_with_unread_data();
    assert_int_equal(rpc__connections_mark().debt_bytes, 0);
    for (size_t total = 1000; total <= sizeof unread; total += 1000) {
        assert_int_equal(recv(fd, unread, 1000, 0), 1000);
        struct rpc__debtor debtor = rpc__connections_mark();
        assert_int_equal(debtor.index, fd);
        assert_int_equal(debtor.debt_bytes, total);
    }
}

static void discarded_data_does_not_hide_the_next_debtor(void **state) {
    (void)state;
    int closed = given_a_connection_with_unread_data();
    int next = given_a_connection_with_unread_data();
    (void)rpc__connections_mark();
    rpc__connections_begin_surge();
    rpc__connection_shed((size_t)closed);
    assert_int_equal(recv(next, unread, 1000, 0), 1000);
    struct rpc__debtor debtor = rpc__connections_mark();
    assert_int_equal(debtor.index, next);
    assert_int_equal(rpc__connections_surge_bytes(UINT64_MAX), 1000);
}

static void a_surge_counts_recent_traffic_up_to_a_limit_for_each_connection(void **state) {
    (void)state;
    int quiet = given_a_connection_with_unread_data();
    int busy = given_a_connection_with_unread_data();
    assert_int_equal(recv(quiet, unread, 1000, 0), 1000);
    (void)rpc__connections_mark();
    rpc__connections_begin_surge();
    assert_int_equal(recv(quiet, unread, 10, 0), 10);
    assert_int_equal(recv(busy, unread, 2000, 0), 2000);
    (void)rpc__connections_mark();
    assert_int_equal(rpc__connections_surge_bytes(1500), 1510);
    rpc__connection_shed((size_t)busy);
    assert_int_equal(rpc__connections_surge_bytes(1500), 10);
}

static void a_delivered_message_accounts_for_its_traffic_once(void **state) {
    (void)state;
    int fd = given_a_connection_with_unread_data();
    admission_client client = rpc__connection_client(fd);
    assert_int_equal(rpc__connection_undelivered_bytes(client), sizeof unread);
    assert_int_equal(recv(fd, unread, 2000, 0), 2000);
    rpc__connection_delivered(client, 0);
    uint64_t credit = sizeof unread - rpc__connection_undelivered_bytes(client);
    assert_in_range(credit, 1, 1999);
    assert_int_equal(rpc__connections_mark().debt_bytes, 2000 - credit);
    assert_int_equal(recv(fd, unread, 1000, 0), 1000);
    assert_int_equal(rpc__connections_mark().debt_bytes, sizeof unread - credit);
    assert_int_equal(rpc__connection_undelivered_bytes(client), sizeof unread - credit);
    rpc__connection_delivered(client, sizeof unread);
    assert_int_equal(rpc__connection_undelivered_bytes(client), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_that_use_the_same_port_are_different_clients),
        cmocka_unit_test(a_hello_names_a_connection_only_if_no_other_has_sent_it),
        cmocka_unit_test(only_an_open_connection_with_recent_data_is_active),
        cmocka_unit_test(traffic_counts_when_it_is_read_and_not_when_it_arrives),
        cmocka_unit_test(discarded_data_does_not_hide_the_next_debtor),
        cmocka_unit_test(a_surge_counts_recent_traffic_up_to_a_limit_for_each_connection),
        cmocka_unit_test(a_delivered_message_accounts_for_its_traffic_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
