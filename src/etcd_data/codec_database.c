/* Loads the records of a database into a machine. */
#include "base/text.h"
#include "etcd_data/codec.h"
#include "etcd_data/database.h"

#include "etcd/mvccpb.upb.h"

#include <inttypes.h>
#include <stdlib.h>

#define SHOWN_BYTES ((size_t)80)

struct loading;
typedef enum status record_loader(struct loading *l, struct bytes key, struct bytes value);

struct loading {
    const struct etcd_database *database;
    const struct etcd_target *target;
    struct failure *failure;
    record_loader *load; /* loads one record of the current bucket */
    upb_Arena *arena;    /* holds the current decoded record */
    int64_t revision;    /* the revision of the last version read */
    uint32_t sub;
};

static enum status refuse(struct failure *failure, const char *kind, struct bytes name,
                          const char *why) {
    char shown[SHOWN_BYTES + 1] = "";
    struct text_writer w = text_writer_of(shown, SHOWN_BYTES);
    bool is_whole = text_put_escaped(&w, name, SHOWN_BYTES - 1) == name.len;
    return FAILURE(failure, STATUS_UNSUPPORTED, "%s \"%s%s\" %s", kind, shown,
                   is_whole ? "" : "...", why);
}

/* ---- Versions ------------------------------------------------------------------------------ */

/* bbolt has no checksums, but a lost record shows: the history after the compaction has no gaps,
 * except where an import has raised the revision. */
static bool leaves_gap(const struct loading *l, int64_t revision, uint32_t sub) {
    int64_t compacted = l->database->compact_revision > 0 ? l->database->compact_revision : 1;
    if (l->database->checksum || revision <= compacted)
        return false;
    int64_t step = revision - (l->revision > compacted ? l->revision : compacted);
    return step == 0 ? sub != l->sub + 1 : sub != 0 || (step > 1 && step < KV_REVISION_JUMP);
}

static enum status advance(struct loading *l, int64_t revision, uint32_t sub) {
    if (revision == 0 || revision < l->revision || (revision == l->revision && sub <= l->sub))
        return STATUS_CORRUPT;
    if (leaves_gap(l, revision, sub))
        return FAILURE(l->failure, STATUS_CORRUPT,
                       "the file is corrupt: changes are missing before revision %" PRId64,
                       revision);
    l->revision = revision;
    l->sub = sub;
    return STATUS_OK;
}

static bool decode_item(struct bytes value, upb_Arena *arena, struct kv_loaded_version *version) {
    const mvccpb_KeyValue *from = ETCD__PARSE(mvccpb_KeyValue, value, arena);
    struct kv_item *item = &version->item;
    if (!from || mvccpb_KeyValue_key(from).size == 0)
        return false;
    item->key = etcd__bytes_of(mvccpb_KeyValue_key(from));
    if (version->is_delete)
        return true;
    item->value = etcd__bytes_of(mvccpb_KeyValue_value(from));
    item->create_revision = mvccpb_KeyValue_create_revision(from);
    item->version = mvccpb_KeyValue_version(from);
    item->lease = mvccpb_KeyValue_lease(from);
    return mvccpb_KeyValue_mod_revision(from) == item->mod_revision && item->create_revision > 0 &&
           item->create_revision <= item->mod_revision && item->version > 0 &&
           item->version <= KV_LOAD_REVISION_MAX;
}

static enum status load_version(struct loading *l, struct bytes key, struct bytes value) {
    struct kv_loaded_version version = {0};
    if (!etcd__revision_decode(key, &version))
        return STATUS_CORRUPT;
    enum status status = advance(l, version.item.mod_revision, version.sub);
    bool is_bump = value.len == 0 && l->revision <= l->database->compact_revision; /* by etcdutl */
    if (status != STATUS_OK || is_bump)
        return status;
    if (!decode_item(value, l->arena, &version))
        return STATUS_CORRUPT;
    status = l->target->version(l->target->context, &version);
    if (status == STATUS_OVERLOAD)
        return refuse(l->failure, "key", version.item.key,
                      "has a value above the size limit: delete it in etcd and compact");
    if (status == STATUS_PRECONDITION)
        return refuse(l->failure, "key", version.item.key,
                      "shares its first 480 bytes with too many others: delete some in etcd and "
                      "compact");
    return status;
}

/* ---- Leases and alarms --------------------------------------------------------------------- */

static enum status run(struct loading *l, const struct kv_request *request) {
    struct kv_response response;
    enum status status = kv_load_run(l->target->machine, request, &response);
    return status == STATUS_OK && response.status != STATUS_OK ? STATUS_CORRUPT : status;
}

static enum status load_lease(struct loading *l, struct bytes key, struct bytes value) {
    const etcd_storage_Lease *from = ETCD__PARSE(etcd_storage_Lease, value, l->arena);
    if (!from || key.len != sizeof(int64_t) || etcd_storage_Lease_id(from) == 0)
        return STATUS_CORRUPT;
    return run(l, &(struct kv_request){.operation = KV_LEASE_GRANT,
                                       .lease = etcd_storage_Lease_id(from),
                                       .ttl_s = etcd_storage_Lease_ttl(from)});
}

