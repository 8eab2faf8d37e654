/* An operator counts on the votes that a member list shows. So the voters of every list, on any
 * node and at any moment, must be exactly those of a committed configuration. */
#include "world.h"

#include "members/internal.h"

#include <inttypes.h>

static bool were_committed(uint64_t voters) {
    for (size_t i = 0; i < world.past_count; i++)
        if (world.past_voters[i] == voters)
            return true;
    return false;
}

void listing_note_committed(const struct raft_configuration *configuration) {
    if (configuration->is_joint || configuration->index <= world.voters_index)
        return;
    world.voters_index = configuration->index;
    world.voters = 0;
    for (size_t i = 0; i < configuration->count; i++)
        if (configuration->members[i].rights != RAFT_LEARNER)
            world.voters |= ID_BIT(configuration->members[i].id);
    world.invited &= ~world.voters;
    world_trace("committed: %zu members, voters %#" PRIx64, configuration->count, world.voters);
    CHECK(world.past_count < sizeof world.past_voters / sizeof *world.past_voters);
    world.past_voters[world.past_count++] = world.voters;
}

/* Making a list after every step would take most of the time. */
static bool may_have_changed(struct node *node) {
    const struct raft_status *raft = replica_raft(node->replica);
    raft_index index = replica_configuration(node->replica)->index;
    const uint64_t facts[] = {index, least(index, raft->commit_index), raft->term, raft->leader,
                              least(index, replica_meta(node->replica)->applied_index)};
    uint64_t before = node->listed_version;
    node->listed_version = 0;
    for (size_t i = 0; i < sizeof facts / sizeof *facts; i++)
        node->listed_version = sim_mix(node->listed_version, facts[i]);
    return index != 0 && node->listed_version != before;
}

/* Other nodes forward the request to the leader. */
static void check_invited(const struct node *node, const struct rpc_member *member) {
    if (replica_leads(node->replica) && !member->is_invited && !member->is_to_vote &&
        (world.invited & ID_BIT(member->id)))
        world_fail("n%zu lists the new voter %s as started before it votes", node->number,
                   member->name);
}

void listing_check(struct node *node) {
    const struct raft_configuration *newest = replica_configuration(node->replica);
    struct rpc_members list;
    if (!may_have_changed(node))
        return;
    if (newest->index <= replica_raft(node->replica)->commit_index)
        listing_note_committed(newest);
    members__list(node->members, &list);
    node->listed_voters = 0;
    for (size_t i = 0; i < list.count; i++)
        if (list.members[i].is_voter)
            node->listed_voters |= ID_BIT(list.members[i].id);
    if (world.options.is_blind)
        return;
    if (!were_committed(node->listed_voters))
        world_fail("n%zu lists the voters %#" PRIx64 ", which were never committed", node->number,
                   node->listed_voters);
    for (size_t i = 0; i < list.count; i++)
        check_invited(node, &list.members[i]);
}
