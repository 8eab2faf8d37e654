/* dashboard: serves a node's dashboard on loopback, and fetches each page over the client port.
 *
 * Other users of this machine, and web pages in its browser, can reach a loopback port. So every
 * path begins with a random token. A cookie would not do: browsers send it to all ports of a
 * host.
 *
 * With -edit, a POST changes keys (dashboard_edit.h). It never reaches the node's pages. */
#include "auth/auth.h"
#include "base/address.h"
#include "base/text.h"
#include "debug/http_server.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/line/ignored_signal.h"
#include "phalanx/monitoring/dashboard_edit.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#define ADDRESS_DEFAULT "127.0.0.1:0"

struct dashboard {
    const struct cli_invocation *invocation;
    const char *address;
    struct address local;
    sigset_t stops;
    char prefix[sizeof "/" + 32]; /* the slash and the token */
    pthread_mutex_t mutex;        /* protects `caller` */
    struct cli_caller *caller;
    struct cli_dashboard_editor *editor; /* NULL without -edit */
};

struct fetch {
    struct bytes request;
    struct bytes response; /* valid until the caller's next request */
};

static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    struct fetch *fetch = context;
    rpc_client_page(client, fetch->request, timeout_ms, &fetch->response, ret_outcome);
}

/* ---- Requests of the browser ----------------------------------------------------------------- */

/* Forwards only the headers that the node needs, and so no cookies. */
static void put_request(const struct http_exchange *exchange, const char *path,
                        struct text_writer *w) {
    static const char *const headers[] = {"Accept-Encoding", "If-None-Match", "Last-Event-ID"};
    text_put(w, http_is_head(exchange) ? "HEAD " : "GET ");
    text_put(w, path);
    text_put(w, "?");
    text_put(w, http_query(exchange));
    text_put(w, " HTTP/1.1\r\n");
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++) {
        const char *value = http_header(exchange, headers[i]);
        if (!value)
            continue;
        text_put(w, headers[i]);
        text_put(w, ": ");
        text_put(w, value);
        text_put(w, "\r\n");
    }
    text_put(w, "\r\n");
}

/* Adds headers after the status line, from which the page learns whether it can edit. */
static void pass_on(const struct dashboard *dashboard, struct http_exchange *exchange,
                    struct bytes response) {
    const uint8_t *newline = response.len > 0 ? memchr(response.data, '\n', response.len) : NULL;
    if (newline == NULL) {
        http_respond_text(exchange, 502, "the server sent an empty response\n");
        return;
    }
    size_t line_len = (size_t)(newline - response.data) + 1;
    http_write(exchange, bytes_of(response.data, line_len));
    http_write(exchange, bytes_of_text(dashboard->editor ? "Phalanx-Editing: on\r\n"
                                                         : "Phalanx-Editing: off\r\n"));
    http_write(exchange, bytes_of_text("Phalanx-Edit-Protocol: " CLI_EDIT_PROTOCOL "\r\n"));
    http_write(exchange, bytes_of(newline + 1, response.len - line_len));
}

static void relay(struct dashboard *dashboard, struct http_exchange *exchange, const char *path) {
    char request[HTTP_HEAD_BYTES_MAX];
    struct text_writer w = text_writer_of(request, sizeof request);
    put_request(exchange, path, &w);
    if (w.is_cut) {
        http_respond_text(exchange, 400, "the request is too long\n");
        return;
    }
    struct fetch fetch = {.request = bytes_of(request, w.len)};
    CHECK(pthread_mutex_lock(&dashboard->mutex) == 0);
    if (cli_caller_read(dashboard->caller, "dashboard", true, attempt, &fetch) == CLI_EXIT_OK)
        pass_on(dashboard, exchange, fetch.response);
    else
        http_respond_text(exchange, 502, "no server responded; `phalanx dashboard` prints why\n");
    CHECK(pthread_mutex_unlock(&dashboard->mutex) == 0);
}

/* Browsers send Origin with every POST, and on_request() has refused those of other sites. */
static void edit(struct dashboard *dashboard, struct http_exchange *exchange, const char *path) {
    if (dashboard->editor == NULL)
        http_respond_text(exchange, 405,
                          "this dashboard is read-only; run `phalanx dashboard -edit`\n");
    else if (http_header(exchange, "Origin") == NULL)
        http_respond_text(exchange, 403, "a write needs the Origin header of this page\n");
    else
        cli_dashboard_editor_serve(dashboard->editor, exchange, path);
}

