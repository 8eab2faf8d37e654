/* Incidents: one account of what went wrong in the cluster, from the records of all members. Pure.
 *
 * No single record is enough. A member that was down saw nothing, and a partitioned member saw an
 * outage while the others served. So each member also records its own state, which corrects what
 * the others conclude:
 *
 * - An outage is a time in which no member was serving, or only one that had yet to notice that a
 *   quorum was down.
 * - A member is absent while it is down, or while others miss it and it is not serving.
 * - An absence and its effects begin at the last contact with the member.
 *
 * The same records give the same result, whichever member asks. All times are since 1970. */
#ifndef PHALANX_INCIDENTS_H
#define PHALANX_INCIDENTS_H

#include "node/node_report.h"

/* ---- What a member records ------------------------------------------------------------------- */

/* The numbers are stored in the history file, and sent to other members. */
enum incidents_state {
    INCIDENTS_UNKNOWN = 0,    /* before the record begins */
    INCIDENTS_DOWN = 1,       /* the process did not run, or was suspended */
    INCIDENTS_LEADERLESS = 2, /* it ran without a connection to a leader, or to a quorum */
    INCIDENTS_SERVING = 3,
};

/* A state lasts until the next change. */
struct incidents_change {
    uint64_t at_ms;
    enum incidents_state state;
};

/* A member looks at its own newest report at least this often. */
constexpr uint64_t INCIDENTS_LOOK_MS = 1000;

/* The newest report that it has seen. It is zeroed before the first one of a process. */
struct incidents_sighting {
    uint64_t at_ms;
    uint64_t uptime_ms;
};

/* Returns the number of states that the member was in since `last`, and updates that. A suspended
 * or stalled member makes no reports, so it was down in a gap between two of them. The time of the
 * call tells nothing: the first look after a suspension may still find a report from before it. */
size_t incidents_states_of(struct incidents_sighting *last, const struct node_status *status,
                           const struct node_report *report,
                           struct incidents_change ret_states[static 2]);

/* When a member stopped that has made no further report by `now_ms`. */
uint64_t incidents_ran_until_ms(const struct incidents_sighting *last, uint64_t now_ms);

/* The end of something that has not ended. */
#define INCIDENTS_ONGOING UINT64_MAX

/* A finding and its time. The fields are those of node_finding; `text` is in the past tense. */
struct incidents_fact {
    char name[32];
    enum node_severity severity;
    bool is_effect;
    char about[NAME_BYTES_MAX];
    char section[16];
    char text[256];
    uint64_t from_ms;
    uint64_t until_ms;
    /* incidents_tell() sets these two. */
    const struct incidents_fact *lead;     /* of its incident; NULL: it has not ended */
    const struct incidents_fact *original; /* the same cause on another member; may be NULL */
};

/* The last contacts of a member with those that it does not reach now. */
struct incidents_contacts {
    size_t count;
    struct incidents_contact {
        uint64_t identity;
        uint64_t at_ms; /* 0: never */
    } list[MEMBERS_MAX];
};

/* Lists the members that the report does not reach. One that this process has not heard keeps its
 * time, or gets `ran_until_ms`, the end of the previous process. Returns whether the members differ
 * from those that were listed before. */
bool incidents_contacts_update(struct incidents_contacts *contacts,
                               const struct node_report *report, uint64_t ran_until_ms);

/* What a new leader knows when it has committed the first entry of its term. No other member knows
 * when writes resume, or can be sure that the election was no transfer. */
struct incidents_takeover {
    const char *successor;
    const char *predecessor; /* nullptr: it followed no leader, or that one is no voter any more */
    uint64_t term;
    bool is_transfer;
    uint64_t silent_ms; /* since the predecessor's last message as a leader */
    uint64_t at_ms;
};

/* False: it is no failover. Otherwise the fact lasts as long as writes paused. */
[[nodiscard]] bool incidents_find_failover(const struct incidents_takeover *takeover,
                                           struct incidents_fact *ret_fact);

/* A member and its record. The lists are empty if it could not be asked. */
struct incidents_witness {
    const char *name;
    bool is_voter;
    size_t change_count;
    const struct incidents_change *changes; /* the oldest first */
    size_t fact_count;
    const struct incidents_fact *facts;
    uint64_t identity;
    const struct incidents_contacts *contacts; /* may be nullptr */
};

/* ---- What follows from all records ----------------------------------------------------------- */

/* An incident is a fact that has ended, and the lesser facts that overlap it and have ended too. */
struct incidents_story {
    size_t fact_count;
    struct incidents_fact *facts; /* each once, the worst first */
    size_t incident_count;
    const struct incidents_fact **incidents; /* their leads: the worst first, then the newest */
    uint64_t outage_from_ms;                 /* when the current outage began; 0: there is none */
};

/* Tells what has not ended before `from_ms`. Borrows the witnesses for the call. */
struct incidents_story incidents_tell(const struct incidents_witness *witnesses, size_t count,
                                      uint64_t from_ms);
void incidents_story_close(struct incidents_story *story);

/* When the story lets a time begin in which the member was down by its own record. */
uint64_t incidents_down_from_ms(const struct incidents_story *story, const char *member,
                                uint64_t from_ms, uint64_t until_ms);

#endif
