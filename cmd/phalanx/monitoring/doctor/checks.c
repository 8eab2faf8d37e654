/* What is wrong with a member's connections and state, and its alerts. */
#include "findings/findings.h"
#include "health/health.h"
#include "phalanx/client/messages.h"
#include "phalanx/monitoring/doctor/doctor.h"
#include "phalanx/shared/host.h"

#include <inttypes.h>
#include <stdlib.h>

struct doctor_problem *doctor_add(struct doctor *d, enum doctor_severity severity,
                                  const char *check, const char *member) {
    struct doctor_problem *list = reallocarray(d->problems, d->problem_count + 1, sizeof *list);
    CHECK(list != NULL);
    d->problems = list;
    struct doctor_problem *p = &list[d->problem_count++];
    for (; p > list && p[-1].severity > severity; p--)
        *p = p[-1];
    *p = (struct doctor_problem){.severity = severity};
    (void)snprintf(p->check, sizeof p->check, "%s", check);
    (void)snprintf(p->member, sizeof p->member, "%s", member);
    return p;
}

static bool has_problem(const struct doctor *d, const char *check, const char *member) {
    for (size_t i = 0; i < d->problem_count; i++)
        if (strcmp(d->problems[i].check, check) == 0 &&
            (!member || strcmp(d->problems[i].member, member) == 0))
            return true;
    return false;
}

/* ---- Connections --------------------------------------------------------------------------- */

/* The entry for `other` in the report of `m`; NULL: `m` does not list it as a member. */
static const struct node_member *view_of(const struct doctor_member *m,
                                         const struct doctor_member *other) {
    for (size_t i = 1; m->report && i < m->report->member_count; i++)
        if (m->report->members[i].identity == other->identity)
            return &m->report->members[i];
    return NULL;
}

/* Whether it has responded, or another member is connected to it. */
static bool is_running(const struct doctor *d, const struct doctor_member *m) {
    for (size_t i = 0; i < d->member_count; i++) {
        const struct node_member *view = view_of(&d->members[i], m);
        if (view && view->is_connected)
            return true;
    }
    return m->report != NULL;
}

/* The usual hint would advise root to leave out a key that only the settings file has. */
static const char *hint_of(const struct doctor_member *m) {
    if (cli_host_is_local(m->address) && strstr(m->failure.detail, "wrong version number"))
        return " (the service runs without the cluster key, or this is its HTTP port)";
    return cli_failure_hint(&m->failure);
}

static bool is_voter(const struct doctor *d, const struct doctor_member *m) {
    for (size_t i = 0; i < d->member_count; i++) {
        const struct node_member *view = view_of(&d->members[i], m);
        if (view && view->is_voter)
            return true;
    }
    return false;
}

/* A lost learner is replaced like a voter, but raises no alert. */
static void advise_on_absence(const struct doctor *d, const struct doctor_member *m,
                              struct doctor_problem *p) {
    doctor_advise(p, "PhalanxVoterAway");
    doctor_fill_in(p, "member remove NAME", "member remove", bytes_of_text(m->name));
    if (has_problem(d, "quorum", NULL))
        failure_print(&p->action, "start it, or check its log and its network. Keep its data "
                                  "directory: without a quorum, no member can be replaced");
    if (!is_voter(d, m))
        p->alert = NULL;
}

static void check_response(struct doctor *d, const struct doctor_member *m) {
    bool is_heard = is_running(d, m);
    bool is_refused = !doctor_is_silent(m);
    struct doctor_problem *p = doctor_add(d, is_heard ? DOCTOR_WARNING : DOCTOR_CRITICAL,
                                          "unreachable", doctor_name_of(m));
    failure_print(&p->text, "%s %s%s%s: %s%s", doctor_name_of(m),
                  is_refused ? "refuses the request" : "is unreachable",
                  *m->name && *m->address ? " at " : "", *m->name ? m->address : "",
                  m->failure.detail, hint_of(m));
    if (is_refused)
        failure_print(&p->action, "check the credentials, and that this is a Phalanx server");
    else if (is_heard)
        failure_print(&p->action,
                      "other members are still connected to it: check its ADVERTISE_ADDR, or "
                      "give -addr an address of it that works from this machine");
    else if (*m->name)
        advise_on_absence(d, m, p);
    else if (cli_host_is_local(m->address))
        failure_print(&p->action, "read `journalctl -u phalanx`. If " CLI_HOST_SETTINGS
                                  " has changed since the start, run `systemctl restart phalanx`");
    else
        failure_print(&p->action, "check the address, and that the server runs");
}

