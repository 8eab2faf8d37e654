/* Time series: what the figures of this node and its cluster were. Pure.
 *
 * Each sample holds the figures of one node_report. The newest samples are kept as they are, and
 * for longer one for each minute. How far back they reach depends on the members and on what
 * changes: with five busy members some hours, and a week of minutes.
 *
 * The clock is the wall's, as people ask by it. When it was set back, the newest samples count, and
 * the older ones of the same times are not shown.
 *
 * Notes lie beside the samples. All is in one piece of memory of SERIES_BYTES, which a file can
 * hold as it is, and which is brought up to date piece by piece. */
#ifndef PHALANX_SERIES_H
#define PHALANX_SERIES_H

#include "node/node_report.h"

/* How often a sample is to be added, in milliseconds. */
#define SERIES_SAMPLE_MS 2000

/* All members of a report. */
#define SERIES_MEMBERS_MAX (MEMBERS_MAX + 1)

/* ---- Figures ------------------------------------------------------------------------------- */

/* Figures of the cluster, and of each member. */
#define SERIES_FIGURES_MAX 32

enum series_kind {
    SERIES_NUMBER,
    SERIES_THOUSANDTHS,
    SERIES_FLAG,
    SERIES_ROLE,  /* enum node_role */
    SERIES_MEMBER /* an identity; 0: none */
};

/* What several samples become when one takes their place. */
enum series_fold { SERIES_LAST, SERIES_MEAN, SERIES_LOWEST, SERIES_HIGHEST };

/* Named as /debug/status names them. */
struct series_figure {
    const char *group; /* the JSON object that has the figure; NULL: the outer one */
    const char *key;   /* NULL: it is not in JSON, which ends the two tables below */
    enum series_kind kind;
    enum series_fold fold;
    bool is_of_status;
    size_t offset; /* in struct node_status, struct node_report or struct node_member */
    size_t bytes;
    const char *metric; /* the name in /metrics, of a counter if it ends in _total; NULL: none */
    const char *help;
    const char *etcd; /* a second name, under which etcd has the same metric */
};

#define SERIES_FIELD(type, field) .offset = offsetof(type, field), .bytes = sizeof((type *)0)->field

/* Each plain number of a node in turn, from index 0 until the result is NULL; and its value. */
const struct series_figure *series_metric_at(size_t index);
uint64_t series_metric_read(const struct series_figure *metric, const struct node_status *status,
                            const struct node_report *report);

extern const struct series_figure series_cluster_figures[SERIES_FIGURES_MAX + 1];
extern const struct series_figure series_member_figures[SERIES_FIGURES_MAX + 1];

/* ---- Samples ------------------------------------------------------------------------------- */

/* Any figure may be NODE_UNKNOWN. */
struct series_member {
    uint64_t identity;
    char name[NAME_BYTES_MAX];
    char region[SHORT_NAME_BYTES_MAX];
    uint64_t figures[SERIES_FIGURES_MAX];
    uint64_t trips_us[SERIES_MEMBERS_MAX]; /* round trips to members[i] of the sample */
};

struct series_sample {
    uint64_t at_ms;     /* since 1970 */
    uint64_t count;     /* samples that this one stands for */
    bool follows_a_gap; /* the node did not run for a while before it */
    uint64_t figures[SERIES_FIGURES_MAX];
    size_t member_count;
    struct series_member members[SERIES_MEMBERS_MAX]; /* this node first */
};

void series_sample_of(const struct node_status *status, const struct node_report *report,
                      struct series_sample *ret_sample);

/* NULL: it was no member then. */
const struct series_member *series_find(const struct series_sample *sample, uint64_t identity);

/* ---- The series ---------------------------------------------------------------------------- */

struct series;

/* NULL: no memory. */
struct series *series_new(void);
void series_free(struct series *series);

/* Notes beside the samples: bytes of the caller's, one list of each kind. The oldest give way. */
enum series_notes { SERIES_EVENTS, SERIES_LOADS, SERIES_FINDINGS, SERIES_STATES };
#define SERIES_NOTES 4
#define SERIES_NOTE_BYTES_MAX ((size_t)15 * 1024)
#define SERIES_NOTES_BYTES_MAX ((size_t)384 * 1024) /* all of one kind */

void series_add_note(struct series *series, enum series_notes kind, struct bytes note);
typedef void series_visit(void *context, struct bytes note);
void series_each_note(const struct series *series, enum series_notes kind, series_visit *visit,
                      void *context);

/* A sample of the same time as the one before is ignored. */
void series_add(struct series *series, const struct series_sample *sample);

struct series_range {
    uint64_t from_ms;
    uint64_t until_ms;
    size_t points; /* samples to be returned, at most */
};

/* The samples of a time in their order, folded to as few as `range` says. Returns how many. */
size_t series_read(const struct series *series, const struct series_range *range,
                   struct series_sample *ret_samples);

/* The time of the oldest sample; 0: there is none. */
uint64_t series_oldest_ms(const struct series *series);
/* Likewise of the sample that was added last. */
uint64_t series_newest_ms(const struct series *series);

/* ---- In a file ----------------------------------------------------------------------------- */

#define SERIES_BYTES ((size_t)4964 * 1024)
/* A file may end here, before the notes of SERIES_STATES: it then has none. */
#define SERIES_STATES_AT ((size_t)4900 * 1024)
#define SERIES_PIECE_BYTES_MAX ((size_t)16 * 1024)

/* To read a file into, before anything is added. Then series_resume() goes on with what it holds.
 * False: no such series, or one in another format; it is empty. */
uint8_t *series_memory(struct series *series);
bool series_resume(struct series *series);

/* What is to be written to a file. */
struct series_piece {
    size_t offset;
    size_t len;
    uint8_t data[SERIES_PIECE_BYTES_MAX];
};

/* The next piece that has changed since it was taken last. False: there is none. */
bool series_take_piece(struct series *series, struct series_piece *ret_piece);
/* The file is lost, or was never there: begin with all of it. */
void series_renew(struct series *series);

#endif
