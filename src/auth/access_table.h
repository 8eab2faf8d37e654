/* The last reads of each user, in bounded memory. A row may name more keys than were read, but
 * never fewer, and none outside its user's permissions. To make space, two rows merge into their
 * common prefix, if the user may read all of it. Only a full table drops a row, and it then says
 * that it is complete only since that read.
 *
 * Pure: the table has no clock, lock or file. access.c is its shell. */
#ifndef PHALANX_AUTH_ACCESS_TABLE_H
#define PHALANX_AUTH_ACCESS_TABLE_H

#include "auth/access_rights.h"
#include "base/arena.h"
#include "base/wire.h"
#include "kv/kv.h"
#include "node/access_record.h"

/* A user has more only if no two of them can merge. */
constexpr size_t ACCESS_USER_ROWS_MAX = 64;
constexpr size_t ACCESS_ROWS_MAX = 16384;
/* Of all users' names and keys. With it, a record fits the 4 MiB that gRPC clients accept. */
constexpr size_t ACCESS_NAME_BYTES_MAX = 2 * MIB;
/* Of a row's `first` and `end`. The end of a permission for one key is a byte longer than it. */
constexpr size_t ACCESS_BOUND_BYTES_MAX = KEY_BYTES_MAX + 1;
/* A longer address is truncated. */
constexpr size_t ACCESS_ADDRESS_BYTES_MAX = 64;
/* The audit line of a row, or of a user's address, is repeated after this time. */
constexpr uint64_t ACCESS_LINE_MS = 3'600'000;
/* A full table drops a row of this age before it merges others. */
constexpr uint64_t ACCESS_OLD_MS = ACCESS_LINE_MS * 24 * 90;

constexpr size_t ACCESS_VISITS_MAX = 16384;

/* When an audit line last named a user at an address. */
struct access_visit {
    uint64_t hash;
    uint64_t logged_at_ms;
};

struct access_entry;

/* A table of zeros is empty and ready. */
struct access_table {
    struct access_coverage coverage;
    uint64_t members_hash; /* 0: unknown */
    size_t count;
    size_t name_bytes;
    struct access_entry *entries[ACCESS_ROWS_MAX + 1]; /* by user, then by key */
    struct access_visit visits[ACCESS_VISITS_MAX];
    struct access_rights rights; /* rows of a user who is missing here do not merge */
};

void access_table_close(struct access_table *table);

/* Sets the keys of a row that has its user: to the key, or the longest prefix, that holds the span.
 * So the pages of a listing share a row. A prefix is narrowed to the user's permission, or to the
 * span if that is unknown. It borrows from the span and the table. False: the span has no keys. */
[[nodiscard]] bool access_row_name(const struct access_table *table, struct access_row *row,
                                   const struct kv_span *span);

/* Copies a read of a user. Returns whether it needs an audit line; `read` then names the keys of
 * that line, which may be a prefix of its own. */
[[nodiscard]] bool access_table_add(struct access_table *table, struct access_row *read);

/* Notes that reads up to this time may be missing. The time never goes back. */
void access_table_note_gap(struct access_table *table, uint64_t at_ms, enum access_gap gap);

/* Any change of the hash is a gap. Returns whether it has changed. */
bool access_table_set_members(struct access_table *table, uint64_t hash, uint64_t now_ms);

/* The rows are allocated from `memory`. */
struct access_record access_table_copy(const struct access_table *table, struct arena *memory);

/* The format is in docs/internals/access.md. Decoding needs an empty table. False: the bytes are
 * malformed, and the table has the rows before the fault. */
void access_table_encode(const struct access_table *table, struct wire_writer *w);
[[nodiscard]] bool access_table_decode(struct access_table *table, struct bytes encoded);

#endif
