/* Connections that we have accepted, given to gRPC.
 *
 * gRPC has this for programs in C++, as ExternalConnectionAcceptor: adding a port whose address
 * begins with "external:" binds nothing, but leaves an object that takes connections, at a place
 * that the server's arguments name. Below it is as the C++ ABI lays it out: a pointer to a table of
 * functions, of which the first two destroy it. gRPC does that itself, when the server is shut
 * down.
 *
 * Whoever gives gRPC a connection on which data waits may have to read it, for as long as more
 * comes: a flood would keep the listener from everybody else. So the shard's thread does it. */
#include "rpc/server/adopt.h"

#include "os/logger.h"
#include "rpc/transport/credentials.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define ADDRESS "external:listener"
#define CHECK_S_MAX 30

struct taker;

struct taker_table {
    void (*destroy)(struct taker *taker);
    void (*free)(struct taker *taker);
    /* `listener` is not used, but the event engine ignores the connection if it is negative. */
    void (*take)(struct taker *taker, int listener, int fd, grpc_byte_buffer *read);
};

struct taker {
    const struct taker_table *table;
};

struct accepted {
    struct rpc__job job;
    struct rpc__shard *shard;
    int fd;
};

/* Guards the `taker` of every shard. */
static pthread_rwlock_t takers_lock = PTHREAD_RWLOCK_INITIALIZER;

static void *copy_place(void *place) {
    return place;
}

static void forget_place(void *place) {
    (void)place; /* the server owns this memory */
}

static int compare_places(void *a, void *b) {
    return ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

grpc_arg rpc__adoption_arg(struct rpc__shard *shard) {
    static const grpc_arg_pointer_vtable vtable = {copy_place, forget_place, compare_places};
    return (grpc_arg){.type = GRPC_ARG_POINTER,
                      .key = (char *)(uintptr_t)ADDRESS,
                      .value.pointer = {.p = &shard->taker, .vtable = &vtable}};
}

void rpc__adoption_open(struct rpc__endpoint *endpoint) {
    for (unsigned i = 0; i < endpoint->server->queue_count; i++) {
        rpc__credentials_add_port(endpoint->credentials, endpoint->shards[i].grpc, ADDRESS);
        CHECK(endpoint->shards[i].taker != NULL);
    }
}

static void adopt(struct rpc__job *job) {
    struct accepted *accepted = CONTAINER_OF(job, struct accepted, job);
    pthread_rwlock_rdlock(&takers_lock);
    struct taker *taker = accepted->shard->taker;
    if (taker != NULL)
        taker->table->take(taker, accepted->fd, accepted->fd, NULL);
    else
        close(accepted->fd);
    pthread_rwlock_unlock(&takers_lock);
    free(accepted);
}

void rpc__adopt(struct rpc__shard *shard, int fd) {
    struct accepted *accepted = malloc(sizeof *accepted);
    CHECK(accepted != NULL);
    *accepted = (struct accepted){.job.run = adopt, .shard = shard, .fd = fd};
    rpc__queue_post(shard->queue, &accepted->job);
}

/* gRPC does not tell whether it took a connection, but an HTTP/2 server sends its settings first.
 * The wait is in steps, so that a pause of the process does not use it up. */
void rpc__adoption_check(struct rpc__shard *shard) {
    int ends[2];
    char first;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0);
    rpc__adopt(shard, ends[1]);
    struct pollfd response = {.fd = ends[0], .events = POLLIN};
    for (int waited_s = 0; waited_s < CHECK_S_MAX && poll(&response, 1, 1000) <= 0; waited_s++)
        ;
    if (recv(ends[0], &first, 1, 0) != 1) {
        log_error("gRPC does not serve the connections that it is given, so this node stops; "
                  "unset GRPC_EXPERIMENTS, or set GRPC_VERBOSITY=ERROR to see the cause");
        _exit(EXIT_FAILURE);
    }
    close(ends[0]);
}

void rpc__adoption_stop(struct rpc_server *server) {
    pthread_rwlock_wrlock(&takers_lock);
    for (size_t i = 0; i < server->endpoint_count; i++)
        for (unsigned j = 0; j < server->queue_count; j++)
            server->endpoints[i].shards[j].taker = NULL;
    pthread_rwlock_unlock(&takers_lock);
}
