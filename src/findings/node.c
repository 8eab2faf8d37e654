/* What a node judges of itself. */
#include "base/excess.h"
#include "base/text.h"
#include "findings/internal.h"
#include "findings/limits.h"
#include "node/client_sums.h"

#include <inttypes.h>
#include <stdio.h>

/* `count` within `minutes`, a second. */
static uint64_t per_second(uint64_t count, unsigned minutes) {
    return count / (minutes * 60);
}

/* A size above all others of its rule. */
#define WORST ((uint64_t)1 << 62)

/* ---- Its disk -------------------------------------------------------------------------------- */

void findings__damage(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    uint64_t count = status->damaged_records - findings__before(look, 60)->damaged_records;
    if (count > 0)
        findings__find(look, findings__self(look), count,
                       "%s detected corruption on its disk: %" PRIu64 " record%s within an hour",
                       status->name, count, count == 1 ? "" : "s");
}

/* A leader whose disk is far slower than those of others steps down, if they can write. */
#define GIVES_WAY_MINUTES 5

void findings__slow_disk(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    const struct node_report *report = look->view->report;
    uint64_t us = report->sync_mean_us;
    bool leads = status->role == NODE_LEADER;
    bool has_led = report->step_downs_total > findings__before(look, GIVES_WAY_MINUTES)->step_downs;
    char time[TEXT_DURATION_BYTES];
    if (us == NODE_UNKNOWN || us <= LIMIT_SYNC_MS * 1000)
        return;
    findings__find(look, findings__self(look), (leads || has_led ? WORST : 0) + us,
                   "%s's disk {has|had} an fsync latency of %s%s", status->name,
                   text_print_latency(time, us),
                   leads     ? ", and all writes {wait|waited} for it"
                   : has_led ? ", and leadership moved to another node"
                             : "");
}

/* Followers only repeat the leader's lag. */
static const struct node_member *member_with_backup(const struct node_report *report) {
    for (size_t i = 1; i < report->member_count; i++)
        if (report->members[i].is_connected && report->members[i].digest.archive.is_enabled)
            return &report->members[i];
    return NULL;
}

void findings__backup(struct findings_look *look) {
    const struct node_member *self = findings__self(look);
    const struct node_member *other = member_with_backup(look->view->report);
    const char *problem = look->view->report->backup.problem;
    char lag[TEXT_DURATION_BYTES];
    if (!self)
        return;
    uint64_t lag_ms = self->digest.archive.lag_ms;
    if (problem[0] != '\0')
        findings__find(look, self, lag_ms, "the backup {fails|failed} on %s: %s", self->name,
                       problem);
    else if (look->view->status->role == NODE_LEADER && lag_ms > LIMIT_BACKUP_LAG_S * 1000)
        findings__find(look, self, lag_ms, "the backup {is|was} %s behind",
                       text_print_duration(lag, lag_ms));
    else if (!self->digest.archive.is_enabled && other)
        findings__find(look, self, 0,
                       "%s {has|had} no BACKUP_URL, but %s {has|had} one: set it on every member",
                       self->name, other->name);
}

/* ---- Its CPU --------------------------------------------------------------------------------- */

void findings__cpu_starved(struct findings_look *look) {
    const struct node_cpu *cpu = &look->view->report->cpu;
    const char *name = look->view->status->name;
    if (cpu->throttled.percent > LIMIT_THROTTLED_PERCENT)
        findings__find(look, findings__self(look), cpu->throttled.percent,
                       "%s {is|was} short of CPU: it {is|was} throttled in %" PRIu64
                       " %% of the scheduler's periods, by a CPU limit of %" PRIu64 " millicores",
                       name, cpu->throttled.percent, cpu->limit_millicores);
    else if (cpu->steal.percent > LIMIT_STEAL_PERCENT)
        findings__find(look, findings__self(look), cpu->steal.percent,
                       "%s {is|was} short of CPU: steal time {is|was} %" PRIu64
                       " %%, so its virtual machine {is|was} throttled or on an overloaded host",
                       name, cpu->steal.percent);
}

/* ---- Its connections ------------------------------------------------------------------------- */

/* If several members do not hear this node, it is this node's way out that is cut. */
void findings__one_way(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    const struct node_member *deaf = NULL;
    size_t count = 0;
    for (size_t i = 1; i < report->member_count; i++) {
        deaf = report->members[i].is_one_way ? &report->members[i] : deaf;
        count += report->members[i].is_one_way;
    }
    if (count == 1)
        findings__find(look, deaf, count,
                       "%s {receives|received} nothing from %s, but {reaches|reached} it: a "
                       "one-way network partition",
                       deaf->name, findings__self(look)->name);
    else if (count > 1)
        findings__find(look, findings__self(look), count,
                       "the other members {receive|received} nothing from %s, which "
                       "{receives|received} from them: a one-way network partition",
                       findings__self(look)->name);
}

