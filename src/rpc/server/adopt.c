/* Connections that we have accepted, given to gRPC.
 *
 * gRPC has this for programs in C++, as ExternalConnectionAcceptor: adding a port whose address
 * begins with "external:" binds nothing, but leaves an object that takes connections, at a place
 * that the server's arguments name. Below it is as the C++ ABI lays it out: a pointer to a table of
 * functions, of which the first two destroy it. gRPC does that itself, when the server is shut
 * down.
 *
 * Whoever gives gRPC a connection on which data waits may have to read it, for as long as more
 * comes: a flood would keep the listener from everybody else. So the threads of the queues do it,
 * and the first that has time hands a connection to its shard. */
#include "rpc/server/internal.h"
#include "rpc/transport/credentials.h"

#include <stdlib.h>
#include <unistd.h>

#define ADDRESS "external:listener"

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

static void *copy_place(void *place) {
    return place;
}

static void forget_place(void *place) {
    (void)place; /* the server's */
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

static void adopt(struct rpc__job *job);

void rpc__adoption_open(struct rpc__endpoint *endpoint) {
    struct rpc_server *server = endpoint->server;
    for (unsigned i = 0; i < server->queue_count; i++) {
        rpc__credentials_add_port(endpoint->credentials, endpoint->shards[i].grpc, ADDRESS);
        CHECK(endpoint->shards[i].taker != NULL);
        server->queues[i].adopt.run = adopt;
    }
}

/* False: none waits. */
static bool begin_one(struct rpc__adoption *adoption, struct rpc__accepted *ret_accepted) {
    pthread_mutex_lock(&adoption->lock);
    bool has_one = adoption->count > 0;
    if (has_one)
        *ret_accepted = adoption->waiting[--adoption->count];
    adoption->under_way += has_one;
    pthread_mutex_unlock(&adoption->lock);
    return has_one;
}

static void end_one(struct rpc__adoption *adoption) {
    pthread_mutex_lock(&adoption->lock);
    adoption->under_way--;
    pthread_cond_signal(&adoption->changed);
    pthread_mutex_unlock(&adoption->lock);
}

static void adopt(struct rpc__job *job) {
    struct rpc__queue *queue = CONTAINER_OF(job, struct rpc__queue, adopt);
    struct rpc__adoption *adoption = &queue->server->adoption;
    struct rpc__accepted accepted;
    atomic_store(&queue->is_to_adopt, false);
    while (begin_one(adoption, &accepted)) {
        struct taker *taker = accepted.shard->taker;
        taker->table->take(taker, accepted.fd, accepted.fd, NULL);
        end_one(adoption);
    }
}

static void add(struct rpc__adoption *adoption, struct rpc__accepted accepted) {
    pthread_mutex_lock(&adoption->lock);
    if (adoption->count == adoption->capacity) {
        adoption->capacity = 2 * adoption->capacity + 16;
        adoption->waiting =
            realloc(adoption->waiting, adoption->capacity * sizeof *adoption->waiting);
        CHECK(adoption->waiting != NULL);
    }
    adoption->waiting[adoption->count++] = accepted;
    pthread_mutex_unlock(&adoption->lock);
}

void rpc__adopt(struct rpc__shard *shard, int fd) {
    struct rpc_server *server = shard->queue->server;
    add(&server->adoption, (struct rpc__accepted){shard, fd});
    for (unsigned i = 0; i < server->queue_count; i++) {
        struct rpc__queue *queue = &server->queues[i];
        if (!atomic_exchange(&queue->is_to_adopt, true))
            rpc__queue_post(queue, &queue->adopt);
    }
}

void rpc__adoption_init(struct rpc__adoption *adoption) {
    pthread_mutex_init(&adoption->lock, NULL);
    pthread_cond_init(&adoption->changed, NULL);
}

void rpc__adoption_end(struct rpc__adoption *adoption) {
    pthread_mutex_lock(&adoption->lock);
    while (adoption->count > 0)
        close(adoption->waiting[--adoption->count].fd);
    while (adoption->under_way > 0)
        pthread_cond_wait(&adoption->changed, &adoption->lock);
    pthread_mutex_unlock(&adoption->lock);
}

void rpc__adoption_close(struct rpc__adoption *adoption) {
    free(adoption->waiting);
    pthread_cond_destroy(&adoption->changed);
    pthread_mutex_destroy(&adoption->lock);
}
