/* `phalanx doctor`: asks every member (survey.c), checks and compares their responses (checks.c,
 * differences.c), prints the result (doctor.c) and writes the bundle. It needs no leader. */
#ifndef PHALANX_CLI_DOCTOR_H
#define PHALANX_CLI_DOCTOR_H

#include "base/failure.h"
#include "phalanx/client/caller.h"

#include <stdio.h>

enum doctor_page {
    DOCTOR_STATUS,
    DOCTOR_SETTINGS,
    DOCTOR_METRICS, /* this page and those below are read only for a bundle */
    DOCTOR_LOG,
    DOCTOR_HISTORY,
    DOCTOR_PAGE_COUNT,
};

struct doctor_member {
    uint64_t identity;         /* 0: an address of -addr that has not responded */
    char name[NAME_BYTES_MAX]; /* empty while `identity` is 0 */
    char address[ADDRESS_BYTES_MAX];
    bool was_asked;
    struct rpc_outcome failure; /* outcome of the first failed request */

    struct node_report *report;   /* NULL: no response, and the fields below are unset */
    struct node_clients *clients; /* NULL without a cluster key, or if the request failed */
    struct node_status status;
    char version[VERSION_BYTES_MAX];
    char *pages[DOCTOR_PAGE_COUNT]; /* NULL: not read */
    struct node_monitor monitor;    /* from the status page */
    bool lacks_bbr;
    bool has_clock;
    int64_t clock_ms;        /* the member's wall clock minus this process's clock_ms() */
    uint64_t clock_error_ms; /* the uncertainty of `clock_ms` */
    int64_t clock_ahead_ms;  /* relative to the members' median; set by doctor_compare() */
};

/* A note is informational, and does not affect the exit status. */
enum doctor_severity { DOCTOR_CRITICAL, DOCTOR_WARNING, DOCTOR_NOTE };

struct doctor_problem {
    enum doctor_severity severity;
    char check[32];              /* name of the check or alert */
    const char *alert;           /* its section in the runbook, borrowed; NULL: it has none */
    char member[NAME_BYTES_MAX]; /* empty: the cluster */
    char setting[64];            /* may be empty */
    struct failure text;
    struct failure action;
    bool names_keys; /* in `text`, which a bundle therefore leaves out */
};

/* Limit on entries: the addresses in -addr plus the members of their clusters. */
#define DOCTOR_MEMBERS_MAX ((size_t)64)

struct doctor {
    const struct cli_flags *flags;
    struct doctor_member members[DOCTOR_MEMBERS_MAX];
    size_t member_count;
    struct doctor_problem *problems; /* the worst first */
    size_t problem_count;
};

/* Fill `members`, in the order of their names. */
void doctor_survey(struct doctor *d, struct cli_caller *caller);

/* doctor_check() fills `problems`. It calls the other functions. */
void doctor_check(struct doctor *d);
void doctor_compare(struct doctor *d);
void doctor_check_rotation(struct doctor *d);
void doctor_check_monitor(struct doctor *d);
void doctor_check_membership(struct doctor *d, const struct doctor_member *m);

/* Adds the folders whose hosts have rejected their values, as far as the user may read the reports.
 * This is the only check that needs a leader, and it is left out without one. */
void doctor_check_rejections(struct doctor *d, struct cli_caller *caller);

/* The value after `prefix` ("NAME=") in the member's settings page, without trailing slashes, so
 * that URLs match. NULL data: it is unknown. */
struct bytes doctor_setting(const struct doctor_member *m, const char *prefix);

/* Add a problem, for the caller to describe. The pointer is valid until the next call. */
struct doctor_problem *doctor_add(struct doctor *d, enum doctor_severity severity,
                                  const char *check, const char *member);

/* Names the problem's alert, and takes the runbook's advice for it as the action. Borrows
 * `alert`. */
void doctor_advise(struct doctor_problem *p, const char *alert);

/* Replaces `placeholder` in the action by `text`, and then by `word` as a shell needs it, unless
 * that is empty. */
void doctor_fill_in(struct doctor_problem *p, const char *placeholder, const char *text,
                    struct bytes word);

/* Write the pages and `result` to the file of -bundle. False: errno says why not. */
MUST_USE bool doctor_write_bundle(const struct doctor *d, const char *result);

/* Whether the member was unreachable or timed out, as opposed to refusing the request. */
static inline bool doctor_is_silent(const struct doctor_member *m) {
    return !m->report &&
           (m->failure.code == RPC_UNAVAILABLE || m->failure.code == RPC_DEADLINE_EXCEEDED);
}

/* Returns the member's name, or its address if the name is unknown. */
static inline const char *doctor_name_of(const struct doctor_member *m) {
    return *m->name ? m->name : m->address;
}

#endif