static void on_request(void *context, struct http_exchange *exchange) {
    struct dashboard *dashboard = context;
    const char *path = http_path(exchange);
    struct bytes prefix = bytes_of_text(dashboard->prefix);
    if (http_refuse_other_sites(exchange, ""))
        return;
    if (!auth_secrets_are_equal(bytes_of(path, strnlen(path, prefix.len)), prefix) ||
        path[prefix.len] != '/')
        http_respond_text(exchange, 403, "open the whole URL that `phalanx dashboard` printed\n");
    else if (http_is_post(exchange))
        edit(dashboard, exchange, path + prefix.len);
    else
        relay(dashboard, exchange, path + prefix.len);
}

/* ---- The command ----------------------------------------------------------------------------- */

static void print_url(const struct dashboard *dashboard, int port) {
    char url[2 * ADDRESS_BYTES_MAX];
    (void)snprintf(url, sizeof url, /* the buffer is large enough */
                   dashboard->local.has_brackets ? "http://[%s]:%d%s/" : "http://%s:%d%s/",
                   dashboard->local.host, port, dashboard->prefix);
    struct json json = {.w = cli_stdout()};
    if (dashboard->invocation->flags->is_json) {
        json_open(&json, NULL, '{');
        json_text(&json, "url", url);
        json_close(&json, '}');
    }
    puts(dashboard->invocation->flags->is_json ? "" : url);
}

/* Checks the credentials at startup, so that an error shows here and not only in the browser. */
static enum cli_exit check_access(struct cli_caller *caller) {
    struct fetch fetch = {.request = bytes_of_text("HEAD /health HTTP/1.1\r\n\r\n")};
    return cli_caller_read(caller, "dashboard", true, attempt, &fetch);
}

static enum cli_exit listen_until_stopped(struct dashboard *dashboard) {
    const struct http_server_config config = {.address = dashboard->address,
                                              .accepts_post = true,
                                              .context = dashboard,
                                              .on_request = on_request};
    char reason[HTTP_REASON_BYTES_MAX];
    struct http_server *server = NULL;
    if (http_server_new(&config, reason, &server) != STATUS_OK) {
        cli_error("dashboard: cannot listen on %s: %s", dashboard->address, reason);
        return CLI_EXIT_ERROR;
    }
    print_url(dashboard, http_server_port(server));
    if (cli_output_flush())
        CHECK(sigwait(&dashboard->stops, &(int){0}) == 0);
    http_server_free(server);
    return CLI_EXIT_OK;
}

static enum cli_exit serve(void *context, struct cli_caller *caller) {
    struct dashboard *dashboard = context;
    const struct cli_flags *flags = dashboard->invocation->flags;
    enum cli_exit end = check_access(caller);
    if (end != CLI_EXIT_OK)
        return end;
    dashboard->caller = caller;
    dashboard->editor = flags->is_editing ? cli_dashboard_editor_new(caller, flags) : NULL;
    end = listen_until_stopped(dashboard);
    cli_dashboard_editor_free(dashboard->editor);
    return end;
}

static bool is_loopback(const char *host) {
    return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (strncmp(host, "127.", strlen("127.")) == 0 &&
            host[strspn(host, "0123456789.")] == '\0');
}

enum cli_exit cli_run_dashboard(const struct cli_invocation *invocation) {
    struct dashboard dashboard = {
        .invocation = invocation,
        .address = invocation->argument_count > 0 ? invocation->arguments[0] : ADDRESS_DEFAULT,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
    };
    if (!address_split(dashboard.address, &dashboard.local) || !is_loopback(dashboard.local.host))
        return CLI_USAGE("dashboard: the local port has no TLS, so it must be on loopback, such as "
                         "127.0.0.1:8080; -addr names the servers");
    uint64_t token[2];
    CHECK(getentropy(token, sizeof token) == 0);
    (void)snprintf(dashboard.prefix, sizeof dashboard.prefix, "/%016" PRIx64 "%016" PRIx64,
                   token[0], token[1]); /* the buffer is large enough */
    /* Block the signals before any thread starts, because threads inherit the signal mask. */
    sigemptyset(&dashboard.stops);
    if (!cli_signal_is_ignored(SIGINT))
        sigaddset(&dashboard.stops, SIGINT);
    if (!cli_signal_is_ignored(SIGTERM))
        sigaddset(&dashboard.stops, SIGTERM);
    CHECK(pthread_sigmask(SIG_BLOCK, &dashboard.stops, NULL) == 0);
    return cli_caller_run(invocation->flags, serve, &dashboard);
}
