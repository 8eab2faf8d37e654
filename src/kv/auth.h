/* Users, roles, and whether authentication is enabled.
 *
 *     KV_TABLE_AUTH  key    nothing more
 *                    body   u8 1 = enabled; varint auth revision; the key for tokens
 *     KV_TABLE_ROLE  key    name
 *                    body   varint count; of each permission: u8 kind, key, end
 *     KV_TABLE_USER  key    name
 *                    body   varint auth revision of its password; password; varint count; roles
 *
 * Bytes come after their length. Permissions are sorted by key, roles by name. */
#ifndef PHALANX_KV_AUTH_H
#define PHALANX_KV_AUTH_H

#include "kv/lease.h"

/* Each request of a user reads the user's record and those of its roles. */
#define KV_AUTH_RECORD_BYTES_MAX (64 * KIB)

/* Their texts lie in the record, their lists in an arena. */
struct kv_user {
    int64_t password_revision; /* logins before it have ended */
    struct bytes password;     /* empty: the user has none */
    struct bytes *roles;
    size_t role_count;
};

struct kv_role {
    struct kv_permission *permissions;
    size_t count;
};

/* From their sealed records. The lists have space for one more element. STATUS_CORRUPT,
 * STATUS_NO_MEMORY. */
enum status kv__auth_decode(struct bytes record, struct kv_auth_status *ret_auth);
enum status kv__user_decode(struct bytes record, struct arena *arena, struct kv_user *ret_user);
enum status kv__role_decode(struct bytes record, struct arena *arena, struct kv_role *ret_role);

/* STATUS_NOT_FOUND: there is none of this name. */
enum status kv__user_find(struct kv_machine *m, struct bytes name, struct kv_user *ret_user);
enum status kv__role_find(struct kv_machine *m, struct bytes name, struct kv_role *ret_role);

/* Write m->auth, a user or a role. STATUS_STALE: it is too large, as `response` says. */
enum status kv__auth_save(struct kv_machine *m, struct kv_response *response);
enum status kv__user_save(struct kv_machine *m, struct bytes name, const struct kv_user *user,
                          struct kv_response *response);
enum status kv__role_save(struct kv_machine *m, struct bytes name, const struct kv_role *role,
                          struct kv_response *response);

/* Visits the names of KV_AUTH_USERS or KV_AUTH_ROLES in order. */
enum status kv__auth_each_name(struct kv_machine *m, enum kv_auth_read_kind list,
                               kv_key_visit *visit, void *context);

bool kv__user_has_role(const struct kv_user *user, struct bytes role);

/* The role that permits everything, and the user who must have it. */
static inline struct bytes kv__root(void) {
    return bytes_of_text("root");
}

enum status kv__auth_change(struct kv_machine *m, const struct kv_auth_request *change,
                            struct kv_response *response);
void kv__auth_read(struct kv_machine *m, const struct kv_auth_request *read,
                   struct kv_response *response);

#endif
