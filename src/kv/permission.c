#include "kv/permission.h"

#include "base/mix.h"
#include "base/plant.h"
#include "kv/auth.h"
#include "kv/lease.h"
#include "kv/lease_checks.h"
#include "kv/range.h"
#include "kv/txn.h"

/* What the caller may do: collected once for a request, in the scratch memory. */
struct rights {
    struct kv_machine *m;
    struct bytes user;
    bool is_admin;
    struct kv_permission *permissions; /* of all the user's roles */
    size_t count;
    size_t capacity;
    /* Leases all of whose keys the user may write. A lease can have thousands of keys, so a request
     * looks at them once, however many keys it attaches. */
    int64_t *leases;
    size_t lease_count;
    size_t lease_capacity;
    struct kv_permission_progress *progress;
};

/* ---- The caller ---------------------------------------------------------------------------- */

static enum status add_role(struct rights *rights, struct bytes name) {
    struct kv_role role;
    enum status status = kv__role_find(rights->m, name, &role);
    for (size_t i = 0; status == STATUS_OK && i < role.count; i++) {
        if (rights->count == rights->capacity) {
            struct kv_permission *grown = arena_grow(&rights->m->scratch, rights->permissions,
                                                     sizeof *grown, &rights->capacity);
            if (!grown)
                return STATUS_NO_MEMORY;
            rights->permissions = grown;
        }
        rights->permissions[rights->count++] = role.permissions[i];
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum kv_problem check_login(const struct kv_machine *m, const struct kv_caller *caller,
                                   const struct kv_user *user, bool is_admin) {
    if (caller->login_revision != 0 && caller->login_revision < user->password_revision &&
        !PLANTED(endless_login))
        return KV_PROBLEM_LOGIN_ENDED;
    /* An administrator's own changes would end its login each time. */
    if (caller->is_strict && !is_admin && caller->login_revision < m->auth.revision)
        return KV_PROBLEM_LOGIN_OLD;
    return KV_PROBLEM_NONE;
}

/* Find the user, and collect what it may do. */
static enum status identify(struct rights *rights, const struct kv_caller *caller,
                            enum kv_problem *ret_problem) {
    struct kv_user user;
    if (caller->user.len == 0) {
        *ret_problem = KV_PROBLEM_NO_LOGIN;
        return STATUS_OK;
    }
    enum status status = kv__user_find(rights->m, caller->user, &user);
    if (status == STATUS_NOT_FOUND) {
        *ret_problem =
            caller->login_revision != 0 ? KV_PROBLEM_LOGIN_ENDED : KV_PROBLEM_PERMISSION_DENIED;
        return STATUS_OK;
    }
    if (status != STATUS_OK)
        return status;
    rights->user = caller->user;
    rights->is_admin = kv__user_has_role(&user, kv__root());
    *ret_problem = check_login(rights->m, caller, &user, rights->is_admin);
    for (size_t i = 0; status == STATUS_OK && !rights->is_admin && i < user.role_count; i++)
        status = add_role(rights, user.roles[i]);
    return status;
}

static uint64_t mix_text(uint64_t state, struct bytes text) {
    for (size_t i = 0; i < text.len; i++)
        state = mix_bits(state + text.data[i] + 1);
    return mix_bits(state + MIX_STEP);
}

static uint64_t number_of(const struct rights *rights) {
    uint64_t state = mix_bits(rights->is_admin ? 2 : 1);
    for (size_t i = 0; i < rights->count; i++) {
        const struct kv_permission *permission = &rights->permissions[i];
        state = mix_bits(state + permission->kind);
        state = mix_text(mix_text(state, permission->span.key), permission->span.end);
    }
    return state | 1;
}

/* ---- Spans --------------------------------------------------------------------------------- */

/* The end of a span that is not open. Of a single key: the next possible key. data NULL: no
 * memory. */
static struct bytes end_of(struct arena *arena, const struct kv_span *span) {
    if (span->end.len > 0)
        return span->end;
    uint8_t *next = arena_take(arena, span->key.len + 1);
    if (!next)
        return (struct bytes){0};
    memcpy(next, span->key.data, span->key.len);
    next[span->key.len] = 0;
    return bytes_of(next, span->key.len + 1);
}

static bool is_of_kind(const struct kv_permission *permission, enum kv_permission_kind kind) {
    return permission->kind == kind || permission->kind == KV_READ_WRITE;
}

/* How far the permissions that contain `from` reach. Empty: there are none. `ret_is_open`: to the
 * last key. */
static enum status reach(const struct rights *rights, enum kv_permission_kind kind,
                         struct bytes from, struct bytes *ret_end, bool *ret_is_open) {
    struct bytes end = {0};
    *ret_is_open = false;
    for (size_t i = 0; i < rights->count; i++) {
        const struct kv_span *span = &rights->permissions[i].span;
        if (!is_of_kind(&rights->permissions[i], kind) || !kv_span_contains(span, from))
            continue;
        *ret_is_open |= kv_span_is_open(span);
        struct bytes other = end_of(&rights->m->scratch, span);
        if (!other.data)
            return STATUS_NO_MEMORY;
        if (bytes_compare(other, end) > 0)
            end = other;
    }
    *ret_end = end;
    return STATUS_OK;
}

/* Several permissions may cover a span together. An empty span, whose end is not behind its key, is
 * judged by its key. */
static enum status check_span(const struct rights *rights, enum kv_permission_kind kind,
                              const struct kv_span *span, enum kv_problem *ret_problem) {
    struct bytes place = span->key;
    bool is_open = rights->is_admin;
    while (!is_open) {
        struct bytes end;
        enum status status = reach(rights, kind, place, &end, &is_open);
        if (status != STATUS_OK)
            return status;
        if (end.len == 0) {
            *ret_problem = KV_PROBLEM_PERMISSION_DENIED;
            return STATUS_OK;
        }
        place = end;
        if (span->end.len == 0 || PLANTED(permit_by_first_key) ||
            (!kv_span_is_open(span) && bytes_compare(place, span->end) >= 0))
            return STATUS_OK;
    }
    return STATUS_OK;
}

static enum status check_key(const struct rights *rights, enum kv_permission_kind kind,
                             struct bytes key, enum kv_problem *ret_problem) {
    const struct kv_span span = {.key = key};
    return check_span(rights, kind, &span, ret_problem);
}

/* A check of fewer keys is not worth remembering. */
#define REMEMBERED_KEYS_MIN 16

struct key_check {
    size_t keys;
    const struct rights *rights;
    enum kv_permission_kind kind;
    enum kv_problem *problem;
};

static enum status check_leased_key(void *context, struct bytes key) {
    struct key_check *check = context;
    check->keys++;
    for (size_t i = 0; i < check->rights->count; i++) {
        const struct kv_permission *permission = &check->rights->permissions[i];
        if (is_of_kind(permission, check->kind) && kv_span_contains(&permission->span, key))
            return STATUS_OK;
    }
    *check->problem = KV_PROBLEM_PERMISSION_DENIED;
    return STATUS_STALE;
}

/* The end of a lease deletes its keys. */
static enum status check_lease(const struct rights *rights, enum kv_permission_kind kind,
                               int64_t lease, enum kv_problem *ret_problem) {
    struct kv_permission_progress *progress = rights->progress;
    struct key_check check = {.rights = rights, .kind = kind, .problem = ret_problem};
    if (rights->is_admin || lease == 0 || rights->lease_count < progress->leases)
        return STATUS_OK;
    const struct kv_lease_check known = {.user = rights->user, .lease = lease, .kind = kind};
    progress->leases = rights->lease_count;
    if (progress->next.revision == 0)
        progress->next = kv__lease_checked_until(rights->m, &known);
    enum status status =
        kv__lease_each_key(rights->m, lease, &progress->next, check_leased_key, &check);
    if (status == STATUS_BUSY) {
        kv__lease_note_checked(rights->m, &known, progress->next);
    } else if (status == STATUS_OK && check.keys >= REMEMBERED_KEYS_MIN) {
        /* The last key that was visited may have been denied. */
        const struct kv_place last = {progress->next.revision, progress->next.sub - 1};
        kv__lease_note_checked(rights->m, &known, last);
    }
    if (status != STATUS_BUSY)
        progress->next = (struct kv_place){0};
    return status;
}

static bool is_known(const struct rights *rights, int64_t lease) {
    for (size_t i = 0; i < rights->lease_count; i++)
        if (rights->leases[i] == lease)
            return true;
    return false;
}

static enum status note_lease(struct rights *rights, int64_t lease) {
    if (rights->lease_count == rights->lease_capacity) {
        int64_t *grown =
            arena_grow(&rights->m->scratch, rights->leases, sizeof *grown, &rights->lease_capacity);
        if (!grown)
            return STATUS_NO_MEMORY;
        rights->leases = grown;
    }
    rights->leases[rights->lease_count++] = lease;
    return STATUS_OK;
}

/* Whether a key may be attached to the lease. */
static enum status check_attach(struct rights *rights, int64_t lease,
                                enum kv_problem *ret_problem) {
    if (is_known(rights, lease))
        return STATUS_OK;
    enum status status = check_lease(rights, KV_WRITE, lease, ret_problem);
    return status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE ? note_lease(rights, lease)
                                                                  : status;
}

struct lease_check {
    const struct rights *rights;
    enum kv_problem *problem;
};

static enum status check_next_lease(void *context, const struct kv_lease *lease) {
    struct lease_check *check = context;
    enum status status = check_lease(check->rights, KV_READ, lease->id, check->problem);
    return *check->problem == KV_PROBLEM_NONE ? status : STATUS_STALE;
}

/* As in etcd, a list of all leases needs the permission to read all their keys. */
static enum status check_leases(const struct rights *rights, enum kv_problem *ret_problem) {
    struct lease_check check = {.rights = rights, .problem = ret_problem};
    if (rights->is_admin)
        return STATUS_OK;
    enum status status = kv_machine_leases(rights->m, check_next_lease, &check);
    return status == STATUS_STALE ? STATUS_OK : status;
}

/* ---- Transactions -------------------------------------------------------------------------- */

static enum status check_put(struct rights *rights, const struct kv_put *put,
                             enum kv_problem *ret_problem) {
    enum status status = check_key(rights, KV_WRITE, put->key, ret_problem);
    if (status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE)
        status = check_attach(rights, put->lease, ret_problem);
    if (status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE && put->wants_previous)
        status = check_key(rights, KV_READ, put->key, ret_problem);
    return status;
}

static enum status check_delete(const struct rights *rights, const struct kv_delete *delete,
                                enum kv_problem *ret_problem) {
    enum status status = check_span(rights, KV_WRITE, &delete->span, ret_problem);
    if (status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE && delete->wants_previous)
        status = check_span(rights, KV_READ, &delete->span, ret_problem);
    return status;
}

static enum status check_txn(struct rights *rights, const struct kv_txn *txn,
                             enum kv_problem *ret_problem);

static enum status check_ops(struct rights *rights, const struct kv_op *ops, size_t count,
                             enum kv_problem *ret_problem) {
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE && i < count; i++) {
        const struct kv_op *op = &ops[i];
        switch (op->kind) {
        case KV_OP_RANGE: status = check_span(rights, KV_READ, &op->range.span, ret_problem); break;
        case KV_OP_PUT: status = check_put(rights, &op->put, ret_problem); break;
        case KV_OP_DELETE: status = check_delete(rights, &op->delete, ret_problem); break;
        case KV_OP_TXN: status = check_txn(rights, &op->txn, ret_problem); break;
        }
    }
    return status;
}

/* Both branches count: which one is taken tells something of the keys that are compared. */
static enum status check_txn(struct rights *rights, const struct kv_txn *txn,
                             enum kv_problem *ret_problem) {
    enum status status = STATUS_OK;
    for (size_t i = 0;
         status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE && i < txn->compare_count; i++)
        status = check_span(rights, KV_READ, &txn->compares[i].span, ret_problem);
    if (status == STATUS_OK)
        status = check_ops(rights, txn->success, txn->success_count, ret_problem);
    if (status == STATUS_OK && !PLANTED(permit_other_branch))
        status = check_ops(rights, txn->failure, txn->failure_count, ret_problem);
    return status;
}

static enum status check_encoded(struct rights *rights, struct bytes bytes,
                                 enum kv_problem *ret_problem) {
    struct kv_txn txn;
    enum status status = kv__txn_decode(bytes, &rights->m->scratch, &txn);
    if (status == STATUS_CORRUPT) /* it will be refused as what it is */
        return STATUS_OK;
    return status == STATUS_OK ? check_txn(rights, &txn, ret_problem) : status;
}

/* ---- Requests ------------------------------------------------------------------------------ */

/* A condition on the key's revision reads the key. */
static enum status check_key_write(const struct rights *rights, const struct kv_request *request,
                                   enum kv_problem *ret_problem) {
    enum status status = check_key(rights, KV_WRITE, request->key, ret_problem);
    if (status == STATUS_OK && *ret_problem == KV_PROBLEM_NONE && request->has_prev_revision)
        status = check_key(rights, KV_READ, request->key, ret_problem);
    return status;
}

static enum kv_problem check_admin(const struct rights *rights) {
    return rights->is_admin ? KV_PROBLEM_NONE : KV_PROBLEM_PERMISSION_DENIED;
}

/* A user may read its own roles, and their permissions. */
static enum status check_auth_read(const struct rights *rights, const struct kv_request *request,
                                   enum kv_problem *ret_problem) {
    const struct kv_auth_request *read = &request->auth;
    struct kv_user user;
    if (read->read == KV_AUTH_USER && bytes_equal(read->user, request->caller.user))
        return STATUS_OK;
    *ret_problem = check_admin(rights);
    if (read->read != KV_AUTH_ROLE)
        return STATUS_OK;
    enum status status = kv__user_find(rights->m, request->caller.user, &user);
    if (status == STATUS_OK && kv__user_has_role(&user, read->role))
        *ret_problem = KV_PROBLEM_NONE;
    return status;
}

static enum status check_right(const struct rights *rights, const struct kv_auth_request *auth,
                               enum kv_problem *ret_problem) {
    switch (auth->right) {
    case KV_RIGHT_LOGIN: return STATUS_OK;
    case KV_RIGHT_READ: return check_span(rights, KV_READ, &auth->permission.span, ret_problem);
    case KV_RIGHT_ADMIN: *ret_problem = check_admin(rights); return STATUS_OK;
    }
    return STATUS_CORRUPT;
}

static enum status check_request(struct rights *rights, const struct kv_request *request,
                                 enum kv_problem *ret_problem) {
    struct kv_span span;
    switch (request->operation) {
    case KV_PUT:
    case KV_DELETE: return check_key_write(rights, request, ret_problem);
    case KV_TXN:
    case KV_READ_TXN: return check_encoded(rights, request->txn, ret_problem);
    case KV_GET: return check_key(rights, KV_READ, request->key, ret_problem);
    case KV_SCAN:
        span = kv__scan_span(request);
        return check_span(rights, KV_READ, &span, ret_problem);
    case KV_RANGE: return check_span(rights, KV_READ, &request->range.span, ret_problem);
    case KV_LEASE_REVOKE:
    case KV_LEASE_RENEW: return check_lease(rights, KV_WRITE, request->lease, ret_problem);
    case KV_LEASE_READ:
        return request->wants_keys ? check_lease(rights, KV_READ, request->lease, ret_problem)
                                   : STATUS_OK;
    case KV_AUTH_READ: return check_auth_read(rights, request, ret_problem);
    case KV_PERMIT: return check_right(rights, &request->auth, ret_problem);
    case KV_LEASE_LIST: return check_leases(rights, ret_problem);
    case KV_LEASE_GRANT:
    case KV_ALARM_LIST: return STATUS_OK; /* a login is enough */
    case KV_COMPACT:
    case KV_SWEEP:
    case KV_LEASE_CHECKPOINT:
    case KV_ALARM:
    case KV_AUTH_CHANGE:
    case KV_SETTING:
    case KV_HASH: *ret_problem = check_admin(rights); return STATUS_OK;
    }
    return STATUS_CORRUPT;
}

/* The leader may have revoked a lease that ran out just before authentication was enabled. */
static bool is_of_replica(const struct kv_request *request) {
    return request->caller.is_replica ||
           (request->operation == KV_LEASE_REVOKE && request->lease_index != 0);
}

/* Whether the request is open to everybody, as the reads are that come before a login. */
static bool is_open(const struct kv_machine *m, const struct kv_request *request) {
    bool is_login = request->operation == KV_AUTH_READ &&
                    (request->auth.read == KV_AUTH_LOGIN || request->auth.read == KV_AUTH_STATUS);
    return !m->auth.is_enabled || is_of_replica(request) || is_login;
}

static enum status check(struct kv_machine *m, const struct kv_request *request,
                         struct kv_permission_progress *progress, enum kv_problem *ret_problem,
                         uint64_t *ret_rights) {
    struct rights rights = {.m = m, .progress = progress};
    enum status status = identify(&rights, &request->caller, ret_problem);
    if (status != STATUS_OK || *ret_problem != KV_PROBLEM_NONE)
        return status;
    *ret_rights = request->operation == KV_PERMIT ? number_of(&rights) : 0;
    return check_request(&rights, request, ret_problem);
}

enum status kv__permission_check(struct kv_machine *m, const struct kv_request *request,
                                 struct kv_response *response) {
    struct kv_permission_progress progress = {0};
    return kv__permission_step(m, request, &progress, response);
}

enum status kv__permission_step(struct kv_machine *m, const struct kv_request *request,
                                struct kv_permission_progress *progress,
                                struct kv_response *response) {
    enum kv_problem problem = KV_PROBLEM_NONE;
    const struct kv_auth_status *auth;
    enum status status = kv_machine_auth(m, &auth);
    if (status != STATUS_OK || is_open(m, request))
        return status;
    status = check(m, request, progress, &problem, &response->auth.rights);
    if (status != STATUS_OK || problem == KV_PROBLEM_NONE)
        return status;
    *response = kv__problem_response(problem);
    /* Of a write with a request id, an earlier try may have been permitted and applied. */
    response->is_not_applied = !request->has_request_id;
    return STATUS_OK;
}
