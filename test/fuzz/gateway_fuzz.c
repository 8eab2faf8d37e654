/* Any bytes from an HTTP/1.1, HTTP/2 or WebSocket client. The first byte sets the read size.
 * When the client hangs up, the gateway must close the connection and release all of its memory.
 *
 * This file runs the gateway's tasks in place of its thread, so that a failure can be replayed. */
#include "gateway/request.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* The linker calls these in place of the gRPC server, so every method responds with an error. */
// NOLINTBEGIN(bugprone-reserved-identifier)
int __wrap_rpc_server_connect(struct rpc_server *server);
size_t __wrap_rpc_server_parsed_items_max(const struct rpc_server *server);
admission_client __wrap_rpc_client_of_socket(int fd);
const char *__wrap_rpc_client_refusal(struct rpc_server *server, admission_client client,
                                      struct bytes authority, enum rpc_code *ret_code);
// NOLINTEND(bugprone-reserved-identifier)

int __wrap_rpc_server_connect(struct rpc_server *server) {
    (void)server;
    return -1;
}

size_t __wrap_rpc_server_parsed_items_max(const struct rpc_server *server) {
    (void)server;
    return 100;
}

admission_client __wrap_rpc_client_of_socket(int fd) {
    return (admission_client)fd;
}

const char *__wrap_rpc_client_refusal(struct rpc_server *server, admission_client client,
                                      struct bytes authority, enum rpc_code *ret_code) {
    (void)server;
    (void)client;
    *ret_code = RPC_PERMISSION_DENIED;
    return bytes_equal(authority, bytes_of_text("public")) ? "the address is not trusted" : NULL;
}

static void read_status(void *context, struct node_status *ret_status) {
    (void)context;
    *ret_status = (struct node_status){0};
}

static char *print_metrics(void *context, size_t *ret_len) {
    static const char page[] = "up 1\n";
    (void)context;
    *ret_len = strlen(page);
    return strdup(page);
}

static void init(struct gateway *gateway) {
    *gateway = (struct gateway){
        .config = {.request_bytes_max = KIB,
                   .read_status = read_status,
                   .print_metrics = print_metrics},
        .admission = admission_new(512 * MIB, NULL),
        .json = rpc_json_new(),
        .epoll = epoll_create1(EPOLL_CLOEXEC),
        .now_ms = 1,
    };
    CHECK(gateway->epoll >= 0);
    TAILQ_INIT(&gateway->tasks);
}

/* The client reads and discards every response. */
static void run_until_idle(struct gateway *gateway, int client) {
    uint8_t response[4 * KIB];
    struct epoll_event event;
    do {
        if (epoll_wait(gateway->epoll, &event, 1, 0) == 1)
            gateway__connection_on_events(event.data.ptr, event.events);
        while (!TAILQ_EMPTY(&gateway->tasks))
            gateway__run_tasks(gateway);
    } while (read(client, response, sizeof response) > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static struct gateway gateway;
    static struct gateway_listener listener = {
        .gateway = &gateway,
        .config = {.has_json = true, .has_grpc = true, .hosts = "localhost, ::1"},
    };
    int ends[2];
    if (gateway.json == NULL)
        init(&gateway);
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    gateway__connection_accept(&listener, ends[1], false);
    for (size_t at = 1; at < len;) {
        size_t piece = least(len - at, (size_t)data[0] * data[0] + 1);
        ssize_t sent = send(ends[0], data + at, piece, MSG_NOSIGNAL);
        if (sent <= 0)
            break;
        at += (size_t)sent;
        run_until_idle(&gateway, ends[0]);
    }
    CHECK(shutdown(ends[0], SHUT_WR) == 0);
    run_until_idle(&gateway, ends[0]);
    close(ends[0]);
    CHECK(LIST_EMPTY(&gateway.connections));
    CHECK(admission_used_total(gateway.admission) == 0);
    return 0;
}
