/* The debug server: which page a request gets, and on which thread. */
#include "debug/assets.h"
#include "debug/debug.h"
#include "debug/http_history.h"
#include "debug/http_keys.h"
#include "debug/http_log.h"
#include "debug/http_server.h"
#include "debug/hub.h"
#include "debug/ok_to_stop.h"
#include "debug/pages.h"
#include "os/clock.h"

#include "os/logger.h"
#include "os/perimeter.h"
#include "version.h"

#include <stdio.h>
#include <stdlib.h>

#define STREAM_PATH "/debug/events"

/* Between two statuses on a stream, and when something has happened. */
#define STREAM_INTERVAL_MS 1000
#define STREAM_HURRY_MS 100

#define STATUS_EVENT_BYTES_MAX (DEBUG_PAGE_BYTES_MAX + 64)

struct debug_server {
    struct http_server *web; /* NULL: there is no port */
    struct http_submissions *submissions;
    struct debug_server_config config; /* its texts are gone */
    char region[NAME_BYTES_MAX];
    char hosts[DEBUG_HOSTS_BYTES_MAX];
    struct hub hub;
    struct recorder *recorder;
    struct survey *survey;
};

/* ---- Pages --------------------------------------------------------------------------------- */

#define ALWAYS_OK HEALTH_PROBE_COUNT

struct page {
    const char *path;
    const char *type;
    void (*print)(const struct debug_view *view, struct text_writer *w);
    enum health_probe probe; /* decides between 200 and 503 */
    bool is_for_probes;      /* whatever they call this node: it shows how it is, and no data */
};

static const struct page pages[] = {
    {"/", HTTP_TEXT, debug__print_index, ALWAYS_OK, false},
    {"/health", HTTP_JSON, debug__print_health, HEALTH_PROBE_LIVE, true},
    {"/ready", HTTP_JSON, debug__print_ready, HEALTH_PROBE_READY, true},
    {"/ready-or-new", HTTP_JSON, debug__print_ready, HEALTH_PROBE_READY_OR_NEW, true},
    {"/debug/status", HTTP_JSON, debug__print_status, ALWAYS_OK, false},
    {"/metrics", HTTP_METRICS, debug__print_metrics, ALWAYS_OK, true},
};

#define PAGE_COUNT (sizeof pages / sizeof pages[0])

void debug__print_index(const struct debug_view *view, struct text_writer *w) {
    text_put(w, "phalanx ");
    text_put(w, view->version);
    text_put(w, ", node ");
    text_put(w, view->status.name);
    text_put(w, "\n\n");
    for (size_t i = 1; i < PAGE_COUNT; i++) {
        text_put(w, pages[i].path);
        text_put(w, "\n");
    }
    text_put(w, HTTP_OK_TO_STOP_PATH "\n" STREAM_PATH "\n" HTTP_HISTORY_PATH "\n" HTTP_CLUSTER_PATH
                                     "\n" HTTP_LOG_PATH "\n");
}

static const struct page *find_page(const char *path) {
    for (size_t i = 0; i < PAGE_COUNT; i++)
        if (strcmp(path, pages[i].path) == 0)
            return &pages[i];
    return NULL;
}

/* ---- Views --------------------------------------------------------------------------------- */

/* Who can submit a request can also read the keys through the client port, as the same user. */
static bool shows_keys(const struct debug_server *server, bool is_submitted) {
    return server->config.read_keys && (server->config.shows_keys || is_submitted);
}

/* The port has no login, so under authentication it shows only the read rule without a prefix. */
static void restrict_view(const struct node_viewer *viewer, struct node_report *report) {
    if (viewer == NULL && (report->protections.on >> NODE_AUTHENTICATION & 1))
        report->reads.count = least(report->reads.count, 1);
    if (viewer != NULL && viewer->is_limited) {
        report->reads = viewer->reads;
        report->load.client_count = 0;
    }
}

static void take_view(struct debug_server *server, const struct node_viewer *viewer,
                      struct debug_view *ret_view) {
    struct debug_view view = {
        .shows_keys = shows_keys(server, viewer != NULL),
        .region = server->region,
        .version = PHALANX_VERSION,
        .commit = PHALANX_COMMIT,
    };
    server->config.read_status(server->config.context, &view.status);
    server->config.read_report(server->config.context, &view.report);
    process_read(&view.process);
    *ret_view = view;
}

