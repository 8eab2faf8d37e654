#include "etcd_data/etcd_record.h"

#include "kv/auth.h"
#include "kv/lease.h"
#include "kv/version.h"

/* Members are etcd's own affair. So are alarms, which belong to members. */
const char *const kv_etcd_buckets[KV_ETCD_BUCKETS] = {
    "lease", "key", "auth", "authRoles", "authUsers", "meta",
};

struct output {
    struct arena *arena;
    kv_etcd_visit *visit;
    void *context;
};

/* ---- Numbers and messages -------------------------------------------------------------------- */

struct number {
    uint8_t data[sizeof(uint64_t)];
};

static struct number big_endian(uint64_t value) {
    uint64_t swapped = htobe64(value);
    struct number number;
    memcpy(number.data, &swapped, sizeof swapped);
    return number;
}

/* Fields of protobuf's format. Those without a value are left out. */
static void put_number(struct wire_writer *w, unsigned field, int64_t value) {
    if (value == 0)
        return;
    wire_put_varint(w, field << 3);
    wire_put_varint(w, (uint64_t)value);
}

static void put_text(struct wire_writer *w, unsigned field, struct bytes value) {
    if (value.len == 0)
        return;
    wire_put_varint(w, field << 3 | 2);
    wire_put_bytes(w, value);
}

/* Write what `put` writes. It is called twice: to count, then to write. */
typedef void put_message(struct wire_writer *w, const void *from);

static void put_part(struct wire_writer *w, unsigned field, put_message *put, const void *from) {
    struct wire_writer counter = wire_counter();
    put(&counter, from);
    wire_put_varint(w, field << 3 | 2);
    wire_put_varint(w, counter.len);
    put(w, from);
}

static enum status show(const struct output *to, const char *bucket, struct bytes key,
                        put_message *put, const void *from) {
    struct wire_writer w = wire_counter();
    put(&w, from);
    uint8_t *memory = arena_take(to->arena, w.len + 1);
    if (!memory)
        return STATUS_NO_MEMORY;
    w = wire_writer_of(memory, w.len);
    put(&w, from);
    return to->visit(to->context, bucket, key, bytes_of(memory, w.len));
}

/* ---- Versions: mvccpb.KeyValue under its revision -------------------------------------------- */

static void put_item(struct wire_writer *w, const void *from) {
    const struct kv_version *version = from;
    put_text(w, 1, version->key);
    if (version->is_tombstone)
        return;
    put_number(w, 2, version->create_revision);
    put_number(w, 3, version->place.revision);
    put_number(w, 4, version->version);
    put_text(w, 5, version->value);
    put_number(w, 6, version->lease);
}

/* Revision and place within it, eight bytes each, with an underscore between them; a t behind
 * deletions. */
#define REVISION_KEY_BYTES_MAX 18

static struct bytes revision_key(struct kv_place place, bool is_tombstone,
                                 uint8_t memory[REVISION_KEY_BYTES_MAX]) {
    struct wire_writer w = wire_writer_of(memory, REVISION_KEY_BYTES_MAX);
    wire_put(&w, big_endian((uint64_t)place.revision).data, sizeof(uint64_t));
    wire_put_u8(&w, '_');
    wire_put(&w, big_endian(place.sub).data, sizeof(uint64_t));
    if (is_tombstone)
        wire_put_u8(&w, 't');
    return bytes_of(memory, w.len);
}

static enum status show_version(const struct output *to, struct bytes key, struct bytes record) {
    uint8_t memory[REVISION_KEY_BYTES_MAX];
    struct kv_version version;
    enum status status = kv__version_decode(key, record, &version);
    if (status != STATUS_OK)
        return status;
    struct bytes revision = revision_key(version.place, version.is_tombstone, memory);
    return show(to, "key", revision, put_item, &version);
}

/* ---- Leases: leasepb.Lease ------------------------------------------------------------------- */

static void put_lease(struct wire_writer *w, const void *from) {
    const struct kv_lease *lease = from;
    put_number(w, 1, lease->id);
    put_number(w, 2, lease->ttl_s);
}

static enum status show_lease(const struct output *to, struct bytes key, struct bytes record) {
    struct kv_lease lease = {0};
    enum status status = kv__lease_decode(key, record, &lease);
    struct number id = big_endian((uint64_t)lease.id);
    return status == STATUS_OK
               ? show(to, "lease", bytes_of(id.data, sizeof id.data), put_lease, &lease)
               : status;
}

/* ---- Roles and users: authpb.Role, authpb.User ----------------------------------------------- */

struct named {
    struct bytes name;
    const void *content;
};

