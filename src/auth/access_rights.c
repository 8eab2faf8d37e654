#include "auth/access_rights.h"

#include "base/mix.h"
#include "base/prefix.h"

#include <stdlib.h>

/* ---- The users ------------------------------------------------------------------------------- */

static size_t slot_of(struct bytes user) {
    return mix_bits(mix_fnv(MIX_FNV_BASIS, user)) % ACCESS_RIGHTS_USERS_MAX;
}

static void drop(struct access_rights *rights, size_t slot) {
    if (rights->users[slot] != nullptr)
        rights->bytes -= rights->users[slot]->bytes;
    free(rights->users[slot]);
    rights->users[slot] = nullptr;
}

void access_rights_close(struct access_rights *rights) {
    for (size_t slot = 0; slot < ACCESS_RIGHTS_USERS_MAX; slot++)
        drop(rights, slot);
    CHECK(rights->bytes == 0);
}

static struct bytes append(uint8_t **memory, struct bytes bytes) {
    if (bytes.len > 0)
        memcpy(*memory, bytes.data, bytes.len);
    *memory += bytes.len;
    return bytes_of(*memory - bytes.len, bytes.len);
}

void access_rights_set(struct access_rights *rights, struct bytes user, const struct kv_span *spans,
                       size_t count) {
    size_t bytes = sizeof(struct access_readable) + count * sizeof *spans + user.len;
    for (size_t i = 0; i < count; i++)
        bytes += spans[i].key.len + spans[i].end.len;
    drop(rights, slot_of(user));
    if (rights->bytes + bytes > ACCESS_RIGHTS_BYTES_MAX)
        access_rights_close(rights);
    struct access_readable *readable = malloc(bytes);
    CHECK(readable != nullptr);
    uint8_t *memory = (uint8_t *)&readable->spans[count];
    *readable = (struct access_readable){.user = append(&memory, user),
                                         .users_version = rights->users_version,
                                         .bytes = bytes,
                                         .count = count};
    for (size_t i = 0; i < count; i++) {
        readable->spans[i].key = append(&memory, spans[i].key);
        readable->spans[i].end = append(&memory, spans[i].end);
    }
    rights->users[slot_of(user)] = readable;
    rights->bytes += bytes;
}

const struct access_readable *access_rights_find(const struct access_rights *rights,
                                                 struct bytes user) {
    const struct access_readable *readable = rights->users[slot_of(user)];
    return readable != nullptr && bytes_equal(readable->user, user) ? readable : nullptr;
}

bool access_rights_are_current(const struct access_rights *rights,
                               const struct access_readable *readable) {
    return readable != nullptr && readable->users_version == rights->users_version;
}

/* ---- Their keys ------------------------------------------------------------------------------ */

/* No key is empty. */
static struct bytes first_key_from(struct bytes key) {
    return key.len > 0 ? key : kv_smallest_key();
}

/* The last span that begins at or before the key. */
static const struct kv_span *span_at(const struct access_readable *readable, struct bytes key) {
    size_t first = 0;
    for (size_t end = readable != nullptr ? readable->count : 0; first < end;) {
        const size_t middle = first + (end - first) / 2;
        if (bytes_compare(readable->spans[middle].key, first_key_from(key)) <= 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first > 0 ? &readable->spans[first - 1] : nullptr;
}

const struct kv_span *access_readable_holding(const struct access_readable *readable,
                                              const struct kv_span *read) {
    const struct kv_span *span = span_at(readable, read->key);
    if (span == nullptr || span->end.len == 0)
        return span;
    const bool is_inside = bytes_compare(read->key, span->end) < 0 && !kv_span_is_open(read) &&
                           bytes_compare(read->end, span->end) <= 0;
    return is_inside ? span : nullptr;
}

bool access_span_has_prefix(const struct kv_span *span, struct bytes prefix) {
    const bool ends_later = bytes_compare(span->end, prefix) > 0 && !has_prefix(span->end, prefix);
    return bytes_compare(span->key, first_key_from(prefix)) <= 0 &&
           (span->end.len == 0 || ends_later);
}

bool access_readable_has_prefix(const struct access_readable *readable, struct bytes prefix) {
    const struct kv_span *span = span_at(readable, prefix);
    return span != nullptr && access_span_has_prefix(span, prefix);
}
