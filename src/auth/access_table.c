#include "auth/access_table.h"

#include "base/mix.h"
#include "base/prefix.h"

#include <stdlib.h>

/* A visit lies in one of so many slots after its hash. */
constexpr size_t VISIT_SLOTS = 8;

struct access_entry {
    struct access_row row; /* borrows from the fields below */
    uint64_t logged_at_ms; /* 0: this process has written no line for it */
    uint8_t address[ACCESS_ADDRESS_BYTES_MAX];
    uint8_t names[]; /* the user, the key, `first` and `end` */
};

/* ---- Keys ------------------------------------------------------------------------------------ */

static size_t common_len(struct bytes a, struct bytes b) {
    size_t len = 0;
    while (len < a.len && len < b.len && a.data[len] == b.data[len])
        len++;
    return len;
}

/* The length of a prefix of all keys from `key` to `end`. The end of a/ is a0, so an end whose last
 * byte follows that of the key leaves this byte in the prefix. */
static size_t prefix_len(struct bytes key, struct bytes end) {
    const size_t len = common_len(key, end);
    return len + (len < key.len && end.len == len + 1 && end.data[len] == key.data[len] + 1);
}

static void narrow(struct access_row *row, const struct kv_span *bounds) {
    if (access_span_has_prefix(bounds, row->key) || bounds->key.len > ACCESS_BOUND_BYTES_MAX ||
        bounds->end.len > ACCESS_BOUND_BYTES_MAX)
        return;
    row->first = bounds->key.len > 0 ? bounds->key : kv_smallest_key();
    row->end = bounds->end;
}

bool access_row_name(const struct access_table *table, struct access_row *row,
                     const struct kv_span *span) {
    const struct bytes key = span->key, end = span->end;
    const bool is_open = kv_span_is_open(span), is_range = end.len > 0;
    if (is_range ? !is_open && bytes_compare(key, end) >= 0 : key.len == 0)
        return false;
    const size_t len = !is_range ? key.len : is_open ? 0 : prefix_len(key, end);
    row->key = bytes_of(key.data, least(len, KEY_BYTES_MAX));
    row->is_prefix = is_range || len > KEY_BYTES_MAX;
    row->first = row->end = (struct bytes){};
    if (!is_range)
        return true;
    const struct kv_span *permission =
        access_readable_holding(access_rights_find(&table->rights, row->user), span);
    const struct kv_span itself = {key, is_open ? (struct bytes){} : end};
    narrow(row, permission != nullptr ? permission : &itself);
    return true;
}

static size_t name_bytes_of(const struct access_row *row) {
    return row->user.len + row->key.len + row->first.len + row->end.len;
}

/* ---- Entries --------------------------------------------------------------------------------- */

static struct access_row *row_at(const struct access_table *table, size_t at) {
    return &table->entries[at]->row;
}

static bool is_of_user(const struct access_table *table, size_t at, struct bytes user) {
    return at < table->count && bytes_equal(row_at(table, at)->user, user);
}

