/* What users may do. The machine merges the permissions of a user's roles once, and keeps the
 * result until a user or role changes. Users with the same roles share it. */
#ifndef PHALANX_KV_LOGINS_H
#define PHALANX_KV_LOGINS_H

#include "kv/machine.h"
#include "kv/span_set.h"

struct kv_rights {
    bool is_admin;   /* has the role root; the sets are then empty */
    uint64_t number; /* as `rights` in struct kv_auth_response */
    struct kv_span_set readable;
    struct kv_span_set writable;
};

struct kv_login {
    int64_t password_revision;      /* as in struct kv_user */
    const struct kv_rights *rights; /* borrowed until the next kv__login_find() */
};

/* STATUS_NOT_FOUND: there is no such user. Otherwise the statuses of kv_machine_apply(). */
enum status kv__login_find(struct kv_machine *m, struct bytes name, struct kv_login *ret_login);

/* Gives a user's rights to the machine of a new pin. If this fails, the pin reads them itself. */
void kv__login_share(struct kv_machine *m, struct bytes name, struct kv_machine *pinned);

/* Call this on the state machine's thread, even for the logins of a pin. */
void kv__logins_free(struct kv_logins *logins);

#endif