static enum status load_alarm(struct loading *l, struct bytes key, struct bytes value) {
    const etcd_storage_Alarm *from = ETCD__PARSE(etcd_storage_Alarm, key, l->arena);
    (void)value; /* empty */
    if (!from || (unsigned)etcd_storage_Alarm_kind(from) > KV_ALARM_CORRUPT)
        return STATUS_CORRUPT;
    const struct kv_alarm alarm = {etcd_storage_Alarm_member(from),
                                   (enum kv_alarm_kind)etcd_storage_Alarm_kind(from)};
    return run(l,
               &(struct kv_request){.operation = KV_ALARM, .alarm = alarm, .raises_alarm = true});
}

/* ---- Users and roles ----------------------------------------------------------------------- */

bool etcd__permission_of(const authpb_Permission *from, struct kv_permission *ret_permission) {
    if ((unsigned)authpb_Permission_permType(from) > KV_READ_WRITE)
        return false;
    ret_permission->kind = (enum kv_permission_kind)authpb_Permission_permType(from);
    ret_permission->span.key = etcd__bytes_of(authpb_Permission_key(from));
    ret_permission->span.end = etcd__bytes_of(authpb_Permission_range_end(from));
    return true;
}

/* A hash begins like "$2a$10$". */
enum status etcd__password_check(struct bytes user, struct bytes hash, struct failure *failure) {
    _Static_assert(BCRYPT_COST_MAX == 12, "the message names it");
    if (hash.len < 7 || (hash.data[4] - '0') * 10 + (hash.data[5] - '0') <= BCRYPT_COST_MAX)
        return STATUS_OK;
    return refuse(failure, "user", user,
                  "has a password with a bcrypt cost above 12: start etcd with --bcrypt-cost 12 "
                  "and set the password again");
}

static int by_name(const void *a, const void *b) {
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static enum status load_user(struct loading *l, struct bytes name, struct bytes value) {
    const etcd_storage_User *from = ETCD__PARSE(etcd_storage_User, value, l->arena);
    size_t count;
    if (!from)
        return STATUS_CORRUPT;
    struct bytes hash = etcd__bytes_of(etcd_storage_User_password(from));
    const upb_StringView *views = etcd_storage_User_roles(from, &count);
    struct bytes *roles = etcd__array(l->arena, count, sizeof *roles);
    for (size_t i = 0; i < count; i++)
        roles[i] = etcd__bytes_of(views[i]);
    qsort(roles, count, sizeof *roles, by_name);
    enum status status = kv_load_user(l->target->machine, name, hash, roles, count);
    if (status == STATUS_OVERLOAD)
        return refuse(l->failure, "user", name, "has a name above 480 bytes or roles above 64 KiB");
    return status != STATUS_OK || l->target->ignores_passwords
               ? status
               : etcd__password_check(name, hash, l->failure);
}

/* etcd keeps the permissions sorted by key. */
static enum status load_role(struct loading *l, struct bytes name, struct bytes value) {
    const etcd_storage_Role *from = ETCD__PARSE(etcd_storage_Role, value, l->arena);
    size_t count;
    if (!from)
        return STATUS_CORRUPT;
    const authpb_Permission *const *stored = etcd_storage_Role_permissions(from, &count);
    struct kv_permission *permissions = etcd__array(l->arena, count, sizeof *permissions);
    for (size_t i = 0; i < count; i++)
        if (!etcd__permission_of(stored[i], &permissions[i]))
            return STATUS_CORRUPT;
    enum status status = kv_load_role(l->target->machine, name, permissions, count);
    if (status == STATUS_OVERLOAD)
        return refuse(l->failure, "role", name,
                      "has a name above 480 bytes or permissions above 64 KiB");
    return status;
}

/* ---- All buckets --------------------------------------------------------------------------- */

static enum status load_record(void *context, struct bytes key, struct bytes value) {
    struct loading *l = context;
    struct etcd__block block;
    l->arena = etcd__arena_in(&block);
    enum status status = l->load(l, key, value);
    upb_Arena_Free(l->arena);
    l->arena = NULL;
    return status == STATUS_OK ? l->target->make_room(l->target->context) : status;
}

static enum status load_bucket(struct loading *l, const char *name, record_loader *load) {
    l->load = load;
    return etcd__bucket_each(l->database, name, load_record, l, l->failure);
}

/* A compaction may have removed the last revision, if that was a delete. */
static enum status load_revision(const struct loading *l) {
    int64_t compacted = l->database->compact_revision;
    int64_t revision = l->revision > compacted ? l->revision : compacted;
    return kv_load_revision(l->target->machine, revision > 0 ? revision : 1, compacted);
}

/* Alarms and authentication are loaded after the leases, because they would block lease grants. */
enum status etcd_database_load(const struct etcd_database *database,
                               const struct etcd_target *target, struct failure *failure) {
    struct loading l = {.database = database, .target = target, .failure = failure};
    enum status status = load_bucket(&l, "key", load_version);
    if (status == STATUS_OK)
        status = target->end_versions(target->context);
    if (status == STATUS_OK)
        status = load_bucket(&l, "lease", load_lease);
    if (status == STATUS_OK)
        status = load_bucket(&l, "alarm", load_alarm);
    if (status == STATUS_OK)
        status = load_bucket(&l, "authRoles", load_role);
    if (status == STATUS_OK)
        status = load_bucket(&l, "authUsers", load_user);
    if (status == STATUS_OK)
        status = kv_load_auth(target->machine, database->has_auth, database->auth_revision);
    return status == STATUS_OK ? load_revision(&l) : status;
}