/* The first entry that is not before this user and key. */
static size_t place_of(const struct access_table *table, struct bytes user, struct bytes key) {
    size_t first = 0;
    for (size_t end = table->count; first < end;) {
        const size_t middle = first + (end - first) / 2;
        const struct access_row *row = row_at(table, middle);
        const int order = bytes_compare(row->user, user);
        if ((order != 0 ? order : bytes_compare(row->key, key)) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first;
}

static struct bytes copy_to(uint8_t *memory, struct bytes bytes) {
    if (bytes.len > 0)
        memcpy(memory, bytes.data, bytes.len);
    return bytes_of(memory, bytes.len);
}

/* The entry keeps the later of both times, with its address. */
static void stamp(struct access_entry *entry, const struct access_row *read) {
    if (read->at_ms < entry->row.at_ms)
        return;
    const size_t len = least(read->address.len, sizeof entry->address);
    entry->row.at_ms = read->at_ms;
    entry->row.address = copy_to(entry->address, bytes_of(read->address.data, len));
}

static struct access_entry *entry_new(const struct access_row *read) {
    struct access_entry *entry = calloc(1, sizeof *entry + name_bytes_of(read));
    CHECK(entry != nullptr);
    entry->row.user = copy_to(entry->names, read->user);
    entry->row.key = copy_to(entry->names + read->user.len, read->key);
    uint8_t *bounds = entry->names + read->user.len + read->key.len;
    entry->row.first = copy_to(bounds, read->first);
    entry->row.end = copy_to(bounds + read->first.len, read->end);
    entry->row.is_prefix = read->is_prefix;
    stamp(entry, read);
    return entry;
}

static void insert_at(struct access_table *table, size_t at, struct access_entry *entry) {
    CHECK(table->count <= ACCESS_ROWS_MAX);
    memmove((void *)&table->entries[at + 1], (void *)&table->entries[at],
            (table->count++ - at) * sizeof(struct access_entry *));
    table->entries[at] = entry;
    table->name_bytes += name_bytes_of(&entry->row);
}

static void remove_at(struct access_table *table, size_t at) {
    CHECK(at < table->count);
    struct access_entry *entry = table->entries[at];
    table->name_bytes -= name_bytes_of(&entry->row);
    memmove((void *)&table->entries[at], (void *)&table->entries[at + 1],
            (--table->count - at) * sizeof(struct access_entry *));
    table->entries[table->count] = nullptr;
    free(entry);
}

/* The entry of exactly these keys. */
static struct access_entry *find(const struct access_table *table, const struct access_row *read,
                                 size_t at) {
    for (; is_of_user(table, at, read->user) && bytes_equal(row_at(table, at)->key, read->key);
         at++) {
        const struct access_row *row = row_at(table, at);
        if (row->is_prefix == read->is_prefix && bytes_equal(row->first, read->first) &&
            bytes_equal(row->end, read->end))
            return table->entries[at];
    }
    return nullptr;
}

/* The entry of the longest prefix that holds these keys, unless the user has lost a part of it. */
static struct access_entry *find_wider(const struct access_table *table,
                                       const struct access_row *read, size_t at) {
    const struct access_readable *readable = access_rights_find(&table->rights, read->user);
    while (is_of_user(table, at, read->user) && bytes_equal(row_at(table, at)->key, read->key))
        at++;
    while (at-- > 0 && is_of_user(table, at, read->user)) {
        const struct access_row *row = row_at(table, at);
        if (row->is_prefix && row->first.len == 0 && has_prefix(read->key, row->key) &&
            (readable == nullptr || access_readable_has_prefix(readable, row->key)))
            return table->entries[at];
    }
    return nullptr;
}

/* ---- Making space ---------------------------------------------------------------------------- */

static bool may_read_prefix(const struct access_table *table, const struct access_row *row,
                            size_t len) {
    return access_readable_has_prefix(access_rights_find(&table->rights, row->user),
                                      bytes_of(row->key.data, len));
}

/* Replaces the two closest neighbors of one user by their common prefix, which the user may read.
 * Taking the first of the closest pairs keeps the order, as no earlier key then begins with that
 * prefix. False: these entries have no such pair. */
static bool merge_closest(struct access_table *table, size_t first, size_t end) {
    size_t best = end, best_len = 0;
    for (size_t i = first; i + 1 < end; i++) {
        if (!is_of_user(table, i + 1, row_at(table, i)->user))
            continue;
        const size_t len = common_len(row_at(table, i)->key, row_at(table, i + 1)->key);
        if ((best == end || len > best_len) && may_read_prefix(table, row_at(table, i), len)) {
            best = i;
            best_len = len;
        }
    }
    if (best == end)
        return false;
    struct access_row both = *row_at(table, best);
    both.key.len = best_len;
    both.is_prefix = true;
    both.first = both.end = (struct bytes){};
    struct access_entry *merged = entry_new(&both);
    stamp(merged, row_at(table, best + 1));
    remove_at(table, best + 1);
    remove_at(table, best);
    insert_at(table, best, merged);
    return true;
}

static void merge_rows_of(struct access_table *table, struct bytes user, size_t first) {
    size_t end = first;
    while (is_of_user(table, end, user))
        end++;
    while (end - first > ACCESS_USER_ROWS_MAX && merge_closest(table, first, end))
        end--;
}

/* Merging comes first. Dropping rows that are in use would make a line of each read. */
static void shrink(struct access_table *table, uint64_t now_ms) {
    size_t oldest = 0;
    for (size_t i = 1; i < table->count; i++)
        oldest = row_at(table, i)->at_ms < row_at(table, oldest)->at_ms ? i : oldest;
    const uint64_t at_ms = row_at(table, oldest)->at_ms;
    if (now_ms - least(at_ms, now_ms) < ACCESS_OLD_MS && merge_closest(table, 0, table->count))
        return;
    access_table_note_gap(table, at_ms, ACCESS_FULL);
    remove_at(table, oldest);
}

/* ---- Adding ---------------------------------------------------------------------------------- */

/* A line is also due after the clock has stepped back by an hour. */
static bool take_turn(uint64_t *logged_at_ms, uint64_t now_ms) {
    const uint64_t apart_ms =
        now_ms > *logged_at_ms ? now_ms - *logged_at_ms : *logged_at_ms - now_ms;
    if (*logged_at_ms != 0 && apart_ms < ACCESS_LINE_MS)
        return false;
    *logged_at_ms = now_ms;
    return true;
}

/* A new visit replaces the oldest of its slots, which can only repeat a line early. */
static bool add_visit(struct access_table *table, const struct access_row *read) {
    const uint64_t hash = mix_bits(mix_fnv(mix_fnv(read->user.len, read->user), read->address));
    struct access_visit *oldest = nullptr;
    for (size_t i = 0; i < VISIT_SLOTS; i++) {
        struct access_visit *visit = &table->visits[(hash + i) % ACCESS_VISITS_MAX];
        if (visit->hash == hash)
            return take_turn(&visit->logged_at_ms, read->at_ms);
        if (oldest == nullptr || visit->logged_at_ms < oldest->logged_at_ms)
            oldest = visit;
    }
    *oldest = (struct access_visit){.hash = hash, .logged_at_ms = read->at_ms};
    return true;
}

static bool is_crowded(const struct access_table *table) {
    return table->count >= ACCESS_ROWS_MAX ||
           table->name_bytes + 2 * KEY_BYTES_MAX > ACCESS_NAME_BYTES_MAX;
}

/* `line_at_ms` is 0 for a row that comes from a file. Returns whether its line is due. */
static bool add_row(struct access_table *table, struct access_row *read, uint64_t line_at_ms) {
    CHECK(read->user.len > 0 && read->user.len <= KEY_BYTES_MAX && read->key.len <= KEY_BYTES_MAX);
    const size_t at = place_of(table, read->user, read->key);
    struct access_entry *entry = find(table, read, at);
    const size_t first = entry == nullptr ? place_of(table, read->user, (struct bytes){}) : 0;
    const bool has_all_rows =
        entry == nullptr && is_of_user(table, first + ACCESS_USER_ROWS_MAX - 1, read->user);
    if (entry == nullptr && line_at_ms != 0 && (has_all_rows || is_crowded(table)))
        entry = find_wider(table, read, at);
    if (entry != nullptr) {
        stamp(entry, read);
        read->key.len = entry->row.key.len;
        read->is_prefix = entry->row.is_prefix;
        read->first = entry->row.first;
        read->end = entry->row.end;
        return take_turn(&entry->logged_at_ms, line_at_ms);
    }
    entry = entry_new(read);
    entry->logged_at_ms = line_at_ms;
    insert_at(table, at, entry);
    if (has_all_rows && line_at_ms != 0)
        merge_rows_of(table, read->user, first);
    while (table->count > ACCESS_ROWS_MAX || table->name_bytes > ACCESS_NAME_BYTES_MAX)
        shrink(table, read->at_ms);
    return true;
}

bool access_table_add(struct access_table *table, struct access_row *read) {
    const bool is_new_visit = add_visit(table, read);
    return add_row(table, read, read->at_ms) || is_new_visit;
}

void access_table_note_gap(struct access_table *table, uint64_t at_ms, enum access_gap gap) {
    if (at_ms < table->coverage.complete_since_ms)
        return;
    table->coverage.complete_since_ms = at_ms;
    table->coverage.gap = gap;
}

bool access_table_set_members(struct access_table *table, uint64_t hash, uint64_t now_ms) {
    if (hash == table->members_hash)
        return false;
    access_table_note_gap(table, now_ms, table->members_hash != 0 ? ACCESS_MEMBERS : ACCESS_BEGAN);
    table->members_hash = hash;
    return true;
}

/* ---- The whole table ------------------------------------------------------------------------- */

void access_table_close(struct access_table *table) {
    while (table->count > 0)
        remove_at(table, table->count - 1);
    access_rights_close(&table->rights);
}

struct access_record access_table_copy(const struct access_table *table, struct arena *memory) {
    struct access_row *rows = arena_take_zeroed(memory, table->count + 1, sizeof *rows);
    CHECK(rows != nullptr);
    for (size_t i = 0; i < table->count; i++) {
        rows[i] = *row_at(table, i);
        rows[i].user = arena_keep(memory, rows[i].user);
        rows[i].key = arena_keep(memory, rows[i].key);
        rows[i].first = arena_keep(memory, rows[i].first);
        rows[i].end = arena_keep(memory, rows[i].end);
        rows[i].address = arena_keep(memory, rows[i].address);
    }
    return (
        struct access_record){.coverage = table->coverage, .rows = rows, .row_count = table->count};
}

void access_table_encode(const struct access_table *table, struct wire_writer *w) {
    wire_put_u64(w, table->coverage.complete_since_ms);
    wire_put_u8(w, (uint8_t)table->coverage.gap);
    wire_put_u64(w, table->coverage.crashed_at_ms);
    wire_put_u64(w, table->members_hash);
    for (size_t i = 0; i < table->count; i++) {
        const struct access_row *row = row_at(table, i);
        if (row->first.len > 0) {
            wire_put_bytes(w, (struct bytes){}); /* no user is empty */
            wire_put_bytes(w, row->first);
            wire_put_bytes(w, row->end);
        }
        wire_put_bytes(w, row->user);
        wire_put_bytes(w, row->key);
        wire_put_u8(w, row->is_prefix);
        wire_put_u64(w, row->at_ms);
        wire_put_bytes(w, row->address);
    }
}

static bool decode_row(struct access_table *table, struct wire_reader *r) {
    struct access_row row = {.user = wire_get_bytes(r)};
    if (row.user.len == 0) {
        row.first = wire_get_bytes(r);
        row.end = wire_get_bytes(r);
        row.user = wire_get_bytes(r);
        r->has_failed |= row.first.len == 0 || row.first.len > ACCESS_BOUND_BYTES_MAX ||
                         row.end.len > ACCESS_BOUND_BYTES_MAX;
    }
    row.key = wire_get_bytes(r);
    row.is_prefix = wire_get_u8(r) != 0;
    row.at_ms = wire_get_u64(r);
    row.address = wire_get_bytes(r);
    if (r->has_failed || row.user.len == 0 || row.user.len > KEY_BYTES_MAX ||
        row.key.len > KEY_BYTES_MAX || (!row.is_prefix && (row.key.len == 0 || row.first.len > 0)))
        return false;
    (void)add_row(table, &row, 0); /* an earlier process has written its line */
    return true;
}

bool access_table_decode(struct access_table *table, struct bytes encoded) {
    CHECK(table->count == 0);
    struct wire_reader r = wire_reader_of(encoded);
    table->coverage.complete_since_ms = wire_get_u64(&r);
    const uint8_t gap = wire_get_u8(&r);
    table->coverage.gap = gap < ACCESS_GAPS ? gap : ACCESS_BEGAN;
    table->coverage.crashed_at_ms = wire_get_u64(&r);
    table->members_hash = wire_get_u64(&r);
    bool is_valid = !r.has_failed;
    for (size_t count = 1; is_valid && r.len > 0; count++)
        is_valid = count <= ACCESS_ROWS_MAX && decode_row(table, &r);
    return is_valid;
}
