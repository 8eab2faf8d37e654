#include "rpc/peer/codec_frames.h"

#include "phalanx/v1/raft.upb.h"

/* ---- Hello --------------------------------------------------------------------------------- */

void rpc__map_start_pair(struct rpc__map *m, phalanx_v1_StartPair *message,
                         struct rpc_start *start) {
    RPC__MAP(StartPair, counter, start->counter);
    RPC__MAP(StartPair, nonce, start->nonce);
}

static void take_exactly(upb_StringView view, uint8_t *ret_bytes, size_t len) {
    if (view.size == len)
        memcpy(ret_bytes, view.data, len);
}

#define MAP_EXACTLY(type, field, array) \
    (m->is_decoding ? take_exactly(RPC__GET(type, field), array, sizeof(array)) \
                    : RPC__SET(type, field, rpc__view_of(bytes_of(array, sizeof(array)))))

void rpc__map_proof(struct rpc__map *m, phalanx_v1_Proof *message, struct rpc_proof *proof) {
    MAP_EXACTLY(Proof, key, proof->key);
    MAP_EXACTLY(Proof, signature, proof->signature);
    MAP_EXACTLY(Proof, tag, proof->tag);
}

static void map_refusal(struct rpc__map *m, phalanx_v1_Refusal *message, struct rpc_hello *hello) {
    RPC__MAP(Refusal, code, hello->refusal);
    RPC__MAP_TEXT(Refusal, text, hello->refusal_text);
    if (m->is_decoding &&
        (hello->refusal == RPC_REFUSAL_NONE || hello->refusal > RPC_REFUSAL_OTHER))
        hello->refusal = RPC_REFUSAL_OTHER;
}

void rpc__map_hello(struct rpc__map *m, phalanx_v1_Hello *message, struct rpc_hello *hello) {
    uint32_t protocol_version = RPC_PROTOCOL_VERSION;
    RPC__MAP(Hello, protocol_version, protocol_version);
    if (m->is_decoding || hello->refusal != RPC_REFUSAL_NONE)
        RPC__MAP_CHILD(Hello, refusal, map_refusal, hello);
    if (protocol_version != RPC_PROTOCOL_VERSION)
        return;
    RPC__MAP_TEXT(Hello, software_version, hello->software_version);
    RPC__MAP_TEXT(Hello, cluster_label, hello->cluster_label);
    RPC__MAP(Hello, cluster_id, hello->cluster_id);
    RPC__MAP(Hello, sender, hello->sender);
    RPC__MAP_TEXT(Hello, name, hello->name);
    RPC__MAP(Hello, receiver, hello->receiver);
    RPC__MAP_TEXT(Hello, address, hello->address);
    RPC__MAP_TEXT(Hello, http_address, hello->http_address);
    RPC__MAP_TEXT(Hello, region, hello->region);
    RPC__MAP(Hello, is_blank, hello->is_blank);
    RPC__MAP(Hello, objection, hello->objection);
    RPC__MAP(Hello, is_asking, hello->is_asking);
    RPC__MAP(Hello, leader_nonce, hello->leader_nonce);
    RPC__MAP(Hello, last_index, hello->last_index);
    RPC__MAP_CHILD(Hello, start, rpc__map_start_pair, &hello->start);
    RPC__MAP_CHILD(Hello, remembered, rpc__map_start_pair, &hello->remembered);
    RPC__MAP_CHILD(Hello, proof, rpc__map_start_pair, &hello->proof);
    RPC__MAP(Hello, challenge, hello->challenge);
    RPC__MAP(Hello, answer, hello->answer);
    if (m->is_decoding || hello->answer != 0)
        RPC__MAP_CHILD(Hello, proof_of_sender, rpc__map_proof, &hello->proof_of_sender);
}

/* ---- Appends ------------------------------------------------------------------------------- */

static void map_entry(struct rpc__map *m, phalanx_v1_Entry *message, struct raft_entry *entry) {
    RPC__MAP(Entry, term, entry->term);
    RPC__MAP(Entry, type, entry->type);
    RPC__MAP_BYTES(Entry, payload, entry->payload);
}

static void put_entries(struct rpc__map *m, phalanx_v1_Append *message,
                        const struct raft_message *raft) {
    phalanx_v1_Entry **list =
        rpc__allocated(phalanx_v1_Append_resize_entries(message, raft->append.count, m->arena));
    for (size_t i = 0; i < raft->append.count; i++) {
        struct raft_entry entry = raft->append.entries[i];
        CHECK(entry.index == raft->append.prev_index + 1 + i);
        list[i] = rpc__allocated(phalanx_v1_Entry_new(m->arena));
        map_entry(m, list[i], &entry);
    }
}

