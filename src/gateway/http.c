/* Requests, as libmicrohttpd hands them over: it parses, keeps connections alive, answers in order.
 *
 *     on_request(): head -- body -- begin() --+-- answered at once
 *                                             +-- suspended -- its call brings news -- answered
 *
 * A suspended connection is not looked at by libmicrohttpd. So ours is the watch for a client that
 * hangs up meanwhile: the loop's epoll tells. */
#include "gateway/internal.h"

#include "gateway/routes.h"
#include "os/clock.h"

#include <microhttpd.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>

/* Of one request: the largest of gRPC in base64, and what surrounds it. */
#define BODY_BYTES_MAX (4 * MIB)

/* Of all bodies together, and of all answers that wait for their readers: a part of the memory, and
 * some of the largest bodies at least. */
#define MEMORY_PART 16
#define SHARE_BYTES_MIN (4 * BODY_BYTES_MAX)

/* A body or an answer that is not refused for want of room. */
#define SMALL_BYTES_MAX (4 * KIB)

/* A body arrives within this, or its connection is closed with the next piece that does. */
#define BODY_MS_MAX 60000

/* What a connection keeps once it was used. A request's head has to fit. */
#define CONNECTION_BYTES (16 * KIB)

/* What a call takes that waits. */
#define CALL_BYTES (32 * KIB)

/* A connection on which nothing moves is closed after this, unless it waits for a call: its client
 * has nothing to ask, or does not read. */
#define IDLE_S_MAX 75

/* Written to a client at a time, when it speaks HTTP/1.0. */
#define PIECE_BYTES_MAX (4 * KIB)

/* ---- Suspending ------------------------------------------------------------------------------ */

static int descriptor_of(const struct gateway__request *request) {
    return MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD)
        ->connect_fd;
}

static void suspend(struct gateway__request *request) {
    struct epoll_event event = {.events = EPOLLRDHUP | EPOLLONESHOT, .data.ptr = request};
    request->is_suspended = true;
    MHD_suspend_connection(request->connection);
    CHECK(epoll_ctl(request->gateway->epoll, EPOLL_CTL_ADD, descriptor_of(request), &event) == 0);
}

static void resume(struct gateway__request *request) {
    if (!request->is_suspended)
        return;
    request->is_suspended = false;
    CHECK(epoll_ctl(request->gateway->epoll, EPOLL_CTL_DEL, descriptor_of(request), NULL) == 0);
    MHD_resume_connection(request->connection);
}

/* It may not wait any more. */
static bool is_over(const struct gateway__request *request) {
    return request->is_gone || request->gateway->is_closing;
}

void gateway__hang_up(struct gateway__request *request) {
    request->is_gone = request->is_suspended;
    resume(request);
}

/* ---- Memory ---------------------------------------------------------------------------------- */

/* Of bodies, and of answers. */
static size_t share_bytes(const struct gateway *gateway) {
    size_t memory_bytes = gateway->config.memory_bytes;
    size_t part = memory_bytes == 0 ? SIZE_MAX : memory_bytes / MEMORY_PART;
    return part < SHARE_BYTES_MIN ? SHARE_BYTES_MIN : part;
}

void gateway__keep(struct gateway__request *request, char *text, size_t len) {
    CHECK(request->text == NULL);
    request->text = text;
    request->len = len;
    request->sent = 0;
    request->gateway->answer_bytes += len;
}

void gateway__drop(struct gateway__request *request) {
    free(request->text);
    request->text = NULL;
    request->gateway->answer_bytes -= request->len;
    request->len = 0;
}

/* Beside the others of its kind, bodies or answers. What is small always has room, and so has what
 * is alone, however large it is. */
static bool has_room(const struct gateway *gateway, size_t others_bytes, size_t len) {
    return len <= SMALL_BYTES_MAX || others_bytes == 0 ||
           others_bytes + len <= share_bytes(gateway);
}

size_t gateway__memory(const struct gateway *gateway) {
    const union MHD_DaemonInfo *info =
        MHD_get_daemon_info(gateway->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS);
    return info->num_connections * CONNECTION_BYTES + gateway->request_count * CALL_BYTES +
           gateway->body_bytes + gateway->answer_bytes;
}

/* ---- Calls ----------------------------------------------------------------------------------- */