static void check_pages(struct doctor *d, const struct doctor_member *m) {
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "incomplete", m->name);
    failure_print(&p->text, "the settings, clock or logs of %s cannot be read: %s", m->name,
                  m->failure.detail);
    failure_print(&p->action, "try again, with a longer -timeout");
}

/* The member through which `m` reaches the one that `view` shows; NULL: none. */
static const struct node_member *relay_of(const struct doctor_member *m,
                                          const struct node_member *view) {
    return view && view->relay != 0 ? node_member_find(m->report, view->relay) : NULL;
}

static void check_link(struct doctor *d, const struct doctor_member *a,
                       const struct doctor_member *b) {
    const struct node_member *there = view_of(a, b);
    const struct node_member *back = view_of(b, a);
    bool are_connected = (!there || there->is_connected) && (!back || back->is_connected);
    const struct node_member *relay = relay_of(a, there) ? relay_of(a, there) : relay_of(b, back);
    if (are_connected && !relay)
        return;
    const char *reason = *a->status.peer_problem ? a->status.peer_problem : b->status.peer_problem;
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "partition", a->name);
    if (are_connected)
        failure_print(&p->text,
                      "the link between %s and %s is broken, so they take a detour through %s%s%s",
                      a->name, b->name, relay->name, *reason ? ": " : "", reason);
    else
        failure_print(&p->text, "%s and %s both run, but are not connected%s%s", a->name, b->name,
                      *reason ? ": " : "", reason);
    doctor_advise(p, "PhalanxLinkBroken");
    if (strstr(reason, "TLS") || strstr(reason, "certificate") || strstr(reason, "_KEY"))
        failure_print(&p->action, "%s, and their certificates and keys", p->action.text);
}

static void check_bbr(struct doctor *d, const struct doctor_member *m) {
    if (!m->lacks_bbr)
        return;
    struct doctor_problem *p = doctor_add(d, DOCTOR_NOTE, "bbr", m->name);
    failure_print(&p->text,
                  "%s cannot use BBR congestion control for its distant peers, so packet loss "
                  "slows large writes and snapshots",
                  m->name);
    failure_print(&p->action, "on its host, run `modprobe tcp_bbr` and `sysctl -w "
                              "net.ipv4.tcp_allowed_congestion_control='reno cubic bbr'` as root");
}

/* ---- Each member's state ------------------------------------------------------------------- */

static bool has_quorum(const struct doctor_member *m) {
    const struct health health = health_judge(&m->status, NULL);
    return m->report && health_is(&health, HEALTH_HAS_LEADER) &&
           m->report->voters_in_reach >= m->report->quorum;
}

/* The command names the backup, because a survivor may lag far behind it. The placeholder stays if
 * no member's settings are known. */
static void advise_on_lost_quorum(const struct doctor *d, struct doctor_problem *p) {
    struct bytes url = {0};
    for (size_t i = 0; i < d->member_count && url.len == 0; i++) {
        const struct bytes setting = doctor_setting(&d->members[i], "BACKUP_URL=");
        url = setting.data ? setting : url;
    }
    doctor_advise(p, "PhalanxNoLeader");
    if (url.data)
        doctor_fill_in(p, " -backup URL", url.len > 0 ? " -backup" : "", url);
}

