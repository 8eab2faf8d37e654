/* The client half of etcd's service Auth. */
#include "rpc/client/codec_client.h"
#include "rpc/codec/codec_map.h"

#include "etcd/auth.upb.h"
#include "etcd/authpb.upb.h"
#include "etcd/header.upb.h"

#include <string.h>

#define NEW(type) RPC__MAP_NEW_OF(&m, etcdserverpb_##type)
#define PARSE(message, body, arena) RPC__PARSE(etcdserverpb_##message, body, arena)

/* ---- Requests -------------------------------------------------------------------------------- */

/* Requests with one or two texts all have them in the same fields, and those without any are
 * empty. */
static grpc_slice encode_texts(struct bytes first, struct bytes second) {
    struct rpc__map m;
    etcdserverpb_AuthUserGrantRoleRequest *to = NEW(AuthUserGrantRoleRequest);
    etcdserverpb_AuthUserGrantRoleRequest_set_user(to, rpc__view_of(first));
    etcdserverpb_AuthUserGrantRoleRequest_set_role(to, rpc__view_of(second));
    return rpc__map_encode(&m);
}

static grpc_slice encode_user(const struct kv_auth_request *from) {
    struct rpc__map m;
    etcdserverpb_AuthUserAddRequest *to = NEW(AuthUserAddRequest);
    etcdserverpb_AuthUserAddRequest_set_name(to, rpc__view_of(from->user));
    etcdserverpb_AuthUserAddRequest_set_password(to, rpc__view_of(from->password));
    authpb_UserAddOptions *options = etcdserverpb_AuthUserAddRequest_mutable_options(to, m.arena);
    CHECK(options != NULL);
    authpb_UserAddOptions_set_no_password(options, from->password.len == 0);
    return rpc__map_encode(&m);
}

static grpc_slice encode_grant(const struct kv_auth_request *from) {
    struct rpc__map m;
    etcdserverpb_AuthRoleGrantPermissionRequest *to = NEW(AuthRoleGrantPermissionRequest);
    etcdserverpb_AuthRoleGrantPermissionRequest_set_name(to, rpc__view_of(from->role));
    authpb_Permission *permission =
        etcdserverpb_AuthRoleGrantPermissionRequest_mutable_perm(to, m.arena);
    CHECK(permission != NULL);
    authpb_Permission_set_permType(permission, (int32_t)from->permission.kind);
    authpb_Permission_set_key(permission, rpc__view_of(from->permission.span.key));
    authpb_Permission_set_range_end(permission, rpc__view_of(from->permission.span.end));
    return rpc__map_encode(&m);
}

static grpc_slice encode_revoke(const struct kv_auth_request *from) {
    struct rpc__map m;
    etcdserverpb_AuthRoleRevokePermissionRequest *to = NEW(AuthRoleRevokePermissionRequest);
    etcdserverpb_AuthRoleRevokePermissionRequest_set_role(to, rpc__view_of(from->role));
    etcdserverpb_AuthRoleRevokePermissionRequest_set_key(to,
                                                         rpc__view_of(from->permission.span.key));
    etcdserverpb_AuthRoleRevokePermissionRequest_set_range_end(to, rpc__view_of(
                                                                       from->permission.span.end));
    return rpc__map_encode(&m);
}

static grpc_slice encode(const struct kv_request *request) {
    const struct kv_auth_request *from = &request->auth;
    bool is_change = request->operation == KV_AUTH_CHANGE;
    if (is_change && from->change == KV_USER_ADD)
        return encode_user(from);
    if (is_change && from->change == KV_USER_PASSWORD)
        return encode_texts(from->user, from->password);
    if (is_change && from->change == KV_ROLE_GRANT)
        return encode_grant(from);
    if (is_change && from->change == KV_ROLE_REVOKE)
        return encode_revoke(from);
    bool has_user = from->user.len > 0;
    return encode_texts(has_user ? from->user : from->role,
                        has_user ? from->role : (struct bytes){0});
}

static const char *method_of(const struct kv_request *request) {
    static const char *const changes[] = {
        [KV_AUTH_ENABLE] = "/etcdserverpb.Auth/AuthEnable",
        [KV_AUTH_DISABLE] = "/etcdserverpb.Auth/AuthDisable",
        [KV_USER_ADD] = "/etcdserverpb.Auth/UserAdd",
        [KV_USER_DELETE] = "/etcdserverpb.Auth/UserDelete",
        [KV_USER_PASSWORD] = "/etcdserverpb.Auth/UserChangePassword",
        [KV_USER_GRANT] = "/etcdserverpb.Auth/UserGrantRole",
        [KV_USER_REVOKE] = "/etcdserverpb.Auth/UserRevokeRole",
        [KV_ROLE_ADD] = "/etcdserverpb.Auth/RoleAdd",
        [KV_ROLE_DELETE] = "/etcdserverpb.Auth/RoleDelete",
        [KV_ROLE_GRANT] = "/etcdserverpb.Auth/RoleGrantPermission",
        [KV_ROLE_REVOKE] = "/etcdserverpb.Auth/RoleRevokePermission",
    };
    static const char *const reads[] = {
        [KV_AUTH_STATUS] = "/etcdserverpb.Auth/AuthStatus",
        [KV_AUTH_USER] = "/etcdserverpb.Auth/UserGet",
        [KV_AUTH_USERS] = "/etcdserverpb.Auth/UserList",
        [KV_AUTH_ROLE] = "/etcdserverpb.Auth/RoleGet",
        [KV_AUTH_ROLES] = "/etcdserverpb.Auth/RoleList",
    };
    return request->operation == KV_AUTH_CHANGE ? changes[request->auth.change]
                                                : reads[request->auth.read];
}

