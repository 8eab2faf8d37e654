/* Chooses a request's handler by its path and its listener, and serves the simple pages. */
#include "base/percent.h"
#include "gateway/request.h"
#include "gateway/routes.h"
#include "rpc/server/in_process.h"
#include "rpc/server/server.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/resource.h>

/* Approximate size of the /metrics page. */
#define METRICS_BYTES (256 * KIB)

/* ---- Browsers -------------------------------------------------------------------------------- */

static const char *authority_of(const struct gateway__request *request) {
    const char *authority = gateway__header(request, ":authority");
    if (authority == NULL)
        authority = gateway__header(request, "host");
    return authority != NULL ? authority : "";
}

/* Copies the request's host name, without the port and IPv6 brackets. */
static void copy_host(const struct gateway__request *request, char host[ADDRESS_BYTES_MAX]) {
    const char *authority = authority_of(request);
    bool has_brackets = authority[0] == '[';
    const char *start = authority + has_brackets;
    snprintf(host, ADDRESS_BYTES_MAX, "%.*s", (int)strcspn(start, has_brackets ? "]" : ":"), start);
}

static bool is_listed(const char *list, const char *name) {
    while (*(list += strspn(list, ", ")) != '\0') {
        size_t len = strcspn(list, ", ");
        if (len == strlen(name) && strncasecmp(list, name, len) == 0)
            return true;
        list += len;
    }
    return false;
}

/* Protects against DNS rebinding. TLS prevents that attack, so TLS connections are not checked. */
static bool has_allowed_host(const struct gateway__request *request) {
    const char *hosts = request->connection->listener->hosts;
    char host[ADDRESS_BYTES_MAX];
    if (request->connection->tls != NULL || hosts[0] == '\0')
        return true;
    copy_host(request, host);
    return is_listed(hosts, "*") || is_listed(hosts, host);
}

/* Whether nobody else can serve a web page under the name that the client has used. */
static bool has_own_host(const struct gateway__request *request) {
    char host[ADDRESS_BYTES_MAX];
    struct in6_addr address;
    copy_host(request, host);
    return request->connection->tls != NULL || strcmp(host, "localhost") == 0 ||
           inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1 ||
           is_listed(request->connection->listener->hosts, host);
}

/* Browsers send an Origin for any page. WebSocket libraries send the server's own. */
static bool is_from_web_page(const struct gateway__request *request) {
    const char *origin = gateway__header(request, "origin");
    if (origin == NULL)
        return false;
    const char *authority =
        gateway__after(origin, request->connection->tls != NULL ? "https://" : "http://");
    return !request->is_websocket || authority == NULL ||
           strcasecmp(authority, authority_of(request)) != 0 || !has_own_host(request);
}

/* ---- Pages ----------------------------------------------------------------------------------- */

static void serve_version(struct gateway__request *request) {
    gateway__buffer_put_text(&request->response.body,
                             "{\"etcdserver\":\"" RPC_ETCD_VERSION "\","
                             "\"etcdcluster\":\"" RPC_ETCD_STORAGE_VERSION "\","
                             "\"storage\":\"" RPC_ETCD_STORAGE_VERSION "\"}");
    gateway__respond(request, 200, GATEWAY__JSON);
}

/* etcd's own variables, without those of Go's runtime. */
static void serve_variables(struct gateway__request *request) {
    static const char *const states[] = {[NODE_FOLLOWER] = "Follower",
                                         [NODE_CANDIDATE] = "Candidate",
                                         [NODE_LEADER] = "Leader",
                                         [NODE_LEARNER] = "Follower"};
    const struct gateway_config *config = &request->gateway->config;
    struct node_status s;
    struct rlimit files;
    char text[320];
    config->read_status(config->context, &s);
    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    snprintf(text, sizeof text,
             "{\"file_descriptor_limit\":%" PRIu64 ",\"raft.status\":{\"id\":\"%" PRIx64
             "\",\"term\":%" PRIu64 ",\"commit\":%" PRIu64 ",\"lead\":\"%" PRIx64
             "\",\"raftState\":\"State%s\",\"applied\":%" PRIu64 "}}\n",
             (uint64_t)files.rlim_cur, s.member_id, s.term, s.commit_index, s.leader_member_id,
             states[s.role], s.applied_index);
    gateway__buffer_put_text(&request->response.body, text);
    gateway__respond(request, 200, GATEWAY__JSON);
}

static void serve_metrics(struct gateway__request *request) {
    struct gateway *gateway = request->gateway;
    size_t len = 0;
    if (!gateway__reserve(request, &request->response_memory, ADMISSION_HTTP_PAGES, METRICS_BYTES))
        return;
    char *text = gateway->config.print_metrics(gateway->config.context, &len);
    if (text == NULL) {
        gateway__respond_text(request, 503, "out of memory\n");
        return;
    }
    gateway__buffer_adopt(&request->response.body, text, len);
    gateway__await_reader(request);
    gateway__respond(request, 200, "text/plain; version=0.0.4; charset=utf-8");
}

static void choose_page(struct gateway__request *request) {
    if (strcmp(request->path, "/version") == 0)
        request->handler = serve_version;
    else if (strcmp(request->path, "/metrics") == 0)
        request->handler = serve_metrics;
    else if (strcmp(request->path, "/debug/vars") == 0)
        request->handler = serve_variables;
    else if (strcmp(request->path, "/health") == 0)
        request->handler = gateway__serve_health;
    else if (gateway__has_check(request->path))
        request->handler = gateway__serve_checks;
}

