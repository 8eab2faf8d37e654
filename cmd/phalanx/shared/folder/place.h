/* The keys that an argument X stands for, as spans that requests can name.
 *
 * base/key_name.h has the meaning: X is the key X and the folder X/, and X/ only the folder. Only
 * -prefix selects all keys that begin with X. A command that grants, hides or watches X takes the
 * parts of cli_place_of_name(), as none of them need exist yet. A command that reads X begins with
 * a survey. */
#ifndef PHALANX_CLI_PLACE_H
#define PHALANX_CLI_PLACE_H

#include "base/arena.h"
#include "base/key_name.h"
#include "phalanx/client/pager.h"

/* Each key of a place begins with its path. */
struct cli_place {
    char path[KEY_BYTES_MAX + 1]; /* a zero follows */
    size_t len;
    bool is_key;    /* only the key `path` */
    bool is_prefix; /* all keys that begin with `path`. Without either flag, `path` is a name */
};

/* The whole meaning of X. CLI_EXIT_USAGE: it is too long, and a line on stderr says so. */
enum cli_exit cli_place_of_name(struct cli_place *place, const char *command, struct bytes name,
                                bool is_prefix);

/* Only the key, or only the folder, which gets its final slash. False: the path is too long. */
MUST_USE bool cli_place_init(struct cli_place *place, struct bytes name, bool is_key);

static inline struct bytes cli_place_path(const struct cli_place *place) {
    return bytes_of(place->path, place->len);
}

/* Whether the place is a key and a folder. */
bool cli_place_is_both(const struct cli_place *place);

/* Splits a place that is both into its key and its folder, in this order, and copies any other.
 * Returns the number of parts. */
#define CLI_PLACE_PARTS_MAX 2
size_t cli_place_parts(const struct cli_place *place,
                       struct cli_place ret_parts[static CLI_PLACE_PARTS_MAX]);

/* The span of a place that is not both. It borrows the place and `memory`. */
struct kv_span cli_place_span(const struct cli_place *part, uint8_t memory[static KEY_BYTES_MAX]);

bool cli_place_has(const struct cli_place *place, struct bytes key);

/* Whether every key of `inner` also belongs to `outer`. */
bool cli_place_contains(const struct cli_place *outer, const struct cli_place *inner);

/* The key whose rest after the place's path is `name`. */
struct bytes cli_place_key(const struct cli_place *place, struct bytes name, struct arena *arena);

/* The reverse. It borrows the key. */
struct bytes cli_place_name(const struct cli_place *place, struct bytes key);

/* A name that selects all keys of the place: its path, or the folder in which a prefix lies. */
struct bytes cli_place_name_around(const struct cli_place *place);

/* ---- What exists ----------------------------------------------------------------------------- */

enum cli_presence { CLI_NOT_PROBED, CLI_ABSENT, CLI_PRESENT, CLI_DENIED };

/* How much a survey reads of each part. */
enum cli_depth { CLI_FIRST_KEY, CLI_FIRST_NAMES, CLI_FIRST_VALUES };

/* The first request for a place: it finds which parts have keys, and brings their first page. The
 * caller sets the first fields, zeroes the others, and closes `arena` at the end. */
struct cli_survey {
    struct cli_caller *caller;
    const char *command;
    int64_t revision; /* at which to look; 0: the newest */
    enum cli_depth depth;
    bool is_stale;
    bool expects_compaction; /* RPC_OUT_OF_RANGE is not printed */
    struct cli_place place;

    enum cli_presence key, folder;
    /* Includes every acknowledged write to all places that were surveyed together, so read them all
     * at this revision. That of a single read would not do: under a read rule, a member is current
     * only for the keys that were read. It equals `revision` unless that is 0. */
    int64_t current_revision;
    bool has_page;         /* false if the parts had to be probed one by one */
    struct kv_result page; /* the key, and the first keys of the folder */
    uint64_t cluster_id;
    struct arena arena;
};

/* Surveys all places with one transaction, as the first fields of the first survey say; only
 * `revision` and `place` may differ. Phalanx logs no refusal for a part that the user may not read.
 * Fails as cli_caller_etcd(), but not for a denial. */
enum cli_exit cli_surveys_run(struct cli_survey *surveys, size_t count);

/* The place without a part that has no keys, or that the user may not read. If that leaves nothing,
 * the folder stays, unless the user may read only the key. */
struct cli_place cli_survey_narrowed(const struct cli_survey *survey);

/* Both steps for one place. It keeps no page, so there is nothing to close. */
enum cli_exit cli_place_narrow(struct cli_place *place, struct cli_survey *survey);

/* ---- Reading --------------------------------------------------------------------------------- */

/* A pager over all parts of a place. It must stay at its address. */
struct cli_place_pager {
    struct cli_pager pager;
    struct cli_place parts[CLI_PLACE_PARTS_MAX];
    uint8_t span_end[KEY_BYTES_MAX];
};

/* As cli_pager_init(), for a place inside the surveyed one, at the survey's `current_revision`. It
 * borrows the survey's page. A place that is not both needs no cli_surveys_run() before. */
struct cli_pager *cli_place_pager_init(struct cli_place_pager *memory,
                                       const struct cli_survey *survey,
                                       const struct cli_place *place);

#endif