grpc_slice rpc__etcd_client_encode_auth(const struct kv_request *request, const char **ret_method) {
    *ret_method = method_of(request);
    return encode(request);
}

grpc_slice rpc__etcd_client_encode_login(struct bytes user, struct bytes password) {
    return encode_texts(user, password);
}

/* ---- Answers --------------------------------------------------------------------------------- */

static bool decode_status(struct bytes body, upb_Arena *arena, struct kv_auth_response *auth) {
    const etcdserverpb_AuthStatusResponse *from = PARSE(AuthStatusResponse, body, arena);
    if (from == NULL)
        return false;
    auth->status.is_enabled = etcdserverpb_AuthStatusResponse_enabled(from);
    auth->status.revision = (int64_t)etcdserverpb_AuthStatusResponse_authRevision(from);
    return true;
}

static struct kv_permission to_permission(const authpb_Permission *from) {
    int32_t kind = authpb_Permission_permType(from);
    return (struct kv_permission){.kind = kind == KV_READ || kind == KV_WRITE
                                              ? (enum kv_permission_kind)kind
                                              : KV_READ_WRITE,
                                  .span = {rpc__bytes_of(authpb_Permission_key(from)),
                                           rpc__bytes_of(authpb_Permission_range_end(from))}};
}

static bool decode_role(struct bytes body, upb_Arena *arena, struct kv_auth_response *auth) {
    const etcdserverpb_AuthRoleGetResponse *from = PARSE(AuthRoleGetResponse, body, arena);
    if (from == NULL)
        return false;
    const authpb_Permission *const *list =
        etcdserverpb_AuthRoleGetResponse_perm(from, &auth->permission_count);
    struct kv_permission *permissions =
        rpc__array_new(arena, auth->permission_count, sizeof *permissions);
    for (size_t i = 0; i < auth->permission_count; i++)
        permissions[i] = to_permission(list[i]);
    auth->permissions = permissions;
    return true;
}

/* Lists have their names in the same field, and answers to changes have none. */
static bool decode_names(struct bytes body, upb_Arena *arena, struct kv_auth_response *auth) {
    const etcdserverpb_AuthUserListResponse *from = PARSE(AuthUserListResponse, body, arena);
    if (from == NULL)
        return false;
    const upb_StringView *list = etcdserverpb_AuthUserListResponse_users(from, &auth->name_count);
    struct bytes *names = rpc__array_new(arena, auth->name_count, sizeof *names);
    for (size_t i = 0; i < auth->name_count; i++)
        names[i] = rpc__bytes_of(list[i]);
    auth->names = names;
    return true;
}

enum status rpc__etcd_client_decode_auth(struct rpc__memory *memory, struct bytes body,
                                         const struct kv_request *request,
                                         struct kv_response *ret_response) {
    upb_Arena *arena = rpc__memory_start(memory);
    struct kv_response response = {0};
    bool is_read = request->operation == KV_AUTH_READ;
    bool is_decoded = arena != NULL;
    if (is_decoded && is_read && request->auth.read == KV_AUTH_STATUS)
        is_decoded = decode_status(body, arena, &response.auth);
    else if (is_decoded && is_read && request->auth.read == KV_AUTH_ROLE)
        is_decoded = decode_role(body, arena, &response.auth);
    else if (is_decoded)
        is_decoded = decode_names(body, arena, &response.auth);
    if (is_decoded)
        *ret_response = response;
    return is_decoded ? STATUS_OK : STATUS_CORRUPT;
}

enum status rpc__etcd_client_decode_login(struct rpc__memory *memory, struct bytes body,
                                          char ret_token[static RPC_TOKEN_BYTES_MAX]) {
    upb_Arena *arena = rpc__memory_start(memory);
    const etcdserverpb_AuthenticateResponse *from =
        arena != NULL ? PARSE(AuthenticateResponse, body, arena) : NULL;
    struct bytes token = from != NULL ? rpc__bytes_of(etcdserverpb_AuthenticateResponse_token(from))
                                      : (struct bytes){0};
    if (token.len == 0 || token.len >= RPC_TOKEN_BYTES_MAX)
        return STATUS_CORRUPT;
    memcpy(ret_token, token.data, token.len);
    ret_token[token.len] = '\0';
    return STATUS_OK;
}
