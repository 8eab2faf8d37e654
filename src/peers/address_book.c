#include "peers/internal.h"

#include "base/wire.h"
#include "os/logger.h"
#include "resolver/resolver.h"

#include <stdio.h>
#include <stdlib.h>

/* Each peer has a note in the log's store. Its key is the prefix and the identity in hexadecimal.
 * Its value, little-endian:
 *
 *   u8   version
 *   u64  counter of the newest start
 *   u64  nonce of the newest start
 *   u8   length of the name, and the name
 *   u8   length of the address, and the address; empty if it is longer than 255 bytes
 *   u64  its held index (handshake.h); missing before version 2.3
 *   u64  nonce of the start that held that index; likewise missing before version 2.7
 *   u8   length of the version that the newest start runs, and the version; missing before 3.1 */
#define NOTE_PREFIX "peer/"
#define NOTE_VERSION 1
#define NOTE_BYTES_MAX \
    (1 + 16 + 1 + NAME_BYTES_MAX + 1 + ADDRESS_BYTES_MAX + 16 + VERSION_BYTES_MAX)

struct peer_note {
    struct log_job job;
    struct callback noted;
    struct peers *peers;
    raft_id id;
    struct handshake_pair pair; /* counter 0: delete the note */
    char key[sizeof NOTE_PREFIX + 16];
    uint8_t value[NOTE_BYTES_MAX];
    size_t len;
};

/* ---- The table ------------------------------------------------------------------------------- */

struct peers_peer *peers__peer_find(struct peers *peers, raft_id id) {
    for (size_t i = 0; i < peers->peer_count; i++)
        if (peers->peers[i].id == id)
            return &peers->peers[i];
    return NULL;
}

static bool is_idle(const struct peers *peers, const struct peers_peer *peer) {
    return peer->links == 0 && !raft_configuration_find(&peers->members, peer->id) &&
           !raft_configuration_find(peers->newest, peer->id);
}

/* The idle peer not heard from for the longest time; NULL: all are members or connected. */
static struct peers_peer *idlest(struct peers *peers) {
    struct peers_peer *found = NULL;
    for (size_t i = 0; i < peers->peer_count; i++) {
        struct peers_peer *peer = &peers->peers[i];
        if (is_idle(peers, peer) && (!found || peer->heard_ms < found->heard_ms))
            found = peer;
    }
    return found;
}

static void forget(struct peers *peers, struct peers_peer *peer) {
    struct peers_peer *last = &peers->peers[--peers->peer_count];
    struct peers_link *link;
    log_debug("removed a node from the address book", log_text("peer", peer->name),
              log_hex("identity", peer->id));
    if (start_history_find(&peers->memory, peer->id))
        peers__peer_note(peers, peer->id, (struct handshake_pair){0});
    start_history_forget(&peers->memory, peer->id);
    detours_forget(&peers->detours, peer->id);
    rpc_dial_free(peer->dial);
    *peer = *last;
    LIST_FOREACH (link, &peers->links, link)
        if (link->peer == last)
            link->peer = peer;
}

bool peers__peers_make_room(struct peers *peers) {
    struct peers_peer *peer = peers->peer_count < HANDSHAKE_PEERS_MAX ? NULL : idlest(peers);
    if (peer)
        forget(peers, peer);
    return peers->peer_count < HANDSHAKE_PEERS_MAX;
}

bool peers__peer_is_absent(const struct peers *peers, const struct peers_peer *peer) {
    return peer->links == 0 && !peers_reaches(peers, peer->id);
}

static void take_text(char *field, size_t capacity, const char *text) {
    if (text[0] != '\0')
        snprintf(field, capacity, "%s", text);
}

struct peers_peer *peers__peer_meet(struct peers *peers, raft_id id, const char *name,
                                    const char *address) {
    struct peers_peer *peer = peers__peer_find(peers, id);
    if (!peer && !peers__peers_make_room(peers))
        return NULL;
    if (!peer) {
        peer = &peers->peers[peers->peer_count++];
        *peer = (struct peers_peer){0};
    }
    peer->id = id;
    take_text(peer->name, sizeof peer->name, name);
    take_text(peer->address, sizeof peer->address, address);
    (void)resolver_refresh(peer->address, 0); /* so that the first forwarded call finds the name */
    return peer;
}

/* ---- Notes ----------------------------------------------------------------------------------- */

static size_t encode(const struct peers_peer *peer, struct handshake_pair pair, uint8_t *value) {
    struct wire_writer w = wire_writer_of(value, NOTE_BYTES_MAX);
    wire_put_u8(&w, NOTE_VERSION);
    wire_put_u64(&w, pair.counter);
    wire_put_u64(&w, pair.nonce);
    wire_put_text(&w, peer->name);
    wire_put_text(&w, strlen(peer->address) <= UINT8_MAX ? peer->address : "");
    wire_put_u64(&w, peer->noted_held.index);
    wire_put_u64(&w, peer->noted_held.start_nonce);
    wire_put_text(&w, peer->version);
    return w.len;
}

