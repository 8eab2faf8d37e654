/* Carries many revocations into other lists at once. One command for each would rewrite a whole
 * list each time. */
#include "node/revocations.h"

#include "base/check.h"

#include <stdlib.h>

/* An entry that is in none of the resulting lists. */
static constexpr size_t NO_LIST = REVOCATION_LISTS;

struct entry {
    struct revocation revocation;
    struct bytes encoded;
    size_t list;
    struct entry *earlier; /* the previous one with this user and serial number */
};

struct merge {
    struct entry *entries; /* those of the old lists, and then the added ones */
    size_t old_count, count, capacity;
    size_t bytes[REVOCATION_LISTS];
    bool is_changed[REVOCATION_LISTS];
};

static bool read_list(struct merge *m, struct bytes encoded, size_t list) {
    for (struct wire_reader r = wire_reader_of(encoded); r.len > 0;) {
        const struct wire_reader before = r;
        const struct revocation revocation = revocation_get(&r);
        if (r.has_failed)
            return false;
        if (m->count == m->capacity) {
            m->capacity = 2 * m->capacity + 64;
            m->entries = realloc(m->entries, m->capacity * sizeof *m->entries);
            CHECK(m->entries != nullptr);
        }
        m->entries[m->count++] =
            (struct entry){.revocation = revocation,
                           .encoded = bytes_of(before.data, before.len - r.len),
                           .list = list};
    }
    return true;
}

static int by_subject(const struct entry *a, const struct entry *b) {
    const int order = bytes_compare(a->revocation.user, b->revocation.user);
    return order != 0 ? order : bytes_compare(a->revocation.serial, b->revocation.serial);
}

static int by_subject_then_place(const void *first, const void *second) {
    const struct entry *a = *(struct entry *const *)first, *b = *(struct entry *const *)second;
    const int order = by_subject(a, b);
    return order != 0 ? order : (a > b) - (a < b);
}

static void link_subjects(struct merge *m) {
    struct entry **sorted = (struct entry **)calloc(m->count + 1, sizeof(struct entry *));
    CHECK(sorted != nullptr);
    for (size_t i = 0; i < m->count; i++)
        sorted[i] = &m->entries[i];
    qsort((void *)sorted, m->count, sizeof(struct entry *), by_subject_then_place);
    for (size_t i = 1; i < m->count; i++)
        if (by_subject(sorted[i - 1], sorted[i]) == 0)
            sorted[i]->earlier = sorted[i - 1];
    free((void *)sorted);
}

static bool is_present(const struct entry *added) {
    for (const struct entry *old = added->earlier; old != nullptr; old = old->earlier)
        if (old->list != NO_LIST && revocations_have(old->encoded, &added->revocation))
            return true;
    return false;
}

/* The entry replaces an earlier cutoff of its user in that list. False: the list is full. */
static bool place(struct merge *m, struct entry *added, size_t list, size_t bytes_max) {
    struct entry *replaced = added->earlier;
    while (replaced != nullptr && replaced->list != list)
        replaced = replaced->earlier;
    const size_t freed_bytes = replaced != nullptr ? replaced->encoded.len : 0;
    const size_t bytes = m->bytes[list] - freed_bytes + added->encoded.len;
    if (bytes > bytes_max)
        return false;
    if (replaced != nullptr)
        replaced->list = NO_LIST;
    added->list = list;
    m->bytes[list] = bytes;
    m->is_changed[list] = true;
    return true;
}

static void put_entry(const struct merge *m, struct wire_writer *writers, size_t at) {
    const struct entry *entry = &m->entries[at];
    if (entry->list != NO_LIST && m->is_changed[entry->list])
        revocation_put(&writers[entry->list], &entry->revocation);
}

/* The first list ends with its newest revocation, and a page begins with it. */
static void write_lists(const struct merge *m, struct arena *memory, struct bytes *lists) {
    struct wire_writer writers[REVOCATION_LISTS] = {};
    for (size_t list = 0; list < REVOCATION_LISTS; list++)
        if (m->is_changed[list]) {
            uint8_t *data = arena_take(memory, m->bytes[list]);
            CHECK(data != nullptr);
            writers[list] = wire_writer_of(data, m->bytes[list]);
        }
    for (size_t at = m->count; at-- > m->old_count;)
        if (m->entries[at].list != 0)
            put_entry(m, writers, at);
    for (size_t at = 0; at < m->count; at++)
        if (at < m->old_count || m->entries[at].list == 0)
            put_entry(m, writers, at);
    for (size_t list = 0; list < REVOCATION_LISTS; list++)
        if (m->is_changed[list]) {
            CHECK(!writers[list].has_failed);
            lists[list] = bytes_of(writers[list].data, writers[list].len);
        }
}

static void add_all(struct merge *m, revocation_visit *visit, void *context) {
    link_subjects(m);
    for (struct entry *added = m->entries + m->old_count; added < m->entries + m->count; added++) {
        const struct revocation *revocation = &added->revocation;
        if (is_present(added))
            continue;
        const size_t page = revocations_page_of(revocation->user, revocation->serial);
        visit(context, revocation,
              place(m, added, 0, REVOCATIONS_FIRST_BYTES_MAX) ||
                  place(m, added, page, REVOCATIONS_PAGE_BYTES_MAX));
    }
}

bool revocations_merge(struct bytes lists[static REVOCATION_LISTS],
                       const struct bytes added[static REVOCATION_LISTS], struct arena *memory,
                       revocation_visit *visit, void *context) {
    struct merge m = {};
    bool is_valid = true;
    for (size_t list = 0; list < REVOCATION_LISTS; list++) {
        is_valid &= read_list(&m, lists[list], list);
        m.bytes[list] = lists[list].len;
    }
    m.old_count = m.count;
    for (size_t list = 0; list < REVOCATION_LISTS; list++)
        is_valid &= read_list(&m, added[list], NO_LIST);
    if (is_valid && m.count > m.old_count) {
        add_all(&m, visit, context);
        write_lists(&m, memory, lists);
    }
    free(m.entries);
    return is_valid;
}
