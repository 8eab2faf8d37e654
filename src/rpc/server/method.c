#include "rpc/server/method.h"

#include "rpc/server/permit.h"
#include "rpc/server/send.h"
#include "rpc/transport/message_paths.h"

#include <stdio.h>

/* What a message may have beyond the largest request, as in etcd. */
#define ENCODING_BYTES (512 * KIB)

static grpc_status_code code_of(enum status status, enum kv_problem problem) {
    if (problem == KV_PROBLEM_PERMISSION_DENIED)
        return GRPC_STATUS_PERMISSION_DENIED;
    bool needs_login = problem == KV_PROBLEM_NO_LOGIN || problem == KV_PROBLEM_LOGIN_ENDED ||
                       problem == KV_PROBLEM_LOGIN_OLD;
    return needs_login ? GRPC_STATUS_UNAUTHENTICATED : rpc__code_of(status);
}

struct rpc__error rpc__plain_error_of(const struct rpc__method *method, enum status status,
                                      enum kv_problem problem, const char *detail) {
    (void)method; /* a status means the same everywhere */
    if (problem != KV_PROBLEM_NONE)
        detail = kv_problem_text(problem);
    return (struct rpc__error){code_of(status, problem), detail ? detail : status_text(status)};
}

const struct rpc__api rpc__plain_api = {
    .error_of = rpc__plain_error_of,
    .stopping = "the server is stopping",
    .names_leader = true,
};

static void refuse_unknown(struct rpc_call *call) {
    char detail[160];
    grpc_slice path = call->details.method;
    (void)snprintf(detail, sizeof detail, "unknown method %.*s",
                   (int)(GRPC_SLICE_LENGTH(path) < 128 ? GRPC_SLICE_LENGTH(path) : 128),
                   (const char *)GRPC_SLICE_START_PTR(path));
    rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, detail);
}

static const struct rpc__method unknown_method = {.access = RPC__FOR_ALL,
                                                  .bytes_max = MESSAGE_BYTES_MAX,
                                                  .on_call = refuse_unknown,
                                                  .flags = RPC__RECEIVES_ITSELF};
static const struct rpc_service no_service = {.api = &rpc__plain_api};

static struct rpc__route *add_route(struct rpc_server *server, const struct rpc_service *service,
                                    const struct rpc__method *method) {
    CHECK(server->route_count < NODE_METHODS_MAX);
    CHECK(method->access != 0 && method->bytes_max != 0); /* neither has a default */
    struct rpc__route *route = &server->routes[server->route_count++];
    route->method = method;
    route->service = service;
    route->path = bytes_of_text(method->path != NULL ? method->path : "");
    route->bytes_max = method->bytes_max;
    return route;
}

static const struct rpc__registration *find_service(const struct rpc_server *server,
                                                    const struct rpc_service *service) {
    for (size_t i = 0; i < server->service_count; i++)
        if (server->services[i].service == service)
            return &server->services[i];
    return NULL;
}

static void add_service(struct rpc_server *server, const struct rpc_service *service,
                        const struct rpc_server_config *config) {
    CHECK(server->service_count < RPC__REGISTRATIONS_MAX);
    server->services[server->service_count++] =
        (struct rpc__registration){service, service->open != NULL ? service->open(config) : NULL};
    for (size_t i = 0; i < service->method_count; i++) {
        struct rpc__route *route = add_route(server, service, &service->methods[i]);
        if (route->bytes_max == RPC__LARGE)
            route->bytes_max = config->request_bytes_max + ENCODING_BYTES;
    }
    add_route(server, service, &rpc__permit_method);
}

void rpc__services_open(struct rpc_server *server, const struct rpc_server_config *config) {
    struct rpc_server_config complete = *config;
    if (complete.request_bytes_max == 0)
        complete.request_bytes_max = REQUEST_BYTES_MAX;
    add_route(server, &no_service, &unknown_method);
    for (size_t i = 0; i < RPC_LISTENERS_MAX; i++) {
        const struct rpc_service *const *services = config->listeners[i].services;
        for (; services != NULL && *services != NULL; services++)
            if (find_service(server, *services) == NULL)
                add_service(server, *services, &complete);
    }
}

void rpc__services_close(struct rpc_server *server) {
    for (size_t i = 0; i < server->service_count; i++)
        if (server->services[i].service->close != NULL)
            server->services[i].service->close(server->services[i].state);
}

void *rpc__service_state(const struct rpc_server *server, const struct rpc_service *service) {
    const struct rpc__registration *registration = find_service(server, service);
    CHECK(registration != NULL);
    return registration->state;
}

/* An empty path finds the first route, and so never a permission check. */
static struct rpc__route *find_route(struct rpc_server *server, struct bytes path) {
    for (size_t i = 0; i < server->route_count; i++)
        if (bytes_equal(server->routes[i].path, path))
            return &server->routes[i];
    return &server->routes[0];
}

struct rpc__route *rpc__route_find(struct rpc_server *server, struct bytes path) {
    struct rpc__route *route = find_route(server, path);
    return route == &server->routes[0] ? find_route(server, rpc__path_without_message(path))
                                       : route;
}
