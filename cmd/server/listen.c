/* Opens this node's ports, and finds the addresses at which others reach them. */
#include "base/address.h"
#include "base/text.h"
#include "os/logger.h"
#include "os/perimeter.h"
#include "rpc/services.h"
#include "server/internal.h"
#include "server/protections.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A test fixture starts all containers of a cluster within this time. */
#define STARTING_MS 30000

_Static_assert(SETTINGS_LISTENERS_MAX <= RPC_LISTENERS_MAX, "the server takes every listener");

static void add_host(struct perimeter_hosts *hosts, const char *text) {
    struct address address;
    if (address_split(text, &address))
        perimeter_hosts_add(hosts, ip_parse(address.host));
}

static struct perimeter *make_perimeter(const struct settings *settings) {
    const char *text = settings->trusted_networks;
    struct networks networks;
    struct perimeter_hosts hosts = {0};
    CHECK(networks_parse(text[0] != '\0' ? text : "private", &networks)); /* by its rule */
    struct perimeter *perimeter = perimeter_new(&networks);
    add_host(&hosts, settings->advertise_address);
    add_host(&hosts, settings->advertise_peer_address);
    for (size_t i = 0; i < settings->peer_count; i++)
        add_host(&hosts, settings->peers_list[i].address);
    perimeter_set_hosts(perimeter, PERIMETER_SETTINGS, &hosts);
    return perimeter;
}

/* etcd's flags listen on loopback unless they ask for more, and then they mean it. */
static bool follows_etcd(const struct settings *settings) {
    return settings->is_etcd && settings->trusted_networks[0] == '\0';
}

static bool has_public_metrics(const struct settings *settings) {
    return follows_etcd(settings) ||
           (protections_of(settings, false).on >> NODE_CLIENT_CERTIFICATES & 1);
}

static struct rpc_listener_config listener_config(const struct server *s,
                                                  const struct settings_listener *listener) {
    enum credentials_use use =
        listener->services == SETTINGS_SERVES_PEERS ? CREDENTIALS_PEERS : CREDENTIALS_CLIENTS;
    struct rpc_listener_config config = {
        .address = listener->address,
        .credentials = listener->has_tls ? s->credentials->of[use] : NULL,
        .has_plaintext = listener->has_plaintext,
        .needs_certificate = use == CREDENTIALS_PEERS
                                 ? protections_verify_peers(s->settings)
                                 : settings_client_tls(s->settings).needs_certificate,
        .is_public =
            listener->services == SETTINGS_SERVES_METRICS && has_public_metrics(s->settings),
    };
    CHECK(config.credentials != NULL || !listener->has_tls); /* by the settings' rules */
    if (use == CREDENTIALS_CLIENTS) {
        config.keepalive_ms = s->settings->grpc_keepalive_ms;
        config.keepalive_timeout_ms = s->settings->grpc_keepalive_timeout_ms;
    }
    bool has_peers = listener->services & SETTINGS_SERVES_PEERS;
    /* A tunnel between regions may silently drop larger packets. */
    config.has_small_segments = has_peers && s->settings->node_region[0] != '\0';
    if (listener->services & SETTINGS_SERVES_GRPC)
        config.services = has_peers ? rpc_all_services : rpc_client_services;
    else if (has_peers)
        config.services = rpc_peer_services;
    return config;
}

static enum status bind_rpc(struct server *s) {
    struct rpc_server_config config = {
        .dial_credentials = s->credentials->of[CREDENTIALS_DIAL],
        .streams_max = (size_t)s->settings->grpc_streams_max,
        .threads = (unsigned)s->settings->grpc_threads,
        .memory_bytes = (size_t)s->settings->memory_bytes,
        .user_bytes = sizeof(struct server_call),
        .message_user_bytes = peers_message_bytes(),
        .request_bytes_max = (size_t)s->settings->request_bytes_max,
        .txn_ops_max = (size_t)s->settings->txn_ops_max,
        .slow_request_us = s->settings->slow_request_us,
        .auth = s->auth,
        .perimeter = follows_etcd(s->settings) ? NULL : s->perimeter,
        .starting_ms = s->settings->is_etcd ? STARTING_MS : 0,
        .election_ms = settings_election_ms(s->settings),
    };
    char addresses[LOG_VALUE_BYTES_MAX] = "";
    struct text_writer w = text_writer_of(addresses, sizeof addresses - 1);
    for (size_t i = 0; i < s->settings->listener_count; i++) {
        config.listeners[i] = listener_config(s, &s->settings->listeners[i]);
        text_put(&w, i > 0 ? "," : "");
        text_put(&w, config.listeners[i].address);
    }
    enum status status = rpc_server_new(&config, &s->rpc);
    if (status == STATUS_BUSY)
        log_error("the gRPC port is already in use", log_text("grpc_addr", addresses));
    else if (status != STATUS_OK)
        log_error("cannot listen for gRPC", log_text("grpc_addr", addresses),
                  log_status("status", status));
    return status;
}

