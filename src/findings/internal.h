/* Private to the findings room. */
#ifndef PHALANX_FINDINGS_INTERNAL_H
#define PHALANX_FINDINGS_INTERNAL_H

#include "findings/findings.h"
#include "health/health.h"

/* Who judges. */
enum findings_judge {
    JUDGED_BY_ITSELF, /* each node itself, by what only it knows */
    JUDGED_BY_LEADER, /* the leader judges the cluster; without one, each node does */
    JUDGED_BY_ALL,    /* each node, for its own viewers; what others tell does not count */
};

struct findings_look;

struct findings_rule {
    const char *name;
    enum node_severity severity;
    enum findings_judge judge;
    bool is_effect;   /* of others, if there are any at the same time */
    uint32_t after_s; /* it shows when it has lasted for so long, */
    uint32_t stays_s; /* and for so long after it was last seen */
    const char *section;
    const char *figure;
    void (*look)(struct findings_look *look); /* calls findings__find() */
};

/* The worst first, of each severity. */
extern const struct findings_rule findings__rules[];
extern const size_t findings__rule_count;

/* What an operator should do about each alert. */
struct findings_advice {
    const char *name;
    const char *text;
};

extern const struct findings_advice findings__advice[];
extern const size_t findings__advice_count;

/* One rule at work. */
struct findings_look {
    struct findings *findings;
    const struct findings_view *view;
    const struct health *health;
    const struct findings_rule *rule;
    bool is_effect; /* these three are at first as the rule has them */
    const char *section;
    const char *figure;
    bool is_urgent;     /* the finding shows without the rule's delay */
    uint64_t lasted_ms; /* how long it has been so, if the rule knows */
};

/* This node as a member. NULL before the first report. */
static inline const struct node_member *findings__self(const struct findings_look *look) {
    const struct node_report *report = look->view->report;
    return report->member_count > 0 ? &report->members[0] : NULL;
}

/* Something is out of its range; `subject` is NULL for the cluster. A later sentence of the same
 * rule about the same subject replaces the one before. Once it is over, the one of the largest
 * `size` tells what it was like. In the sentence "it {takes|took} a second" the first word of the
 * two is for as long as it is so, and the second one for later. A long sentence is shortened by
 * sentence_fit(), so the most important clause comes first. */
void findings__find(struct findings_look *look, const struct node_member *subject, uint64_t size,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Whether a call ended with this status of gRPC because the node had no room for it, or no time. */
static inline bool is_overload(unsigned code) {
    return code == 4 /* DEADLINE_EXCEEDED */ || code == 8 /* RESOURCE_EXHAUSTED */;
}

/* ---- What totals grew by --------------------------------------------------------------------- */

/* Note the totals, once a minute. */
void findings__count(struct findings *findings, const struct findings_view *view);

/* The totals of now, and those of `minutes` ago, or of the first look if that was later. */
struct findings_totals findings__now(const struct findings_view *view);
const struct findings_totals *findings__before(const struct findings_look *look, unsigned minutes);

/* ---- The rules, by what they look at --------------------------------------------------------- */

void findings__no_leader(struct findings_look *look);
void findings__no_failure_left(struct findings_look *look);
void findings__voter_away(struct findings_look *look);
void findings__one_region(struct findings_look *look);
void findings__link_broken(struct findings_look *look);
void findings__follower_behind(struct findings_look *look);
void findings__late_reader(struct findings_look *look);
void findings__elections(struct findings_look *look);
void findings__slow_commits(struct findings_look *look);
void findings__leader_misplaced(struct findings_look *look);
void findings__versions(struct findings_look *look);
void findings__clocks(struct findings_look *look);

void findings__flapping(struct findings_look *look);
void findings__one_way(struct findings_look *look);
void findings__not_ready(struct findings_look *look);
void findings__disk_full(struct findings_look *look);
void findings__quota(struct findings_look *look);
void findings__history_short(struct findings_look *look);
void findings__disk_low(struct findings_look *look);
void findings__no_repair_space(struct findings_look *look);
void findings__snapshot_no_space(struct findings_look *look);
void findings__disk_fills(struct findings_look *look);
void findings__damage(struct findings_look *look);
void findings__member_diverged(struct findings_look *look);
void findings__cluster_diverged(struct findings_look *look);
void findings__replaced(struct findings_look *look);
void findings__sealed(struct findings_look *look);
void findings__archive_shared(struct findings_look *look);
void findings__restored(struct findings_look *look);
void findings__restore_at_risk(struct findings_look *look);
void findings__voters_missing(struct findings_look *look);
void findings__started_alone(struct findings_look *look);
void findings__volume_missing(struct findings_look *look);
void findings__backup(struct findings_look *look);
void findings__cpu_starved(struct findings_look *look);
void findings__slow_disk(struct findings_look *look);
void findings__certificates_end(struct findings_look *look);
void findings__certificate_files(struct findings_look *look);
void findings__key_optional(struct findings_look *look);
void findings__key_rotation(struct findings_look *look);
void findings__client_certificates(struct findings_look *look);
void findings__protection_dropped(struct findings_look *look);
void findings__audit_lost(struct findings_look *look);
void findings__certificates(struct findings_look *look);
void findings__sessions(struct findings_look *look);
void findings__refused_requests(struct findings_look *look);
void findings__refused_nodes(struct findings_look *look);
void findings__refused_messages(struct findings_look *look);
void findings__refused_connections(struct findings_look *look);

#endif
