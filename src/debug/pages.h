/* The pages as text: pure functions of what a request sees. */
#ifndef PHALANX_DEBUG_PAGES_H
#define PHALANX_DEBUG_PAGES_H

#include "base/json.h"
#include "base/text.h"
#include "debug/timeline.h"
#include "health/health.h"
#include "os/log_tail.h"
#include "os/process.h"
#include "series/series.h"

/* The largest page: mostly names of members in rows and columns, each byte of them escaped. What a
 * cluster of five needs is a tenth. */
#define DEBUG_PAGE_BYTES_MAX (2 * MIB)

/* What one request sees. */
struct debug_view {
    struct node_status status; /* the published copy */
    struct node_report report; /* likewise; `unix_ms` 0: none yet */
    struct process_use process;
    bool shows_keys; /* to this request */
    const char *region;
    const char *version;
    const char *commit;
};

/* Opens this object of /debug/status, and writes the numbers that series/metrics.c lists for it. */
void debug__open_group(struct json *j, const struct debug_view *view, const char *group);

/* The parts of /debug/status about the others. */
void debug__put_findings(struct json *j, const struct node_findings *findings);
void debug__put_peer_names(struct json *j, const struct node_report *report);
void debug__put_cluster(struct json *j, const struct debug_view *view);
void debug__put_placement(struct json *j, const struct node_report *report);
void debug__put_reads(struct json *j, const struct node_report *report);
void debug__put_peers(struct json *j, const struct debug_view *view);
void debug__put_gossip(struct json *j, const struct node_report *report);
void debug__put_mesh(struct json *j, const struct debug_view *view);
void debug__put_log(struct json *j, const struct node_log *log);
void debug__put_resources(struct json *j, const struct node_resources *resources);
void debug__put_load(struct json *j, const struct node_load *load);
const char *debug__role_name(enum node_role role);

void debug__print_index(const struct debug_view *view, struct text_writer *w);
void debug__print_health(const struct debug_view *view, struct text_writer *w);
void debug__print_ready(const struct debug_view *view, struct text_writer *w);
void debug__print_status(const struct debug_view *view, struct text_writer *w);
void debug__print_metrics(const struct debug_view *view, struct text_writer *w);
/* The part of it under the names that etcd has. */
void debug__put_etcd_metrics(struct text_writer *w, const struct debug_view *view);
/* Entries that a leader has in its log and that are not yet committed. */
uint64_t debug__pending(const struct node_status *status);

/* What is kept for /debug/history: an object with its time. */
void debug__print_past_load(const struct node_report *report, struct text_writer *w);
/* As a whole, once it is over. `at_ms` is when it was last reported, since 1970. */
void debug__print_past_finding(const struct node_finding *finding, uint64_t at_ms,
                               struct text_writer *w);

/* Such objects, with commas between them. */
struct debug_notes {
    char text[SERIES_NOTES_BYTES_MAX];
    size_t len;
};

/* What the figures were. */
struct debug_history {
    struct series_range range;
    uint64_t oldest_ms; /* of all samples that are kept; 0: there is none */
    size_t count;
    struct series_sample *samples; /* with room for range.points */
    struct timeline timeline;      /* the events of that time; the newest, if there are too many */
    struct debug_notes loads;      /* what clients did then */
    struct debug_notes findings;   /* what was wrong, in the order in which it ended */
};
/* False: no memory. */
bool debug__print_history(const struct debug_history *history, struct text_writer *w);

/* What the members say of that time, and their clients' load now. */
struct survey_result;
void debug__print_cluster(const struct survey_result *result, const struct series_range *range,
                          struct text_writer *w);

/* The lines of the log after the one with this id. */
void debug__print_log(enum log_level level, uint64_t after, struct text_writer *w);

/* A page of keys. */
#define DEBUG_KEYS_BYTES_MAX \
    (DEBUG_KEYS_MAX * (8 * KEY_BYTES_MAX + 6 * DEBUG_VALUE_BYTES_MAX + 256))
void debug__print_keys(const struct debug_keys *keys, struct text_writer *w);

#endif
