#include "replica/start_history.h"

#include "base/plant.h"

void start_history_init(struct start_history *memory) {
    *memory = (struct start_history){0};
}

static struct handshake_peer *find(struct start_history *memory, raft_id id) {
    for (size_t i = 0; i < memory->count; i++)
        if (memory->peers[i].id == id)
            return &memory->peers[i];
    return NULL;
}

const struct handshake_peer *start_history_find(const struct start_history *memory, raft_id id) {
    return find((struct start_history *)(uintptr_t)memory, id);
}

static struct handshake_peer *find_or_add(struct start_history *memory, raft_id id) {
    struct handshake_peer *peer = find(memory, id);
    if (peer || memory->count == HANDSHAKE_PEERS_MAX)
        return peer;
    peer = &memory->peers[memory->count++];
    *peer = (struct handshake_peer){.id = id};
    return peer;
}

enum status start_history_load(struct start_history *memory, raft_id id,
                               struct handshake_pair pair) {
    CHECK(id != 0 && pair.counter != 0);
    struct handshake_peer *peer = find_or_add(memory, id);
    if (!peer)
        return STATUS_OVERLOAD;
    peer->durable = peer->newest = pair;
    return STATUS_OK;
}

enum status start_history_expect(struct start_history *memory, raft_id id,
                                 struct handshake_pair pair) {
    struct handshake_peer *peer = find_or_add(memory, id);
    if (!peer)
        return STATUS_OVERLOAD;
    CHECK(pair.counter > peer->newest.counter);
    peer->newest = pair;
    return STATUS_OK;
}

void start_history_noted(struct start_history *memory, raft_id id, struct handshake_pair pair) {
    struct handshake_peer *peer = find(memory, id);
    if (!peer || pair.counter <= peer->durable.counter)
        return;
    CHECK(pair.counter <= peer->newest.counter);
    peer->durable = pair;
}

void start_history_forget(struct start_history *memory, raft_id id) {
    struct handshake_peer *peer = find(memory, id);
    if (peer)
        *peer = memory->peers[--memory->count];
}

void start_history_met(struct start_history *memory, raft_id id) {
    struct handshake_peer *peer = find(memory, id);
    if (peer)
        peer->has_met = true;
}

void start_history_held(struct start_history *memory, raft_id id, raft_index index) {
    struct handshake_peer *peer = find(memory, id);
    if (peer && index > peer->held.index)
        peer->held = (struct handshake_held){.index = index, .start_nonce = peer->newest.nonce};
}

void start_history_learn_held(struct start_history *memory, raft_id id,
                              struct handshake_held held) {
    struct handshake_peer *peer = find(memory, id);
    if (peer && held.index > peer->held.index)
        peer->held = held;
}

void start_history_sending(struct start_history *memory, const struct raft_message *message) {
    if (PLANTED(forget_last_ack))
        return;
    if (message->kind == RAFT_HEARTBEAT)
        start_history_held(memory, message->to, message->heartbeat.commit_index);
    else if (message->kind == RAFT_APPEND)
        start_history_held(memory, message->to, message->append.acknowledged_index);
}

/* ---- Quorums --------------------------------------------------------------------------------- */

static bool has_met(const struct start_history *memory, raft_id id, raft_id self) {
    const struct handshake_peer *peer = start_history_find(memory, id);
    return id == self || (peer && peer->has_met);
}

static bool half_has_met(const struct start_history *memory,
                         const struct raft_configuration *configuration, unsigned half,
                         raft_id self) {
    size_t voters = 0, met = 0;
    for (size_t i = 0; i < configuration->count; i++) {
        const struct raft_member *member = &configuration->members[i];
        if (!(member->rights & half))
            continue;
        voters++;
        met += has_met(memory, member->id, self);
    }
    return voters == 0 || met > voters / 2;
}

bool start_history_has_met_quorum(const struct start_history *memory,
                                  const struct raft_configuration *configuration, raft_id self) {
    return half_has_met(memory, configuration, RAFT_VOTER_NEW, self) &&
           (!configuration->is_joint || half_has_met(memory, configuration, RAFT_VOTER_OLD, self));
}

bool start_history_has_met_all(const struct start_history *memory,
                               const struct raft_configuration *configuration, raft_id self) {
    bool is_so = true;
    for (size_t i = 0; i < configuration->count; i++)
        is_so = is_so && has_met(memory, configuration->members[i].id, self);
    return is_so;
}

bool start_history_has_met_any(const struct start_history *memory) {
    for (size_t i = 0; i < memory->count; i++)
        if (memory->peers[i].has_met)
            return true;
    return false;
}

static bool is_known_enough(const struct start_history *memory,
                            const struct raft_configuration *configuration, raft_id self,
                            uint64_t waited_ms, uint64_t election_timeout_ms) {
    if (!start_history_has_met_quorum(memory, configuration, self))
        return waited_ms >= HANDSHAKE_PATIENCE * election_timeout_ms;
    return waited_ms >= election_timeout_ms / HANDSHAKE_SHARE ||
           start_history_has_met_all(memory, configuration, self);
}

bool start_history_may_speak(struct start_history *memory,
                             const struct raft_configuration *configuration, raft_id self,
                             uint64_t waited_ms, uint64_t election_timeout_ms) {
    if (start_history_is_accused(memory))
        return false;
    if (configuration->count == 0)
        return true;
    memory->may_speak = memory->may_speak || is_known_enough(memory, configuration, self, waited_ms,
                                                             election_timeout_ms);
    return memory->may_speak;
}

/* ---- Accusations ----------------------------------------------------------------------------- */

static bool has_accused(const struct start_history *memory, raft_id id) {
    bool is_so = false;
    for (size_t i = 0; i < memory->accuser_count; i++)
        is_so = is_so || memory->accusers[i] == id;
    return is_so;
}

bool start_history_believes(const struct raft_configuration *configuration, raft_id id) {
    return configuration->count == 0 || raft_configuration_find(configuration, id);
}

enum handshake_verdict start_history_accuse(struct start_history *memory,
                                            const struct raft_configuration *configuration,
                                            raft_id self, raft_id id) {
    const size_t max = sizeof memory->accusers / sizeof memory->accusers[0];
    size_t others = configuration->count - (raft_configuration_find(configuration, self) != NULL);
    if (!start_history_believes(configuration, id))
        return HANDSHAKE_UNJUDGED;
    if (memory->accuser_count < max && !has_accused(memory, id))
        memory->accusers[memory->accuser_count++] = id;
    bool are_all = configuration->count > 0 && memory->accuser_count >= others;
    return memory->accuser_count == max || are_all ? HANDSHAKE_CONVICTED : HANDSHAKE_ACCUSED;
}

/* A peer does not change its mind, so an accusation in its name came from a copy of it. */
void start_history_cleared(struct start_history *memory, raft_id id, struct handshake_pair start) {
    struct handshake_peer *peer = find(memory, id);
    if (peer)
        peer->cleared_by = start;
    for (size_t i = memory->accuser_count; i-- > 0;)
        if (memory->accusers[i] == id)
            memory->accusers[i] = memory->accusers[--memory->accuser_count];
}
