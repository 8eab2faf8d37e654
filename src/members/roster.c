/* The encoding: a version byte; then for each entry its ID and identity as u64, and its peer and
 * client URLs as byte strings. */
#include "members/roster.h"

#include "base/wire.h"

#define FORMAT_VERSION 1

struct roster_entry *roster_find(struct roster *roster, uint64_t id) {
    for (size_t i = 0; i < roster->count; i++)
        if (roster->entries[i].id == id || roster->entries[i].identity == id)
            return &roster->entries[i];
    return NULL;
}

struct roster_entry *roster_add(struct roster *roster, raft_id id) {
    CHECK(roster->count < MEMBERS_MAX);
    struct roster_entry *entry = &roster->entries[roster->count++];
    *entry = (struct roster_entry){.id = id, .identity = id};
    return entry;
}

static void drop(struct roster *roster, struct roster_entry *entry) {
    *entry = roster->entries[--roster->count];
}

void roster_align(struct roster *roster, const struct raft_configuration *configuration) {
    for (size_t i = roster->count; i-- > 0;) {
        struct roster_entry *entry = &roster->entries[i];
        if (raft_configuration_find(configuration, entry->identity))
            continue;
        entry->identity = entry->id;
        entry->client_urls[0] = '\0';
        if (!raft_configuration_find(configuration, entry->id))
            drop(roster, entry);
    }
    for (size_t i = 0; i < configuration->count; i++)
        if (!roster_find(roster, configuration->members[i].id))
            (void)roster_add(roster, configuration->members[i].id);
}

void roster_bind(struct roster *roster, uint64_t id, raft_id identity) {
    struct roster_entry *own = roster_find(roster, identity);
    if (own && own->id != id)
        drop(roster, own);
    struct roster_entry *entry = roster_find(roster, id);
    CHECK(entry);
    entry->identity = identity;
}

struct bytes roster_encode(const struct roster *roster, uint8_t memory[static ROSTER_BYTES_MAX]) {
    struct wire_writer w = wire_writer_of(memory, ROSTER_BYTES_MAX);
    for (size_t i = 0; i < roster->count; i++) {
        const struct roster_entry *entry = &roster->entries[i];
        if (entry->id == entry->identity && !entry->peer_urls[0] && !entry->client_urls[0])
            continue;
        if (w.len == 0)
            wire_put_u8(&w, FORMAT_VERSION);
        wire_put_u64(&w, entry->id);
        wire_put_u64(&w, entry->identity);
        wire_put_bytes(&w, bytes_of_text(entry->peer_urls));
        wire_put_bytes(&w, bytes_of_text(entry->client_urls));
    }
    CHECK(!w.has_failed);
    return bytes_of(memory, w.len);
}

static bool decode_entry(struct wire_reader *r, struct roster *roster) {
    uint64_t id = wire_get_u64(r);
    raft_id identity = wire_get_u64(r);
    if (roster->count == MEMBERS_MAX || id == 0 || identity == 0 || roster_find(roster, id) ||
        roster_find(roster, identity))
        return false;
    struct roster_entry *entry = roster_add(roster, id);
    entry->identity = identity;
    wire_get_long_text(r, entry->peer_urls, sizeof entry->peer_urls);
    wire_get_long_text(r, entry->client_urls, sizeof entry->client_urls);
    return !r->has_failed;
}

bool roster_decode(struct bytes value, struct roster *roster) {
    struct wire_reader r = wire_reader_of(value);
    bool is_valid = value.len == 0 || wire_get_u8(&r) == FORMAT_VERSION;
    roster->count = 0;
    while (is_valid && r.len > 0)
        is_valid = decode_entry(&r, roster);
    if (!is_valid)
        roster->count = 0;
    return is_valid;
}
