#include "kv/logins.h"

#include "base/mix.h"
#include "kv/auth.h"

#include <bsd/sys/tree.h>
#include <stdlib.h>

/* Beyond this size, the cache is cleared. The largest entry is not counted, so any entry fits. */
#define KEPT_BYTES_MAX (4 * MIB)

/* The rights of one list of roles. Only the machine's thread changes `users`. */
struct role_list {
    RB_ENTRY(role_list) node;
    uint8_t digest[SHA256_BYTES]; /* hash of the role names */
    size_t users;                 /* reference count, including the users cached in pins */
    struct kv_rights rights;
};

struct known_user {
    RB_ENTRY(known_user) node;
    struct bytes name; /* in `memory` */
    int64_t password_revision;
    struct role_list *roles;
    uint8_t memory[];
};

struct kv_logins {
    int64_t auth_revision;
    RB_HEAD(known_users, known_user) users;
    RB_HEAD(role_lists, role_list) role_lists;
    size_t bytes;
    size_t largest_bytes;
};

static int name_order(struct known_user *a, struct known_user *b) {
    return bytes_compare(a->name, b->name);
}

static int digest_order(struct role_list *a, struct role_list *b) {
    return memcmp(a->digest, b->digest, sizeof a->digest);
}

RB_GENERATE_INTERNAL(known_users, known_user, node, name_order, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(role_lists, role_list, node, digest_order, __attribute__((unused)) static)

/* ---- Rights ---------------------------------------------------------------------------------- */

struct permissions {
    struct kv_permission *all; /* in the scratch memory */
    size_t count;
    size_t capacity;
};

static enum status add_role(struct kv_machine *m, struct bytes name, struct permissions *list) {
    struct kv_role role;
    enum status status = kv__role_find(m, name, &role);
    for (size_t i = 0; status == STATUS_OK && i < role.count; i++) {
        if (list->count == list->capacity)
            list->all = arena_grow(&m->scratch, list->all, sizeof *list->all, &list->capacity);
        if (!list->all)
            return STATUS_NO_MEMORY;
        list->all[list->count++] = role.permissions[i];
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static uint64_t mix_text(uint64_t state, struct bytes text) {
    for (size_t i = 0; i < text.len; i++)
        state = mix_bits(state + text.data[i] + 1);
    return mix_bits(state + MIX_STEP);
}

static uint64_t number_of(bool is_admin, const struct permissions *list) {
    uint64_t state = mix_bits(is_admin ? 2 : 1);
    for (size_t i = 0; i < list->count; i++) {
        const struct kv_permission *permission = &list->all[i];
        state = mix_bits(state + permission->kind);
        state = mix_text(mix_text(state, permission->span.key), permission->span.end);
    }
    return state | 1;
}

static enum status read_rights(struct kv_machine *m, const struct kv_user *user,
                               struct kv_rights *rights) {
    struct permissions list = {0};
    enum status status = STATUS_OK;
    rights->is_admin = kv__user_has_role(user, kv__root());
    for (size_t i = 0; status == STATUS_OK && !rights->is_admin && i < user->role_count; i++)
        status = add_role(m, user->roles[i], &list);
    if (status != STATUS_OK)
        return status;
    rights->number = number_of(rights->is_admin, &list);
    status = kv__span_set_init(&rights->readable, list.all, list.count, KV_READ);
    return status == STATUS_OK
               ? kv__span_set_init(&rights->writable, list.all, list.count, KV_WRITE)
               : status;
}

static void role_list_free(struct role_list *roles) {
    kv__span_set_close(&roles->rights.readable);
    kv__span_set_close(&roles->rights.writable);
    free(roles);
}

static void digest_roles(const struct kv_user *user, uint8_t ret_digest[static SHA256_BYTES]) {
    struct sha256 hash;
    sha256_init(&hash);
    for (size_t i = 0; i < user->role_count; i++) {
        sha256_add(&hash, bytes_of(&user->roles[i].len, sizeof user->roles[i].len));
        sha256_add(&hash, user->roles[i]);
    }
    sha256_finish(&hash, ret_digest);
}

static enum status find_roles(struct kv_machine *m, const struct kv_user *user,
                              struct role_list **ret_roles) {
    struct kv_logins *logins = m->logins;
    struct role_list like = {0};
    digest_roles(user, like.digest);
    *ret_roles = RB_FIND(role_lists, &logins->role_lists, &like);
    if (*ret_roles)
        return STATUS_OK;
    struct role_list *roles = malloc(sizeof *roles);
    if (!roles)
        return STATUS_NO_MEMORY;
    *roles = like;
    enum status status = read_rights(m, user, &roles->rights);
    if (status != STATUS_OK) {
        role_list_free(roles);
        return status;
    }
    size_t bytes = sizeof *roles + roles->rights.readable.bytes + roles->rights.writable.bytes;
    logins->bytes += bytes;
    if (bytes > logins->largest_bytes)
        logins->largest_bytes = bytes;
    CHECK(!RB_INSERT(role_lists, &logins->role_lists, roles));
    *ret_roles = roles;
    return STATUS_OK;
}

/* ---- Users ----------------------------------------------------------------------------------- */

static void forget_all(struct kv_logins *logins) {
    struct known_user *user;
    while ((user = RB_ROOT(&logins->users))) {
        RB_REMOVE(known_users, &logins->users, user);
        if (--user->roles->users == 0)
            role_list_free(user->roles);
        free(user);
    }
    *logins = (struct kv_logins){0};
}

void kv__logins_free(struct kv_logins *logins) {
    if (logins)
        forget_all(logins);
    free(logins);
}

/* Makes space for another user, and returns it, not yet added. NULL: no memory. */
static struct known_user *user_new(struct kv_machine *m, struct bytes name) {
    if (!m->logins)
        m->logins = calloc(1, sizeof *m->logins);
    struct kv_logins *logins = m->logins;
    struct known_user *user = logins ? calloc(1, sizeof *user + name.len) : NULL;
    if (!user)
        return NULL;
    if (logins->auth_revision != m->auth.revision ||
        logins->bytes - logins->largest_bytes > KEPT_BYTES_MAX)
        forget_all(logins);
    logins->auth_revision = m->auth.revision;
    user->name = bytes_of(memcpy(user->memory, name.data, name.len), name.len);
    return user;
}

static void user_add(struct kv_logins *logins, struct known_user *user) {
    user->roles->users++;
    logins->bytes += sizeof *user + user->name.len;
    CHECK(!RB_INSERT(known_users, &logins->users, user));
}

static enum status read_user(struct kv_machine *m, struct bytes name,
                             struct known_user **ret_user) {
    struct kv_user stored;
    enum status status = kv__user_find(m, name, &stored);
    if (status != STATUS_OK)
        return status;
    struct known_user *user = user_new(m, name);
    status = user ? find_roles(m, &stored, &user->roles) : STATUS_NO_MEMORY;
    if (status != STATUS_OK) {
        free(user);
        return status;
    }
    user->password_revision = stored.password_revision;
    user_add(m->logins, user);
    *ret_user = user;
    return STATUS_OK;
}

static enum status find_user(struct kv_machine *m, struct bytes name,
                             struct known_user **ret_user) {
    struct known_user like = {.name = name};
    bool is_current = m->logins && m->logins->auth_revision == m->auth.revision;
    *ret_user = is_current ? RB_FIND(known_users, &m->logins->users, &like) : NULL;
    return *ret_user ? STATUS_OK : read_user(m, name, ret_user);
}

enum status kv__login_find(struct kv_machine *m, struct bytes name, struct kv_login *ret_login) {
    struct known_user *user;
    enum status status = find_user(m, name, &user);
    if (status == STATUS_OK)
        *ret_login = (struct kv_login){user->password_revision, &user->roles->rights};
    return status;
}

void kv__login_share(struct kv_machine *m, struct bytes name, struct kv_machine *pinned) {
    struct known_user *user;
    if (!m->auth.is_enabled || name.len == 0 || find_user(m, name, &user) != STATUS_OK)
        return;
    struct known_user *copy = user_new(pinned, name);
    if (!copy)
        return;
    copy->password_revision = user->password_revision;
    copy->roles = user->roles;
    user_add(pinned->logins, copy);
}
