/* Given a database file of etcd, made here page by page: which keys and leases it has, and that a
 * damaged one is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/sha256.h"
#include "base/wire.h"
#include "support/etcd_reading.h"

#include <stdlib.h>

#define PAGE ((size_t)1024)
#define PAGES ((size_t)16)

enum { ROOT = 3, KEYS = 4, LEASES = 5, FREE = 6 };
enum { BRANCH = 1, LEAF = 2, META = 4 };

/* ---- Making a file --------------------------------------------------------------------------- */

struct image {
    uint8_t bytes[PAGES * PAGE + SHA256_BYTES];
};

struct entry {
    bool is_bucket;
    struct bytes key;
    struct bytes value;
};

#define TEXT(text) \
    { (const uint8_t *)(text), sizeof text - 1 }

static void put_header(struct wire_writer *w, uint64_t page, unsigned flags, size_t count,
                       uint32_t overflow) {
    wire_put_u64(w, page);
    wire_put_u32(w, flags | (uint32_t)(count << 16));
    wire_put_u32(w, overflow);
}

static void put_meta(struct image *image, uint64_t page, uint64_t root, uint64_t transaction) {
    uint8_t *start = image->bytes + page * PAGE;
    struct wire_writer w = wire_writer_of(start, PAGE);
    put_header(&w, page, META, 0, 0);
    wire_put_u32(&w, 0xED0CDAED);
    wire_put_u32(&w, 2);
    wire_put_u32(&w, PAGE);
    wire_put_u32(&w, 0);
    wire_put_u64(&w, root);
    wire_put_u64(&w, 0);
    wire_put_u64(&w, 2);
    wire_put_u64(&w, PAGES);
    wire_put_u64(&w, transaction);
    uint64_t sum = 0xcbf29ce484222325;
    for (size_t i = 16; i < w.len; i++)
        sum = (sum ^ start[i]) * 0x100000001b3;
    wire_put_u64(&w, sum);
}

/* A leaf of as many pages as it needs. */
static void put_leaf(struct image *image, uint64_t page, const struct entry *entries,
                     size_t count) {
    size_t start = 16 + 16 * count, size = start;
    for (size_t i = 0; i < count; i++)
        size += entries[i].key.len + entries[i].value.len;
    struct wire_writer w = wire_writer_of(image->bytes + page * PAGE, (PAGES - page) * PAGE);
    put_header(&w, page, LEAF, count, (uint32_t)((size - 1) / PAGE));
    for (size_t i = 0; i < count; i++) {
        wire_put_u32(&w, entries[i].is_bucket);
        wire_put_u32(&w, (uint32_t)(start - w.len + 4));
        wire_put_u32(&w, (uint32_t)entries[i].key.len);
        wire_put_u32(&w, (uint32_t)entries[i].value.len);
        start += entries[i].key.len + entries[i].value.len;
    }
    for (size_t i = 0; i < count; i++) {
        wire_put(&w, entries[i].key.data, entries[i].key.len);
        wire_put(&w, entries[i].value.data, entries[i].value.len);
    }
    assert_false(w.has_failed);
}

static void put_branch(struct image *image, uint64_t page, const uint64_t *children, size_t count) {
    struct wire_writer w = wire_writer_of(image->bytes + page * PAGE, PAGE);
    put_header(&w, page, BRANCH, count, 0);
    for (size_t i = 0; i < count; i++) {
        wire_put_u64(&w, 0);
        wire_put_u64(&w, children[i]);
    }
}

/* The buckets `key` and `lease`; and two users, in a page inside of their bucket's value. */
static void put_buckets(struct image *image) {
    static uint8_t users[16 + 16 + 2 * 16 + 2], keys[16], leases[16];
    struct wire_writer w = wire_writer_of(users, sizeof users);
    wire_put(&w, "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", 16);
    put_header(&w, 0, LEAF, 2, 0);
    for (uint32_t i = 0; i < 2; i++) {
        wire_put_u32(&w, 0);
        wire_put_u32(&w, 32 - 15 * i);
        wire_put_u32(&w, 1);
        wire_put_u32(&w, 0);
    }
    wire_put(&w, "ab", 2);
    keys[0] = KEYS;
    leases[0] = LEASES;
    const struct entry buckets[] = {
        {true, TEXT("authUsers"), bytes_of(users, sizeof users)},
        {true, TEXT("key"), bytes_of(keys, sizeof keys)},
        {true, TEXT("lease"), bytes_of(leases, sizeof leases)},
    };
    put_leaf(image, ROOT, buckets, 3);
}

