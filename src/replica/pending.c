#include "replica/pending.h"

#include <stdlib.h>

/* Beyond `bytes_max`, there is this much space for small entries, and as much again for the
 * leader's own commands. So bulk writes delay neither a lock nor the renewal or expiry of a
 * lease. */
#define HEADROOM_BYTES (512 * KIB)
#define SMALL_BYTES_MAX (4 * KIB)
#define OWN_ENTRIES ((size_t)1024)

enum status pending_init(struct pending_log *pending_log, raft_index last) {
    struct pending_entry *entries = calloc(UNAPPLIED_ENTRIES_MAX, sizeof *entries);
    if (!entries)
        return STATUS_NO_MEMORY;
    *pending_log = (struct pending_log){.entries = entries,
                                        .first = last + 1,
                                        .last = last,
                                        .bytes_max = UNAPPLIED_BYTES_MAX};
    return STATUS_OK;
}

void pending_close(struct pending_log *pending_log) {
    if (!pending_log->entries)
        return;
    while (pending_log->first <= pending_log->last)
        pending_pop(pending_log);
    pending_bury(pending_log);
    free(pending_log->entries);
    pending_log->entries = NULL;
}

static size_t if_large(size_t entry_bytes) {
    return entry_bytes > USUAL_ENTRY_BYTES_MAX ? entry_bytes : 0;
}

/* Two places stay free for entries that the engine makes itself: a no-op and a configuration. */
static bool has_places(const struct pending_log *pending_log, size_t count) {
    return pending_log->last + 1 - pending_log->first + count <= UNAPPLIED_ENTRIES_MAX - 2;
}

static bool has_bytes(const struct pending_log *pending_log, size_t count, size_t payload_bytes,
                      size_t headroom_bytes) {
    size_t large_bytes = pending_log->large_bytes + (count == 1 ? if_large(payload_bytes) : 0);
    return pending_log->payload_bytes + payload_bytes <=
           pending_log->bytes_max + least(large_bytes, UNAPPLIED_LARGE_BYTES) + headroom_bytes;
}

bool pending_has_room_for(const struct pending_log *pending_log, size_t count,
                          size_t payload_bytes) {
    return has_places(pending_log, count) &&
           has_bytes(pending_log, count, payload_bytes, 2 * HEADROOM_BYTES);
}

bool pending_has_room(const struct pending_log *pending_log, size_t payload_bytes, bool is_own) {
    if (is_own)
        return pending_has_room_for(pending_log, 1, payload_bytes);
    return has_places(pending_log, 1 + OWN_ENTRIES) &&
           has_bytes(pending_log, 1, payload_bytes,
                     payload_bytes <= SMALL_BYTES_MAX ? HEADROOM_BYTES : 0);
}

static struct pending_entry *slot(struct pending_log *pending_log, raft_index index) {
    return &pending_log->entries[index % UNAPPLIED_ENTRIES_MAX];
}

void pending_push(struct pending_log *pending_log, const struct raft_entry *entry,
                  struct replica_request *request) {
    CHECK(entry->index == pending_log->last + 1);
    CHECK(pending_log->last + 1 - pending_log->first < UNAPPLIED_ENTRIES_MAX);
    *slot(pending_log, entry->index) = (struct pending_entry){.entry = *entry, .request = request};
    pending_log->last = entry->index;
    pending_log->payload_bytes += entry->payload.len;
    pending_log->large_bytes += if_large(entry->payload.len);
}

void pending_add_work(struct pending_log *pending_log, size_t work, size_t unseen_work) {
    pending_at(pending_log, pending_log->last)->unseen_work += unseen_work;
    pending_log->unseen_work += unseen_work;
    pending_at(pending_log, pending_log->last)->work += work;
    pending_log->work += work;
}

bool pending_holds(const struct pending_log *pending_log, raft_index index) {
    return index >= pending_log->first && index <= pending_log->last;
}

struct pending_entry *pending_at(struct pending_log *pending_log, raft_index index) {
    CHECK(pending_holds(pending_log, index));
    return slot(pending_log, index);
}

static struct pending_payload *payload_of(const uint8_t *data) {
    return (struct pending_payload *)(uintptr_t)(data - offsetof(struct pending_payload, data));
}

uint8_t *pending_payload_new(size_t size) {
    struct pending_payload *payload = malloc(sizeof *payload + size);
    return payload ? payload->data : NULL;
}

void pending_payload_free(uint8_t *data) {
    if (data)
        free(payload_of(data));
}

void pending_pop(struct pending_log *pending_log) {
    struct pending_entry *first = pending_at(pending_log, pending_log->first);
    pending_log->payload_bytes -= first->entry.payload.len;
    pending_log->large_bytes -= if_large(first->entry.payload.len);
    pending_log->work -= first->work;
    pending_log->unseen_work -= first->unseen_work;
    if (first->entry.payload.data)
        free(payload_of(first->entry.payload.data));
    pending_log->first++;
}

void pending_drop_last(struct pending_log *pending_log) {
    struct pending_entry *last = pending_at(pending_log, pending_log->last);
    pending_log->payload_bytes -= last->entry.payload.len;
    pending_log->large_bytes -= if_large(last->entry.payload.len);
    pending_log->work -= last->work;
    pending_log->unseen_work -= last->unseen_work;
    pending_log->last--;
    if (!last->entry.payload.data)
        return;
    struct pending_payload *payload = payload_of(last->entry.payload.data);
    payload->next = pending_log->doomed;
    pending_log->doomed = payload;
}

void pending_bury(struct pending_log *pending_log) {
    while (pending_log->doomed) {
        struct pending_payload *payload = pending_log->doomed;
        pending_log->doomed = payload->next;
        free(payload);
    }
}

void pending_restart(struct pending_log *pending_log, raft_index last) {
    CHECK(pending_log->first == pending_log->last + 1);
    pending_log->first = last + 1;
    pending_log->last = last;
}
