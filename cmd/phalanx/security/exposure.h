/* Finds where the values of a key or folder can be read: in its history, in its current keys, and
 * in the reports of hosts, which quote the output of their checks. */
#ifndef PHALANX_CLI_EXPOSURE_H
#define PHALANX_CLI_EXPOSURE_H

#include "phalanx/shared/folder/place.h"

/* So many current keys of each kind are named; the others are only counted. */
constexpr size_t CLI_EXPOSURE_KEYS_MAX = 20;

struct cli_current_keys {
    struct bytes keys[CLI_EXPOSURE_KEYS_MAX];
    size_t named_count;
    uint64_t count;
};

/* The caller sets the first four fields and zeroes the others. */
struct cli_exposure {
    struct cli_caller *caller;
    const struct cli_flags *flags;
    const struct cli_place *place;
    int64_t revision; /* everything is read at this revision */

    int64_t changed_revision;  /* of the place's newest change in the history; 0: there is none */
    int64_t replaced_revision; /* likewise, of one that has left an old value behind */
    struct bytes replaced_key; /* of that change */
    struct cli_current_keys values;  /* the last written first */
    struct cli_current_keys reports; /* those that have a check's output */
    struct bytes outdated_report;    /* one of those from before that change; empty: none */
    struct bytes old_reports; /* the folder that has all old reports; empty: there are none */
    struct arena memory;
};

/* Returns as cli_caller_etcd(). */
enum cli_exit cli_exposure_read(struct cli_exposure *exposure);
void cli_exposure_close(struct cli_exposure *exposure);

/* Whether hosts that report in this folder below MIRROR_REPORTS can hold keys of `name`. */
bool cli_reports_concern(struct bytes reports, struct bytes name);

#endif