#define REVISION(main, sub) "\0\0\0\0\0\0\0" main "_\0\0\0\0\0\0\0" sub

/* k was put, deleted and put again; gone was deleted; j is under a lease. */
static const struct entry versions[] = {
    {false, TEXT(REVISION("\2", "\0")), TEXT("\x0a\1k\x10\2\x18\2\x20\1\x2a\3old")},
    {false, TEXT(REVISION("\3", "\0") "t"), TEXT("\x0a\1k")},
    {false, TEXT(REVISION("\4", "\0")), TEXT("\x0a\4gone\x10\4\x18\4\x20\1")},
    {false, TEXT(REVISION("\4", "\1")), TEXT("\x0a\1k\x10\4\x18\4\x20\1\x2a\3new")},
    {false, TEXT(REVISION("\5", "\0")), TEXT("\x0a\1j\x10\5\x18\5\x20\1\x30\7")},
    {false, TEXT(REVISION("\6", "\0") "t"), TEXT("\x0a\4gone")},
};

static void make(struct image *image) {
    static const struct entry lease = {false, TEXT("\0\0\0\0\0\0\0\7"), TEXT("\x08\7\x10\x3c")};
    memset(image, 0, sizeof *image);
    put_meta(image, 0, ROOT, 8);
    put_meta(image, 1, ROOT, 7);
    put_buckets(image);
    put_leaf(image, KEYS, versions, sizeof versions / sizeof versions[0]);
    put_leaf(image, LEASES, &lease, 1);
}

static enum status read_image(const struct image *image, size_t len, struct etcd_reading *file) {
    uint8_t *exact = malloc(len + 1); /* so that a sanitizer sees a read behind it */
    assert_non_null(exact);
    memcpy(exact, image->bytes, len);
    enum status status = etcd_reading_load(file, bytes_of(exact, len));
    assert_true(status == STATUS_OK || *file->failure.text);
    etcd_reading_close(file);
    free(exact);
    return status;
}

static struct kv_item item_at(struct etcd_reading *file, size_t index) {
    struct kv_item item = {0};
    for (size_t i = 0; i <= index; i++)
        assert_int_equal(kv_load_next_item(file->target.machine, &item), STATUS_OK);
    return item;
}

static struct kv_response ask(struct etcd_reading *file, struct kv_request request) {
    struct kv_response response;
    kv_machine_read(file->target.machine, &request, &response);
    assert_int_equal(response.status, STATUS_OK);
    return response;
}

static void assert_text(struct bytes bytes, const char *text) {
    assert_int_equal(bytes.len, strlen(text));
    assert_memory_equal(bytes.data, text, bytes.len);
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void keys_are_what_their_newest_versions_say(void **state) {
    (void)state;
    struct image image;
    struct etcd_reading file;
    make(&image);
    assert_int_equal(etcd_reading_load(&file, bytes_of(image.bytes, PAGES * PAGE)), STATUS_OK);
    assert_int_equal(kv_machine_meta(file.target.machine)->revision, 6);
    assert_int_equal(kv_machine_meta(file.target.machine)->version_count, 6);
    assert_int_equal(kv_machine_meta(file.target.machine)->key_count, 2);
    assert_text(item_at(&file, 0).key, "j");
    assert_text(item_at(&file, 0).value, "");
    assert_int_equal(item_at(&file, 0).lease, 7);
    assert_text(item_at(&file, 1).key, "k");
    assert_text(item_at(&file, 1).value, "new");
    assert_int_equal(item_at(&file, 1).create_revision, 4);
    assert_int_equal(kv_machine_meta(file.target.machine)->lease_count, 1);
    struct kv_request request = {.operation = KV_LEASE_READ, .lease = 7};
    assert_int_equal(ask(&file, request).granted_ttl_s, 60);
    request = (struct kv_request){.operation = KV_AUTH_READ, .auth.read = KV_AUTH_USERS};
    assert_int_equal(ask(&file, request).auth.name_count, 2);
    request.auth.read = KV_AUTH_ROLES;
    assert_int_equal(ask(&file, request).auth.name_count, 0);
    etcd_reading_close(&file);
}

static void a_tree_has_branches_and_values_larger_than_a_page(void **state) {
    (void)state;
    static uint8_t record[3000] = "\x0a\1l\x10\7\x18\7\x20\1\x2a";
    const struct entry large = {false, TEXT(REVISION("\7", "\0")), bytes_of(record, sizeof record)};
    const uint64_t children[] = {FREE, FREE + 1};
    struct image image;
    struct etcd_reading file;
    struct wire_writer w = wire_writer_of(record + 10, 2);
    wire_put_varint(&w, sizeof record - 12);
    make(&image);
    put_leaf(&image, FREE, versions, sizeof versions / sizeof versions[0]);
    put_leaf(&image, FREE + 1, &large, 1);
    put_branch(&image, KEYS, children, 2);
    assert_int_equal(etcd_reading_load(&file, bytes_of(image.bytes, PAGES * PAGE)), STATUS_OK);
    assert_int_equal(kv_machine_meta(file.target.machine)->key_count, 3);
    assert_int_equal(item_at(&file, 2).value.len, sizeof record - 12);
    etcd_reading_close(&file);
}

static void the_newer_head_counts_unless_it_is_damaged(void **state) {
    (void)state;
    struct image image;
    struct etcd_reading file;
    make(&image);
    put_meta(&image, 1, FREE, 9); /* where nothing is */
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_CORRUPT);
    image.bytes[PAGE + 40]++;
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_OK);
    image.bytes[40]++;
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_CORRUPT);
    image.bytes[PAGE + 40]--;
    put_meta(&image, 1, ROOT, 9);
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_OK);
}

