/* Creates the modules of a node, each after those that it depends on. */
#include "base/address.h"
#include "base/networks.h"
#include "os/logger.h"
#include "server/access_file.h"
#include "server/internal.h"
#include "server/protections.h"
#include "server/restarts.h"
#include "server/settings/backup.h"
#include "server/settings/seeds.h"

#include <stdio.h>
#include <string.h>

/* The debug server is already running, and reads the scrubber's corruption count. */
static enum status start_scrubber(struct server *s) {
    struct scrubber *scrubber;
    enum status status = scrubber_new(s->log, s->states, s->settings->scrub_per_second,
                                      s->settings->scrub_bytes_per_second, &scrubber);
    if (status != STATUS_OK)
        return status;
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    s->scrubber = scrubber;
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
    return STATUS_OK;
}

static enum status start_writers(struct server *s) {
    enum status status =
        log_writer_new(s->log, s->summary.last_index + 1, &s->event_queue, &s->log_writer);
    if (status == STATUS_OK)
        status = state_writer_new(s->states, &s->event_queue, s->log_writer, &s->state_writer);
    if (status == STATUS_OK && s->settings->scrub_per_second > 0 && !server__is_rebuilding(s))
        status = start_scrubber(s);
    if (status == STATUS_OK)
        status = caretaker_new(s->credentials, s->directory, &s->caretaker);
    return status;
}

static enum status check_replayed(void *context, raft_index applied_index) {
    struct server *s = context;
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    bool is_behind = applied_index < least(s->summary.last_index, s->status.last_index);
    enum status refusal = s->status.leader != 0 ? STATUS_UNAVAILABLE : STATUS_PRECONDITION;
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
    return is_behind ? refusal : STATUS_OK;
}

static void on_defragmented(void *context, struct kv_room room) {
    struct server *s = context;
    struct state_ref *old = s->replica_state;
    s->replica_state = state_hold(s->states);
    struct store_state *store = s->replica_state->store;
    replica_rebase(s->replica, store_state_base(store), store_state_file_bytes(store), room);
    state_release(s->states, old);
}

static void on_reclaimed(void *context, enum status status) {
    const struct server *s = context;
    replica_defragment_done(s->replica, status);
}

static enum status start_snapshots(struct server *s) {
    struct snapshots_config config = {
        .identity = &s->summary.identity,
        .keys = &s->credentials->keyring->gossip,
        .directory = s->directory,
        .states = s->states,
        .generation = s->summary.state_generation,
        .state = server__state_options(s->settings),
        .state_writer = s->state_writer,
        .on_defragmented = on_defragmented,
        .on_reclaimed = on_reclaimed,
        .check_replayed = check_replayed,
        .context = s,
        .log_writer = s->log_writer,
        .event_queue = &s->event_queue,
        .server = s->rpc,
    };
    return snapshots_new(&config, &s->snapshots);
}

static enum status start_backup(struct server *s) {
    if (s->settings->backup_url[0] == '\0' || server__is_rebuilding(s))
        return STATUS_OK;
    struct backup_uploader_config config = settings_backup_uploader(s->settings);
    config.label = s->label;
    config.data_dir = s->settings->data_dir;
    config.log = s->log;
    config.states = s->states;
    return backup_uploader_new(&config, &s->backup);
}

static void start_monitor(struct server *s) {
    const struct settings *settings = s->settings;
    if (settings->monitor_url[0] != '\0')
        s->reporter.monitor = monitor_new(settings->monitor_url, settings->monitor_interval_ms,
                                          settings->monitor_ignore);
}

/* The other nodes that PEERS names with an address. */
static size_t find_targets(const struct server *s, struct peers_target *targets) {
    size_t count = 0;
    for (size_t i = 0; i < s->settings->peer_count; i++) {
        const struct settings_peer *peer = &s->settings->peers_list[i];
        if (strcmp(peer->name, s->summary.identity.name) == 0 || peer->address[0] == '\0')
            continue;
        snprintf(targets[count].name, sizeof targets[count].name, "%s", peer->name);
        snprintf(targets[count].address, sizeof targets[count].address, "%s", peer->address);
        count++;
    }
    return count;
}

static enum status start_peers(struct server *s) {
    struct peers_target targets[MEMBERS_MAX];
    server__make_profile(s);
    struct peers_config config = {
        .identity = &s->summary.identity,
        .label = s->label,
        .may_adopt_label =
            !s->profile.is_restored && (!s->settings->has_cluster || s->settings->joins_existing),
        .has_stored_label = s->has_stored_label,
        .profile = &s->profile,
        .address = server__peer_address(s),
        .http_address = s->http_address,
        .region = s->settings->node_region,
        .targets = targets,
        .target_count = find_targets(s, targets),
        .members = s->summary.configuration,
        .last_index = s->summary.last_index,
        .keys = &s->credentials->keyring->gossip,
        .perimeter = s->perimeter,
        .is_guarded = settings_is_guarded(s->settings),
        .election_ms = settings_election_ms(s->settings),
        .log = s->log,
        .event_queue = &s->event_queue,
        .writer = s->log_writer,
        .handlers = server__peers_handlers(s),
    };
    return peers_new(&config, &s->peers);
}