static bool has_debug_port(const struct settings *settings) {
    return strcmp(settings->debug_address, "off") != 0;
}

static void put_host(struct text_writer *w, const char *text) {
    struct address address;
    text_put(w, ",");
    text_put(w, address_split(text, &address) ? address.host : text);
}

/* The names by which browsers may call this node: those in the settings, and the host's. */
static void find_hosts(const struct settings *settings, char hosts[DEBUG_HOSTS_BYTES_MAX]) {
    struct text_writer w = text_writer_of(hosts, DEBUG_HOSTS_BYTES_MAX - 1);
    char host[HOST_NAME_MAX + 1] = "";
    (void)gethostname(host, sizeof host); /* on failure it stays empty */
    text_put(&w, settings->debug_hosts);
    put_host(&w, settings->advertise_address);
    if (has_debug_port(settings))
        put_host(&w, settings->debug_address);
    put_host(&w, host);
    hosts[w.len] = '\0';
}

static size_t print_settings(void *context, char *text, size_t capacity) {
    return settings_print(((const struct server *)context)->settings, text, capacity);
}

_Static_assert(DEBUG_NOTE_BYTES_MAX < RPC_LINK_BYTES_MAX, "a note fits a frame");

/* On its way from a thread of the debug module to the loop. */
struct note {
    struct callback event;
    struct server *server;
    raft_id member;
    size_t len;
    uint8_t data[];
};

static void pass_note_on(struct callback *event) {
    struct note *note = CONTAINER_OF(event, struct note, event);
    peers_send_survey(note->server->peers, note->member, bytes_of(note->data, note->len));
    free(note);
}

static void send_note(void *context, uint64_t member, struct bytes bytes) {
    struct server *s = context;
    struct note *note = malloc(sizeof *note + bytes.len);
    CHECK(note != NULL);
    *note = (struct note){.server = s, .member = member, .len = bytes.len};
    memcpy(note->data, bytes.data, bytes.len);
    if (event_queue_post_request(&s->event_queue, callback_of(&note->event, pass_note_on)) !=
        STATUS_OK)
        free(note);
}

static enum status bind_debug(struct server *s) {
    char hosts[DEBUG_HOSTS_BYTES_MAX];
    char history_path[PATH_MAX];
    find_hosts(s->settings, hosts);
    snprintf(history_path, sizeof history_path, "%s/history", s->settings->data_dir);
    struct debug_server_config config = {
        .address = has_debug_port(s->settings) ? s->settings->debug_address : NULL,
        .perimeter = s->perimeter,
        .has_public_metrics = has_public_metrics(s->settings),
        .is_probes_only = !s->settings->has_debug_pages,
        .region = s->settings->node_region,
        .hosts = hosts,
        .history_path = history_path,
        .context = s,
        .read_status = server__read_status,
        .read_report = server__read_report,
        .send_note = send_note,
        .print_settings = print_settings,
        .shows_keys = s->settings->shows_keys,
        .read_keys = server__browse,
        .inspect = server__inspect,
    };
    return debug_server_new(&config, &s->debug); /* it logs why not */
}

static char *print_metrics(void *context, size_t *ret_len) {
    return debug_print_metrics(((struct server *)context)->debug, ret_len);
}

/* phalanx-etcd has no fixed debug port unless one is set, so the metrics URL has its probes. */
static bool has_native_probes(const struct settings *settings, unsigned services) {
    return services == SETTINGS_SERVES_METRICS && settings->is_etcd &&
           strcmp(settings->debug_address, "localhost:0") == 0;
}

