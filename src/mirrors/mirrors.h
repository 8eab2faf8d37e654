/* Decides whether a mirror is behind its folder, for `phalanx mirrors` and for the dashboard. A
 * mirror that hangs, or has lost its permission, cannot say so itself. Pure: the caller reads the
 * store. cmd/phalanx/shared/mirrors/report.h defines the reports. */
#ifndef PHALANX_MIRRORS_H
#define PHALANX_MIRRORS_H

#include "kv/kv.h"

/* The folder of all reports. */
#define MIRROR_REPORTS ".phalanx-mirrors/"

/* ---- A folder -------------------------------------------------------------------------------- */

/* The keys under a prefix at one revision. It starts zeroed. */
struct mirror_content {
    struct bytes prefix; /* borrowed */
    int64_t revision;
    int64_t mod_revision; /* of the newest key */
    int64_t key_count;
};

/* The read that finds a content. The request borrows `prefix` and `memory`. */
struct kv_request mirror_content_request(struct bytes prefix, int64_t revision,
                                         uint8_t memory[static KEY_BYTES_MAX]);
struct mirror_content mirror_content_of(struct bytes prefix, int64_t revision,
                                        const struct kv_response *response);

/* Whether no key was put or deleted since a report with these two fields. */
bool mirror_content_is_as_of(const struct mirror_content *content, int64_t target_revision,
                             int64_t key_count);

/* ---- A report -------------------------------------------------------------------------------- */

/* The content that a mirror has loaded, or is loading. A failure has no position, and stays a
 * failure whatever has happened since. */
struct mirror_position {
    bool is_pending;
    uint64_t cluster_id;
    int64_t target_revision;
    int64_t key_count;
    uint64_t verdict_at_ms;
};

/* Accepts any bytes. False: they are no report with a position. */
bool mirror_position_decode(struct bytes report, struct mirror_position *ret_position);

/* ---- The decision ---------------------------------------------------------------------------- */

enum mirror_lag {
    MIRROR_LAG_NONE,
    MIRROR_LAG_BUSY,    /* it loads an earlier change, and is within its grace period */
    MIRROR_LAG_RECENT,  /* it is behind, but within its grace period */
    MIRROR_LAG_OVERDUE, /* it has been behind for longer, which is a failure */
};

struct mirror_grace {
    int64_t revision; /* of the store when the period began; 0: not looked up; -1: unknown */
    struct mirror_content content;
};

/* The caller sets the first fields, and zeroes the others. A callback returns false if it fails. */
struct mirror_judge {
    uint64_t cluster_id;
    int64_t revision; /* at which the reports were read */
    uint64_t now_ms;  /* since 1970 */
    void *context;
    /* If the revision is compacted, this reads the newest keys. */
    bool (*read_content)(void *context, struct bytes prefix, int64_t revision,
                         struct mirror_content *ret_content);
    bool (*find_moment)(void *context, const struct kv_request *request,
                        struct kv_moment *ret_moment);

    struct mirror_content content;
    struct mirror_grace graces[2]; /* by `is_pending` */
};

/* Borrows `prefix` for as long as the judge is used. Consecutive reports of one folder share their
 * reads. False: a callback has failed. */
MUST_USE bool mirror_judge_lag(struct mirror_judge *judge, struct bytes prefix,
                               const struct mirror_position *position, enum mirror_lag *ret_lag);

#endif