static bool advertises_loopback(const struct server *s) {
    struct address address;
    if (!address_split(server__peer_address(s), &address))
        return false;
    const struct ip ip = ip_parse(address.host);
    return ip_is_loopback(&ip) || strcmp(address.host, "localhost") == 0;
}

static enum status start_discovery(struct server *s) {
    const struct settings *settings = s->settings;
    struct dns_name names[DNS_NAMES_MAX];
    struct gossip_address seeds[SEED_PORTS];
    struct discovery_config config = {
        .bind_address = settings->bind_address,
        .bind_port = (uint16_t)settings->bind_port,
        .port_count = settings_gossips_here(settings) ? SEED_PORTS : 1,
        .tick_ms = settings->tick_ms,
        .region = settings->node_region,
        .perimeter = s->perimeter,
        .has_certified_nodes = protections_verify_peers(settings),
        .is_local = advertises_loopback(s),
        .keys = &s->credentials->keyring->gossip,
        .name_servers = settings->discovery_servers,
        .names = names,
        .name_count = seed_names_read(settings, names),
        .seeds = seeds,
        .seed_count = seed_ports(settings, seeds),
        .identity = &s->summary.identity,
        .label = s->label,
        .raft_address = server__peer_address(s),
        .http_address = s->http_address,
        .event_queue = &s->event_queue,
        .handlers = server__discovery_handlers(s),
    };
    return settings_has_gossip(s->settings) ? discovery_new(&config, &s->discovery) : STATUS_OK;
}

static enum status start_members(struct server *s) {
    const struct settings *settings = s->settings;
    struct members_config config = {
        .identity = &s->summary.identity,
        .address = s->address,
        .region = settings->node_region,
        .election_ms = settings_election_ms(settings),
        .learners_max = settings->learners_max,
        .knows_nodes = settings_is_guarded(settings),
        .autopilot = {.expect = settings->bootstrap_expect,
                      .name_count = settings->peer_count,
                      .joins = settings->autopilot_joins,
                      .returns = settings->peer_count > 0,
                      .replaces = settings->autopilot_replaces,
                      .dead_ms = settings->autopilot_dead_ms},
        .lineage = &lifecycle_status(s->lifecycle)->lineage,
        .absent = &lifecycle_status(s->lifecycle)->absent,
        .etcd_roles = server__etcd_roles,
        .context = s,
        .placement = {.wait_ms = settings->leader_move_ms},
        .log = s->log,
        .log_writer = s->log_writer,
        .event_queue = &s->event_queue,
        .peers = s->peers,
        .discovery = s->discovery,
        .forwarder = s->forwarder,
    };
    for (size_t i = 0; i < settings->peer_count; i++)
        memcpy(config.autopilot.names[i], settings->peers_list[i].name, NAME_BYTES_MAX);
    return members_new(&config, &s->members);
}

/* Count this start, before other nodes see it. A start that fails earlier, such as on a port that
 * is taken, is not counted, however often it is repeated. */
static enum status count_start(struct server *s) {
    protections_remember(s->settings, &s->reporter.report);
    enum status status = store_log_start(s->log);
    if (status == STATUS_DISK_FULL)
        log_error("no disk space to record this start",
                  log_text("data_dir", s->settings->data_dir));
    if (status != STATUS_OK)
        return status;
    restarts_note_start(s->settings->data_dir, &s->reporter.report);
    s->access_file = access_file_new(s->settings->data_dir, s->log, &s->summary.identity, s->auth);
    return STATUS_OK;
}

static enum status use_jwt(struct server *s) {
    const char *problem, *path = s->settings->jwt_key;
    if (path[0] == '\0' || auth_use_jwt(s->auth, path, &problem) == STATUS_OK)
        return STATUS_OK;
    log_error("cannot use JWT_KEY", log_text("problem", problem));
    return STATUS_INVALID;
}

enum status server__start(struct server *s) {
    server__start_watches(s);
    enum status status = use_jwt(s);
    if (status == STATUS_OK)
        status = server__open_stores(s);
    if (status == STATUS_OK)
        status = server__listen(s);
    if (status != STATUS_OK)
        return status;
    start_monitor(s);
    status = start_writers(s);
    if (status == STATUS_OK)
        status = start_snapshots(s);
    if (status == STATUS_OK)
        status = start_backup(s);
    if (status == STATUS_OK)
        status = forwarder_new(&s->event_queue, server__call_of, &s->forwarder);
    if (status == STATUS_OK)
        status = start_peers(s);
    if (status == STATUS_OK)
        status = start_discovery(s);
    if (status == STATUS_OK)
        status = start_members(s);
    if (status == STATUS_OK)
        status = server__enter_cluster(s);
    if (status == STATUS_OK)
        status = count_start(s);
    if (status != STATUS_OK)
        log_error("cannot start", log_status("status", status));
    return status;
}
