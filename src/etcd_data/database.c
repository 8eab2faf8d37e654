/* Opens an etcd database and reads its metadata. Numbers are big-endian. */
#include "etcd_data/database.h"

#include "base/mix.h"
#include "base/sha256.h"

#include <endian.h>
#include <stdlib.h>

/* The page size is a multiple of this, so the file length shows whether a checksum is appended. */
#define SECTOR_BYTES ((size_t)512)

/* The newest storage version that is known: 3.7. */
#define MINOR_VERSION_MAX '7'

struct opening {
    struct etcd_database database;
    struct failure *failure;
};

static uint64_t number_at(const uint8_t *data) {
    uint64_t value;
    memcpy(&value, data, sizeof value);
    return be64toh(value);
}

static enum status take_number(struct bytes value, uint64_t *ret_number) {
    if (value.len != sizeof *ret_number || number_at(value.data) > KV_LOAD_REVISION_MAX)
        return STATUS_CORRUPT;
    *ret_number = number_at(value.data);
    return STATUS_OK;
}

/* The revision, an underscore, the position within the revision, and a "t" for a delete. */
bool etcd__revision_decode(struct bytes bytes, struct kv_loaded_version *version) {
    enum { UNDERSCORE = 8, BYTES = 17 };
    version->is_delete = bytes.len == BYTES + 1 && bytes.data[BYTES] == 't';
    if ((bytes.len != BYTES && !version->is_delete) || bytes.data[UNDERSCORE] != '_')
        return false;
    uint64_t revision = number_at(bytes.data);
    uint64_t sub = number_at(bytes.data + UNDERSCORE + 1);
    version->item.mod_revision = (int64_t)revision;
    version->sub = (uint32_t)sub;
    return revision <= KV_LOAD_REVISION_MAX && sub < UINT32_MAX;
}

static bool is(struct bytes key, const char *name) {
    return bytes_equal(key, bytes_of_text(name));
}

static enum status check_version(struct bytes version, struct failure *failure) {
    if (version.len >= 4 && memcmp(version.data, "3.", 2) == 0 &&
        version.data[2] <= MINOR_VERSION_MAX && version.data[3] == '.')
        return STATUS_OK;
    return FAILURE(failure, STATUS_UNSUPPORTED,
                   "its storage version is %.*s, and only etcd 3.4 to 3.%c can be converted",
                   (int)least(version.len, 16), version.data, MINOR_VERSION_MAX);
}

/* A compaction counts from the moment it is scheduled. */
static enum status take_compaction(struct etcd_database *database, struct bytes value) {
    struct kv_loaded_version at;
    if (!etcd__revision_decode(value, &at))
        return STATUS_CORRUPT;
    if (at.item.mod_revision > database->compact_revision)
        database->compact_revision = at.item.mod_revision;
    return STATUS_OK;
}

static enum status take_meta(void *context, struct bytes key, struct bytes value) {
    struct opening *o = context;
    if (is(key, "consistent_index"))
        return take_number(value, &o->database.applied_index);
    if (is(key, "term"))
        return take_number(value, &o->database.applied_term);
    if (is(key, "scheduledCompactRev") || is(key, "finishedCompactRev"))
        return take_compaction(&o->database, value);
    return is(key, "storageVersion") ? check_version(value, o->failure) : STATUS_OK;
}

static enum status take_auth(void *context, struct bytes key, struct bytes value) {
    struct etcd_database *database = context;
    uint64_t revision = 0;
    if (is(key, "authEnabled") && value.len == 1 && value.data[0] <= 1) {
        database->has_auth = value.data[0] == 1;
        return STATUS_OK;
    }
    enum status status = is(key, "authRevision") ? take_number(value, &revision) : STATUS_CORRUPT;
    if (revision > 0)
        database->auth_revision = (int64_t)revision;
    return status;
}

bool etcd__urls_take(struct etcd_urls *urls, uint64_t id, struct bytes json) {
    const uint8_t *at = json.len > 0 ? memmem(json.data, json.len, "\"peerURLs\":[", 12) : NULL;
    const uint8_t *end = at ? memmem(at, json.len - (size_t)(at - json.data), "\"]", 2) : NULL;
    uint64_t hash = end ? mix_fnv(MIX_FNV_BASIS, bytes_of(at, (size_t)(end - at))) : 0;
    size_t place = urls->count;
    bool is_shared = false;
    for (size_t i = 0; i < urls->count; i++) {
        is_shared |= hash != 0 && urls->hashes[i] == hash && urls->ids[i] != id;
        place = urls->ids[i] == id ? i : place;
    }
    if (place < sizeof urls->ids / sizeof *urls->ids) {
        urls->count += place == urls->count;
        urls->ids[place] = id;
        urls->hashes[place] = hash;
    }
    return !is_shared;
}

