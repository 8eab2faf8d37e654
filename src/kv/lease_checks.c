#include "kv/lease_checks.h"

#include "kv/range.h"

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>

/* About 4 MiB. A paused renewal uses its entry in every run of the replica, so that entry is never
 * evicted, even if all requests in progress are such renewals. */
#define CHECKS_MAX (2 * REQUESTS_MAX)

struct checked {
    RB_ENTRY(checked) node;
    TAILQ_ENTRY(checked) use;
    int64_t lease;
    uint8_t digest[SHA256_BYTES];
    struct kv_place until;
};

struct kv_lease_checks {
    RB_HEAD(checked_tree, checked) tree;
    TAILQ_HEAD(, checked) uses; /* the least recently used one first */
    size_t count;
};

static int order(struct checked *a, struct checked *b) {
    return a->lease != b->lease ? kv__order_numbers(a->lease, b->lease)
                                : memcmp(a->digest, b->digest, sizeof a->digest);
}

RB_GENERATE_INTERNAL(checked_tree, checked, node, order, __attribute__((unused)) static)

static struct checked checked_of(int64_t lease, const struct kv_span_set *permitted) {
    struct checked checked = {.lease = lease};
    memcpy(checked.digest, permitted->digest, sizeof checked.digest);
    return checked;
}

static struct checked *find(struct kv_lease_checks *checks, struct checked like) {
    struct checked *known = checks ? RB_FIND(checked_tree, &checks->tree, &like) : NULL;
    if (known) {
        TAILQ_REMOVE(&checks->uses, known, use);
        TAILQ_INSERT_TAIL(&checks->uses, known, use);
    }
    return known;
}

static void forget_oldest(struct kv_lease_checks *checks) {
    struct checked *oldest = TAILQ_FIRST(&checks->uses);
    TAILQ_REMOVE(&checks->uses, oldest, use);
    RB_REMOVE(checked_tree, &checks->tree, oldest);
    checks->count--;
    free(oldest);
}

static struct checked *add(struct kv_machine *m, struct checked like) {
    if (!m->lease_checks) {
        m->lease_checks = calloc(1, sizeof *m->lease_checks);
        if (!m->lease_checks)
            return NULL;
        TAILQ_INIT(&m->lease_checks->uses);
    }
    struct kv_lease_checks *checks = m->lease_checks;
    if (checks->count == CHECKS_MAX)
        forget_oldest(checks);
    struct checked *checked = malloc(sizeof *checked);
    if (!checked)
        return NULL;
    *checked = like;
    CHECK(!RB_INSERT(checked_tree, &checks->tree, checked));
    TAILQ_INSERT_TAIL(&checks->uses, checked, use);
    checks->count++;
    return checked;
}

struct kv_place kv__lease_checked_until(struct kv_machine *m, int64_t lease,
                                        const struct kv_span_set *permitted) {
    const struct checked *known = find(m->lease_checks, checked_of(lease, permitted));
    return known ? known->until : (struct kv_place){0};
}

void kv__lease_note_checked(struct kv_machine *m, int64_t lease,
                            const struct kv_span_set *permitted, struct kv_place until) {
    struct checked *known = find(m->lease_checks, checked_of(lease, permitted));
    if (!known)
        known = add(m, checked_of(lease, permitted));
    if (known)
        known->until = until;
}

void kv__lease_checks_free(struct kv_lease_checks *checks) {
    while (checks && checks->count > 0)
        forget_oldest(checks);
    free(checks);
}
