/* Why the heartbeat monitor at MONITOR_URL gets no requests, or would get none after a failover. */
#include "findings/findings.h"
#include "health/health.h"
#include "phalanx/monitoring/doctor/doctor.h"

#define CHECK_NAME "monitor"

/* The member whose URL the others should have: the leader, if it has one. NULL: none has one. */
static const struct doctor_member *find_reference(const struct doctor *d) {
    const struct doctor_member *reference = NULL;
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++)
        if (*m->monitor.fingerprint && (!reference || m->status.role == NODE_LEADER))
            reference = m;
    return reference;
}

static void check_url(struct doctor *d, const struct doctor_member *m,
                      const struct doctor_member *reference) {
    if (!m->pages[DOCTOR_STATUS] ||
        strcmp(m->monitor.fingerprint, reference->monitor.fingerprint) == 0)
        return;
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, CHECK_NAME, m->name);
    (void)snprintf(p->setting, sizeof p->setting, "MONITOR_URL");
    if (*m->monitor.fingerprint)
        failure_print(&p->text, "%s has another MONITOR_URL than %s", m->name, reference->name);
    else
        failure_print(&p->text, "%s has no MONITOR_URL, but %s has one", m->name, reference->name);
    failure_print(&p->text, "%s, so requests to the monitor %s", p->text.text,
                  m->status.role == NODE_LEADER ? "have stopped: it is the leader"
                                                : "stop if it becomes the leader");
    failure_print(&p->action,
                  "set the same MONITOR_URL on every member. " FINDINGS_ROLLING_RESTART);
}

/* This is a note, because other checks report the cause as a problem. */
static void note_stop(struct doctor *d, const char *member, const char *cause) {
    struct doctor_problem *p = doctor_add(d, DOCTOR_NOTE, CHECK_NAME, member);
    failure_print(&p->text, "requests to MONITOR_URL have stopped: %s", cause);
    failure_print(&p->action, "correct that problem; the requests then resume by themselves");
}

static void check_requests(struct doctor *d, const struct doctor_member *leader) {
    if (*leader->monitor.stopped_by)
        note_stop(d, leader->name, leader->monitor.stopped_by);
    if (!*leader->monitor.error)
        return;
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, CHECK_NAME, leader->name);
    failure_print(&p->text, "the last request of %s to MONITOR_URL failed: %s", leader->name,
                  leader->monitor.error);
    failure_print(&p->action, "check MONITOR_URL, and the member's network, proxy (https_proxy) "
                              "and CA bundle (SSL_CERT_FILE)");
}

static void note_ignored(struct doctor *d, const struct doctor_member *m) {
    const struct bytes names = doctor_setting(m, "MONITOR_IGNORE=");
    if (names.len == 0)
        return;
    struct doctor_problem *p = doctor_add(d, DOCTOR_NOTE, CHECK_NAME, m->name);
    (void)snprintf(p->setting, sizeof p->setting, "MONITOR_IGNORE");
    failure_print(&p->text, "the heartbeat monitor does not alert you of %.*s", (int)names.len,
                  (const char *)names.data);
    failure_print(&p->action, "remove an alert from MONITOR_IGNORE once its cause is gone");
}

void doctor_check_monitor(struct doctor *d) {
    const struct doctor_member *reference = find_reference(d);
    bool has_leader = false;
    if (!reference)
        return;
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++) {
        const struct health health = health_judge(&m->status, NULL);
        has_leader = has_leader || health_is(&health, HEALTH_HAS_LEADER);
        check_url(d, m, reference);
        check_requests(d, m);
    }
    if (!has_leader)
        note_stop(d, "", "the cluster has no leader");
    note_ignored(d, reference);
}
