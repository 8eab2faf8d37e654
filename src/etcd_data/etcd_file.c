#include "etcd_data/etcd_file.h"

#include "base/sha256.h"
#include "base/wire.h"
#include "etcd_data/bolt/bolt.h"

#include <endian.h>
#include <stdlib.h>

/* Behind a snapshot, and not behind a member's own file, stands the SHA-256 of the rest. The
 * rest is made of pages. */
#define PAGE_BYTES_MIN ((size_t)512)

/* ---- Records --------------------------------------------------------------------------------- */

/* A field of a message in protobuf's format. */
struct field {
    uint64_t number;
    uint64_t value;     /* of an integer */
    struct bytes bytes; /* of a string */
};

static bool next_field(struct wire_reader *r, struct field *ret_field) {
    enum { VARINT = 0, FIXED_64 = 1, BYTES = 2, FIXED_32 = 5 };
    if (r->len == 0)
        return false;
    uint64_t tag = wire_get_varint(r);
    *ret_field = (struct field){.number = tag >> 3};
    switch (tag & 7) {
    case VARINT: ret_field->value = wire_get_varint(r); break;
    case FIXED_64: ret_field->value = wire_get_u64(r); break;
    case BYTES: ret_field->bytes = wire_get_bytes(r); break;
    case FIXED_32: ret_field->value = wire_get_u32(r); break;
    default: r->has_failed = true;
    }
    return !r->has_failed;
}

/* mvccpb.KeyValue */
static bool read_item(struct bytes record, struct kv_item *ret_item) {
    struct wire_reader r = wire_reader_of(record);
    struct kv_item item = {0};
    struct field field;
    while (next_field(&r, &field)) {
        switch (field.number) {
        case 1: item.key = field.bytes; break;
        case 2: item.create_revision = (int64_t)field.value; break;
        case 3: item.mod_revision = (int64_t)field.value; break;
        case 4: item.version = (int64_t)field.value; break;
        case 5: item.value = field.bytes; break;
        case 6: item.lease = (int64_t)field.value; break;
        default: break; /* of a later version */
        }
    }
    *ret_item = item;
    return !r.has_failed && item.key.len > 0;
}

/* leasepb.Lease */
static bool read_lease(struct bytes record, struct cli_etcd_lease *ret_lease) {
    struct wire_reader r = wire_reader_of(record);
    struct cli_etcd_lease lease = {0};
    struct field field;
    while (next_field(&r, &field)) {
        if (field.number == 1)
            lease.id = (int64_t)field.value;
        else if (field.number == 2)
            lease.ttl_s = (int64_t)field.value;
    }
    *ret_lease = lease;
    return !r.has_failed && lease.id > 0 && lease.ttl_s > 0;
}

/* ---- Versions -------------------------------------------------------------------------------- */

/* What a key was from a revision on. */
struct version {
    struct bytes key;
    struct bytes record; /* empty: deleted */
    int64_t revision;
    int64_t sub; /* the how manieth change of the revision */
};

struct versions {
    struct version *list;
    size_t count;
    size_t capacity;
};

/* The list with space for one more element. */
static void *grown(void *list, size_t count, size_t *capacity, size_t size) {
    if (count < *capacity)
        return list;
    *capacity = *capacity == 0 ? 64 : 2 * *capacity;
    void *larger = reallocarray(list, *capacity, size);
    CHECK(larger != NULL);
    return larger;
}

static int64_t get_big_endian(const uint8_t *data) {
    uint64_t value = 0;
    memcpy(&value, data, sizeof value);
    return (int64_t)be64toh(value);
}

/* The key is a revision: two numbers of eight bytes with an underscore between them, and a t behind
 * the deletions. */
static enum status take_version(void *context, struct bytes key, struct bytes value) {
    enum { LIVE_BYTES = 17, DELETED_BYTES = 18 };
    struct versions *versions = context;
    struct kv_item item;
    bool is_deleted = key.len == DELETED_BYTES && key.data[LIVE_BYTES] == 't';
    if ((key.len != LIVE_BYTES && !is_deleted) || !read_item(value, &item))
        return STATUS_CORRUPT;
    versions->list =
        grown(versions->list, versions->count, &versions->capacity, sizeof *versions->list);
    versions->list[versions->count++] = (struct version){
        .key = item.key,
        .record = is_deleted ? bytes_of(NULL, 0) : value,
        .revision = get_big_endian(key.data),
        .sub = get_big_endian(key.data + 9),
    };
    return STATUS_OK;
}

static int compare_numbers(int64_t a, int64_t b) {
    return (a > b) - (a < b);
}

