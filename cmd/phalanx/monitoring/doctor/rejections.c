/* Folders whose stored values the hosts have rejected. `env` and later changes still get those. */
#include "phalanx/client/messages.h"
#include "phalanx/monitoring/doctor/doctor.h"
#include "phalanx/shared/mirrors/hosts.h"

#include <inttypes.h>

static bool has_leader(const struct doctor *d) {
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++)
        if (m->report != nullptr && m->status.role == NODE_LEADER)
            return true;
    return false;
}

static void add_rejection(struct doctor *d, const struct mirror_host *host) {
    const struct mirror_report *report = &host->report;
    const struct bytes rejecter =
        report->rejected_by[0] != '\0' ? bytes_of_text(report->rejected_by) : host->name;
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "rejected", "");
    p->names_keys = true;
    failure_print(&p->text,
                  "the stored values of %s are rejected: the host %s has stopped the rollout of "
                  "revision %" PRId64,
                  cli_quote_key(host->prefix).text, cli_quote_key(rejecter).text,
                  report->target_revision);
    failure_print(&p->action, "`phalanx mirrors` shows the reason, and `phalanx log` the change. "
                              "Correct it or roll it back");
}

/* The reports of a subfolder may lie between those of its parent. */
static bool is_first_rejection(const struct mirror_hosts *all, size_t index) {
    const struct mirror_host *host = all->hosts[index];
    if (host->report.state != MIRROR_REJECTED)
        return false;
    while (index-- > 0)
        if (all->hosts[index]->report.state == MIRROR_REJECTED &&
            bytes_equal(all->hosts[index]->prefix, host->prefix))
            return false;
    return true;
}

/* A leader takes a moment to notice that it has lost its quorum. */
static void add_unread(struct doctor *d) {
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "rejected", "");
    failure_print(&p->text, "the hosts' reports could not be read, so a rejected change may stand");
    failure_print(&p->action, "run `phalanx mirrors` once the cluster serves reads");
}

void doctor_check_rejections(struct doctor *d, struct cli_caller *caller) {
    struct mirror_hosts all = {};
    enum mirror_visibility visibility;
    if (!has_leader(d))
        return;
    cli_caller_hurry(caller);
    cli_caller_expect(caller, RPC_UNAUTHENTICATED);  /* the other checks need no login */
    cli_caller_expect(caller, RPC_INVALID_ARGUMENT); /* as etcd's API says it */
    cli_caller_expect(caller, RPC_UNAVAILABLE);
    cli_caller_expect(caller, RPC_DEADLINE_EXCEEDED);
    enum cli_exit end = mirror_hosts_read_visible(&all, caller, "doctor", &visibility);
    if (cli_exit_is_outage(end))
        add_unread(d);
    for (size_t i = 0; end == CLI_EXIT_OK && i < all.count; i++)
        if (is_first_rejection(&all, i))
            add_rejection(d, all.hosts[i]);
    arena_close(&all.arena);
}