/* ---- Answers ------------------------------------------------------------------------------- */

/* malloc'd; NULL: no memory. */
static char *print_page(const struct page *page, const struct debug_view *view, size_t *ret_len) {
    char *body = malloc(DEBUG_PAGE_BYTES_MAX);
    if (!body)
        return NULL;
    struct text_writer w = text_writer_of(body, DEBUG_PAGE_BYTES_MAX);
    page->print(view, &w);
    CHECK(!w.is_cut);
    *ret_len = w.len;
    return body;
}

static void send_page(struct debug_server *server, struct http_exchange *exchange,
                      const struct page *page) {
    struct debug_view view;
    size_t len = 0;
    take_view(server, http_viewer(exchange), &view);
    if (!page->is_for_probes)
        restrict_view(http_viewer(exchange), &view.report);
    char *body = print_page(page, &view, &len);
    if (!body) {
        http_respond_text(exchange, 503, "out of memory\n");
        return;
    }
    const struct http_response answer = {
        .code = page->probe == ALWAYS_OK || health_passes(page->probe, &view.status) ? 200 : 503,
        .type = page->type,
        .body = bytes_of(body, len),
    };
    http_respond(exchange, &answer);
    free(body);
}

static void send_settings(const struct debug_server_config *config,
                          struct http_exchange *exchange) {
    char text[64 * KIB];
    text[config->print_settings(config->context, text, sizeof text - 1)] = '\0';
    http_respond_text(exchange, 200, text);
}

static void send_cluster(struct debug_server *server, struct http_exchange *exchange) {
    struct node_report report;
    server->config.read_report(server->config.context, &report);
    debug__http_send_cluster(exchange, server->survey, &report);
}

static void send_asset(struct http_exchange *exchange, const struct debug_asset *asset) {
    bool is_known = http_header_has(exchange, "If-None-Match", asset->etag);
    http_respond(exchange,
                 &(struct http_response){.code = is_known ? 304 : 200,
                                         .type = asset->type,
                                         .body = is_known ? (struct bytes){0} : asset->gzip,
                                         .etag = asset->etag,
                                         .is_gzip = true});
}

char *debug_print_metrics(struct debug_server *server, size_t *ret_len) {
    struct debug_view view;
    take_view(server, NULL, &view);
    return print_page(find_page("/metrics"), &view, ret_len);
}

/* ---- Streams ------------------------------------------------------------------------------- */

/* The status as one server-sent event. Its page ends with a line feed: one more ends the event. */
static void print_status_event(struct debug_server *server, const struct node_viewer *viewer,
                               struct text_writer *w) {
    struct debug_view view;
    take_view(server, viewer, &view);
    restrict_view(viewer, &view.report);
    text_put(w, "event: status\ndata: ");
    debug__print_status(&view, w);
    text_put(w, "\n");
}

static void print_streamed_status(void *context, struct text_writer *w) {
    print_status_event(context, NULL, w);
}

static void on_stream(void *context, struct http_exchange *exchange, void *cursor) {
    struct debug_server *server = context;
    uint64_t now_ms = clock_ms();
    for (struct bytes piece; (piece = hub_next(&server->hub, cursor, now_ms)).len > 0;)
        http_write(exchange, piece);
}

static void send_stream(struct debug_server *server, struct http_exchange *exchange) {
    struct hub_cursor *cursor = malloc(sizeof *cursor);
    if (!cursor) {
        http_respond_text(exchange, 503, "out of memory\n");
        return;
    }
    *cursor = hub_cursor_after(&server->hub, http_header(exchange, "Last-Event-ID"));
    http_respond_stream(exchange, cursor);
}