static void pages_that_lead_in_a_circle_are_refused(void **state) {
    (void)state;
    const uint64_t children[] = {KEYS, KEYS, KEYS, KEYS};
    struct image image;
    struct etcd_reading file;
    make(&image);
    put_branch(&image, KEYS, children, 4);
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_CORRUPT);
}

static void a_lost_version_is_named(void **state) {
    (void)state;
    struct image image;
    struct etcd_reading file;
    make(&image);
    put_leaf(&image, KEYS, (struct entry[]){versions[0], versions[2]}, 2);
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_CORRUPT);
    assert_non_null(strstr(file.failure.text, "missing before revision 4"));
}

static void a_newer_storage_version_is_refused(void **state) {
    (void)state;
    static const uint8_t keys[16] = {KEYS}, meta[16] = {FREE};
    struct image image;
    struct etcd_reading file;
    make(&image);
    put_leaf(&image, ROOT,
             (struct entry[]){{true, TEXT("key"), {keys, 16}}, {true, TEXT("meta"), {meta, 16}}},
             2);
    put_leaf(&image, FREE, &(struct entry){false, TEXT("storageVersion"), TEXT("3.10.0")}, 1);
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_UNSUPPORTED);
    assert_non_null(strstr(file.failure.text, "3.10.0"));
}

static void a_file_that_is_cut_short_is_refused(void **state) {
    (void)state;
    struct image image;
    struct etcd_reading file;
    make(&image);
    for (size_t len = 0; len < PAGES * PAGE; len += 13)
        assert_int_not_equal(read_image(&image, len, &file), STATUS_OK);
}

static void a_snapshot_must_fit_its_checksum(void **state) {
    (void)state;
    struct image image;
    struct etcd_reading file;
    struct sha256 hash;
    make(&image);
    sha256_init(&hash);
    sha256_add(&hash, bytes_of(image.bytes, PAGES * PAGE));
    sha256_finish(&hash, image.bytes + PAGES * PAGE);
    assert_int_equal(read_image(&image, sizeof image.bytes, &file), STATUS_OK);
    image.bytes[PAGES * PAGE - 1]++; /* where nothing is */
    assert_int_equal(read_image(&image, sizeof image.bytes, &file), STATUS_CORRUPT);
}

/* Mostly nobody can tell; but nothing is read that is not there. */
static void any_byte_may_be_wrong(void **state) {
    (void)state;
    struct image image;
    struct etcd_reading file;
    make(&image);
    for (size_t at = ROOT * PAGE; at < FREE * PAGE; at++) {
        uint8_t byte = image.bytes[at];
        for (unsigned bit = 0; bit < 8; bit += 7) {
            image.bytes[at] = (uint8_t)(byte ^ (1u << bit));
            (void)read_image(&image, PAGES * PAGE, &file);
        }
        image.bytes[at] = byte;
    }
    assert_int_equal(read_image(&image, PAGES * PAGE, &file), STATUS_OK);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_what_their_newest_versions_say),
        cmocka_unit_test(a_tree_has_branches_and_values_larger_than_a_page),
        cmocka_unit_test(the_newer_head_counts_unless_it_is_damaged),
        cmocka_unit_test(pages_that_lead_in_a_circle_are_refused),
        cmocka_unit_test(a_lost_version_is_named),
        cmocka_unit_test(a_newer_storage_version_is_refused),
        cmocka_unit_test(a_file_that_is_cut_short_is_refused),
        cmocka_unit_test(a_snapshot_must_fit_its_checksum),
        cmocka_unit_test(any_byte_may_be_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
