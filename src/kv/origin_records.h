/* The records of origins. They lie in KV_TABLE_CONFIGURATION, and must not follow the versions:
 * LMDB fills pages only by half unless it appends at the end. Numbers in keys are big-endian.
 *
 * Commands of KV_FORMAT_2_3 and later add and remove these:
 *
 *     0xfc                     the newest block (origin_block.h)
 *     0xfd                     the open page: the blocks before it, the oldest first, with lengths
 *     0xfe, revision, u32 ID   a user's name, for the 65,536 revisions that end with this one
 *     0xff, revision           a full page that ends with this revision
 *
 * Only commands of KV_FORMAT_3_1 add and remove these (origin_sweep.c):
 *
 *     0xf7                     the key of the record that is reviewed next
 *     0xf8, revision, u32 ID   a user's name that the sweep has passed
 *     0xf9, revision           a page that the sweep has passed, or what remains of it
 *     0xfa, revision           the message of this revision */
#ifndef PHALANX_KV_ORIGIN_RECORDS_H
#define PHALANX_KV_ORIGIN_RECORDS_H

#include "kv/origin.h"

enum kv_origin_part {
    KV_ORIGIN_REVIEW = 0xf7,
    KV_ORIGIN_KEPT_USER = 0xf8,
    KV_ORIGIN_KEPT_PAGE = 0xf9,
    KV_ORIGIN_MESSAGE = 0xfa,
    KV_ORIGIN_NEWEST = 0xfc,
    KV_ORIGIN_OPEN = 0xfd,
    KV_ORIGIN_USER = 0xfe,
    KV_ORIGIN_PAGE = 0xff,
};

/* A record of this size fills exactly one LMDB page. */
#define KV_ORIGIN_PAGE_BYTES_MAX (4 * KIB - 16 - KV_SEAL_BYTES)

/* A user name is stored again after this many revisions, so compaction needs no refcounts. */
#define KV_ORIGIN_USER_REVISIONS INT64_C(65536)

/* The table and the part. */
#define KV_ORIGIN_PREFIX_BYTES ((size_t)2)

/* A shorter kv_internal_key, because clearing the full one takes longer than writing a block. It
 * has one byte more for the successor of the longest key. */
struct kv_origin_key {
    uint8_t data[KV_ORIGIN_PREFIX_BYTES + sizeof(uint64_t) + sizeof(uint32_t) + 1];
    size_t len;
};

static inline struct bytes kv__origin_key_bytes(const struct kv_origin_key *key) {
    return bytes_of(key->data, key->len);
}

static inline struct kv_origin_key kv__origin_key(enum kv_origin_part part, int64_t revision) {
    uint64_t big_endian = htobe64((uint64_t)revision);
    struct kv_origin_key key = {{KV_TABLE_CONFIGURATION, (uint8_t)part},
                                KV_ORIGIN_PREFIX_BYTES + sizeof big_endian};
    memcpy(key.data + KV_ORIGIN_PREFIX_BYTES, &big_endian, sizeof big_endian);
    return key;
}

/* Empty for no record. */
static inline struct bytes kv__origin_body(struct bytes record) {
    return record.data ? bytes_of(record.data + KV_SEAL_BYTES, record.len - KV_SEAL_BYTES) : record;
}

/* A missing record has data NULL. */
MUST_USE static inline enum status kv__origin_get(struct kv_machine *m, struct bytes key,
                                                  struct bytes *ret_record) {
    *ret_record = (struct bytes){0};
    enum status status = kv__view_get(&m->view, key, ret_record);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

MUST_USE static inline enum status kv__origin_put(struct kv_machine *m, struct bytes key,
                                                  struct bytes old, struct bytes body) {
    return kv__machine_put(m, key, old, body, (struct bytes){0});
}

/* Visits the origins of a page, the oldest first. */
enum status kv__origin_page_each(struct bytes page, kv_origin_visit *visit, void *context);

/* Removes or keeps the origins that the command's sweep has passed. `before` is the metadata before
 * the command. */
enum status kv__origin_sweep(struct kv_machine *m, const struct kv_request *request,
                             const struct kv_meta *before);

#endif
