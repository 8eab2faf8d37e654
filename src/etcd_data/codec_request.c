/* Applies the request in an entry of etcd's WAL. etcd checks permissions while it applies, so each
 * request runs as the user in its header. */
#include "etcd_data/codec.h"
#include "etcd_data/codec_txn.h"
#include "etcd_data/wal.h"

#include <sodium.h>

#define FIELD(message, field, from) etcd__bytes_of(etcd_storage_##message##_##field(from))

struct replay {
    const struct etcd_target *target;
    struct failure *failure;
    upb_Arena *arena;
    struct kv_request request; /* its caller is the user in the entry's header */
    int64_t auth_revision;     /* copied from the entry's header */
    struct kv_response response;
};

static enum status unsupported(const struct replay *r, const char *why) {
    return FAILURE(r->failure, STATUS_UNSUPPORTED, "%s", why);
}

/* Whether the request hit a limit that etcd does not have, so that it took effect in etcd. */
static bool is_own_limit(const struct kv_response *response) {
    return response->problem == KV_PROBLEM_TOO_MANY_KEYS ||
           response->problem == KV_PROBLEM_LONG_KEYS ||
           response->problem == KV_PROBLEM_AUTH_TOO_LARGE;
}

/* While an alarm is raised, older releases of etcd check no permissions. */
static enum status deny(const struct replay *r) {
    bool is_put = r->request.operation == KV_TXN && !r->request.is_freeing;
    return kv_machine_meta(r->target->machine)->alarms == 0 || is_put
               ? STATUS_OK
               : unsupported(r, "whether etcd permitted it during an alarm depends on its release");
}

static bool is_denial(const struct kv_response *response) {
    return response->problem >= KV_PROBLEM_NO_LOGIN &&
           response->problem <= KV_PROBLEM_PERMISSION_DENIED;
}

static enum status run(struct replay *r, enum kv_operation operation) {
    r->request.operation = operation;
    const char *invalid = kv_request_check(&r->request);
    if (invalid)
        return unsupported(r, invalid);
    if (kv_command_size(&r->request) > ENTRY_BYTES_MAX)
        return unsupported(r, "the request is above the size limit");
    enum status status = kv_load_run(r->target->machine, &r->request, &r->response);
    if (status == STATUS_OK && is_own_limit(&r->response))
        return unsupported(r, kv_problem_text(r->response.problem));
    return status == STATUS_OK && is_denial(&r->response) ? deny(r) : status;
}

/* For requests whose permission etcd checks before it logs them. */
static enum status run_permitted(struct replay *r, enum kv_operation operation) {
    r->request.caller = (struct kv_caller){.is_replica = true};
    return run(r, operation);
}

/* ---- Keys ---------------------------------------------------------------------------------- */

/* Older releases of etcd check fewer permissions for these operations of a transaction. */
static bool has_unchecked(const struct kv_op *ops, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct kv_op *op = &ops[i];
        if (op->kind == KV_OP_TXN || (op->kind == KV_OP_PUT && !op->put.is_alone &&
                                      (op->put.lease != 0 || op->put.wants_previous)))
            return true;
    }
    return false;
}

static bool has_own_put(const struct kv_op *ops, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (ops[i].kind == KV_OP_PUT)
            return true;
    return false;
}

/* Whether some release of etcd accepts a transaction that was refused here. Older ones overlook
 * nested puts during the alarm NOSPACE. */
static bool may_have_passed(const struct kv_txn *txn, const struct kv_response *response) {
    if (response->status == STATUS_DISK_FULL)
        return !has_own_put(txn->success, txn->success_count) &&
               !has_own_put(txn->failure, txn->failure_count);
    return response->problem == KV_PROBLEM_PERMISSION_DENIED &&
           (has_unchecked(txn->success, txn->success_count) ||
            has_unchecked(txn->failure, txn->failure_count));
}

static enum status run_txn(struct replay *r, struct kv_txn txn) {
    const struct kv_auth_status *auth;
    enum kv_problem problem = KV_PROBLEM_NONE;
    enum status status = kv_machine_auth(r->target->machine, &auth);
    if (status == STATUS_OK)
        status = kv_txn_check(&txn, TXN_OPS_MAX, &problem);
    if (problem != KV_PROBLEM_NONE)
        return unsupported(r, kv_problem_text(problem));
    if (status != STATUS_OK || !kv_txn_has_writes(&txn))
        return status;
    size_t size = kv_txn_size(&txn);
    uint8_t *encoded = etcd__array(r->arena, size, 1);
    kv_txn_encode(&txn, encoded, size);
    r->request.operation = KV_TXN;
    r->request.txn = bytes_of(encoded, size);
    r->request.is_freeing = !kv_txn_has_puts(&txn);
    r->request.has_budget = true;
    if (auth->is_enabled && r->auth_revision < auth->revision)
        return deny(r); /* users or roles changed after the login; this holds for root too */
    status = run(r, KV_TXN);
    if (status == STATUS_OK && may_have_passed(&txn, &r->response))
        return unsupported(r, "whether etcd accepted this transaction depends on its release");
    return status;
}