static void serve_http(struct server *s, size_t index) {
    const struct settings_listener *listener = &s->settings->listeners[index];
    bool has_clients = listener->services & SETTINGS_SERVES_HTTP;
    const struct gateway_listener_config config = {
        .credentials = listener_config(s, listener).credentials,
        .has_json = has_clients && s->settings->has_gateway,
        .has_grpc = listener->services & SETTINGS_SERVES_GRPC,
        .has_native_probes = has_native_probes(s->settings, listener->services),
        .hosts = has_clients ? s->settings->http_hosts : "",
    };
    const struct rpc_http_handlers handlers = {
        .context = gateway_add_listener(s->gateway, &config),
        .on_connection = gateway_take,
        .is_for_refusals = !(listener->services & (SETTINGS_SERVES_HTTP | SETTINGS_SERVES_METRICS)),
    };
    rpc_server_handle_http(s->rpc, index, &handlers);
}

static void make_gateway(struct server *s) {
    s->gateway = gateway_new(&(struct gateway_config){
        .server = s->rpc,
        .request_bytes_max = (size_t)s->settings->request_bytes_max,
        .streams_max = (uint32_t)s->settings->grpc_streams_max,
        .keepalive_ms = s->settings->grpc_keepalive_ms,
        .keepalive_timeout_ms = s->settings->grpc_keepalive_timeout_ms,
        .debug_port = (uint16_t)debug_server_port(s->debug),
        .context = s,
        .read_status = server__read_status,
        .print_metrics = print_metrics,
    });
    for (size_t i = 0; i < s->settings->listener_count; i++)
        if (s->settings->listeners[i].services != SETTINGS_SERVES_PEERS)
            serve_http(s, i);
}

/* The address at which others reach what listens at `configured`, with the port that was bound. For
 * a wildcard it has this host's name, or no host where gossip finds the address out. */
static void find_address(const char *configured, int port, bool is_found_out,
                         char address[ADDRESS_BYTES_MAX]) {
    struct address given;
    char host[HOST_NAME_MAX + 1] = "localhost";
    if (address_socket_path(configured)) {
        snprintf(address, ADDRESS_BYTES_MAX, "%s", configured);
        return;
    }
    CHECK(address_split(configured, &given)); /* by its rule */
    if (!address_is_wildcard(&given)) {
        snprintf(address, ADDRESS_BYTES_MAX, given.has_brackets ? "[%s]:%d" : "%s:%d", given.host,
                 port);
        return;
    }
    if (is_found_out)
        host[0] = '\0';
    else if (gethostname(host, sizeof host) != 0)
        log_warn("no host name", log_errno("error", errno));
    snprintf(address, ADDRESS_BYTES_MAX, "%s:%d", host, port);
}

/* It stays empty if peers share the first listener with clients. */
static void find_peer_address(struct server *s) {
    const struct settings *settings = s->settings;
    size_t i = 0;
    while (!(settings->listeners[i].services & SETTINGS_SERVES_PEERS))
        i++;
    if (i > 0)
        find_address(settings->listeners[i].address, rpc_server_listener_port(s->rpc, i),
                     settings_has_gossip(settings), s->peer_address);
}

static void find_addresses(struct server *s) {
    const struct settings *settings = s->settings;
    bool has_gossip = settings_has_gossip(settings);
    if (settings->advertise_address[0] != '\0')
        snprintf(s->address, sizeof s->address, "%s", settings->advertise_address);
    else
        find_address(settings->grpc_address, rpc_server_port(s->rpc), has_gossip, s->address);
    find_peer_address(s);
    if (has_debug_port(settings))
        find_address(settings->debug_address, debug_server_port(s->debug), has_gossip,
                     s->http_address);
}

enum status server__listen(struct server *s) {
    s->perimeter = make_perimeter(s->settings);
    enum status status = bind_rpc(s);
    if (status == STATUS_OK)
        status = bind_debug(s);
    if (status != STATUS_OK)
        return status;
    make_gateway(s);
    find_addresses(s);
    return STATUS_OK;
}
