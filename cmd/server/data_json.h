/* /debug/data: inspections as JSON for the dashboard. With `is_bare`, a function prints the sizes
 * of values, and none of their bytes. */
#ifndef PHALANX_SERVER_DATA_JSON_H
#define PHALANX_SERVER_DATA_JSON_H

#include "base/json.h"
#include "kv/inspect.h"
#include "kv/kv.h"

/* False: no view has this name. */
MUST_USE bool data_json_find_view(const char *name, enum kv_inspection_kind *ret_kind);

/* Reads the `next_hex` of a page of changes; empty: the newest change. False: it is none. */
MUST_USE bool data_json_read_place(struct bytes start, struct kv_history_place *ret_place);

void data_json_print(enum kv_inspection_kind kind, const struct kv_inspected *inspected,
                     bool is_bare, struct text_writer *w);

/* Prints the keys and values that a scan has returned. `lags` is NULL, or has a text or NULL for
 * each key. */
void data_json_print_values(const struct kv_response *response, const char *const *lags,
                            struct text_writer *w);

/* Prints the first of the inspected versions, with more of its value than a list has. */
void data_json_print_version(const struct kv_inspected *inspected, bool is_bare,
                             struct text_writer *w);

struct data_json_key {
    struct bytes name;
    int64_t value_bytes;
    bool has_lease;
};

/* Of a scan without values. It borrows the name. */
struct data_json_key data_json_key_of(const struct kv_response *scan, size_t index);

/* A listing has folders, and keys from scans without values. `next` is where it continues, or empty
 * if it is complete. `scanned_count` includes the keys that a search has passed over. A key's
 * `origin` may be nullptr. */
struct json data_json_begin_listing(int64_t revision, struct text_writer *w);
void data_json_list_key(struct json *j, struct data_json_key key, const struct kv_origin *origin);
void data_json_list_deleted_key(struct json *j, struct bytes key);
void data_json_end_listing(struct json *j, struct bytes next, uint64_t scanned_count);

/* Prints a scan with a delimiter as one listing, in the order of the names. */
void data_json_print_tree(const struct kv_response *scan, struct text_writer *w);

/* The number of keys in a range that is sorted by mod_revision, and the newest of them. */
void data_json_print_content(const struct kv_response *response, struct text_writer *w);

#endif