/* The beginning of a stream, up to its first status, for a client that polls. */
static void send_events(struct debug_server *server, struct http_exchange *exchange) {
    size_t capacity = TIMELINE_EVENTS * TIMELINE_PRINTED_BYTES_MAX + STATUS_EVENT_BYTES_MAX;
    char *body = malloc(capacity);
    if (!body) {
        http_respond_text(exchange, 503, "out of memory\n");
        return;
    }
    struct text_writer w = text_writer_of(body, capacity);
    struct hub *hub = &server->hub;
    struct timeline_event event = {
        .number = hub_cursor_after(hub, http_header(exchange, "Last-Event-ID")).event_number};
    for (uint64_t i = 0; i < TIMELINE_EVENTS && hub_read(hub, event.number, &event); i++)
        timeline_print(&event, &w);
    print_status_event(server, http_viewer(exchange), &w);
    CHECK(!w.is_cut);
    http_respond(exchange, &(struct http_response){.code = 200,
                                                   .type = HTTP_EVENTS,
                                                   .body = bytes_of(body, w.len)});
    free(body);
}

void debug_tell(struct debug_server *server, enum debug_level level, const char *kind,
                const char *text) {
    struct timeline_event event = {.unix_ms = clock_unix_ms(), .level = level};
    snprintf(event.kind, sizeof event.kind, "%s", kind);
    snprintf(event.text, sizeof event.text, "%s", text);
    hub_tell(&server->hub, &event);
}

void debug_tell_takeover(struct debug_server *server, const struct incidents_takeover *takeover) {
    struct incidents_fact failover;
    if (incidents_find_failover(takeover, &failover))
        survey_announce(server->survey, &failover);
}

void debug_take_note(struct debug_server *server, uint64_t member, struct bytes note) {
    survey_take_note(server->survey, member, note);
}

/* ---- Requests ------------------------------------------------------------------------------ */

static bool may_wait(const struct http_exchange *exchange) {
    const char *path = http_path(exchange);
    return strcmp(path, HTTP_HISTORY_PATH) == 0 || strcmp(path, HTTP_CLUSTER_PATH) == 0 ||
           strcmp(path, HTTP_KEYS_PATH) == 0 || strcmp(path, HTTP_DATA_PATH) == 0 ||
           strcmp(path, HTTP_OK_TO_STOP_PATH) == 0;
}

/* The caller of a submitted request was checked where it arrived. */
static bool refuse(const struct debug_server *server, struct http_exchange *exchange) {
    if (http_is_submitted(exchange))
        return false;
    if (!server->config.is_probes_only)
        return http_refuse_other_sites(exchange, server->hosts);
    http_respond_text(exchange, 403,
                      "this port serves only /health, /ready, /ready-or-new, /ok-to-stop and "
                      "/metrics: run `phalanx dashboard`, or set DEBUG_PAGES=on\n");
    return true;
}

#define STRANGER_TEXT \
    "this port has no login, so it serves only its probes outside trusted networks: run `phalanx " \
    "dashboard`, or add the address to TRUSTED_NETWORKS"

static bool has_public_metrics(const struct debug_server_config *config) {
    struct node_report report;
    config->read_report(config->context, &report);
    return config->has_public_metrics || (report.protections.on >> NODE_AUTHENTICATION & 1);
}

static bool refuse_stranger(const struct debug_server *server, struct http_exchange *exchange,
                            const struct page *page) {
    struct perimeter *perimeter = server->config.perimeter;
    if (!perimeter || http_is_submitted(exchange) || (page && page->probe != ALWAYS_OK))
        return false;
    char text[IP_TEXT_BYTES];
    const char *client = http_client(exchange), *authority = http_header(exchange, "Host");
    snprintf(text, sizeof text, "%.*s", (int)strcspn(client, "%"), client); /* without its zone */
    const struct ip caller = ip_parse(text);
    const struct ip host = ip_of_authority(bytes_of_text(authority ? authority : ""));
    bool is_forwarded = perimeter_is_forwarded(perimeter, &caller, &host);
    if ((perimeter_has(perimeter, &caller) && !is_forwarded) ||
        (page && page->is_for_probes && has_public_metrics(&server->config)))
        return false;
    perimeter_log_refusal("debug", is_forwarded ? &host : &caller, STRANGER_TEXT);
    http_respond_text(exchange, 403, STRANGER_TEXT "\n");
    return true;
}

