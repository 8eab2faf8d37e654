#include "members/placement_cost.h"

/* Writes that are spread evenly over all members, beside the requests that there are. So an idle
 * cluster's leader goes to the middle. In the units of struct node_demand: one a second, of 100
 * ms. */
static const struct node_demand base = {.writes_per_1000s = 1000, .writes_under_way = 100};

uint64_t placement_trip_us(const struct node_member *a, const struct node_member *b) {
    if (a->identity == b->identity)
        return 0;
    if (!a->is_connected || !b->is_connected)
        return NODE_UNKNOWN;
    uint64_t there = node_digest_route_us(&a->digest, b->identity);
    uint64_t back = node_digest_route_us(&b->digest, a->identity);
    return there < back ? there : back;
}

/* A voter that asks for a read index counts toward the quorum at once. */
static uint64_t quorum_us(const struct placement_view *view, const struct node_member *place,
                          const struct node_member *asker) {
    uint64_t trips[MEMBERS_MAX + 1] = {0}; /* the shortest first; its own is 0 */
    size_t voters = 0;
    for (size_t i = 0; i < view->member_count; i++) {
        if (!view->members[i].is_voter)
            continue;
        uint64_t us = &view->members[i] == asker ? 0 : placement_trip_us(&view->members[i], place);
        size_t at = voters++;
        for (; at > 0 && trips[at - 1] > us; at--)
            trips[at] = trips[at - 1];
        trips[at] = us;
    }
    return trips[voters / 2];
}

uint64_t placement_quorum_us(const struct placement_view *view, const struct node_member *place) {
    return quorum_us(view, place, NULL);
}

struct load {
    uint64_t writes;
    uint64_t reads;
};

static struct load load_of(const struct node_demand *demand, enum placement_count count) {
    return count == PLACEMENT_BY_RATE
               ? (struct load){demand->writes_per_1000s, demand->reads_per_1000s}
               : (struct load){demand->writes_under_way, demand->reads_under_way};
}

uint64_t placement_cost_us(const struct placement_view *view, const struct node_member *place,
                           enum placement_count count) {
    double requests = 0, total_us = 0;
    double even = (double)load_of(&base, count).writes / (double)view->member_count;
    uint64_t wait_us = placement_quorum_us(view, place);
    if (wait_us == NODE_UNKNOWN || !place->is_voter || !place->is_connected)
        return NODE_UNKNOWN;
    for (size_t i = 0; i < view->member_count; i++) {
        const struct node_member *member = &view->members[i];
        struct load load = load_of(&member->digest.demand, count);
        uint64_t us = placement_trip_us(member, place);
        if (!member->is_connected)
            continue;
        if (us == NODE_UNKNOWN)
            return NODE_UNKNOWN;
        double writes = even + (double)load.writes, reads = (double)load.reads;
        uint64_t read_us = us + (view->has_quorum_reads ? quorum_us(view, place, member) : 0);
        requests += writes + reads;
        total_us += writes * (double)(us + wait_us) + reads * (double)read_us;
    }
    return (uint64_t)(total_us / requests);
}
