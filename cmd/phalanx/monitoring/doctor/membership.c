/* Whether PEERS and BOOTSTRAP_EXPECT still describe the voters. A running cluster does not need
 * that, but a restore forms the new cluster from these settings. */
#include "findings/findings.h"
#include "phalanx/monitoring/doctor/doctor.h"

#include <inttypes.h>
#include <stdlib.h>

/* Removes the first item, NAME or NAME=ADDRESS, from `peers`, and returns its name. */
static struct bytes take_name(struct bytes *peers) {
    const char *item = (const char *)peers->data;
    size_t item_len = least(strcspn(item, ",") + 1, peers->len);
    *peers = bytes_of(item + item_len, peers->len - item_len);
    item += strspn(item, " ");
    return bytes_of(item, strcspn(item, " =,\n"));
}

static bool is_listed(struct bytes peers, const char *name) {
    while (peers.len > 0)
        if (bytes_equal(take_name(&peers), bytes_of_text(name)))
            return true;
    return false;
}

static bool is_member(const struct node_report *report, struct bytes name) {
    for (size_t i = 0; i < report->member_count; i++)
        if (bytes_equal(name, bytes_of_text(report->members[i].name)))
            return true;
    return false;
}

/* A node need not list itself. */
static bool is_outdated(const struct doctor_member *m, struct bytes peers,
                        struct failure *ret_why) {
    for (size_t i = 0; i < m->report->member_count; i++) {
        const struct node_member *other = &m->report->members[i];
        if (other->is_voter && strcmp(other->name, m->name) != 0 && !is_listed(peers, other->name))
            return FAILURE(ret_why, true, "lacks the voter %s", other->name);
    }
    while (peers.len > 0) {
        struct bytes name = take_name(&peers);
        if (name.len > 0 && !is_member(m->report, name))
            return FAILURE(ret_why, true, "lists %.*s, which is not a member", (int)name.len,
                           (const char *)name.data);
    }
    return false;
}

static struct doctor_problem *add_note(struct doctor *d, const struct doctor_member *m,
                                       const char *setting) {
    struct doctor_problem *p = doctor_add(d, DOCTOR_NOTE, "membership", m->name);
    (void)snprintf(p->setting, sizeof p->setting, "%s", setting);
    return p;
}

/* The default label derives from PEERS, so a blank node with the new list would be refused. */
static void check_peers(struct doctor *d, const struct doctor_member *m, struct bytes peers) {
    struct failure why;
    if (!is_outdated(m, peers, &why))
        return;
    struct doctor_problem *p = add_note(d, m, "PEERS");
    failure_print(&p->text, "PEERS of %s %s, so the cluster may not form again after a restore",
                  m->name, why.text);
    failure_print(&p->action,
                  "when all membership changes are done, list the voters in PEERS and set "
                  "CLUSTER=%s on every member. " FINDINGS_ROLLING_RESTART,
                  m->report->label);
}

static void check_expected_voters(struct doctor *d, const struct doctor_member *m) {
    struct bytes value = doctor_setting(m, "BOOTSTRAP_EXPECT=");
    unsigned long expected = value.len > 0 ? strtoul((const char *)value.data, NULL, 10) : 0;
    if (expected == 0 || expected >= m->status.voter_count)
        return;
    struct doctor_problem *p = add_note(d, m, "BOOTSTRAP_EXPECT");
    failure_print(&p->text,
                  "%s has BOOTSTRAP_EXPECT=%lu, so a restore would not bring back all %" PRIu32
                  " voters",
                  m->name, expected, m->status.voter_count);
    failure_print(&p->action,
                  "set BOOTSTRAP_EXPECT=%" PRIu32 " on every member. " FINDINGS_ROLLING_RESTART,
                  m->status.voter_count);
}

void doctor_check_membership(struct doctor *d, const struct doctor_member *m) {
    /* A separate peer port suggests phalanx-etcd, whose --initial-cluster is normally outdated:
     * installers such as kubeadm never update it. */
    if (m->status.voter_count == 0 || doctor_setting(m, "LISTEN_PEER=").len > 0)
        return;
    struct bytes peers = doctor_setting(m, "PEERS=");
    if (peers.len > 0)
        check_peers(d, m, peers);
    else
        check_expected_voters(d, m);
}