static enum status run_put(struct replay *r, const etcdserverpb_PutRequest *from) {
    struct kv_op op = {.kind = KV_OP_PUT, .put = etcd_put_of(from)};
    op.put.is_alone = true;
    return run_txn(r, (struct kv_txn){.success = &op, .success_count = 1});
}

static enum status run_delete(struct replay *r, const etcdserverpb_DeleteRangeRequest *from) {
    const struct kv_op op = {.kind = KV_OP_DELETE, .delete = etcd_delete_of(from)};
    return run_txn(r, (struct kv_txn){.success = &op, .success_count = 1});
}

static enum status run_compaction(struct replay *r, const etcdserverpb_CompactionRequest *from) {
    r->request.revision = etcdserverpb_CompactionRequest_revision(from);
    return run_permitted(r, KV_COMPACT);
}

/* ---- Leases and alarms --------------------------------------------------------------------- */

static enum status run_grant(struct replay *r, const etcd_storage_LeaseGrant *from) {
    r->request.lease = etcd_storage_LeaseGrant_id(from);
    r->request.ttl_s = etcd_storage_LeaseGrant_ttl(from);
    return r->request.lease != 0 ? run_permitted(r, KV_LEASE_GRANT) : STATUS_OK;
}

/* etcd checks the permission for each attached key, and nothing else. */
static enum status run_revoke(struct replay *r, const etcd_storage_Lease *from) {
    struct kv_machine *machine = r->target->machine;
    const struct kv_request read = {.operation = KV_LEASE_READ,
                                    .caller.is_replica = true,
                                    .lease = etcd_storage_Lease_id(from),
                                    .wants_keys = true};
    kv_machine_read(machine, &read, &r->response);
    if (r->response.status != STATUS_OK ||
        (kv_machine_meta(machine)->alarms & KV_ALARM_BIT(KV_ALARM_CORRUPT)))
        return r->response.status;
    r->request.lease = read.lease;
    r->request.caller.login_revision = r->auth_revision;
    r->request.caller.is_strict = true;
    return r->response.item_count > 0 ? run(r, KV_LEASE_REVOKE) : run_permitted(r, KV_LEASE_REVOKE);
}

static enum status run_alarm(struct replay *r, const etcd_storage_AlarmChange *from) {
    enum { ACTIVATE = 1, DEACTIVATE };
    int32_t action = etcd_storage_AlarmChange_action(from);
    unsigned kind = (unsigned)etcd_storage_AlarmChange_kind(from);
    if ((action != ACTIVATE && action != DEACTIVATE) || kind > KV_ALARM_CORRUPT)
        return STATUS_OK;
    r->request.raises_alarm = action == ACTIVATE;
    r->request.alarm = (struct kv_alarm){etcd_storage_AlarmChange_member(from), kind};
    return run_permitted(r, KV_ALARM);
}

/* ---- Users and roles ----------------------------------------------------------------------- */

static enum status run_auth(struct replay *r, enum kv_auth_change_kind change) {
    static const uint8_t no_key[KV_TOKEN_KEY_BYTES]; /* as kv_load_auth() leaves it */
    r->request.auth.change = change;
    r->request.auth.token_key = bytes_of(no_key, sizeof no_key);
    return run(r, KV_AUTH_CHANGE);
}

static enum status run_user(struct replay *r, enum kv_auth_change_kind change,
                            const etcd_storage_Names *from) {
    r->request.auth.user = FIELD(Names, name, from);
    r->request.auth.role = FIELD(Names, role, from);
    return run_auth(r, change);
}

static enum status run_role(struct replay *r, enum kv_auth_change_kind change,
                            const etcd_storage_Names *from) {
    r->request.auth.role = FIELD(Names, name, from);
    return run_auth(r, change);
}

static enum status run_with_hash(struct replay *r, enum kv_auth_change_kind change,
                                 struct bytes base64) {
    uint8_t *hash = etcd__array(r->arena, base64.len, 1);
    size_t len = 0;
    if (base64.len > 0 &&
        sodium_base642bin(hash, base64.len, (const char *)base64.data, base64.len, "\r\n", &len,
                          NULL, sodium_base64_VARIANT_ORIGINAL) != 0)
        return STATUS_OK; /* etcd refuses it too */
    r->request.auth.password = bytes_of(hash, len);
    enum status status = run_auth(r, change);
    if (status != STATUS_OK || r->response.status != STATUS_OK || r->target->ignores_passwords)
        return status;
    return len > 0 ? etcd__password_check(r->request.auth.user, bytes_of(hash, len), r->failure)
                   : unsupported(r, "it sets a password that etcd has not hashed yet");
}