/* ---- Whether it serves ----------------------------------------------------------------------- */

/* Without a leader, or without space for a snapshot, that is the finding. */
void findings__not_ready(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    if (health_passes(HEALTH_PROBE_READY, status) || status->lacks_snapshot_space ||
        (!health_is(look->health, HEALTH_HAS_LEADER) && status->voter_count > 0))
        return;
    if (status->waiting[0] != '\0')
        findings__find(look, findings__self(look), 1, "%s {is|was} not ready: %s%s%s", status->name,
                       status->waiting, status->peer_problem[0] ? "; " : "", status->peer_problem);
    else if (health_is(look->health, HEALTH_IN_SYNC))
        findings__find(look, findings__self(look), 0, "%s {is|was} not ready: %s", status->name,
                       health_probe_failure(HEALTH_PROBE_READY, status));
    else
        findings__find(look, findings__self(look), 0,
                       "%s {is|was} not ready: it {is|was} catching up", status->name);
}

/* The time until `end_s`, which is 0 if no certificate is near its end. NODE_UNKNOWN then. */
static uint64_t seconds_left(const struct findings_look *look, uint64_t end_s) {
    return end_s == 0 ? NODE_UNKNOWN : excess(end_s, look->view->report->unix_ms / 1000);
}

static void tell_certificates(struct findings_look *look, uint64_t left_s) {
    const struct node_member *self = findings__self(look);
    char in[TEXT_DURATION_BYTES];
    if (left_s == 0)
        findings__find(look, self, UINT64_MAX, "a certificate of %s {has|had} expired", self->name);
    else
        findings__find(look, self, UINT64_MAX - left_s,
                       "a certificate of %s {expires|would have expired} in %s", self->name,
                       text_print_duration(in, left_s * 1000));
}

void findings__certificate_files(struct findings_look *look) {
    const struct node_member *self = findings__self(look);
    if (self && look->view->report->has_invalid_certificates)
        findings__find(look, self, 0,
                       "the TLS files of %s {are|were} invalid, or its peers would refuse its "
                       "certificate: see its log",
                       self->name);
}

void findings__key_optional(struct findings_look *look) {
    if (look->view->report->is_open_by_none)
        findings__find(look, findings__self(look), 0,
                       "%s {accepts|accepted} nodes and clients without the key: remove none from "
                       "CLUSTER_KEY or GOSSIP_KEY to finish the rollout",
                       look->view->status->name);
}

void findings__protection_dropped(struct findings_look *look) {
    const char *dropped = look->view->report->dropped_protections;
    if (dropped[0] != '\0')
        findings__find(look, findings__self(look), 0,
                       "%s {runs|ran} without protections that it had before a restart: %s",
                       look->view->status->name, dropped);
}

void findings__audit_lost(struct findings_look *look) {
    uint64_t count = look->view->report->audit_lost_total - findings__before(look, 60)->audit_lost;
    if (count > 0)
        findings__find(look, findings__self(look), count,
                       "%s lost %" PRIu64 " lines of its audit log within an hour",
                       look->view->status->name, count);
}

void findings__key_rotation(struct findings_look *look) {
    size_t count = look->view->report->keys.count;
    if (count > 1)
        findings__find(look, findings__self(look), 0,
                       "%s {lists|listed} %zu keys in CLUSTER_KEY or GOSSIP_KEY, and each of them "
                       "{gives|gave} access: `phalanx doctor` tells how to finish the rotation",
                       look->view->status->name, count);
}

/* Every user can read findings, so this one names no client. */
void findings__client_certificates(struct findings_look *look) {
    uint64_t left_s = seconds_left(look, look->view->report->client_certificates_near_end_s);
    char in[TEXT_DURATION_BYTES];
    if (left_s != NODE_UNKNOWN)
        findings__find(look, findings__self(look), UINT64_MAX - left_s,
                       "the certificate of a client of %s %s%s: `phalanx clients` names it",
                       look->view->status->name,
                       left_s > 0 ? "{expires|would have expired} in " : "{has|had} expired",
                       left_s > 0 ? text_print_duration(in, left_s * 1000) : "");
}

void findings__certificates_end(struct findings_look *look) {
    uint64_t left_s = seconds_left(look, look->view->report->certificates_near_end_s);
    if (left_s < (uint64_t)LIMIT_CERTIFICATE_HOURS * 3600)
        tell_certificates(look, left_s);
}