/* Reports a lost quorum from the view of the member with the most connections. */
static void check_quorum(struct doctor *d) {
    const struct doctor_member *best = NULL;
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++) {
        if (has_quorum(m))
            return;
        if (m->report && m->status.voter_count > 0 &&
            (!best || m->report->voters_in_reach > best->report->voters_in_reach))
            best = m;
    }
    if (!best)
        return;
    bool is_lost = best->report->voters_in_reach < best->report->quorum;
    struct doctor_problem *p = doctor_add(d, DOCTOR_CRITICAL, "quorum", "");
    failure_print(&p->text,
                  "the cluster has no %s, so writes fail: %" PRIu32 " of %" PRIu32
                  " voters are connected, and %" PRIu32 " are needed",
                  is_lost ? "quorum" : "leader", best->report->voters_in_reach,
                  best->status.voter_count, best->report->quorum);
    if (is_lost) {
        advise_on_lost_quorum(d, p);
        return;
    }
    p->alert = "PhalanxNoLeader";
    failure_print(&p->action, "wait for the election. If it does not end, check the timeouts");
}

/* Only an alarm that a client has raised must be disarmed. A member also reports NOSPACE while its
 * peers are full, but that ends by itself, and has its own alert. */
static bool has_raised_space_alarm(const struct doctor_member *m) {
    for (size_t i = 1; i < m->report->member_count; i++)
        if (m->report->members[i].is_connected && m->report->members[i].digest.disk_is_full)
            return false;
    return m->status.has_space_alarm;
}

static bool lacks_snapshot_space(const struct doctor_member *m) {
    struct node_finding finding = {.name = "PhalanxSnapshotNoSpace"};
    (void)snprintf(finding.about, sizeof finding.about, "%s", m->name);
    return node_findings_have(&m->report->findings, &finding);
}

static void check_state(struct doctor *d, const struct doctor_member *m) {
    const struct node_status *s = &m->status;
    const struct health health = health_judge(s, NULL);
    enum health_verdict verdict =
        health_is(&health, HEALTH_SERVES_READS) ? HEALTH_JOINED : HEALTH_SERVES_READS;
    bool is_explained = (!*s->waiting && has_problem(d, "quorum", NULL)) || lacks_snapshot_space(m);
    if (!health_is(&health, verdict) && !is_explained) {
        struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "waiting", m->name);
        failure_print(&p->text, "%s is not ready: %s", m->name, health.reasons[verdict].text);
        p->alert = "PhalanxNotReady";
        failure_print(&p->action, "%s",
                      *s->peer_problem ? s->peer_problem
                                       : "check its connections, its timeouts and its log");
    }
    bool is_intact = health_is(&health, HEALTH_INTACT);
    if ((!is_intact || has_raised_space_alarm(m)) && !has_problem(d, "alarm", NULL)) {
        struct doctor_problem *p = doctor_add(d, DOCTOR_CRITICAL, "alarm", "");
        failure_print(&p->text, "the alarm %s is raised", is_intact ? "NOSPACE" : "CORRUPT");
        failure_print(&p->action, "remove its cause, then run `etcdctl alarm disarm`");
    }
}

/* Whether the problem behind this alert has already been reported. */
static bool is_known(const struct doctor *d, const struct node_finding *finding) {
    static const char *const checks[][2] = {
        {"PhalanxNoLeader", "quorum"},       {"PhalanxNoLeader", "waiting"},
        {"PhalanxVoterAway", "unreachable"}, {"PhalanxVoterAway", "partition"},
        {"PhalanxLinkBroken", "partition"},  {"PhalanxNotReady", "quorum"},
        {"PhalanxClocks", "clock"},          {"PhalanxVersions", "version"},
        {"PhalanxKeyRotation", "rotation"}};
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++)
        if (strcmp(finding->name, checks[i][0]) == 0 && has_problem(d, checks[i][1], NULL))
            return true;
    return has_problem(d, finding->name, finding->about);
}

static enum doctor_severity severity_of(const struct doctor *d,
                                        const struct node_finding *finding) {
    if (d->flags->ignores_notices && findings_is_notice(finding))
        return DOCTOR_NOTE;
    return finding->severity == NODE_CRITICAL ? DOCTOR_CRITICAL : DOCTOR_WARNING;
}

