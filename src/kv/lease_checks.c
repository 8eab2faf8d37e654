#include "kv/lease_checks.h"

#include <stdlib.h>

#define CHECKS_MAX 128

struct checked {
    int64_t lease;
    int64_t auth_revision;
    enum kv_permission_kind kind;
    struct kv_place until;
    size_t user_len;
    uint8_t user[KEY_BYTES_MAX];
};

struct kv_lease_checks {
    size_t added;
    struct checked ring[CHECKS_MAX];
};

static struct checked *find(const struct kv_machine *m, const struct kv_lease_check *check) {
    for (size_t i = 0; m->lease_checks && i < least(m->lease_checks->added, CHECKS_MAX); i++) {
        struct checked *known = &m->lease_checks->ring[i];
        if (known->lease == check->lease && known->kind == check->kind &&
            known->auth_revision == m->auth.revision &&
            bytes_equal(bytes_of(known->user, known->user_len), check->user))
            return known;
    }
    return NULL;
}

struct kv_place kv__lease_checked_until(const struct kv_machine *m,
                                        const struct kv_lease_check *check) {
    const struct checked *known = find(m, check);
    return known ? known->until : (struct kv_place){0};
}

void kv__lease_note_checked(struct kv_machine *m, const struct kv_lease_check *check,
                            struct kv_place until) {
    if (!m->lease_checks)
        m->lease_checks = calloc(1, sizeof *m->lease_checks);
    if (!m->lease_checks || check->user.len > KEY_BYTES_MAX)
        return;
    struct checked *known = find(m, check);
    if (!known)
        known = &m->lease_checks->ring[m->lease_checks->added++ % CHECKS_MAX];
    *known = (struct checked){.lease = check->lease,
                              .auth_revision = m->auth.revision,
                              .kind = check->kind,
                              .until = until,
                              .user_len = check->user.len};
    memcpy(known->user, check->user.data, check->user.len);
}