static struct bytes name_of(struct bytes key) {
    return bytes_of(key.data + 1, key.len - 1);
}

static void put_permission(struct wire_writer *w, const void *from) {
    const struct kv_permission *permission = from;
    put_number(w, 1, permission->kind);
    put_text(w, 2, permission->span.key);
    put_text(w, 3, permission->span.end);
}

static void put_role(struct wire_writer *w, const void *from) {
    const struct named *named = from;
    const struct kv_role *role = named->content;
    put_text(w, 1, named->name);
    for (size_t i = 0; i < role->count; i++)
        put_part(w, 2, put_permission, &role->permissions[i]);
}

static enum status show_role(const struct output *to, struct bytes key, struct bytes record) {
    struct kv_role role;
    struct named named = {name_of(key), &role};
    enum status status = kv__role_decode(record, to->arena, &role);
    return status == STATUS_OK ? show(to, "authRoles", named.name, put_role, &named) : status;
}

static void put_no_password(struct wire_writer *w, const void *from) {
    (void)from;
    put_number(w, 1, true);
}

static void put_user(struct wire_writer *w, const void *from) {
    const struct named *named = from;
    const struct kv_user *user = named->content;
    put_text(w, 1, named->name);
    put_text(w, 2, user->password);
    for (size_t i = 0; i < user->role_count; i++)
        put_text(w, 3, user->roles[i]);
    if (user->password.len == 0)
        put_part(w, 4, put_no_password, NULL);
}

static enum status show_user(const struct output *to, struct bytes key, struct bytes record) {
    struct kv_user user;
    struct named named = {name_of(key), &user};
    enum status status = kv__user_decode(record, to->arena, &user);
    return status == STATUS_OK ? show(to, "authUsers", named.name, put_user, &named) : status;
}

/* ---- Single values --------------------------------------------------------------------------- */

static enum status show_number(const struct output *to, const char *bucket, const char *name,
                               uint64_t value) {
    struct number number = big_endian(value);
    return to->visit(to->context, bucket, bytes_of_text(name),
                     bytes_of(number.data, sizeof number.data));
}

static enum status show_auth(const struct output *to, struct bytes record) {
    struct kv_auth_status auth = {0};
    enum status status = kv__auth_decode(record, &auth);
    const uint8_t is_enabled = auth.is_enabled;
    if (status == STATUS_OK)
        status = to->visit(to->context, "auth", bytes_of_text("authEnabled"),
                           bytes_of(&is_enabled, sizeof is_enabled));
    return status == STATUS_OK ? show_number(to, "auth", "authRevision", (uint64_t)auth.revision)
                               : status;
}

/* Older releases of etcd take their revision only from a finished compaction, if no version has it.
 * etcd's next compaction removes what this one has left. */
static enum status show_compaction(const struct output *to, const struct kv_meta *meta) {
    uint8_t memory[REVISION_KEY_BYTES_MAX];
    struct kv_place place = {.revision = meta->compact_revision};
    struct bytes revision = revision_key(place, false, memory);
    if (meta->compact_revision == 0)
        return STATUS_OK;
    enum status status =
        to->visit(to->context, "meta", bytes_of_text("finishedCompactRev"), revision);
    return status == STATUS_OK
               ? to->visit(to->context, "meta", bytes_of_text("scheduledCompactRev"), revision)
               : status;
}

enum status kv_etcd_meta(const struct kv_meta *meta, kv_etcd_visit *visit, void *context) {
    struct output to = {.visit = visit, .context = context};
    enum status status = show_number(&to, "meta", "consistent_index", meta->applied_index);
    if (status == STATUS_OK)
        status = show_compaction(&to, meta);
    if (status == STATUS_OK)
        status = visit(context, "meta", bytes_of_text("storageVersion"), bytes_of_text("3.6.0"));
    return status == STATUS_OK ? show_number(&to, "meta", "term", meta->applied_term) : status;
}

/* ---- All ------------------------------------------------------------------------------------- */

enum status kv_etcd_record(struct bytes key, struct bytes record, struct arena *arena,
                           kv_etcd_visit *visit, void *context) {
    struct output to = {arena, visit, context};
    switch (key.data[0]) {
    case KV_TABLE_LEASE: return show_lease(&to, key, record);
    case KV_TABLE_VERSION: return show_version(&to, key, record);
    case KV_TABLE_AUTH: return show_auth(&to, record);
    case KV_TABLE_ROLE: return show_role(&to, key, record);
    case KV_TABLE_USER: return show_user(&to, key, record);
    default: return STATUS_OK;
    }
}
