/* Coverage: how many members each voter would serve as the leader. Pure.
 *
 * A member serves its clients only while it has a working link to the leader, or a detour. Either
 * works if each end that this node hears lists the other in its digest. A link that passes
 * heartbeats and no appends shows only while one of its ends leads: the log of the other end stands
 * still. Every node watches for that and remembers it, so the next leader knows it too. */
#ifndef PHALANX_MEMBERS_COVERAGE_H
#define PHALANX_MEMBERS_COVERAGE_H

#include "node/node_report.h"

struct placement;
struct placement_view;

struct coverage {
    /* Of the member as a leader. The sets have a bit for each of the view's members. */
    uint32_t served;                        /* includes itself; empty: it would have no quorum */
    uint32_t stalled;                       /* received no appends when it last led */
    uint32_t heard;                         /* as its own digest lists them */
    uint32_t unstable;                      /* on probation, because it has lost them lately */
    uint64_t probation_ms[MEMBERS_MAX + 1]; /* for how much longer each link has to work */
    /* Of the member as a follower. */
    uint64_t index;           /* the end of its log */
    uint64_t stalled_ms;      /* for how long that has not moved, although the leader has more */
    uint64_t in_flight_bytes; /* the most during that time; known to the leader only */
};

/* Updates the coverage of each place. `passed_ms` is the time since the last call. */
void coverage_look(struct placement *p, const struct placement_view *view, uint64_t passed_ms);

#endif