/* A member's key is its ID in hexadecimal digits. 0: the key is invalid. */
static uint64_t member_id_of(struct bytes key) {
    char digits[17] = "";
    if (key.len < sizeof digits)
        memcpy(digits, key.data, key.len);
    return strtoull(digits, NULL, 16);
}

/* The value is compact JSON. */
static enum status take_member(void *context, struct bytes key, struct bytes value) {
    static const char learner[] = "\"isLearner\":true";
    struct opening *o = context;
    uint64_t id = member_id_of(key);
    if (id == 0)
        return STATUS_CORRUPT;
    (void)etcd__urls_take(&o->database.urls, id, value);
    bool is_voter = !memmem(value.data, value.len, learner, sizeof learner - 1);
    node_conversion_set(&o->database.members, id, NODE_ETCD_MEMBER | is_voter * NODE_ETCD_MAY_VOTE);
    return STATUS_OK;
}

static enum status take_removed(void *database, struct bytes key, struct bytes value) {
    (void)key;
    (void)value;
    ((struct etcd_database *)database)->has_removed_members = true;
    return STATUS_OK;
}

enum status etcd__bucket_each(const struct etcd_database *database, const char *name,
                              bolt_visit *visit, void *context, struct failure *failure) {
    struct bolt_bucket bucket;
    enum status status = bolt_bucket_find(&database->bolt, name, &bucket);
    if (status == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (status == STATUS_OK)
        status = bolt_bucket_each(&database->bolt, &bucket, visit, context);
    if (status == STATUS_CORRUPT && !*failure->text)
        failure_print(failure, "the file is corrupt: bucket \"%s\" has an invalid page or record",
                      name);
    return status;
}

struct member_walk {
    const struct node_conversion *members;
    etcd_member_visit *visit;
    void *context;
};

static enum status visit_member(void *context, struct bytes key, struct bytes json) {
    const struct member_walk *walk = context;
    uint64_t id = member_id_of(key);
    return node_conversion_roles(walk->members, id) != 0 ? walk->visit(walk->context, id, json)
                                                         : STATUS_OK;
}

enum status etcd_database_each_member(const struct etcd_database *database,
                                      etcd_member_visit *visit, void *context) {
    struct member_walk walk = {&database->members, visit, context};
    return etcd__bucket_each(database, "members", visit_member, &walk, &(struct failure){0});
}

enum status etcd_database_open(struct bytes file, struct etcd_database *ret_database,
                               struct failure *failure) {
    struct opening o = {.database.auth_revision = 1, .failure = failure};
    struct etcd_database *database = &o.database;
    struct bolt_bucket keys;
    const char *problem = NULL;
    if (file.len % SECTOR_BYTES == SHA256_BYTES) {
        file.len -= SHA256_BYTES;
        database->checksum = file.data + file.len;
    }
    enum status status = bolt_open(file, &database->bolt, &problem);
    if (status != STATUS_OK)
        return FAILURE(failure, status, "it %s", problem);
    if (file.len % SECTOR_BYTES != 0)
        return FAILURE(failure, STATUS_CORRUPT, "the file is truncated, or has extra bytes");
    if (bolt_bucket_find(&database->bolt, "key", &keys) == STATUS_NOT_FOUND)
        return FAILURE(failure, STATUS_UNSUPPORTED,
                       "it is a bbolt file without the keys of etcd 3");
    status = etcd__bucket_each(database, "meta", take_meta, &o, failure);
    if (status == STATUS_OK)
        status = etcd__bucket_each(database, "auth", take_auth, database, failure);
    if (status == STATUS_OK)
        status = etcd__bucket_each(database, "members", take_member, &o, failure);
    if (status == STATUS_OK)
        status = etcd__bucket_each(database, "members_removed", take_removed, database, failure);
    if (status == STATUS_OK)
        *ret_database = *database;
    return status;
}
