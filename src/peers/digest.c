#include "peers/digest.h"

#include "base/check.h"
#include "base/wire.h"

/* The numbers, in the order of the wire. */
#define NUMBERS 16

static void list_numbers(struct node_digest *digest, uint64_t *numbers[NUMBERS]) {
    uint64_t *all[] = {
        &digest->term,
        &digest->leader,
        &digest->log.first,
        &digest->log.snapshot,
        &digest->log.applied,
        &digest->log.commit,
        &digest->log.last,
        &digest->key_count,
        &digest->log_file_bytes,
        &digest->state_file_bytes,
        &digest->memory_bytes,
        &digest->uptime_ms,
        &digest->writes_per_1000s,
        &digest->reads_per_1000s,
        &digest->commit_p99_us,
        &digest->sync_p99_us,
    };
    _Static_assert(sizeof all / sizeof all[0] == NUMBERS, "all of them");
    memcpy(numbers, all, sizeof all);
}

static void put_demand(struct wire_writer *w, const struct node_demand *demand) {
    wire_put_u64(w, demand->writes_per_1000s);
    wire_put_u64(w, demand->reads_per_1000s);
    wire_put_u64(w, demand->writes_under_way);
    wire_put_u64(w, demand->reads_under_way);
}

static void get_demand(struct wire_reader *r, struct node_demand *demand) {
    demand->writes_per_1000s = wire_get_u64(r);
    demand->reads_per_1000s = wire_get_u64(r);
    demand->writes_under_way = wire_get_u64(r);
    demand->reads_under_way = wire_get_u64(r);
}

static void put_resources(struct wire_writer *w, const struct node_resources *resources) {
    wire_put_u64(w, resources->cpu_millicores);
    wire_put_u64(w, resources->disk_free_bytes);
    wire_put_u64(w, resources->disk_total_bytes);
    wire_put_u64(w, resources->disk_full_in_ms);
    wire_put_u64(w, resources->certificates_end_s);
}

static void get_resources(struct wire_reader *r, struct node_resources *resources) {
    resources->cpu_millicores = wire_get_u64(r);
    resources->disk_free_bytes = wire_get_u64(r);
    resources->disk_total_bytes = wire_get_u64(r);
    resources->disk_full_in_ms = wire_get_u64(r);
    resources->certificates_end_s = wire_get_u64(r);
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
    if (r->len == 0) /* before 2.3 */
        return;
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

size_t digest_encode(const struct node_digest *digest, uint8_t *data, size_t capacity) {
    struct wire_writer w = wire_writer_of(data, capacity);
    struct node_digest copy = *digest;
    uint64_t *numbers[NUMBERS];
    list_numbers(&copy, numbers);
    CHECK(digest->trip_count <= MEMBERS_MAX);
    wire_put_text(&w, digest->version);
    wire_put_text(&w, digest->region);
    wire_put_text(&w, strlen(digest->http_address) <= UINT8_MAX ? digest->http_address : "");
    wire_put_u8(&w, (uint8_t)digest->role);
    wire_put_u8(&w, digest->is_ready);
    wire_put_u8(&w, digest->disk_is_full);
    for (size_t i = 0; i < NUMBERS; i++)
        wire_put_u64(&w, *numbers[i]);
    wire_put_u8(&w, (uint8_t)digest->trip_count);
    for (size_t i = 0; i < digest->trip_count; i++) {
        wire_put_u64(&w, digest->trips[i].identity);
        wire_put_u64(&w, digest->trips[i].us);
    }
    if (digest->has_demand) {
        put_demand(&w, &digest->demand);
        put_resources(&w, &digest->resources);
        wire_put_u64(&w, digest->errors_per_1000s);
        if (digest->archive.is_enabled)
            put_archive(&w, &digest->archive);
    }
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
    struct node_digest digest = {.resources = NODE_RESOURCES_UNKNOWN,
                                 .errors_per_1000s = NODE_UNKNOWN};
    uint64_t *numbers[NUMBERS];
    list_numbers(&digest, numbers);
    wire_get_text(&r, digest.version, sizeof digest.version);
    wire_get_text(&r, digest.region, sizeof digest.region);
    wire_get_text(&r, digest.http_address, sizeof digest.http_address);
    uint8_t role = wire_get_u8(&r);
    digest.is_ready = wire_get_u8(&r) != 0;
    digest.disk_is_full = wire_get_u8(&r) != 0;
    for (size_t i = 0; i < NUMBERS; i++)
        *numbers[i] = wire_get_u64(&r);
    get_trips(&r, &digest);
    digest.has_demand = !r.has_failed && r.len > 0;
    if (digest.has_demand)
        get_demand(&r, &digest.demand);
    if (!r.has_failed && r.len > 0) {
        get_resources(&r, &digest.resources);
        digest.errors_per_1000s = wire_get_u64(&r);
    }
    if (r.len >= ARCHIVE_BYTES)
        get_archive(&r, &digest.archive);
    if (r.has_failed || role > NODE_LEARNER)
        return STATUS_CORRUPT;
    digest.role = role;
    *ret_digest = digest;
    return STATUS_OK;
}
