/* Asks all members for their testimony over the peer links, and responds to their requests.
 * Nothing is sent unless somebody reads /debug/cluster, or this node has ended a failover. */
#ifndef PHALANX_DEBUG_SURVEY_H
#define PHALANX_DEBUG_SURVEY_H

#include "debug/recorder.h"
#include "debug/testimony.h"

struct survey;

struct survey_member {
    const struct node_member *member; /* in the caller's report */
    struct testimony *testimony;      /* NULL: it could not be asked */
    const char *problem;              /* constant; why not */
    bool is_load_withheld;            /* from this viewer; the caller sets it */
};

struct survey_result {
    size_t count;
    struct survey_member members[MEMBERS_MAX + 1]; /* as in the report: this node first */
};

/* Borrows both until survey_free(). */
struct survey *survey_new(const struct debug_server_config *config, struct recorder *recorder);
void survey_free(struct survey *survey);

/* A note of another member. Any thread; does not wait. */
void survey_take_note(struct survey *survey, uint64_t member, struct bytes note);

/* Records a failover that this node has ended, and tells the other members, so that their timelines
 * show it and the incident outlives this node. Any thread; does not wait. */
void survey_announce(struct survey *survey, const struct incidents_fact *failover);

/* Asks the members of the report about the time between `from_ms` and `until_ms`, and waits for
 * their responses, at most for 1.5 s. Any thread. */
struct survey_result survey_ask(struct survey *survey, const struct node_report *report,
                                uint64_t from_ms, uint64_t until_ms);
void survey_result_close(struct survey_result *result);

#endif
