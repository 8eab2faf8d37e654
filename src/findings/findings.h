/* The findings room: judges. It compares what a node knows with the range in which it should be,
  * and says in a sentence what is not. The dashboard, `phalanx top` and the alerts of
  * deploy/alerts.yaml all judge by the same rules and limits (limits.h). Pure.
 *
 * Each node judges itself, and the leader the cluster. They tell the others, so that every node
 * knows all findings. A finding shows once it has lasted for some seconds, and stays for a while
 * after the figure is back in its range, so a figure near its limit does not flicker. Its alert
 * waits longer, to wake nobody for what passes by itself. */
#ifndef PHALANX_FINDINGS_H
#define PHALANX_FINDINGS_H

#include "node/node_report.h"

/* What is looked at. All borrowed for the call. */
struct findings_view {
    uint64_t now_ms; /* monotonic, from 1 on */
    const struct node_status *status;
    const struct node_report *report; /* all but its `findings` */
};

/* Totals as they were at a minute: what they grew by is judged. */
struct findings_totals {
    uint64_t at_ms;
    uint64_t failovers;
    uint64_t early_compactions;
    uint64_t step_downs; /* of this node */
    uint64_t damaged_records;
    uint64_t refused_messages;
    uint64_t refused_nodes;
    uint64_t refused_connections;
    uint64_t requests;
    uint64_t refused_requests;
    uint64_t audit_lost;
    struct node_late {
        uint64_t identity;
        uint64_t ms;
    } late[MEMBERS_MAX + 1];
};

/* Something out of its range, shown or not yet. */
struct findings_case {
    const struct findings_rule *rule;
    uint64_t subject;  /* the member's identity; 0: the cluster */
    uint64_t since_ms; /* when it was first seen, and last */
    uint64_t seen_ms;
    uint64_t earlier_ms; /* how long it had lasted when it was first seen */
    uint64_t size;       /* of its worst moment, which `finding.past` tells */
    bool is_urgent;
    struct node_finding finding;
};

#define FINDINGS_RETURNS_MAX ((size_t)64)

/* How steadily a member has been connected to this node; or this node to a quorum. */
struct findings_presence {
    char name[NAME_BYTES_MAX]; /* empty: unused */
    enum findings_attendance {
        FINDINGS_UNJUDGED, /* absent since the first look, or while this node had no quorum */
        FINDINGS_PRESENT,
        FINDINGS_ABSENT,
    } attendance;
    uint64_t present_at_ms; /* when its current process was first seen to be connected */
    size_t return_count;    /* noted so far; a ring */
    uint64_t returned_at_ms[FINDINGS_RETURNS_MAX];
};

#define FINDINGS_CASES_MAX ((size_t)64)
#define FINDINGS_MINUTES ((size_t)61)

/* What is remembered from look to look. The caller zeroes it before the first. */
struct findings {
    size_t case_count;
    struct findings_case cases[FINDINGS_CASES_MAX];
    size_t minute_count; /* taken so far; a ring */
    struct findings_totals minutes[FINDINGS_MINUTES];
    struct findings_mark {
        uint64_t at_ms;
        uint64_t last_index; /* of the leader's log */
    } marks[2];              /* the newest first */
    struct findings_presence presences[MEMBERS_MAX + 1];
};

/* Judge what this node is to judge, about once a second. The worst comes first. */
void findings_look(struct findings *findings, const struct findings_view *view,
                   struct node_findings *ret_own);

/* Add what another node has told, but for what each node judges itself. What is there already stays
 * as it is. */
void findings_merge(struct node_findings *all, const struct node_finding *told, size_t count);

/* A notice reports what the cluster has already done, or follows from an operator's choice. */
bool findings_is_notice(const struct node_finding *finding);

/* The worst of the report's findings that needs an operator, or NULL. A notice never does. What a
 * member's restart causes does after `restart_ms`, and a finding of a later version at once. Those
 * that `ignored` names do not count; it is a list as below, or NULL. */
const struct node_finding *findings_needing_operator(const struct node_report *report,
                                                     uint64_t restart_ms, const char *ignored);

/* Whether `list` holds only names of alerts, with commas or spaces between them. */
bool findings_are_alerts(const char *list);

/* Ends advice that needs a restart of members. */
#define FINDINGS_ROLLING_RESTART \
    "Restart one member at a time, each after `phalanx ok-to-stop NAME`"

/* What an operator should do first. The text is constant. */
const char *findings_advice(const struct node_finding *finding);

#endif