/* Until PhalanxCertificatesEnd says it. */
void findings__certificates(struct findings_look *look) {
    uint64_t left_s = seconds_left(look, look->view->report->certificates_near_end_s);
    if (left_s >= (uint64_t)LIMIT_CERTIFICATE_HOURS * 3600 && left_s != NODE_UNKNOWN)
        tell_certificates(look, left_s);
}

/* All members have the same sessions. */
void findings__sessions(struct findings_look *look) {
    uint64_t count = look->view->status->session_count;
    if (count * 100 > SESSIONS_MAX * LIMIT_SESSIONS_PERCENT)
        findings__find(look, NULL, count,
                       "%" PRIu64 " client sessions {are|were} open; the limit is %zu", count,
                       SESSIONS_MAX);
}

/* ---- What it refuses ------------------------------------------------------------------------- */

/* What most of these clients were told, after a colon. Empty: not known. */
static const char *reason_of(const struct node_load *load, char text[static 160]) {
    text[0] = '\0';
    for (size_t i = 0; i < load->failure_count && text[0] == '\0'; i++)
        if (is_overload(load->failures[i].code) && load->failures[i].recent > 0)
            snprintf(text, 160, ": %s", load->failures[i].reason);
    return text;
}

/* A client that sends more than four fifths of all, and not little: NULL, if there is none. */
#define FLOOD_BYTES_PER_S ((uint64_t)100 * 1000)
#define FLOOD_PER_1000S ((uint64_t)100 * 1000)

static bool is_most(uint64_t part, uint64_t sum, uint64_t least) {
    return part >= least && part * 5 > sum * 4;
}

static const struct node_client *flooding_client(const struct node_load *load) {
    uint64_t bytes = 0, requests = 0;
    for (size_t i = 0; i < load->client_count; i++) {
        bytes += load->clients[i].bytes_per_s;
        requests += load->clients[i].per_1000s;
    }
    for (size_t i = 0; i < load->client_count; i++)
        if (is_most(load->clients[i].bytes_per_s, bytes, FLOOD_BYTES_PER_S) ||
            is_most(load->clients[i].per_1000s, requests, FLOOD_PER_1000S))
            return &load->clients[i];
    return NULL;
}

/* A flood explains itself; otherwise it is an effect of something else. */
void findings__refused_requests(struct findings_look *look) {
    struct node_load load = look->view->report->load;
    node_load_merge_users(&load); /* the finding names a host, because it needs no login */
    const struct node_client *client = flooding_client(&load);
    const char *name = look->view->status->name;
    const struct findings_totals now = findings__now(look->view);
    const struct findings_totals *before = findings__before(look, 1);
    uint64_t count = now.refused_requests - before->refused_requests;
    uint64_t rate = per_second(count, 1);
    char reason[160], size[TEXT_SIZE_BYTES];
    if (rate <= LIMIT_REFUSED_PER_S ||
        count * 1000 <= (now.requests - before->requests) * LIMIT_REFUSED_PER_MILLE)
        return;
    look->is_effect = client == NULL;
    if (client)
        findings__find(look, findings__self(look), WORST + rate,
                       "the client %s {overloads|overloaded} %s with %" PRIu64
                       " requests and %s per second, and %" PRIu64 " per second {fail|failed}%s",
                       client->address, name, client->per_1000s / 1000,
                       text_print_size(size, client->bytes_per_s), rate, reason_of(&load, reason));
    else
        findings__find(look, findings__self(look), rate,
                       "%s {fails|failed} %" PRIu64 " requests per second%s", name, rate,
                       reason_of(&load, reason));
}

void findings__refused_connections(struct findings_look *look) {
    struct findings_totals now = findings__now(look->view);
    uint64_t count = now.refused_connections - findings__before(look, 10)->refused_connections;
    if (count > 0)
        findings__find(look, findings__self(look), count,
                       "%s {is|was} at its connection limit: it refused %" PRIu64
                       " within ten minutes",
                       look->view->status->name, count);
}

void findings__refused_nodes(struct findings_look *look) {
    struct findings_totals now = findings__now(look->view);
    if (now.refused_nodes > findings__before(look, 10)->refused_nodes)
        findings__find(look, findings__self(look), 0,
                       "%s {rejects|rejected} new nodes: its peer table {is|was} full",
                       look->view->status->name);
}

void findings__refused_messages(struct findings_look *look) {
    struct findings_totals now = findings__now(look->view);
    uint64_t count = now.refused_messages - findings__before(look, 10)->refused_messages;
    if (per_second(count, 10) > LIMIT_REFUSED_PER_S)
        findings__find(look, findings__self(look), 0,
                       "%s {rejects|rejected} messages from other nodes; its log names them",
                       look->view->status->name);
}
