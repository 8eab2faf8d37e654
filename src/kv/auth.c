#include "kv/auth.h"

#include "base/plant.h"
#include "kv/hidden.h"

#include <stdlib.h>

static struct kv_internal_key key_of(enum kv_table table, struct bytes name) {
    struct kv_internal_key key = {.data = {(uint8_t)table}, .len = 1 + name.len};
    CHECK(name.len <= KEY_BYTES_MAX);
    if (name.len > 0)
        memcpy(key.data + 1, name.data, name.len);
    return key;
}

/* Of a change: nothing changes, and the response says why. */
static enum status refuse(struct kv_response *response, enum kv_problem problem) {
    *response = kv__problem_response(problem);
    return STATUS_STALE;
}

/* The record of a name; data NULL: there is none. */
static enum status find(struct kv_machine *m, struct kv_internal_key *key,
                        struct bytes *ret_record) {
    enum status status = kv__view_get(&m->view, kv__internal_key(key), ret_record);
    if (status == STATUS_NOT_FOUND)
        *ret_record = (struct bytes){0};
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* STATUS_NOT_FOUND: there is no user or role of that name. */
static enum status find_named(struct kv_machine *m, enum kv_table table, struct bytes name,
                              struct bytes *ret_record) {
    if (name.len > KEY_BYTES_MAX)
        return STATUS_NOT_FOUND;
    struct kv_internal_key key = key_of(table, name);
    enum status status = find(m, &key, ret_record);
    return status == STATUS_OK && !ret_record->data ? STATUS_NOT_FOUND : status;
}

/* Write what `put` writes. It is called twice: to count, then to write. */
typedef void put_body(struct wire_writer *w, const void *from);

static enum status write_record(struct kv_machine *m, struct kv_internal_key *key, put_body *put,
                                const void *from, struct kv_response *response) {
    struct bytes old;
    struct wire_writer w = wire_counter();
    put(&w, from);
    if (w.len > KV_AUTH_RECORD_BYTES_MAX)
        return refuse(response, KV_PROBLEM_AUTH_TOO_LARGE);
    uint8_t *body = arena_take(&m->scratch, w.len);
    enum status status = body ? find(m, key, &old) : STATUS_NO_MEMORY;
    if (status != STATUS_OK)
        return status;
    w = wire_writer_of(body, w.len);
    put(&w, from);
    return kv__machine_put(m, kv__internal_key(key), old, bytes_of(body, w.len), (struct bytes){0});
}

static enum status remove_record(struct kv_machine *m, struct kv_internal_key *key) {
    struct bytes record;
    enum status status = find(m, key, &record);
    return status == STATUS_OK ? kv__machine_remove(m, kv__internal_key(key), record) : status;
}

/* ---- Whether authentication is enabled ----------------------------------------------------- */

static void put_status(struct wire_writer *w, const void *from) {
    const struct kv_auth_status *auth = from;
    wire_put_u8(w, auth->is_enabled);
    wire_put_varint(w, (uint64_t)auth->revision);
    wire_put(w, auth->token_key, sizeof auth->token_key);
}

enum status kv__auth_decode(struct bytes record, struct kv_auth_status *ret_auth) {
    struct wire_reader r = kv__machine_body(record);
    struct kv_auth_status auth = {.is_enabled = wire_get_u8(&r) == 1};
    auth.revision = (int64_t)wire_get_varint(&r);
    struct bytes token_key = wire_get(&r, sizeof auth.token_key);
    if (!wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    memcpy(auth.token_key, token_key.data, token_key.len);
    *ret_auth = auth;
    return STATUS_OK;
}

enum status kv_machine_auth(struct kv_machine *m, const struct kv_auth_status **ret_auth) {
    struct kv_internal_key key = key_of(KV_TABLE_AUTH, (struct bytes){0});
    struct bytes record;
    *ret_auth = &m->auth;
    if (m->auth.revision != 0)
        return STATUS_OK;
    enum status status = find(m, &key, &record);
    if (status == STATUS_OK && record.data)
        return kv__auth_decode(record, &m->auth);
    if (status == STATUS_OK)
        m->auth.revision = 1;
    return status;
}

enum status kv__auth_save(struct kv_machine *m, struct kv_response *response) {
    struct kv_internal_key key = key_of(KV_TABLE_AUTH, (struct bytes){0});
    return write_record(m, &key, put_status, &m->auth, response);
}

/* ---- Users --------------------------------------------------------------------------------- */

static void put_user(struct wire_writer *w, const void *from) {
    const struct kv_user *user = from;
    wire_put_varint(w, (uint64_t)user->password_revision);
    wire_put_bytes(w, user->password);
    wire_put_varint(w, user->role_count);
    for (size_t i = 0; i < user->role_count; i++)
        wire_put_bytes(w, user->roles[i]);
}

enum status kv__user_decode(struct bytes record, struct arena *arena, struct kv_user *ret_user) {
    struct wire_reader r = kv__machine_body(record);
    struct kv_user user = {.password_revision = (int64_t)wire_get_varint(&r)};
    user.password = wire_get_bytes(&r);
    user.role_count = wire_get_varint(&r);
    if (r.has_failed || user.role_count > r.len)
        return STATUS_CORRUPT;
    user.roles = arena_take(arena, (user.role_count + 1) * sizeof *user.roles);
    if (!user.roles)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < user.role_count; i++)
        user.roles[i] = wire_get_bytes(&r);
    if (!wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    *ret_user = user;
    return STATUS_OK;
}

enum status kv__user_find(struct kv_machine *m, struct bytes name, struct kv_user *ret_user) {
    struct bytes record;
    enum status status = find_named(m, KV_TABLE_USER, name, &record);
    return status == STATUS_OK ? kv__user_decode(record, &m->scratch, ret_user) : status;
}

/* The place of the role in the user's list, or where it belongs. */
static size_t place_of(const struct kv_user *user, struct bytes role) {
    size_t place = 0;
    while (place < user->role_count && bytes_compare(user->roles[place], role) < 0)
        place++;
    return place;
}

bool kv__user_has_role(const struct kv_user *user, struct bytes role) {
    size_t place = place_of(user, role);
    return place < user->role_count && bytes_equal(user->roles[place], role);
}

enum status kv__user_save(struct kv_machine *m, struct bytes name, const struct kv_user *user,
                          struct kv_response *response) {
    struct kv_internal_key key = key_of(KV_TABLE_USER, name);
    return write_record(m, &key, put_user, user, response);
}

/* ---- Roles --------------------------------------------------------------------------------- */

static void put_role(struct wire_writer *w, const void *from) {
    const struct kv_role *role = from;
    wire_put_varint(w, role->count);
    for (size_t i = 0; i < role->count; i++) {
        wire_put_u8(w, (uint8_t)role->permissions[i].kind);
        wire_put_bytes(w, role->permissions[i].span.key);
        wire_put_bytes(w, role->permissions[i].span.end);
    }
}

enum status kv__role_decode(struct bytes record, struct arena *arena, struct kv_role *ret_role) {
    struct wire_reader r = kv__machine_body(record);
    struct kv_role role = {.count = wire_get_varint(&r)};
    if (r.has_failed || role.count > r.len)
        return STATUS_CORRUPT;
    role.permissions = arena_take(arena, (role.count + 1) * sizeof *role.permissions);
    if (!role.permissions)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < role.count; i++) {
        role.permissions[i].kind = (enum kv_permission_kind)wire_get_u8(&r);
        role.permissions[i].span.key = wire_get_bytes(&r);
        role.permissions[i].span.end = wire_get_bytes(&r);
    }
    if (!wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    *ret_role = role;
    return STATUS_OK;
}

enum status kv__role_find(struct kv_machine *m, struct bytes name, struct kv_role *ret_role) {
    struct bytes record;
    enum status status = find_named(m, KV_TABLE_ROLE, name, &record);
    return status == STATUS_OK ? kv__role_decode(record, &m->scratch, ret_role) : status;
}

enum status kv__role_save(struct kv_machine *m, struct bytes name, const struct kv_role *role,
                          struct kv_response *response) {
    struct kv_internal_key key = key_of(KV_TABLE_ROLE, name);
    return write_record(m, &key, put_role, role, response);
}

/* ---- Names --------------------------------------------------------------------------------- */

enum status kv__auth_each_name(struct kv_machine *m, enum kv_auth_read_kind list,
                               kv_key_visit *visit, void *context) {
    const uint8_t table = list == KV_AUTH_USERS ? KV_TABLE_USER : KV_TABLE_ROLE;
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, bytes_of(&table, 1));
    while (status == STATUS_OK && cursor.key.data[0] == table) {
        status = visit(context, bytes_of(cursor.key.data + 1, cursor.key.len - 1));
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The copy outlives changes of the table. */
static enum status copy_name(void *context, struct bytes name) {
    struct kv_keys *names = context;
    name = arena_copy(names->memory, name);
    return name.data ? kv__keys_add(names, name) : STATUS_NO_MEMORY;
}

/* ---- Changes ------------------------------------------------------------------------------- */

/* STATUS_STALE: nothing changes, as it is refused or was so before. */
typedef enum status changer(struct kv_machine *m, const struct kv_auth_request *request,
                            struct kv_response *response);

static enum status enable(struct kv_machine *m, const struct kv_auth_request *request,
                          struct kv_response *response) {
    struct kv_user root;
    enum status status = kv__user_find(m, kv__root(), &root);
    if (status == STATUS_NOT_FOUND)
        return refuse(response, KV_PROBLEM_NO_ROOT_USER);
    if (status != STATUS_OK)
        return status;
    if (!kv__user_has_role(&root, kv__root()))
        return refuse(response, KV_PROBLEM_NO_ROOT_ROLE);
    m->auth.is_enabled = true;
    memcpy(m->auth.token_key, request->token_key.data, sizeof m->auth.token_key);
    return STATUS_OK;
}

static enum status disable(struct kv_machine *m, const struct kv_auth_request *request,
                           struct kv_response *response) {
    (void)request;
    (void)response;
    if (!m->auth.is_enabled)
        return STATUS_STALE;
    m->auth.is_enabled = false;
    return STATUS_OK;
}

static enum status add_user(struct kv_machine *m, const struct kv_auth_request *request,
                            struct kv_response *response) {
    struct kv_user user;
    if (request->user.len == 0)
        return refuse(response, KV_PROBLEM_USER_EMPTY);
    enum status status = kv__user_find(m, request->user, &user);
    if (status == STATUS_OK)
        return refuse(response, KV_PROBLEM_USER_EXISTS);
    if (status != STATUS_NOT_FOUND)
        return status;
    user =
        (struct kv_user){.password_revision = m->auth.revision + 1, .password = request->password};
    return kv__user_save(m, request->user, &user, response);
}

/* The user and the role of a change. */
static enum status user_of(struct kv_machine *m, const struct kv_auth_request *request,
                           struct kv_user *ret_user, struct kv_response *response) {
    enum status status = kv__user_find(m, request->user, ret_user);
    return status == STATUS_NOT_FOUND ? refuse(response, KV_PROBLEM_USER_NOT_FOUND) : status;
}

static enum status role_of(struct kv_machine *m, const struct kv_auth_request *request,
                           struct kv_role *ret_role, struct kv_response *response) {
    enum status status = kv__role_find(m, request->role, ret_role);
    return status == STATUS_NOT_FOUND ? refuse(response, KV_PROBLEM_ROLE_NOT_FOUND) : status;
}

static enum status delete_user(struct kv_machine *m, const struct kv_auth_request *request,
                               struct kv_response *response) {
    struct kv_user user;
    struct kv_internal_key key = key_of(KV_TABLE_USER, request->user);
    if (m->auth.is_enabled && bytes_equal(request->user, kv__root()))
        return refuse(response, KV_PROBLEM_AUTH_RULE);
    enum status status = user_of(m, request, &user, response);
    return status == STATUS_OK ? remove_record(m, &key) : status;
}

/* A user without a password stays so. */
static enum status set_password(struct kv_machine *m, const struct kv_auth_request *request,
                                struct kv_response *response) {
    struct kv_user user;
    enum status status = user_of(m, request, &user, response);
    if (status != STATUS_OK)
        return status;
    if (user.password.len > 0)
        user.password = request->password;
    user.password_revision = m->auth.revision + 1;
    return kv__user_save(m, request->user, &user, response);
}

static enum status grant_role(struct kv_machine *m, const struct kv_auth_request *request,
                              struct kv_response *response) {
    struct kv_user user;
    struct kv_role role;
    enum status status = user_of(m, request, &user, response);
    if (status == STATUS_OK && !bytes_equal(request->role, kv__root()))
        status = role_of(m, request, &role, response);
    if (status != STATUS_OK)
        return status;
    if (kv__user_has_role(&user, request->role))
        return STATUS_STALE;
    size_t place = place_of(&user, request->role);
    memmove(&user.roles[place + 1], &user.roles[place],
            (user.role_count - place) * sizeof *user.roles);
    user.roles[place] = request->role;
    user.role_count++;
    return kv__user_save(m, request->user, &user, response);
}

static void remove_role(struct kv_user *user, struct bytes role) {
    size_t place = place_of(user, role);
    user->role_count--;
    memmove(&user->roles[place], &user->roles[place + 1],
            (user->role_count - place) * sizeof *user->roles);
}

static enum status revoke_role(struct kv_machine *m, const struct kv_auth_request *request,
                               struct kv_response *response) {
    struct kv_user user;
    bool is_root = bytes_equal(request->user, kv__root()) && bytes_equal(request->role, kv__root());
    if (m->auth.is_enabled && is_root)
        return refuse(response, KV_PROBLEM_AUTH_RULE);
    enum status status = user_of(m, request, &user, response);
    if (status != STATUS_OK)
        return status;
    if (!kv__user_has_role(&user, request->role))
        return refuse(response, KV_PROBLEM_ROLE_NOT_GRANTED);
    remove_role(&user, request->role);
    return kv__user_save(m, request->user, &user, response);
}

static enum status add_role(struct kv_machine *m, const struct kv_auth_request *request,
                            struct kv_response *response) {
    struct kv_role role;
    if (request->role.len == 0)
        return refuse(response, KV_PROBLEM_ROLE_EMPTY);
    enum status status = kv__role_find(m, request->role, &role);
    if (status == STATUS_OK)
        return refuse(response, KV_PROBLEM_ROLE_EXISTS);
    role = (struct kv_role){0};
    return status == STATUS_NOT_FOUND ? kv__role_save(m, request->role, &role, response) : status;
}

static enum status take_from_users(struct kv_machine *m, struct bytes role,
                                   struct kv_response *response) {
    struct kv_keys names = {.memory = &m->scratch};
    enum status status = kv__auth_each_name(m, KV_AUTH_USERS, copy_name, &names);
    for (size_t i = 0; status == STATUS_OK && i < names.count; i++) {
        struct kv_user user;
        status = kv__user_find(m, names.keys[i], &user);
        if (status != STATUS_OK || !kv__user_has_role(&user, role))
            continue;
        remove_role(&user, role);
        status = kv__user_save(m, names.keys[i], &user, response);
    }
    return status;
}

static enum status delete_role(struct kv_machine *m, const struct kv_auth_request *request,
                               struct kv_response *response) {
    struct kv_role role;
    struct kv_internal_key key = key_of(KV_TABLE_ROLE, request->role);
    if (m->auth.is_enabled && bytes_equal(request->role, kv__root()))
        return refuse(response, KV_PROBLEM_AUTH_RULE);
    enum status status = role_of(m, request, &role, response);
    if (status == STATUS_OK)
        status = remove_record(m, &key);
    return status == STATUS_OK && !PLANTED(keep_deleted_role)
               ? take_from_users(m, request->role, response)
               : status;
}

static bool has_keys(const struct kv_span *span) {
    return span->key.len > 0 &&
           (span->end.len == 0 || kv_span_is_open(span) || bytes_compare(span->key, span->end) < 0);
}

static bool is_same(const struct kv_span *a, const struct kv_span *b) {
    return bytes_equal(a->key, b->key) && bytes_equal(a->end, b->end);
}

static enum status grant_permission(struct kv_machine *m, const struct kv_auth_request *request,
                                    struct kv_response *response) {
    const struct kv_permission *permission = &request->permission;
    struct kv_role role;
    size_t place = 0;
    if (!has_keys(&permission->span))
        return refuse(response, KV_PROBLEM_AUTH_RULE);
    enum status status = role_of(m, request, &role, response);
    if (status != STATUS_OK)
        return status;
    struct kv_permission *all = role.permissions;
    while (place < role.count && !is_same(&all[place].span, &permission->span))
        place++;
    if (place == role.count) { /* a new one */
        role.count++;
        for (; place > 0 && bytes_compare(all[place - 1].span.key, permission->span.key) > 0;
             place--)
            all[place] = all[place - 1];
    }
    all[place] = *permission;
    return kv__role_save(m, request->role, &role, response);
}

static enum status revoke_permission(struct kv_machine *m, const struct kv_auth_request *request,
                                     struct kv_response *response) {
    struct kv_role role;
    size_t kept = 0;
    enum status status = role_of(m, request, &role, response);
    if (status != STATUS_OK)
        return status;
    for (size_t i = 0; i < role.count; i++)
        if (!is_same(&role.permissions[i].span, &request->permission.span))
            role.permissions[kept++] = role.permissions[i];
    if (kept == role.count)
        return refuse(response, KV_PROBLEM_PERMISSION_NOT_GRANTED);
    role.count = kept;
    return kv__role_save(m, request->role, &role, response);
}

static changer *const changers[KV_AUTH_CHANGE_KINDS] = {
    [KV_AUTH_ENABLE] = enable,
    [KV_AUTH_DISABLE] = disable,
    [KV_USER_ADD] = add_user,
    [KV_USER_DELETE] = delete_user,
    [KV_USER_PASSWORD] = set_password,
    [KV_USER_GRANT] = grant_role,
    [KV_USER_REVOKE] = revoke_role,
    [KV_ROLE_ADD] = add_role,
    [KV_ROLE_DELETE] = delete_role,
    [KV_ROLE_GRANT] = grant_permission,
    [KV_ROLE_REVOKE] = revoke_permission,
};

/* As etcd counts: to enable authentication takes no revision. */
enum status kv__auth_change(struct kv_machine *m, const struct kv_auth_request *change,
                            struct kv_response *response) {
    const struct kv_auth_status *auth;
    enum status status = kv_machine_auth(m, &auth);
    if (status == STATUS_OK)
        status = changers[change->change](m, change, response);
    if (status != STATUS_OK)
        return status == STATUS_STALE ? STATUS_OK : status;
    m->auth.revision += change->change != KV_AUTH_ENABLE;
    return kv__auth_save(m, response);
}

/* ---- Reads --------------------------------------------------------------------------------- */

/* What was read lies in the scratch memory, which lives as long as the response. */
static enum status read_user(struct kv_machine *m, struct bytes name,
                             struct kv_response *response) {
    struct kv_user user;
    enum status status = kv__user_find(m, name, &user);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? refuse(response, KV_PROBLEM_USER_NOT_FOUND) : status;
    response->auth.names = user.roles;
    response->auth.name_count = user.role_count;
    response->auth.password = user.password;
    return STATUS_OK;
}

static enum status read_role(struct kv_machine *m, struct bytes name,
                             struct kv_response *response) {
    static const struct kv_permission everything = {.kind = KV_READ_WRITE,
                                                    .span = {.end = {(const uint8_t *)"", 1}}};
    struct kv_role role;
    enum status status = kv__role_find(m, name, &role);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? refuse(response, KV_PROBLEM_ROLE_NOT_FOUND) : status;
    bool is_root = bytes_equal(name, kv__root());
    response->auth.permissions = is_root ? &everything : role.permissions;
    response->auth.permission_count = is_root ? 1 : role.count;
    return STATUS_OK;
}

static enum status read_names(struct kv_machine *m, enum kv_auth_read_kind list,
                              struct kv_auth_response *auth) {
    struct kv_keys names = {.memory = &m->results};
    enum status status = kv__auth_each_name(m, list, copy_name, &names);
    auth->names = names.keys;
    auth->name_count = names.count;
    return status;
}

void kv__auth_read(struct kv_machine *m, const struct kv_auth_request *read,
                   struct kv_response *response) {
    enum status status = STATUS_OK;
    response->auth.status = m->auth;
    switch (read->read) {
    case KV_AUTH_STATUS: return;
    case KV_AUTH_USER: status = read_user(m, read->user, response); break;
    case KV_AUTH_ROLE: status = read_role(m, read->role, response); break;
    case KV_AUTH_USERS:
    case KV_AUTH_ROLES: status = read_names(m, read->read, &response->auth); break;
    case KV_AUTH_HIDINGS: status = kv__hidden_list(m, &response->auth); break;
    case KV_AUTH_INVITATION: status = kv__hidden_invitation(m, read->user, &response->auth); break;
    case KV_AUTH_LOGIN:
        status = m->auth.is_enabled ? read_user(m, read->user, response)
                                    : refuse(response, KV_PROBLEM_AUTH_DISABLED);
        break;
    }
    if (status != STATUS_STALE)
        response->status = status;
}