/* By key, the newest last. */
static int compare_versions(const void *a, const void *b) {
    const struct version *one = a, *other = b;
    int order = bytes_compare(one->key, other->key);
    if (order == 0)
        order = compare_numbers(one->revision, other->revision);
    return order != 0 ? order : compare_numbers(one->sub, other->sub);
}

/* The newest version of each key, unless that is deleted. */
static void keep_live(struct versions *versions, struct cli_etcd_file *file) {
    if (versions->count > 0)
        qsort(versions->list, versions->count, sizeof *versions->list, compare_versions);
    file->items = calloc(versions->count + 1, sizeof *file->items);
    CHECK(file->items != NULL);
    file->version_count = versions->count;
    file->revision = 1;
    for (size_t i = 0; i < versions->count; i++) {
        const struct version *version = &versions->list[i];
        if (version->revision > file->revision)
            file->revision = version->revision;
        bool is_newest = i + 1 == versions->count || !bytes_equal(version->key, version[1].key);
        if (is_newest && version->record.len > 0)
            CHECK(read_item(version->record, &file->items[file->item_count++]));
    }
}

/* ---- Buckets --------------------------------------------------------------------------------- */

struct leases {
    struct cli_etcd_file *file;
    size_t capacity;
};

static enum status take_lease(void *context, struct bytes key, struct bytes value) {
    struct leases *leases = context;
    struct cli_etcd_file *file = leases->file;
    file->leases = grown(file->leases, file->lease_count, &leases->capacity, sizeof *file->leases);
    (void)key; /* the lease's number, which the value has, too */
    return read_lease(value, &file->leases[file->lease_count++]) ? STATUS_OK : STATUS_CORRUPT;
}

static enum status count_one(void *context, struct bytes key, struct bytes value) {
    (void)key, (void)value;
    (*(size_t *)context)++;
    return STATUS_OK;
}

/* Versions before 3.6 may lack the buckets of what was never used. */
static enum status read_bucket(const struct bolt_file *bolt, const char *name, bool is_optional,
                               bolt_visit *visit, void *context) {
    struct bolt_bucket bucket;
    enum status status = bolt_bucket_find(bolt, name, &bucket);
    if (status == STATUS_NOT_FOUND && is_optional)
        return STATUS_OK;
    return status == STATUS_OK ? bolt_bucket_each(bolt, &bucket, visit, context) : status;
}

static enum status read_buckets(const struct bolt_file *bolt, struct cli_etcd_file *file) {
    struct versions versions = {0};
    struct leases leases = {.file = file};
    enum status status = read_bucket(bolt, "key", false, take_version, &versions);
    if (status == STATUS_OK)
        status = read_bucket(bolt, "lease", true, take_lease, &leases);
    if (status == STATUS_OK)
        status = read_bucket(bolt, "authUsers", true, count_one, &file->user_count);
    if (status == STATUS_OK)
        status = read_bucket(bolt, "authRoles", true, count_one, &file->role_count);
    if (status == STATUS_OK)
        keep_live(&versions, file);
    free(versions.list);
    return status;
}

/* ---- The file -------------------------------------------------------------------------------- */

/* False: it has a checksum, and that is of something else. Otherwise `bytes` loses it. */
static bool take_checksum(struct bytes *bytes) {
    if (bytes->len % PAGE_BYTES_MIN != SHA256_BYTES)
        return true;
    bytes->len -= SHA256_BYTES;
    uint8_t digest[SHA256_BYTES];
    struct sha256 hash;
    sha256_init(&hash);
    sha256_add(&hash, *bytes);
    sha256_finish(&hash, digest);
    return memcmp(digest, bytes->data + bytes->len, SHA256_BYTES) == 0;
}

enum status cli_etcd_file_read(struct bytes bytes, struct cli_etcd_file *ret_file,
                               const char **ret_problem) {
    struct bolt_file bolt;
    bool is_intact = take_checksum(&bytes);
    enum status status = bolt_open(bytes, &bolt, ret_problem);
    if (status != STATUS_OK)
        return status;
    if (!is_intact) {
        *ret_problem = "is damaged: its checksum is that of something else";
        return STATUS_CORRUPT;
    }
    struct cli_etcd_file file = {0};
    status = read_buckets(&bolt, &file);
    if (status == STATUS_OK) {
        *ret_file = file;
        return STATUS_OK;
    }
    cli_etcd_file_free(&file);
    *ret_problem = status == STATUS_NOT_FOUND ? "is a file of bbolt without the keys of an etcd 3"
                                              : "is damaged: a page or a record in it is wrong";
    return status == STATUS_NOT_FOUND ? STATUS_UNSUPPORTED : STATUS_CORRUPT;
}

void cli_etcd_file_free(struct cli_etcd_file *file) {
    free(file->items);
    free(file->leases);
}