static void on_request(void *context, struct http_exchange *exchange) {
    struct debug_server *server = context;
    const char *path = http_path(exchange);
    const struct page *page = find_page(path);
    const struct debug_asset *asset = debug__find_asset(path);
    bool has_keys = shows_keys(server, http_is_submitted(exchange));
    if (strcmp(path, HTTP_OK_TO_STOP_PATH) == 0)
        debug__http_send_ok_to_stop(exchange, &server->config);
    else if (refuse_stranger(server, exchange, page) ||
             (!(page && page->is_for_probes) && refuse(server, exchange)))
        return;
    else if (strcmp(path, STREAM_PATH) == 0)
        (http_is_submitted(exchange) ? send_events : send_stream)(server, exchange);
    else if (strcmp(path, HTTP_HISTORY_PATH) == 0)
        debug__http_send_history(exchange, server->recorder);
    else if (strcmp(path, HTTP_CLUSTER_PATH) == 0)
        send_cluster(server, exchange);
    else if (strcmp(path, HTTP_LOG_PATH) == 0)
        debug__http_send_log(exchange);
    else if (http_is_submitted(exchange) && strcmp(path, "/debug/settings") == 0)
        send_settings(&server->config, exchange);
    else if (has_keys && strcmp(path, HTTP_KEYS_PATH) == 0)
        debug__http_send_keys(exchange, &server->config);
    else if (has_keys && strcmp(path, HTTP_DATA_PATH) == 0)
        debug__http_send_data(exchange, &server->config);
    /* Programs that do not say that they speak gzip, such as curl, get what there is as text. */
    else if (asset && http_header_has(exchange, "Accept-Encoding", "gzip"))
        send_asset(exchange, asset);
    else if (page)
        send_page(server, exchange, page);
    else if (asset)
        http_respond_text(exchange, 406, "this file is available with gzip encoding only\n");
    else
        http_respond_text(exchange, 404, "not found; / lists the paths\n");
}

enum status debug_submit(struct debug_server *server, struct bytes request,
                         const char *authorization, const struct node_viewer *viewer,
                         http_done *done, void *asker) {
    return http_submit(server->submissions, request, authorization, viewer, done, asker);
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static enum status listen_at(struct debug_server *server, const char *address) {
    const struct http_server_config config = {.address = address,
                                              .context = server,
                                              .on_request = on_request,
                                              .may_wait = may_wait,
                                              .on_stream = on_stream};
    char reason[HTTP_REASON_BYTES_MAX];
    enum status status = http_server_new(&config, reason, &server->web);
    if (status != STATUS_OK)
        log_error("debug server cannot listen", log_text("debug_addr", address),
                  log_text("reason", reason));
    return status;
}

enum status debug_server_new(const struct debug_server_config *config,
                             struct debug_server **ret_server) {
    CHECK(config->read_status && config->read_report);
    struct debug_server *server = calloc(1, sizeof *server);
    CHECK(server != NULL);
    server->config = *config;
    snprintf(server->region, sizeof server->region, "%s", config->region ? config->region : "");
    snprintf(server->hosts, sizeof server->hosts, "%s", config->hosts ? config->hosts : "");
    hub_init(&server->hub,
             &(struct hub_config){.print = print_streamed_status,
                                  .print_bytes_max = STATUS_EVENT_BYTES_MAX,
                                  .context = server,
                                  .interval_ms = STREAM_INTERVAL_MS,
                                  .hurry_ms = STREAM_HURRY_MS},
             clock_unix_ms());
    server->recorder = recorder_new(&server->config, &server->hub);
    CHECK(server->recorder != NULL);
    server->survey = survey_new(&server->config, server->recorder);
    server->submissions = http_submissions_new(on_request, server);
    enum status status = config->address ? listen_at(server, config->address) : STATUS_OK;
    if (status != STATUS_OK) {
        debug_server_free(server);
        return status;
    }
    *ret_server = server;
    return STATUS_OK;
}

int debug_server_port(const struct debug_server *server) {
    return server->web ? http_server_port(server->web) : 0;
}

void debug_server_free(struct debug_server *server) {
    if (!server)
        return;
    http_server_free(server->web);
    http_submissions_free(server->submissions);
    survey_free(server->survey);
    recorder_free(server->recorder);
    hub_close(&server->hub);
    free(server);
}
