/* The keys that recently active users may read, in bounded memory. A user's entry can give way to
 * another at any time, so callers must be right without it too.
 *
 * Pure, like access_table.h. */
#ifndef PHALANX_AUTH_ACCESS_RIGHTS_H
#define PHALANX_AUTH_ACCESS_RIGHTS_H

#include "kv/kv.h"

constexpr size_t ACCESS_RIGHTS_USERS_MAX = 4096;
/* Beyond this, all entries but the newest are dropped. */
constexpr size_t ACCESS_RIGHTS_BYTES_MAX = 4 * MIB;

struct access_readable {
    struct bytes user;
    uint64_t users_version; /* of the table, when this was set */
    size_t bytes;           /* allocated */
    size_t count;
    struct kv_span spans[]; /* as from kv_machine_readable() */
};

/* A table of zeros is empty and ready. */
struct access_rights {
    uint64_t users_version; /* the owner raises it when a user or role changes */
    size_t bytes;
    struct access_readable *users[ACCESS_RIGHTS_USERS_MAX];
};

void access_rights_close(struct access_rights *rights);

/* Copies the user's spans. */
void access_rights_set(struct access_rights *rights, struct bytes user, const struct kv_span *spans,
                       size_t count);

/* Borrowed until the next access_rights_set(). Null: unknown. */
const struct access_readable *access_rights_find(const struct access_rights *rights,
                                                 struct bytes user);

/* Whether the entry exists, and no user or role has changed since it was set. */
bool access_rights_are_current(const struct access_rights *rights,
                               const struct access_readable *readable);

/* The span that holds all keys of `read`, which is a span of a request. Null: there is none, or
 * `readable` is null. */
const struct kv_span *access_readable_holding(const struct access_readable *readable,
                                              const struct kv_span *read);

/* Whether all keys that begin with `prefix` are readable. False if `readable` is null. */
bool access_readable_has_prefix(const struct access_readable *readable, struct bytes prefix);

/* The same for one span in the form of `spans`. */
bool access_span_has_prefix(const struct kv_span *span, struct bytes prefix);

#endif
