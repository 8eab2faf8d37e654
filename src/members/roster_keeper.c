/* Keeps this node's roster current: reads the stored one, and adds what the members advertise. The
 * leader writes the result back. */
#include "base/plant.h"
#include "members/internal.h"
#include "members/invitation.h"
#include "os/clock.h"

/* A removed node stops within this time. Until then, do not mistake it for its replacement. */
#define REMOVED_STOP_MS 10000

/* ---- Which node was invited ------------------------------------------------------------------ */

static bool is_at(const struct members *m, raft_id id, const char *address) {
    const struct peers *peers = m->config.peers;
    const struct peers_profile *profile = peers_profile(peers, id);
    const char *claimed = peers_client_address(peers, id);
    const char *name =
        id == m->config.identity->id ? m->config.identity->name : peers_name(peers, id);
    if (peers_is_reached_at(peers, id, address))
        return true;
    if (m->is_guarded && !raft_configuration_find(replica_configuration(m->replica), id))
        return false;
    return (profile && urls_have_address(profile->peer_urls, address)) ||
           (claimed && name && invitation_is_for(address, name, claimed));
}

/* An invitation of version 2.1 has no URLs, only the address in its placeholder's name. */
static bool is_invited_by(struct members *m, raft_id id, const struct raft_member *placeholder) {
    struct invitation invitation;
    struct url url;
    if (!invitation_read(placeholder->name, &invitation))
        return false;
    const char *urls = members__entry(m, placeholder->id)->peer_urls;
    if (urls[0] == '\0')
        return is_at(m, id, invitation.address);
    while (url_take(&urls, &url))
        if (is_at(m, id, url.address))
            return true;
    return false;
}

static bool is_leaving(const struct members *m, raft_id id) {
    return autopilot_was_removed(&m->runner.pilot, id) &&
           clock_ms() - m->runner.removed_at_ms < REMOVED_STOP_MS;
}

/* A voter keeps its ID, even if an invitation names it by another URL. */
raft_id members__place(struct members *m, raft_id id) {
    const struct raft_configuration *members = replica_configuration(m->replica);
    const struct raft_member *member = raft_configuration_find(members, id);
    uint64_t member_id = members_etcd_id(m, id);
    if (member_id != id)
        return raft_configuration_find(members, member_id) ? member_id : 0;
    if (member ? member->rights != RAFT_LEARNER : is_leaving(m, id))
        return 0;
    for (size_t i = 0; i < members->count; i++)
        if (is_invited_by(m, id, &members->members[i]))
            return members->members[i].id;
    return 0;
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct roster_entry *members__entry(struct members *m, raft_id member) {
    struct roster_entry *entry = roster_find(&m->roster, member);
    CHECK(entry);
    return entry;
}

/* False: the stored roster cannot be read. */
static bool read_stored(struct members *m, struct kv_setting *setting) {
    uint64_t age_ms;
    *setting = (struct kv_setting){0};
    enum status status =
        replica_setting(m->replica, bytes_of_text(ROSTER_SETTING), setting, &age_ms);
    return status == STATUS_OK || status == STATUS_NOT_FOUND;
}

/* As in etcd, client URLs follow the member's settings, and peer URLs change by MemberUpdate. */
static void take_profile(const struct members *m, struct roster_entry *entry) {
    const struct peers_profile *profile = peers_profile(m->config.peers, entry->identity);
    bool is_current = entry->identity == m->config.identity->id ||
                      peers_is_open(m->config.peers, entry->identity);
    if (!profile || !is_current)
        return;
    memcpy(entry->client_urls, profile->client_urls, sizeof entry->client_urls);
    if (entry->peer_urls[0] == '\0')
        memcpy(entry->peer_urls, profile->peer_urls, sizeof entry->peer_urls);
}

void members__roster_load(struct members *m) {
    const struct raft_configuration *members = replica_reported_configuration(m->replica);
    struct kv_setting stored;
    bool is_read = read_stored(m, &stored) && roster_decode(stored.value, &m->roster);
    m->roster_index = is_read ? stored.index : UINT64_MAX;
    const struct roster_entry *own = roster_find(&m->roster, m->config.identity->id);
    if (own)
        m->own_id = own->id;
    roster_align(&m->roster, members);
    for (size_t i = 0; i < members->count; i++) { /* invited nodes that were added by name */
        raft_id place = members__place(m, members->members[i].id);
        if (place != 0 && members__entry(m, place)->identity == place)
            roster_bind(&m->roster, place, members->members[i].id);
    }
    for (size_t i = 0; i < m->roster.count; i++)
        take_profile(m, &m->roster.entries[i]);
}

uint64_t members_etcd_id(struct members *m, raft_id identity) {
    const struct roster_entry *entry = roster_find(&m->roster, identity);
    if (entry)
        return entry->id;
    return identity == m->config.identity->id ? m->own_id : identity;
}

static bool is_to_vote_in(const struct raft_configuration *members, raft_id identity, uint64_t id) {
    const struct raft_member *member = raft_configuration_find(members, identity);
    const struct raft_member *placeholder = raft_configuration_find(members, id);
    struct invitation invitation;
    return (!member || member->rights == RAFT_LEARNER) && placeholder &&
           invitation_read(placeholder->name, &invitation) && invitation.is_to_vote;
}

bool members_is_to_vote(struct members *m, raft_id identity) {
    uint64_t id = members_etcd_id(m, identity);
    if (m->settled.count == 0 && id != identity && replica_is_promoting(m->replica, identity))
        return true; /* this node has restarted, and the joint configuration has no placeholder */
    return is_to_vote_in(replica_configuration(m->replica), identity, id) ||
           (is_to_vote_in(&m->settled, identity, id) && !PLANTED(started_before_commit));
}

void members__roster_dial(struct members *m) {
    const char *lists[MEMBERS_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < m->roster.count; i++)
        if (m->roster.entries[i].identity != m->config.identity->id)
            lists[count++] = m->roster.entries[i].peer_urls;
    peers_dial_urls(m->config.peers, lists, count);
}

/* ---- Writing --------------------------------------------------------------------------------- */

bool members__roster_attach(struct members *m, struct replica_change *change,
                            uint8_t memory[static ROSTER_BYTES_MAX]) {
    struct kv_setting stored;
    change->setting = bytes_of_text(ROSTER_SETTING);
    change->value = roster_encode(&m->roster, memory);
    change->replaced_index = m->roster_index;
    return read_stored(m, &stored) && !bytes_equal(stored.value, change->value);
}