static enum status load(void *context, struct bytes key, struct bytes value) {
    struct peers *peers = context;
    char id_text[17] = {0};
    char name[NAME_BYTES_MAX];
    char address[ADDRESS_BYTES_MAX];
    if (key.len != sizeof NOTE_PREFIX - 1 + 16)
        return STATUS_CORRUPT;
    memcpy(id_text, key.data + sizeof NOTE_PREFIX - 1, 16);
    raft_id id = strtoull(id_text, NULL, 16);
    struct wire_reader r = wire_reader_of(value);
    uint8_t version = wire_get_u8(&r);
    struct handshake_pair pair = {.counter = wire_get_u64(&r)};
    pair.nonce = wire_get_u64(&r);
    wire_get_text(&r, name, sizeof name);
    wire_get_text(&r, address, sizeof address);
    if (version != NOTE_VERSION || r.has_failed || id == 0 || pair.counter == 0)
        return STATUS_CORRUPT;
    struct peers_peer *peer = peers__peer_meet(peers, id, name, address);
    if (!peer)
        return STATUS_CORRUPT;
    peer->noted_held.index = r.len > 0 ? wire_get_u64(&r) : 0;
    peer->noted_held.start_nonce = r.len > 0 ? wire_get_u64(&r) : 0;
    if (r.len > 0)
        wire_get_text(&r, peer->version, sizeof peer->version);
    enum status status = start_history_load(&peers->memory, id, pair);
    start_history_learn_held(&peers->memory, id, peer->noted_held);
    return status;
}

enum status peers__peers_load(struct peers *peers) {
    return store_log_notes_each(peers->config.log, bytes_of_text(NOTE_PREFIX), load, peers);
}

static enum status write_note(struct log_job *job, struct store_log *log) {
    struct peer_note *note = CONTAINER_OF(job, struct peer_note, job);
    return store_log_note_write(log, bytes_of_text(note->key), bytes_of(note->value, note->len));
}

/* A note of an earlier start must not be written after a newer one. Nor must a note be deleted once
 * its peer is back. */
static bool is_outdated(const struct peer_note *note) {
    const struct handshake_peer *peer = start_history_find(&note->peers->memory, note->id);
    if (note->pair.counter == 0)
        return peer != NULL;
    return !peer || !handshake_pair_equal(peer->newest, note->pair);
}

/* On a full disk the note is tried again: until it is durable, the handshake with this peer cannot
 * complete. */
static void noted(struct callback *event) {
    struct peer_note *note = CONTAINER_OF(event, struct peer_note, noted);
    struct peers *peers = note->peers;
    if (note->job.status == STATUS_DISK_FULL) {
        STAILQ_INSERT_TAIL(&peers->stuck_notes, &note->job, link);
        return;
    }
    bool is_known = note->pair.counter != 0;
    if (is_known)
        start_history_noted(&peers->memory, note->id, note->pair);
    free(note);
    if (is_known)
        peers__links_pump(peers);
}

void peers__notes_retry(struct peers *peers) {
    struct log_jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
    STAILQ_CONCAT(&jobs, &peers->stuck_notes);
    while (!STAILQ_EMPTY(&jobs)) {
        struct log_job *job = STAILQ_FIRST(&jobs);
        struct peer_note *note = CONTAINER_OF(job, struct peer_note, job);
        STAILQ_REMOVE_HEAD(&jobs, link);
        if (is_outdated(note))
            free(note);
        else
            log_writer_do(peers->config.writer, job);
    }
}

/* Not for connected peers: snapshots of all volumes, taken seconds apart, must still start
 * together. */
void peers__notes_tend(struct peers *peers) {
    for (size_t i = 0; i < peers->peer_count; i++) {
        struct peers_peer *peer = &peers->peers[i];
        const struct handshake_peer *known = start_history_find(&peers->memory, peer->id);
        if (!peers__peer_is_absent(peers, peer) || !known ||
            known->held.index <= peer->noted_held.index)
            continue;
        peer->noted_held = known->held;
        peers__peer_note(peers, peer->id, known->newest);
    }
}

void peers__notes_drop(struct peers *peers) {
    while (!STAILQ_EMPTY(&peers->stuck_notes)) {
        struct log_job *job = STAILQ_FIRST(&peers->stuck_notes);
        STAILQ_REMOVE_HEAD(&peers->stuck_notes, link);
        free(CONTAINER_OF(job, struct peer_note, job));
    }
}

void peers__peer_note(struct peers *peers, raft_id id, struct handshake_pair pair) {
    struct peer_note *note = calloc(1, sizeof *note);
    const struct peers_peer *peer = peers__peer_find(peers, id);
    CHECK(note && (peer || pair.counter == 0));
    note->peers = peers;
    note->id = id;
    note->pair = pair;
    note->len = pair.counter != 0 ? encode(peer, pair, note->value) : 0;
    snprintf(note->key, sizeof note->key, NOTE_PREFIX "%016llx", (unsigned long long)id);
    note->job.write = write_note;
    note->job.done = callback_of(&note->noted, noted);
    log_writer_do(peers->config.writer, &note->job);
}
