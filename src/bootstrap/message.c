#include "bootstrap/internal.h"

#define FORMAT_VERSION 1

static void put_ballot(struct wire_writer *w, struct bootstrap_ballot ballot) {
    wire_put_u32(w, ballot.round);
    wire_put_u64(w, ballot.leader);
}

static struct bootstrap_ballot get_ballot(struct wire_reader *r) {
    struct bootstrap_ballot ballot = {.round = wire_get_u32(r)};
    ballot.leader = wire_get_u64(r);
    return ballot;
}

void bootstrap__votes_put(struct wire_writer *w, const struct bootstrap_votes *votes) {
    wire_put_u64(w, votes->key.proposer);
    wire_put_u64(w, votes->key.number);
    put_ballot(w, votes->ballot);
    put_ballot(w, votes->accepted);
    wire_put_u8(w, (uint8_t)votes->value);
}

bool bootstrap__votes_get(struct wire_reader *r, struct bootstrap_votes *ret_votes) {
    struct bootstrap_votes votes = {.key.proposer = wire_get_u64(r)};
    votes.key.number = wire_get_u64(r);
    votes.ballot = get_ballot(r);
    votes.accepted = get_ballot(r);
    uint8_t value = wire_get_u8(r);
    if (r->has_failed || value > VALUE_DROP)
        return false;
    votes.value = (enum bootstrap_value)value;
    *ret_votes = votes;
    return true;
}

size_t bootstrap__content_encode(const struct bootstrap_content *content,
                                 uint8_t data[static BOOTSTRAP_MESSAGE_BYTES_MAX]) {
    struct wire_writer w = wire_writer_of(data, BOOTSTRAP_MESSAGE_BYTES_MAX);
    wire_put_u8(&w, FORMAT_VERSION);
    wire_put_u8(&w, (uint8_t)content->kind);
    bootstrap__votes_put(&w, &(struct bootstrap_votes){.key = content->key,
                                                       .ballot = content->ballot,
                                                       .accepted = content->accepted,
                                                       .value = content->value});
    wire_put_u8(&w, (uint8_t)content->reason);
    wire_put_u64(&w, content->floor);
    CHECK(!w.has_failed);
    if (content->configuration.count > 0)
        w.len += raft_configuration_encode(&content->configuration, data + w.len,
                                           BOOTSTRAP_MESSAGE_BYTES_MAX - w.len);
    return w.len;
}

static bool has_configuration(enum bootstrap_kind kind) {
    return kind == BOOTSTRAP_PROPOSE || kind == BOOTSTRAP_STARTED;
}

static bool follows(const struct raft_member *member, const struct raft_member *before) {
    return member->rights == before->rights ? member->id > before->id
                                            : member->rights == RAFT_LEARNER;
}

bool bootstrap__configuration_is_sound(const struct raft_configuration *configuration) {
    const struct raft_member *members = configuration->members;
    if (configuration->is_joint || configuration->count == 0 || members[0].rights != RAFT_VOTER_NEW)
        return false;
    for (size_t i = 0; i < configuration->count; i++) {
        if (members[i].name[0] == '\0' || (i > 0 && !follows(&members[i], &members[i - 1])))
            return false;
        for (size_t j = 0; j < i; j++)
            if (members[i].id == members[j].id || strcmp(members[i].name, members[j].name) == 0)
                return false;
    }
    return true;
}

static bool ballot_is_sound(struct bootstrap_ballot ballot) {
    return ballot.round <= ROUND_MAX && (ballot.leader != 0 || ballot.round == 0);
}

static bool value_is_sound(const struct bootstrap_content *c) {
    switch (c->kind) {
    case BOOTSTRAP_PROMISE: return (c->value == VALUE_NONE) == (c->accepted.leader == 0);
    case BOOTSTRAP_DECIDE: return c->value != VALUE_NONE && c->accepted.leader == 0;
    case BOOTSTRAP_PROPOSE:
    case BOOTSTRAP_ACCEPTED:
    case BOOTSTRAP_REFUSED:
    case BOOTSTRAP_ASK:
    case BOOTSTRAP_WHAT:
    case BOOTSTRAP_PREPARE:
    case BOOTSTRAP_DECIDED:
    case BOOTSTRAP_OVERTAKEN:
    case BOOTSTRAP_STARTED:
    case BOOTSTRAP_DEAD:
    case BOOTSTRAP_LEFT:
    case BOOTSTRAP_KIND_COUNT: break;
    }
    return c->value == VALUE_NONE && c->accepted.leader == 0;
}

static bool names_ballot(enum bootstrap_kind kind) {
    return kind == BOOTSTRAP_PREPARE || kind == BOOTSTRAP_PROMISE || kind == BOOTSTRAP_DECIDE ||
           kind == BOOTSTRAP_DECIDED || kind == BOOTSTRAP_OVERTAKEN;
}

/* Ballot 0 has no first step, and its value can only be "start". */
static bool bootstrap_ballot_fits(const struct bootstrap_content *c) {
    bool is_first = c->ballot.round == 0;
    if (!names_ballot(c->kind))
        return c->ballot.leader == 0;
    if (c->ballot.leader == 0 || (is_first && c->ballot.leader != c->key.proposer))
        return false;
    return !is_first ||
           (c->kind != BOOTSTRAP_PREPARE && c->kind != BOOTSTRAP_PROMISE && c->value != VALUE_DROP);
}

static bool is_sound(const struct bootstrap_content *c) {
    return c->key.proposer != 0 && c->key.number > 0 && c->key.number <= NUMBER_MAX &&
           c->floor <= NUMBER_MAX && ballot_is_sound(c->ballot) && ballot_is_sound(c->accepted) &&
           bootstrap_ballot_fits(c) && value_is_sound(c) &&
           (c->reason == REASON_NONE || c->kind == BOOTSTRAP_REFUSED);
}

static enum status decode_configuration(struct wire_reader *r, struct bootstrap_content *c) {
    if (!has_configuration(c->kind))
        return wire_reader_is_done(r) ? STATUS_OK : STATUS_INVALID;
    struct bytes rest = wire_get(r, r->len);
    if (raft_configuration_decode(rest, &c->configuration) != STATUS_OK ||
        !bootstrap__configuration_is_sound(&c->configuration) ||
        c->configuration.members[0].id != c->key.proposer)
        return STATUS_INVALID;
    return STATUS_OK;
}

enum status bootstrap__content_decode(struct bytes bytes, struct bootstrap_content *ret_content) {
    struct bootstrap_content c = {0};
    struct wire_reader r = wire_reader_of(bytes);
    uint8_t version = wire_get_u8(&r);
    if (version > FORMAT_VERSION)
        return STATUS_UNSUPPORTED;
    uint8_t kind = wire_get_u8(&r);
    struct bootstrap_votes votes;
    bool has_votes = bootstrap__votes_get(&r, &votes);
    uint8_t reason = wire_get_u8(&r);
    c.floor = wire_get_u64(&r);
    if (r.has_failed || !has_votes || version != FORMAT_VERSION || kind < BOOTSTRAP_PROPOSE ||
        kind >= BOOTSTRAP_KIND_COUNT || reason >= REASON_COUNT)
        return STATUS_INVALID;
    c.kind = (enum bootstrap_kind)kind;
    c.key = votes.key;
    c.ballot = votes.ballot;
    c.accepted = votes.accepted;
    c.value = votes.value;
    c.reason = (enum bootstrap_reason)reason;
    if (!is_sound(&c) || decode_configuration(&r, &c) != STATUS_OK)
        return STATUS_INVALID;
    *ret_content = c;
    return STATUS_OK;
}