enum status gateway__call(struct gateway__request *request, const char *method, struct bytes body,
                          const char *token, char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]) {
    const struct rpc_json_request call = {
        .method = method,
        .body = body,
        .token = token,
        .tag = request,
    };
    return rpc_json_start(request->gateway->client, &call, &request->call, ret_problem);
}

static void drop_body(struct gateway__request *request) {
    free(request->body);
    request->body = NULL;
    request->gateway->body_bytes -= request->body_capacity;
    request->body_capacity = 0;
}

static void request_free(struct gateway__request *request) {
    LIST_REMOVE(request, link);
    request->gateway->request_count--;
    drop_body(request);
    gateway__drop(request);
    free(request->checks);
    free(request);
}

/* Others do not read what they asked for: the call ends with an error instead. */
static void refuse_answer(struct gateway__request *request, struct rpc_json_event *event) {
    free(event->text);
    request->is_refused = true;
    rpc_json_cancel(request->call);
}

static void end_call(struct gateway__request *request, struct rpc_json_event *event) {
    request->call = NULL;
    if (!request->is_refused)
        return;
    event->code = RPC_RESOURCE_EXHAUSTED;
    snprintf(event->detail, sizeof event->detail, "%s", GATEWAY__TOO_MANY);
}

void gateway__on_event(struct rpc_json_event *event) {
    struct gateway__request *request = event->tag;
    struct gateway *gateway = request->gateway;
    bool is_last = event->text == NULL;
    if (is_last)
        end_call(request, event);
    if (request->connection == NULL) {
        free(event->text);
        if (is_last)
            request_free(request);
    } else if (is_last || has_room(gateway, gateway->answer_bytes, event->len)) {
        request->handler->on_event(request, event);
    } else {
        refuse_answer(request, event);
    }
}

/* libmicrohttpd has finished with it, whatever came of it. */
static void on_completed(void *context, struct MHD_Connection *connection, void **place,
                         enum MHD_RequestTerminationCode reason) {
    (void)context;
    (void)connection;
    (void)reason;
    struct gateway__request *request = *place;
    *place = NULL;
    if (request == NULL)
        return;
    request->connection = NULL;
    if (request->call != NULL)
        rpc_json_cancel(request->call); /* its end frees the request */
    else
        request_free(request);
}

/* ---- Answers --------------------------------------------------------------------------------- */

void gateway__answer(struct gateway__request *request, int code, const char *type, char *text,
                     size_t len) {
    CHECK(request->code == 0);
    gateway__keep(request, text, len);
    gateway__answer_kept(request, code, type);
}

void gateway__answer_kept(struct gateway__request *request, int code, const char *type) {
    request->code = code;
    request->type = type;
    resume(request);
}

void gateway__answer_text(struct gateway__request *request, int code, const char *type,
                          const char *text) {
    char *copy = strdup(text);
    CHECK(copy != NULL);
    gateway__answer(request, code, type, copy, strlen(copy));
}

void gateway__answer_error(struct gateway__request *request, enum rpc_code code,
                           const char *message) {
    size_t len = 0;
    char *text = gateway__print_error(code, message, "", "", &len);
    gateway__answer(request, gateway__http_status(code), GATEWAY__JSON, text, len);
}

void gateway__send(struct gateway__request *request, char *text, size_t len) {
    gateway__keep(request, text, len);
    request->is_stream = true;
    request->code = 200;
    request->type = GATEWAY__JSON;
    resume(request);
}

void gateway__send_end(struct gateway__request *request) {
    request->is_complete = true;
    resume(request);
}

/* libmicrohttpd has room for more of a stream. */
static ssize_t read_stream(void *context, uint64_t position, char *buffer, size_t max) {
    (void)position;
    struct gateway__request *request = context;
    if (is_over(request))
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (request->text == NULL && request->is_complete)
        return MHD_CONTENT_READER_END_OF_STREAM;
    if (request->text == NULL) {
        suspend(request);
        return 0;
    }
    size_t len = request->len - request->sent;
    len = len < max ? len : max;
    memcpy(buffer, request->text + request->sent, len);
    request->sent += len;
    if (request->sent < request->len)
        return (ssize_t)len;
    gateway__drop(request);
    if (request->call != NULL)
        rpc_json_ask(request->call);
    return (ssize_t)len;
}