static void check_alerts(struct doctor *d, const struct node_findings *findings) {
    for (const struct node_finding *f = findings->list; f < findings->list + findings->count; f++) {
        if (is_known(d, f))
            continue;
        struct doctor_problem *p = doctor_add(d, severity_of(d, f), f->name, f->about);
        p->alert = f->name;
        failure_print(&p->text, "%s", f->text);
        failure_print(&p->action, "%s", findings_advice(f));
    }
}

/* ---- Mistakes in the settings -------------------------------------------------------------- */

/* Whether a node that runs, or is connected, has the name of `m` and another identity. */
static bool has_namesake(const struct doctor *d, const struct doctor_member *m) {
    for (const struct doctor_member *other = d->members; other < m; other++)
        if (strcmp(other->name, m->name) == 0 && is_running(d, other) &&
            (other->status.cluster_id == m->status.cluster_id || other->status.cluster_id == 0 ||
             m->status.cluster_id == 0))
            return true;
    return false;
}

static void check_name(struct doctor *d, const struct doctor_member *m) {
    if (!is_running(d, m) || !has_namesake(d, m) || has_problem(d, "name", m->name))
        return;
    struct doctor_problem *p = doctor_add(d, DOCTOR_CRITICAL, "name", m->name);
    (void)snprintf(p->setting, sizeof p->setting, "NODE_ID");
    failure_print(&p->text, "several running nodes have the NODE_ID %s", m->name);
    failure_print(&p->action,
                  "give each node its own NODE_ID, which defaults to the host name, and "
                  "restart it. A node that has already joined also needs --adopt");
}

/* `systemctl enable --now` does not restart a service that was started before its file was
 * edited. */
static void check_restart(struct doctor *d, const struct doctor_member *m) {
    static const char *const names[] = {"PEERS", "SEEDS", "DISCOVERY_DNS"};
    if (!cli_host_is_local(m->address) || !m->pages[DOCTOR_SETTINGS])
        return;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char unset[32];
        (void)snprintf(unset, sizeof unset, "\n%s=\n", names[i]);
        if (!*cli_host_setting(names[i]) || !strstr(m->pages[DOCTOR_SETTINGS], unset))
            continue;
        struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "restart", m->name);
        failure_print(&p->text, "%s runs without the %s in " CLI_HOST_SETTINGS, m->name, names[i]);
        failure_print(&p->action, "run `systemctl restart phalanx`");
    }
}

static bool has_cluster(const struct doctor *d) {
    for (size_t i = 0; i < d->member_count; i++)
        if (d->members[i].status.cluster_id != 0)
            return true;
    return false;
}

/* ---- All checks ---------------------------------------------------------------------------- */

void doctor_check(struct doctor *d) {
    const struct doctor_member *end = d->members + d->member_count;
    for (const struct doctor_member *m = d->members; m < end; m++)
        check_name(d, m);
    if (d->problem_count > 0 && !has_cluster(d))
        return; /* all else follows from the duplicate name */
    check_quorum(d);
    doctor_check_rotation(d);
    doctor_compare(d);
    for (const struct doctor_member *m = d->members; m < end; m++) {
        if (!m->report) {
            check_response(d, m);
            continue;
        }
        if (m->failure.code != RPC_OK)
            check_pages(d, m);
        check_state(d, m);
        check_restart(d, m);
        check_bbr(d, m);
        for (const struct doctor_member *other = m + 1; other < end; other++)
            if (other->report)
                check_link(d, m, other);
    }
    for (const struct doctor_member *m = d->members; m < end; m++)
        if (m->report)
            check_alerts(d, &m->report->findings);
    doctor_check_monitor(d);
    if (has_problem(d, "PhalanxStartedAlone", NULL) || has_problem(d, "PhalanxVotersMissing", NULL))
        return; /* the voters are incomplete, so they differ from the settings */
    for (const struct doctor_member *m = d->members; m < end; m++)
        if (m->report)
            doctor_check_membership(d, m);
}