static bool entry_is_sound(const struct raft_entry *entry, raft_term term_before, raft_term term) {
    bool is_known = entry->type == RAFT_ENTRY_NOOP || entry->type == RAFT_ENTRY_COMMAND ||
                    entry->type == RAFT_ENTRY_CONFIGURATION;
    return is_known && entry->term >= 1 && entry->term >= term_before && entry->term <= term &&
           entry->payload.len <= ENTRY_BYTES_MAX;
}

/* The arena has a limit, which the sender must not be able to turn into a crash. */
static bool take_entries(struct rpc__map *m, phalanx_v1_Append *message,
                         struct raft_message *raft) {
    size_t count = 0;
    phalanx_v1_Entry **list = phalanx_v1_Append_mutable_entries(message, &count);
    raft->append.last_index = raft->append.prev_index + count;
    if (count == 0)
        return true;
    if (count > RAFT_APPEND_ENTRIES_MAX)
        return false;
    struct raft_entry *entries = upb_Arena_Malloc(m->arena, count * sizeof *entries);
    if (entries == NULL)
        return false;
    raft_term term_before = raft->append.prev_term;
    for (size_t i = 0; i < count; i++) {
        entries[i] = (struct raft_entry){.index = raft->append.prev_index + 1 + i};
        map_entry(m, list[i], &entries[i]);
        if (!entry_is_sound(&entries[i], term_before, raft->term))
            return false;
        term_before = entries[i].term;
    }
    raft->append.entries = entries;
    raft->append.count = count;
    return true;
}

static void map_append(struct rpc__map *m, phalanx_v1_Append *message, struct raft_message *raft) {
    RPC__MAP_NUMBER(Append, prev_index, raft->append.prev_index);
    RPC__MAP_NUMBER(Append, prev_term, raft->append.prev_term);
    RPC__MAP_NUMBER(Append, commit_index, raft->append.commit_index);
    RPC__MAP(Append, is_notice, raft->append.is_notice);
    if (m->is_decoding)
        rpc__map_require(m, take_entries(m, message, raft), "an entry is invalid");
    else
        put_entries(m, message, raft);
}

static void map_append_answer(struct rpc__map *m, phalanx_v1_AppendAnswer *message,
                              struct raft_message *raft) {
    RPC__MAP(AppendAnswer, is_match, raft->append_answer.is_match);
    RPC__MAP_NUMBER(AppendAnswer, index, raft->append_answer.index);
    RPC__MAP_NUMBER(AppendAnswer, hint_index, raft->append_answer.hint_index);
    RPC__MAP_NUMBER(AppendAnswer, hint_term, raft->append_answer.hint_term);
}

/* ---- Other Raft messages ------------------------------------------------------------------- */

static void map_vote(struct rpc__map *m, phalanx_v1_Vote *message, struct raft_message *raft) {
    RPC__MAP_NUMBER(Vote, last_index, raft->vote.last_index);
    RPC__MAP_NUMBER(Vote, last_term, raft->vote.last_term);
    RPC__MAP(Vote, is_transfer, raft->vote.is_transfer);
}

static void map_vote_answer(struct rpc__map *m, phalanx_v1_VoteAnswer *message,
                            struct raft_message *raft) {
    RPC__MAP(VoteAnswer, is_granted, raft->vote_answer.is_granted);
}

static void map_heartbeat(struct rpc__map *m, phalanx_v1_Heartbeat *message,
                          struct raft_message *raft) {
    RPC__MAP(Heartbeat, round, raft->heartbeat.round);
    RPC__MAP_NUMBER(Heartbeat, commit_index, raft->heartbeat.commit_index);
    RPC__MAP(Heartbeat, offers_lease, raft->heartbeat.offers_lease);
    RPC__MAP(Heartbeat, needs_no_lease, raft->heartbeat.needs_no_lease);
    RPC__MAP(Heartbeat, is_successor, raft->heartbeat.is_successor);
}

static void map_heartbeat_answer(struct rpc__map *m, phalanx_v1_HeartbeatAnswer *message,
                                 struct raft_message *raft) {
    RPC__MAP(HeartbeatAnswer, round, raft->heartbeat_answer.round);
    RPC__MAP_NUMBER(HeartbeatAnswer, election_timeout_ms,
                    raft->heartbeat_answer.election_timeout_ms);
    RPC__MAP(HeartbeatAnswer, is_full, raft->heartbeat_answer.fitness.is_full);
    RPC__MAP(HeartbeatAnswer, is_damaged, raft->heartbeat_answer.fitness.is_damaged);
    RPC__MAP_NUMBER(HeartbeatAnswer, write_ms, raft->heartbeat_answer.fitness.write_ms);
}

static void map_read(struct rpc__map *m, phalanx_v1_ReadIndex *message, struct raft_message *raft) {
    RPC__MAP(ReadIndex, token, raft->read.token);
    RPC__MAP_NUMBER(ReadIndex, index, raft->read.index);
    RPC__MAP(ReadIndex, may_use_lease, raft->read.may_use_lease);
}

