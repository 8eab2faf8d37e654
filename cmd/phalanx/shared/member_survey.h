/* Asks every member for something that only it knows, by whichever way reaches it: at the given
 * addresses, through one of them, and at the member's own address. It needs the role root. */
#ifndef PHALANX_CLI_MEMBER_SURVEY_H
#define PHALANX_CLI_MEMBER_SURVEY_H

#include "phalanx/client/caller.h"

/* The caller sets the fields up to `members`, and zeroes the others. */
struct cli_member_survey {
    const char *command;
    struct cli_flags flags; /* for asking a member at its own address */
    void *context;
    cli_attempt *attempt;
    const uint64_t *responder;                  /* the identity in the attempt's response */
    void (*take)(void *context, size_t member); /* called once for each member, after its attempt */
    struct rpc_members members;

    bool is_counted[MEMBERS_MAX];
    struct rpc_outcome failures[MEMBERS_MAX]; /* why each uncounted member is missing */
};

/* False: the user is not permitted, and a line on stderr says so. */
[[nodiscard]] bool cli_member_survey_run(struct cli_member_survey *survey,
                                         struct cli_caller *caller);

/* Adds the array `missing` to an open object. */
struct json;
void cli_member_survey_print_missing(const struct cli_member_survey *survey, struct json *json);

/* Says on stderr whose `things` are missing, such as "clients". Returns whether none are. */
[[nodiscard]] bool cli_member_survey_warn(const struct cli_member_survey *survey,
                                          const char *things);

#endif