/* It compares the path as it was sent, because that is what the tunnel passes on. */
static bool is_native_probe(const struct gateway__request *request) {
    static const char *const paths[] = {"/ready", "/ready-or-new", "/ok-to-stop"};
    const char *target = gateway__header(request, ":path");
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        const char *rest = gateway__after(target, paths[i]);
        if (rest != NULL && (rest[0] == '\0' || rest[0] == '?'))
            return true;
    }
    return false;
}

static void dispatch_page(struct gateway__request *request) {
    bool is_read = gateway__has_verb(request, "GET") || gateway__has_verb(request, "HEAD");
    choose_page(request);
    request->is_websocket = false;
    request->is_tunnel = request->handler == NULL && is_read && request->stream_id == 0 &&
                         request->connection->listener->has_native_probes &&
                         is_native_probe(request);
    if (request->handler == NULL && !request->is_tunnel) {
        gateway__respond_text(request, 404, "404 page not found\n");
    } else if (!is_read) {
        gateway__fields_add(&request->response.headers, "Allow", "GET");
        gateway__respond_text(request, 405, "Method Not Allowed\n");
    }
}

/* ---- Methods --------------------------------------------------------------------------------- */

static void dispatch_method(struct gateway__request *request) {
    request->method_path = gateway__method_of(request->path);
    if (request->method_path == NULL)
        gateway__respond_error(request, RPC_NOT_FOUND, "Not Found");
    else if (!gateway__has_verb(request, "POST") && !request->is_websocket)
        gateway__respond_error(request, RPC_UNIMPLEMENTED, "Method Not Allowed");
    else if (is_from_web_page(request))
        gateway__respond_error(
            request, RPC_PERMISSION_DENIED,
            "cross-origin requests are not allowed: the request has an Origin header");
    else if (!rpc_json_find(request->gateway->json, request->method_path, &request->method))
        gateway__respond_error(request, RPC_UNIMPLEMENTED, "this server has no such method");
    else
        request->handler = gateway__serve_method;
}

static bool is_grpc(const struct gateway__request *request) {
    const char *rest = gateway__after(gateway__header(request, "content-type"), GATEWAY__GRPC);
    return request->stream_id != 0 && gateway__has_verb(request, "POST") && rest != NULL &&
           (rest[0] == '\0' || rest[0] == '+' || rest[0] == ';');
}

/* A proxy may send the whole URL. */
static void parse_target(struct gateway__request *request) {
    const char *target = gateway__header(request, ":path");
    if (target == NULL)
        target = "";
    const char *scheme_end = target[0] == '/' ? NULL : strstr(target, "://");
    char *query = strdup(scheme_end == NULL ? target : strchrnul(scheme_end + 3, '/'));
    CHECK(query != NULL);
    request->path = strsep(&query, "?");
    percent_decode(request->path);
    gateway__fields_add_query(&request->query, query);
}

/* Checks the request against the memory limit. Its first header charged it without a check. */
static bool has_memory(struct gateway__request *request) {
    admission_release(&request->own_memory);
    if (admission_reserve(&request->own_memory, ADMISSION_HTTP_CALL_BYTES,
                          request->gateway->now_ms))
        return true;
    admission_resize(&request->own_memory, ADMISSION_HTTP_CALL_BYTES); /* held until the reset */
    admission_count_refusal(request->gateway->admission, ADMISSION_HTTP_CALLS);
    return false;
}

/* A refused connection ends, so that its client is judged anew when it tries again. */
static bool refuse_stranger(struct gateway__request *request) {
    struct gateway__connection *connection = request->connection;
    enum rpc_code code;
    const char *reason = rpc_client_refusal(request->gateway->config.server, connection->client,
                                            bytes_of_text(authority_of(request)), &code);
    if (reason == NULL)
        return false;
    if (is_grpc(request)) {
        gateway__begin_stream(request, 200, GATEWAY__GRPC);
        gateway__fields_add_number(&request->response.headers, "grpc-status", code);
        gateway__fields_add(&request->response.headers, "grpc-message", reason);
        request->response.is_complete = true;
    } else {
        gateway__respond_error(request, code, reason);
    }
    request->is_websocket = false;
    if (connection->refused_until_ms != 0)
        gateway__connection_drain(connection);
    return true;
}

void gateway__dispatch(struct gateway__request *request) {
    const struct gateway_listener_config *listener = request->connection->listener;
    const char *length = gateway__header(request, "content-length");
    request->announced_bytes = length != NULL ? strtoull(length, NULL, 10) : 0;
    parse_target(request);
    gateway__request_schedule(request);
    if (request->stream_id != 0 && !has_memory(request))
        request->is_aborted = true; /* the number of connections bounds the other protocols */
    else if (refuse_stranger(request))
        return;
    else if (listener->has_grpc && is_grpc(request))
        request->handler = gateway__serve_grpc;
    else if (!has_allowed_host(request))
        gateway__respond_text(
            request, 421,
            "this Host is not allowed without TLS: add it to HTTP_HOSTS (--host-whitelist)\n");
    else if (listener->has_json && gateway__is_api(request->path))
        dispatch_method(request);
    else
        dispatch_page(request);
}
