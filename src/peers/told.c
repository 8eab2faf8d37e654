/* What nodes judge to be wrong, in notes of their own, once a second. */
#include "peers/internal.h"

#include "os/clock.h"

/* A note: a u8 count, and the findings, each with its severity, whether it is an effect, how long
 * it has lasted, how long ago it ended, and its texts. Then comes the sender's wall clock. A later
 * version only appends. */
#define FINDING_BYTES_MAX (2 + 16 + sizeof(struct node_finding))
#define TOLD_BYTES_MAX (2 + PEERS_TOLD_MAX * FINDING_BYTES_MAX + 8)

/* What was told longer ago no longer counts: the node may run another version now. */
#define TOLD_MS_MAX 10000

static void put_finding(struct wire_writer *w, const struct node_finding *finding) {
    wire_put_u8(w, (uint8_t)finding->severity);
    wire_put_u8(w, finding->is_effect);
    wire_put_u64(w, finding->for_ms);
    wire_put_u64(w, finding->over_ms);
    wire_put_text(w, finding->name);
    wire_put_text(w, finding->about);
    wire_put_text(w, finding->figure);
    wire_put_text(w, finding->section);
    wire_put_text(w, finding->text);
    wire_put_text(w, finding->past);
}

void peers_tell_findings(struct peers *peers, const struct node_findings *findings) {
    uint8_t bytes[TOLD_BYTES_MAX];
    size_t count = findings->count < PEERS_TOLD_MAX ? findings->count : PEERS_TOLD_MAX;
    struct wire_writer w = wire_writer_of(bytes, sizeof bytes);
    wire_put_u8(&w, PEERS_FINDINGS);
    wire_put_u8(&w, (uint8_t)count);
    for (size_t i = 0; i < count; i++)
        put_finding(&w, &findings->list[i]);
    wire_put_u64(&w, clock_unix_ms());
    CHECK(!w.has_failed);
    for (size_t i = 0; i < peers->peer_count; i++)
        peers__note(peers, peers->peers[i].id, bytes_of(bytes, w.len));
}

static void get_finding(struct wire_reader *r, struct node_finding *finding) {
    uint8_t severity = wire_get_u8(r);
    r->has_failed |= severity > NODE_CRITICAL;
    finding->severity = severity;
    finding->is_effect = wire_get_u8(r) != 0;
    finding->for_ms = wire_get_u64(r);
    finding->over_ms = wire_get_u64(r);
    wire_get_text(r, finding->name, sizeof finding->name);
    wire_get_text(r, finding->about, sizeof finding->about);
    wire_get_text(r, finding->figure, sizeof finding->figure);
    wire_get_text(r, finding->section, sizeof finding->section);
    wire_get_text(r, finding->text, sizeof finding->text);
    wire_get_text(r, finding->past, sizeof finding->past);
}

/* A note that was long on its way makes a clock look late, so the one that came soonest within this
 * time counts. */
#define CLOCK_MS 300000

static void take_clock(const struct peers_told *before, int64_t ahead_ms, struct peers_told *told) {
    bool is_old = before->at_ms == 0 || told->at_ms - before->clock_at_ms > CLOCK_MS;
    bool is_sooner = is_old || ahead_ms >= before->clock_ahead_ms;
    told->clock_ahead_ms = is_sooner ? ahead_ms : before->clock_ahead_ms;
    told->clock_at_ms = is_sooner ? told->at_ms : before->clock_at_ms;
}

/* What makes no sense changes nothing. */
void peers__take_findings(struct peers_peer *peer, struct bytes bytes) {
    struct wire_reader r = wire_reader_of(bytes);
    struct peers_told told = {.at_ms = clock_ms(), .count = wire_get_u8(&r)};
    if (told.count > PEERS_TOLD_MAX)
        return;
    for (size_t i = 0; i < told.count; i++)
        get_finding(&r, &told.list[i]);
    take_clock(&peer->told, (int64_t)(wire_get_u64(&r) - clock_unix_ms()), &told);
    if (!r.has_failed)
        peer->told = told;
}

const struct peers_told *peers__told(const struct peers_peer *peer) {
    bool is_new = peer->told.at_ms != 0 && clock_ms() - peer->told.at_ms <= TOLD_MS_MAX;
    return is_new ? &peer->told : NULL;
}

size_t peers_told(const struct peers *peers, raft_id id, const struct node_finding **ret_list) {
    const struct peers_peer *peer = peers__peer_find((struct peers *)(uintptr_t)peers, id);
    if (!peer || !peers__told(peer))
        return 0;
    *ret_list = peer->told.list;
    return peer->told.count;
}
