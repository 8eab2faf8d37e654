#include "peers/digest.h"

#include "base/check.h"
#include "base/wire.h"

/* The numbers, in the order of the wire. The round trips come between the first two lists. */
#define AT(field) \
    _Generic(((struct node_digest *)0)->field, uint64_t : offsetof(struct node_digest, field))
#define COUNT(list) (sizeof(list) / sizeof(list)[0])

static const size_t basics[] = {
    AT(term),
    AT(leader),
    AT(log.first),
    AT(log.snapshot),
    AT(log.applied),
    AT(log.commit),
    AT(log.last),
    AT(key_count),
    AT(log_file_bytes),
    AT(state_file_bytes),
    AT(memory_bytes),
    AT(uptime_ms),
    AT(writes_per_1000s),
    AT(reads_per_1000s),
    AT(commit_p99_us),
    AT(sync_p99_us),
};
static const size_t demand[] = {AT(demand.writes_per_1000s), AT(demand.reads_per_1000s),
                                AT(demand.writes_under_way), AT(demand.reads_under_way)};
static const size_t resources[] = {
    AT(resources.cpu_millicores),  AT(resources.disk_free_bytes),    AT(resources.disk_total_bytes),
    AT(resources.disk_full_in_ms), AT(resources.certificates_end_s), AT(errors_per_1000s),
};

static void put_numbers(struct wire_writer *w, const struct node_digest *digest, const size_t *list,
                        size_t count) {
    for (size_t i = 0; i < count; i++)
        wire_put_u64(w, *(const uint64_t *)((const char *)digest + list[i]));
}

static void get_numbers(struct wire_reader *r, struct node_digest *digest, const size_t *list,
                        size_t count) {
    for (size_t i = 0; i < count; i++)
        *(uint64_t *)((char *)digest + list[i]) = wire_get_u64(r);
}

#define ARCHIVE_BYTES (1 + 4 * sizeof(uint64_t))

static void put_archive(struct wire_writer *w, const struct node_archive *archive) {
    wire_put_u8(w, archive->is_enabled);
    wire_put_u64(w, archive->index);
    wire_put_u64(w, archive->from_ms);
    wire_put_u64(w, archive->until_ms);
    wire_put_u64(w, archive->lag_ms);
    wire_put_u8(w, archive->has_settings);
    wire_put_u32(w, archive->writer);
    wire_put_u64(w, archive->destination);
    wire_put_u64(w, archive->base_id);
    wire_put_u64(w, archive->verified_at_ms);
    wire_put_u8(w, (uint8_t)archive->key_count);
    for (size_t i = 0; i < archive->key_count; i++)
        wire_put_u64(w, archive->key_ids[i]);
    wire_put_text(w, archive->problem);
}

static void get_archive(struct wire_reader *r, struct node_archive *archive) {
    archive->is_enabled = wire_get_u8(r) != 0;
    archive->index = wire_get_u64(r);
    archive->from_ms = wire_get_u64(r);
    archive->until_ms = wire_get_u64(r);
    archive->lag_ms = wire_get_u64(r);
    archive->has_settings = wire_get_u8(r) != 0;
    archive->writer = wire_get_u32(r);
    archive->destination = wire_get_u64(r);
    archive->base_id = wire_get_u64(r);
    archive->verified_at_ms = wire_get_u64(r);
    archive->key_count = wire_get_u8(r);
    r->has_failed |= archive->key_count > NODE_ARCHIVE_KEYS_MAX;
    for (size_t i = 0; i < archive->key_count && !r->has_failed; i++)
        archive->key_ids[i] = wire_get_u64(r);
    wire_get_text(r, archive->problem, sizeof archive->problem);
}

static void put_broken_links(struct wire_writer *w, const struct node_digest *digest) {
    wire_put_u8(w, (uint8_t)digest->detour_count);
    for (size_t i = 0; i < digest->detour_count; i++) {
        wire_put_u64(w, digest->detours[i].identity);
        wire_put_u64(w, digest->detours[i].relay);
        wire_put_u64(w, digest->detours[i].us);
    }
    wire_put_u8(w, (uint8_t)digest->waiting_count);
    for (size_t i = 0; i < digest->waiting_count; i++)
        wire_put_u64(w, digest->waiting[i]);
}