static enum status run_user_add(struct replay *r, const etcd_storage_UserAdd *from) {
    const authpb_UserAddOptions *options = etcd_storage_UserAdd_options(from);
    r->request.auth.user = FIELD(UserAdd, name, from);
    return options && authpb_UserAddOptions_no_password(options)
               ? run_auth(r, KV_USER_ADD)
               : run_with_hash(r, KV_USER_ADD, FIELD(UserAdd, hash, from));
}

static enum status run_password(struct replay *r, const etcd_storage_UserPassword *from) {
    r->request.auth.user = FIELD(UserPassword, name, from);
    return run_with_hash(r, KV_USER_PASSWORD, FIELD(UserPassword, hash, from));
}

static enum status run_role_grant(struct replay *r, const etcd_storage_RoleGrant *from) {
    const authpb_Permission *permission = etcd_storage_RoleGrant_permission(from);
    if (!permission)
        return STATUS_OK; /* etcd refuses it too */
    if (!etcd__permission_of(permission, &r->request.auth.permission))
        return unsupported(r, "it grants an unknown kind of permission");
    r->request.auth.role = FIELD(RoleGrant, name, from);
    enum status status = run_auth(r, KV_ROLE_GRANT);
    if (status == STATUS_OK && r->response.problem == KV_PROBLEM_AUTH_RULE)
        return unsupported(r, "whether etcd accepted this range of keys depends on its release");
    return status;
}

static enum status run_role_revoke(struct replay *r, const etcd_storage_RoleRevoke *from) {
    r->request.auth.role = FIELD(RoleRevoke, name, from);
    r->request.auth.permission.span =
        (struct kv_span){FIELD(RoleRevoke, key, from), FIELD(RoleRevoke, range_end, from)};
    return run_auth(r, KV_ROLE_REVOKE);
}

/* ---- Any request --------------------------------------------------------------------------- */

#define KIND(name) etcd_storage_Request_kind_##name
#define BODY(name) etcd_storage_Request_##name(from)

static enum status run_request(struct replay *r, const etcd_storage_Request *from) {
    if (BODY(header)) {
        r->request.caller.user = FIELD(Header, user, BODY(header));
        r->auth_revision = etcd_storage_Header_auth_revision(BODY(header));
    }
    switch ((int)etcd_storage_Request_kind_case(from)) {
    case KIND(put): return run_put(r, BODY(put));
    case KIND(delete_range): return run_delete(r, BODY(delete_range));
    case KIND(txn): return run_txn(r, etcd_txn_of(BODY(txn), r->arena));
    case KIND(compaction): return run_compaction(r, BODY(compaction));
    case KIND(lease_grant): return run_grant(r, BODY(lease_grant));
    case KIND(lease_revoke): return run_revoke(r, BODY(lease_revoke));
    case KIND(alarm): return run_alarm(r, BODY(alarm));
    case KIND(auth_enable): return run_auth(r, KV_AUTH_ENABLE);
    case KIND(auth_disable): return run_auth(r, KV_AUTH_DISABLE);
    case KIND(user_add): return run_user_add(r, BODY(user_add));
    case KIND(user_delete): return run_user(r, KV_USER_DELETE, BODY(user_delete));
    case KIND(user_password): return run_password(r, BODY(user_password));
    case KIND(user_grant): return run_user(r, KV_USER_GRANT, BODY(user_grant));
    case KIND(user_revoke): return run_user(r, KV_USER_REVOKE, BODY(user_revoke));
    case KIND(role_add): return run_role(r, KV_ROLE_ADD, BODY(role_add));
    case KIND(role_delete): return run_role(r, KV_ROLE_DELETE, BODY(role_delete));
    case KIND(role_grant): return run_role_grant(r, BODY(role_grant));
    case KIND(role_revoke): return run_role_revoke(r, BODY(role_revoke));
    case KIND(NOT_SET): return unsupported(r, "it holds an unknown kind of request");
    default: return STATUS_OK; /* storage.proto lists the requests that have no effect */
    }
}

enum status etcd_entry_apply(const struct etcd_entry *entry, const struct etcd_target *target,
                             struct failure *failure) {
    struct etcd__block block;
    struct replay r = {.target = target, .failure = failure, .arena = etcd__arena_in(&block)};
    enum status status = STATUS_OK;
    bool is_v2_key;
    if (!entry->is_member_change && entry->data.len > 0 &&
        !etcd__is_v2(entry->data, r.arena, &is_v2_key)) {
        const etcd_storage_Request *from = ETCD__PARSE(etcd_storage_Request, entry->data, r.arena);
        status = from ? run_request(&r, from) : unsupported(&r, "its request cannot be decoded");
    }
    upb_Arena_Free(r.arena);
    return status == STATUS_OK ? target->make_room(target->context) : status;
}