static void map_lease(struct rpc__map *m, phalanx_v1_ReadLease *message,
                      struct raft_message *raft) {
    RPC__MAP(ReadLease, life, raft->lease.question.life);
    RPC__MAP(ReadLease, number, raft->lease.question.number);
    RPC__MAP(ReadLease, sets, raft->lease.sets);
    RPC__MAP(ReadLease, division, raft->lease.division);
    RPC__MAP_NUMBER(ReadLease, lease_ms, raft->lease.lease_ms);
    RPC__MAP_NUMBER(ReadLease, index, raft->lease.index);
    RPC__MAP_NUMBER(ReadLease, configuration, raft->lease.configuration);
    rpc__map_require(m, (raft->lease.sets & ~RAFT_SETS_ALL) == 0, "a set is unknown");
}

#define MAP_BODY(field, map) RPC__MAP_CHILD(RaftMessage, field, map, raft)

void rpc__map_raft(struct rpc__map *m, phalanx_v1_RaftMessage *message, struct raft_message *raft) {
    RPC__MAP(RaftMessage, from, raft->from);
    RPC__MAP(RaftMessage, to, raft->to);
    RPC__MAP_NUMBER(RaftMessage, term, raft->term);
    RPC__MAP(RaftMessage, held_index, raft->held_index);
    RPC__MAP(RaftMessage, from_nonce, raft->from_nonce);
    RPC__MAP(RaftMessage, to_nonce, raft->to_nonce);
    switch (raft->kind) {
    case RAFT_PRE_VOTE: MAP_BODY(pre_vote, map_vote); break;
    case RAFT_PRE_VOTE_ANSWER: MAP_BODY(pre_vote_answer, map_vote_answer); break;
    case RAFT_VOTE: MAP_BODY(vote, map_vote); break;
    case RAFT_VOTE_ANSWER: MAP_BODY(vote_answer, map_vote_answer); break;
    case RAFT_APPEND: MAP_BODY(append, map_append); break;
    case RAFT_APPEND_ANSWER: MAP_BODY(append_answer, map_append_answer); break;
    case RAFT_HEARTBEAT: MAP_BODY(heartbeat, map_heartbeat); break;
    case RAFT_HEARTBEAT_ANSWER: MAP_BODY(heartbeat_answer, map_heartbeat_answer); break;
    case RAFT_READ: MAP_BODY(read, map_read); break;
    case RAFT_READ_ANSWER: MAP_BODY(read_answer, map_read); break;
    case RAFT_LEASE: MAP_BODY(lease, map_lease); break;
    case RAFT_LEASE_ANSWER: MAP_BODY(lease_answer, map_lease); break;
    case RAFT_LEASE_BACK: MAP_BODY(lease_back, map_lease); break;
    case RAFT_TIMEOUT_NOW: /* the body has no fields, and already exists when decoding */
        CHECK(RPC__CHANGE(RaftMessage, mutable_timeout_now) != NULL);
        break;
    }
}

bool rpc__take_raft_kind(const phalanx_v1_RaftMessage *message, struct raft_message *raft) {
    static const int32_t bodies[] = {
        [RAFT_PRE_VOTE] = phalanx_v1_RaftMessage_body_pre_vote,
        [RAFT_PRE_VOTE_ANSWER] = phalanx_v1_RaftMessage_body_pre_vote_answer,
        [RAFT_VOTE] = phalanx_v1_RaftMessage_body_vote,
        [RAFT_VOTE_ANSWER] = phalanx_v1_RaftMessage_body_vote_answer,
        [RAFT_APPEND] = phalanx_v1_RaftMessage_body_append,
        [RAFT_APPEND_ANSWER] = phalanx_v1_RaftMessage_body_append_answer,
        [RAFT_HEARTBEAT] = phalanx_v1_RaftMessage_body_heartbeat,
        [RAFT_HEARTBEAT_ANSWER] = phalanx_v1_RaftMessage_body_heartbeat_answer,
        [RAFT_TIMEOUT_NOW] = phalanx_v1_RaftMessage_body_timeout_now,
        [RAFT_READ] = phalanx_v1_RaftMessage_body_read,
        [RAFT_READ_ANSWER] = phalanx_v1_RaftMessage_body_read_answer,
        [RAFT_LEASE] = phalanx_v1_RaftMessage_body_lease,
        [RAFT_LEASE_ANSWER] = phalanx_v1_RaftMessage_body_lease_answer,
        [RAFT_LEASE_BACK] = phalanx_v1_RaftMessage_body_lease_back,
    };
    int32_t body = (int32_t)RPC__GET(RaftMessage, body_case);
    raft->kind = rpc__map_find(bodies, sizeof bodies / sizeof bodies[0], body);
    return body != phalanx_v1_RaftMessage_body_NOT_SET && bodies[raft->kind] == body;
}