static void get_broken_links(struct wire_reader *r, struct node_digest *digest) {
    digest->detour_count = wire_get_u8(r);
    r->has_failed |= digest->detour_count > MEMBERS_MAX;
    for (size_t i = 0; i < digest->detour_count && !r->has_failed; i++) {
        digest->detours[i].identity = wire_get_u64(r);
        digest->detours[i].relay = wire_get_u64(r);
        digest->detours[i].us = wire_get_u64(r);
    }
    digest->waiting_count = wire_get_u8(r);
    r->has_failed |= digest->waiting_count > MEMBERS_MAX;
    for (size_t i = 0; i < digest->waiting_count && !r->has_failed; i++)
        digest->waiting[i] = wire_get_u64(r);
}

static enum node_space space_of(const struct node_digest *digest) {
    if (digest->disk_is_full)
        return NODE_SPACE_FULL;
    return digest->needs_compaction ? NODE_SPACE_NEEDS_COMPACTION : NODE_SPACE_LEFT;
}

size_t digest_encode(const struct node_digest *digest, uint8_t *data, size_t capacity) {
    struct wire_writer w = wire_writer_of(data, capacity);
    bool has_broken_links = digest->detour_count > 0 || digest->waiting_count > 0;
    CHECK(digest->trip_count <= MEMBERS_MAX && digest->detour_count <= MEMBERS_MAX);
    wire_put_text(&w, digest->version);
    wire_put_text(&w, digest->region);
    wire_put_text(&w, strlen(digest->http_address) <= UINT8_MAX ? digest->http_address : "");
    wire_put_u8(&w, (uint8_t)digest->role);
    wire_put_u8(&w, digest->is_ready);
    wire_put_u8(&w, (uint8_t)space_of(digest));
    put_numbers(&w, digest, basics, COUNT(basics));
    wire_put_u8(&w, (uint8_t)digest->trip_count);
    for (size_t i = 0; i < digest->trip_count; i++) {
        wire_put_u64(&w, digest->trips[i].identity);
        wire_put_u64(&w, digest->trips[i].us);
    }
    put_numbers(&w, digest, demand, COUNT(demand));
    put_numbers(&w, digest, resources, COUNT(resources));
    if (digest->archive.is_enabled || has_broken_links)
        put_archive(&w, &digest->archive);
    if (digest->can_defragment || digest->state_disk_bytes > 0 || has_broken_links)
        wire_put_u8(&w, digest->can_defragment);
    if (digest->state_disk_bytes > 0 || has_broken_links)
        wire_put_u64(&w, digest->state_disk_bytes);
    if (has_broken_links)
        put_broken_links(&w, digest);
    CHECK(!w.has_failed);
    return w.len;
}

static void get_trips(struct wire_reader *r, struct node_digest *digest) {
    size_t count = wire_get_u8(r);
    if (count > MEMBERS_MAX) {
        r->has_failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++) {
        digest->trips[i].identity = wire_get_u64(r);
        digest->trips[i].us = wire_get_u64(r);
    }
    digest->trip_count = count;
}

enum status digest_decode(struct bytes bytes, struct node_digest *ret_digest) {
    struct wire_reader r = wire_reader_of(bytes);
    struct node_digest digest = {0};
    wire_get_text(&r, digest.version, sizeof digest.version);
    wire_get_text(&r, digest.region, sizeof digest.region);
    wire_get_text(&r, digest.http_address, sizeof digest.http_address);
    uint8_t role = wire_get_u8(&r);
    digest.is_ready = wire_get_u8(&r) != 0;
    uint8_t space = wire_get_u8(&r);
    digest.needs_compaction = space == NODE_SPACE_NEEDS_COMPACTION;
    digest.disk_is_full = space != NODE_SPACE_LEFT && !digest.needs_compaction;
    get_numbers(&r, &digest, basics, COUNT(basics));
    get_trips(&r, &digest);
    get_numbers(&r, &digest, demand, COUNT(demand));
    get_numbers(&r, &digest, resources, COUNT(resources));
    if (r.len >= ARCHIVE_BYTES)
        get_archive(&r, &digest.archive);
    digest.can_defragment = r.len > 0 && wire_get_u8(&r) != 0;
    digest.state_disk_bytes = r.len >= sizeof(uint64_t) ? wire_get_u64(&r) : 0;
    if (r.len > 0)
        get_broken_links(&r, &digest);
    if (r.has_failed || role > NODE_LEARNER)
        return STATUS_CORRUPT;
    digest.role = role;
    *ret_digest = digest;
    return STATUS_OK;
}
