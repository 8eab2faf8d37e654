/* What a user may do: reads the roles and their permissions, and prints permissions. */
#ifndef PHALANX_CLI_GRANTS_H
#define PHALANX_CLI_GRANTS_H

#include "base/arena.h"
#include "base/json.h"
#include "phalanx/client/caller.h"

/* Starts zeroed. */
struct cli_grants {
    struct bytes *roles;
    size_t role_count;
    struct kv_permission *permissions; /* of all these roles but root, which needs none */
    size_t permission_count;
    size_t permission_capacity;
    struct arena memory;
};

/* Reads the roles of an existing user, and their permissions. Returns as cli_caller_auth(). */
enum cli_exit cli_grants_read(struct cli_grants *grants, struct cli_caller *caller,
                              const char *command, struct bytes user);

/* Adds the permissions of the roles of these names, other than root. */
enum cli_exit cli_grants_read_roles(struct cli_grants *grants, struct cli_caller *caller,
                                    const char *command, const struct bytes *names, size_t count);

/* Finds a user other than `user` who has the role. `ret_holder` is empty if there is none. */
enum cli_exit cli_grants_find_other_holder(struct cli_caller *caller, const char *command,
                                           struct bytes role, struct bytes user,
                                           char ret_holder[static KEY_BYTES_MAX + 1]);

/* Adds a copy of the permission. */
void cli_grants_add(struct cli_grants *grants, struct kv_permission permission);

bool cli_grants_has_role(const struct cli_grants *grants, struct bytes role);
void cli_grants_close(struct cli_grants *grants);

/* "read", "write" and "readwrite", by enum kv_permission_kind. */
#define CLI_PERMISSION_KIND_COUNT ((size_t)3)
extern const char *const cli_permission_kinds[CLI_PERMISSION_KIND_COUNT];

/* Describes the keys of a permission on stdout, as in "keys that begin with shop/". */
void cli_print_span(const struct kv_span *span, enum cli_encoding encoding);

/* Adds the permission to an open array. */
void cli_permission_json(struct json *json, const struct kv_permission *permission,
                         enum cli_encoding encoding);

#endif