static struct MHD_Response *response_of(struct gateway__request *request) {
    if (request->is_stream)
        return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, PIECE_BYTES_MAX, read_stream,
                                                 request, NULL);
    return MHD_create_response_from_buffer(request->len, request->text, MHD_RESPMEM_PERSISTENT);
}

static enum MHD_Result put_answer(struct gateway__request *request) {
    struct MHD_Response *response = response_of(request);
    CHECK(response != NULL);
    (void)MHD_add_response_header(response, "Content-Type", request->type);
    (void)MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    if (request->code == 405)
        (void)MHD_add_response_header(response, "Allow", request->handler->verb);
    enum MHD_Result result =
        MHD_queue_response(request->connection, (unsigned)request->code, response);
    MHD_destroy_response(response);
    return result;
}

/* ---- Heads ----------------------------------------------------------------------------------- */

const char *gateway__header(const struct gateway__request *request, const char *name) {
    return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

/* Something to look for in a list of names and values. */
struct search {
    const char *name;
    const char *value; /* NULL: any */
    size_t count;
};

static enum MHD_Result compare(void *context, enum MHD_ValueKind kind, const char *name,
                               const char *value) {
    struct search *search = context;
    bool is_same = kind == MHD_HEADER_KIND ? strcasecmp(name, search->name) == 0
                                           : strcmp(name, search->name) == 0;
    bool has_value = search->value == NULL || (value != NULL && strcmp(value, search->value) == 0);
    search->count += is_same && has_value;
    return MHD_YES;
}

static size_t count(const struct gateway__request *request, enum MHD_ValueKind kind,
                    const char *name, const char *value) {
    struct search search = {.name = name, .value = value};
    (void)MHD_get_connection_values(request->connection, kind, compare, &search);
    return search.count;
}

bool gateway__has_argument(const struct gateway__request *request, const char *name,
                           const char *value) {
    return count(request, MHD_GET_ARGUMENT_KIND, name, value) > 0;
}

/* RFC 9110, section 5.6.2: what a name is made of. */
static enum MHD_Result check_name(void *context, enum MHD_ValueKind kind, const char *name,
                                  const char *value) {
    static const char allowed[] = "!#$%&'*+-.^_`|~0123456789"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    bool *are_sound = context;
    (void)kind;
    (void)value;
    *are_sound = *are_sound && name[0] != '\0' && name[strspn(name, allowed)] == '\0';
    return MHD_YES;
}

/* "Transfer-Encoding : chunked" is another header to us, and the body's length to a proxy that is
 * less strict. */
static bool has_sound_names(const struct gateway__request *request) {
    bool are_sound = true;
    (void)MHD_get_connection_values(request->connection, MHD_HEADER_KIND, check_name, &are_sound);
    return are_sound;
}

/* A length that can be read in two ways: what a proxy in front of us takes for one request could be
 * two of them here. */
static bool is_ambiguous(const struct gateway__request *request) {
    size_t lengths = count(request, MHD_HEADER_KIND, "Content-Length", NULL);
    size_t encodings = count(request, MHD_HEADER_KIND, "Transfer-Encoding", NULL);
    const char *encoding = gateway__header(request, "Transfer-Encoding");
    return lengths + encodings > 1 || (encoding != NULL && strcasecmp(encoding, "chunked") != 0);
}

/* Answers what needs no body to be refused. */
static void check_head(struct gateway__request *request, const char *verb) {
    bool is_api = request->method != NULL;
    const char *wanted = request->handler->verb;
    if (!has_sound_names(request))
        gateway__answer_text(request, 400, GATEWAY__TEXT, "a header's name is malformed\n");
    else if (is_ambiguous(request))
        gateway__answer_text(request, 400, GATEWAY__TEXT, "the length of the body is ambiguous\n");
    else if (wanted != NULL && strcmp(verb, wanted) != 0 && is_api)
        gateway__answer_error(request, RPC_UNIMPLEMENTED, "Method Not Allowed");
    else if (wanted != NULL && strcmp(verb, wanted) != 0)
        gateway__answer_text(request, 405, GATEWAY__TEXT, "Method Not Allowed\n");
    else if (is_api && gateway__header(request, "Origin") != NULL)
        gateway__answer_error(request, RPC_PERMISSION_DENIED,
                              "web pages may not call this API: there is an Origin header");
}

/* ---- Bodies ---------------------------------------------------------------------------------- */

/* False: there is no room for it now. */
static bool reserve(struct gateway__request *request, size_t needed) {
    struct gateway *gateway = request->gateway;
    size_t capacity = request->body_capacity;
    if (needed <= capacity)
        return true;
    capacity = needed < 2 * capacity ? 2 * capacity : needed;
    size_t others_bytes = gateway->body_bytes - request->body_capacity;
    if (!has_room(gateway, others_bytes, capacity))
        return false;
    request->body = realloc(request->body, capacity);
    CHECK(request->body != NULL);
    request->body_capacity = capacity;
    gateway->body_bytes = others_bytes + capacity;
    return true;
}

static void refuse_body(struct gateway__request *request, const char *reason) {
    drop_body(request);
    gateway__answer_error(request, RPC_RESOURCE_EXHAUSTED, reason);
}

/* What follows once it is refused is read and dropped: its client would not listen before. */
static void take_body(struct gateway__request *request, const char *data, size_t len) {
    if (request->code != 0)
        return;
    size_t needed = request->body_len + len;
    if (needed > BODY_BYTES_MAX) {
        refuse_body(request, "etcdserver: request is too large");
    } else if (!reserve(request, needed)) {
        refuse_body(request, GATEWAY__TOO_MANY);
    } else {
        memcpy(request->body + request->body_len, data, len);
        request->body_len = needed;
    }
}

/* ---- Requests -------------------------------------------------------------------------------- */

static struct gateway__request *request_new(struct gateway *gateway,
                                            struct MHD_Connection *connection, const char *path) {
    struct gateway__request *request = calloc(1, sizeof *request);
    CHECK(request != NULL);
    request->gateway = gateway;
    request->connection = connection;
    request->path = path;
    request->until_ms = clock_ms() + BODY_MS_MAX;
    request->handler = gateway__find_handler(request);
    LIST_INSERT_HEAD(&gateway->requests, request, link);
    gateway->request_count++;
    return request;
}

/* Called for the head, for each piece of the body, for its end, and after each resume. */
static enum MHD_Result on_request(void *context, struct MHD_Connection *connection,
                                  const char *path, const char *verb, const char *version,
                                  const char *data, size_t *len, void **place) {
    (void)version;
    struct gateway__request *request = *place;
    if (request == NULL) {
        *place = request = request_new(context, connection, path);
        check_head(request, verb);
        return request->code == 0 ? MHD_YES : put_answer(request);
    }
    if (*len > 0) {
        take_body(request, data, *len);
        *len = 0;
        return clock_ms() < request->until_ms ? MHD_YES : MHD_NO;
    }
    if (is_over(request))
        return MHD_NO;
    if (!request->has_begun && request->code == 0) {
        request->has_begun = true;
        request->handler->begin(request);
        drop_body(request); /* a call has its own */
    }
    if (request->code != 0)
        return put_answer(request);
    suspend(request);
    return MHD_YES;
}

/* ---- The server ------------------------------------------------------------------------------ */

static void log_nothing(void *context, const char *format, va_list arguments) {
    (void)context; /* it complains about clients, to nobody's use */
    (void)format;
    (void)arguments;
}

struct MHD_Daemon *gateway__http_new(struct gateway *gateway) {
    unsigned flags = MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME |
                     MHD_USE_ITC | MHD_USE_ERROR_LOG;
    static const struct MHD_OptionItem none[] = {{MHD_OPTION_END, 0, NULL}};
    const struct gateway_config *config = &gateway->config;
    flags |= config->has_tls ? MHD_USE_TLS : 0;
    return MHD_start_daemon(flags, 0, NULL, NULL, on_request, gateway,             /* */
                            MHD_OPTION_EXTERNAL_LOGGER, log_nothing, NULL,         /* */
                            MHD_OPTION_NOTIFY_COMPLETED, on_completed, gateway,    /* */
                            MHD_OPTION_CONNECTION_LIMIT, (unsigned)OPEN_FILES_MAX, /* */
                            MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_BYTES,  /* */
                            MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_S_MAX,   /* */
                            MHD_OPTION_STRICT_FOR_CLIENT, 1,                       /* */
                            MHD_OPTION_ARRAY,                                      /* */
                            config->has_tls ? gateway__tls_options(&config->tls) : none,
                            MHD_OPTION_END);
}
