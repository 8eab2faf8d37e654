/* The ledger: what each class and each client holds, and the limits that follow from it. */
#include "admission/ledger.h"

#include "base/bytes.h"

#include <stdlib.h>

_Static_assert(ADMISSION_CLASSES <= NODE_ADMISSION_CLASSES_MAX, "every class is reported");

#define ROW(name, label, reserve, maximum, ceiling, rule) \
    {label, reserve, maximum, ceiling, ADMISSION_##rule},

static const struct share {
    const char *label;
    size_t reserve_parts;
    size_t maximum_parts;
    size_t ceiling_bytes;
    enum admission_rule rule;
} shares[] = {ADMISSION_CLASS_TABLE(ROW)};

struct admission *admission_new(size_t memory_bytes, admission_meter *meter) {
    struct admission *admission = calloc(1, sizeof *admission);
    CHECK(admission != NULL);
    admission->refs = 1;
    admission->meter = meter;
    CHECK(pthread_mutex_init(&admission->lock, NULL) == 0);
    admission->memory_bytes = memory_bytes;
    admission->pool_bytes = admission_parts(memory_bytes, ADMISSION_POOL_PARTS);
    admission->long_lived_bytes_max = admission_parts(memory_bytes, ADMISSION_LONG_LIVED_PARTS);
    for (size_t i = 0; i < ADMISSION_CLASSES; i++) {
        struct admission__class *ledger = &admission->classes[i];
        ledger->rule = shares[i].rule;
        admission_queue_init(&ledger->waiting);
        ledger->maximum_bytes =
            least(admission_parts(memory_bytes, shares[i].maximum_parts), shares[i].ceiling_bytes);
        ledger->reserve_bytes =
            least(admission_parts(memory_bytes, shares[i].reserve_parts), ledger->maximum_bytes);
    }
    return admission;
}

void admission_ref(struct admission *admission) {
    atomic_fetch_add_explicit(&admission->refs, 1, memory_order_relaxed);
}

void admission_unref(struct admission *admission) {
    if (atomic_fetch_sub_explicit(&admission->refs, 1, memory_order_acq_rel) > 1)
        return;
    pthread_mutex_destroy(&admission->lock);
    free(admission);
}

/* ---- Use ------------------------------------------------------------------------------------- */

size_t admission_used(const struct admission *admission, enum admission_class class) {
    return atomic_load_explicit(&admission->classes[class].used_bytes, memory_order_relaxed);
}

size_t admission_used_by(const struct admission *admission, enum admission_class class,
                         admission_client client) {
    return atomic_load_explicit(&admission->accounts[admission_account(client)].bytes[class],
                                memory_order_relaxed);
}

size_t admission_used_total(const struct admission *admission) {
    size_t bytes = 0;
    for (size_t i = 0; i < ADMISSION_CLASSES; i++)
        bytes += admission_used(admission, (enum admission_class)i);
    return bytes;
}

size_t admission_used_for_large_responses(const struct admission *admission) {
    return admission_used(admission, ADMISSION_PAGES) + admission_used(admission, ADMISSION_LISTS) +
           admission_used(admission, ADMISSION_WRITE_PAGES);
}

void admission_note_resident(struct admission *admission, size_t bytes) {
    atomic_store_explicit(&admission->resident_bytes, bytes, memory_order_relaxed);
}

bool admission__is_memory_low_with(const struct admission *admission, size_t more_bytes) {
    return atomic_load_explicit(&admission->resident_bytes, memory_order_relaxed) + more_bytes >
           admission->memory_bytes / 4 * 3;
}

bool admission_is_memory_low(const struct admission *admission) {
    return admission__is_memory_low_with(admission, 0);
}

/* ---- Limits ---------------------------------------------------------------------------------- */

static bool is_long_lived(size_t class) {
    return shares[class].rule == ADMISSION_LONG_LIVED;
}

/* A leader inherits any number of leases, and their clients must still be able to connect. */
size_t admission__borrowed(const struct admission *admission, enum admission_class class) {
    const struct admission__class *ledger = &admission->classes[class];
    size_t bytes = admission__excess(admission_used(admission, class), ledger->reserve_bytes);
    return class == ADMISSION_LEASES ? least(bytes, ledger->maximum_bytes) : bytes;
}

size_t admission_maximum(const struct admission *admission, enum admission_class class) {
    return admission->classes[class].maximum_bytes;
}

/* The limit of a class if it can borrow `lent_bytes`. */
static size_t limit_with(const struct admission *admission, enum admission_class class,
                         size_t lent_bytes) {
    const struct admission__class *ledger = &admission->classes[class];
    return least(ledger->maximum_bytes, ledger->reserve_bytes + lent_bytes);
}

size_t admission_limit(const struct admission *admission, enum admission_class class) {
    size_t free_bytes =
        is_long_lived(class) ? admission->long_lived_bytes_max : admission->pool_bytes;
    for (enum admission_class i = 0; i < (enum admission_class)ADMISSION_CLASSES; i++)
        if (i != class && is_long_lived(i))
            free_bytes = admission__excess(free_bytes, admission__borrowed(admission, i));
    return limit_with(admission, class, free_bytes);
}

/* Waiting lists hold memory of the calls class, so the limit for lists must ignore that class.
 * The first list also ignores requests before the gate, where writes may be waiting for it. */
size_t admission__limit_now(const struct admission *admission, enum admission_class class) {
    size_t free_bytes = admission->pool_bytes;
    enum admission_class last =
        admission_used(admission, class) ? ADMISSION_CALLS : ADMISSION_ARRIVED;
    for (enum admission_class i = 0; i < (enum admission_class)ADMISSION_CLASSES; i++)
        if (i != class && !(class == ADMISSION_LISTS && i >= ADMISSION_CALLS && i <= last))
            free_bytes = admission__excess(free_bytes, admission__borrowed(admission, i));
    if (class != ADMISSION_LISTS)
        free_bytes =
            admission__excess(free_bytes,
                              admission__excess(admission->classes[ADMISSION_LISTS].awaited_bytes,
                                                admission__borrowed(admission, ADMISSION_LISTS)));
    return limit_with(admission, class, free_bytes);
}

bool admission__fits(const struct admission *admission, enum admission_class class,
                     size_t held_bytes, size_t bytes) {
    size_t used = admission_used(admission, class) - held_bytes;
    if (used + bytes <= admission->classes[class].reserve_bytes)
        return true;
    if (is_long_lived(class))
        return used + bytes <= admission_limit(admission, class);
    return (used == 0 && class != ADMISSION_LISTS) ||
           used + bytes <= admission__limit_now(admission, class);
}

bool admission_has_room(const struct admission *admission, enum admission_class class,
                        size_t bytes) {
    return admission__fits(admission, class, 0, bytes);
}

enum admission_level admission_level(const struct admission *admission,
                                     enum admission_class class) {
    size_t used = admission_used(admission, class);
    size_t maximum = admission_maximum(admission, class);
    if (used > maximum / 8 * 7)
        return ADMISSION_NEARLY_FULL;
    if (used > maximum / 2 || !admission_has_room(admission, class, 0))
        return ADMISSION_CONGESTED;
    return used > maximum / 3 ? ADMISSION_A_THIRD_USED : ADMISSION_CALM;
}

/* ---- Metrics --------------------------------------------------------------------------------- */

void admission_count_wait(struct admission *admission, enum admission_class class,
                          uint64_t wait_ms) {
    atomic_fetch_add(&admission->classes[class].waits_total, 1);
    atomic_fetch_add(&admission->classes[class].wait_ms_total, wait_ms);
}

void admission_count_refusal(struct admission *admission, enum admission_class class) {
    atomic_fetch_add(&admission->classes[class].refused_total, 1);
}

void admission_read(const struct admission *admission,
                    struct node_admission_class ret_classes[static NODE_ADMISSION_CLASSES_MAX]) {
    for (size_t i = 0; i < ADMISSION_CLASSES; i++) {
        const struct admission__class *ledger = &admission->classes[i];
        ret_classes[i] = (struct node_admission_class){
            .name = shares[i].label,
            .used_bytes = ledger->used_bytes,
            .limit_bytes = admission_limit(admission, (enum admission_class)i),
            .waits_total = ledger->waits_total,
            .wait_ms_total = ledger->wait_ms_total,
            .refused_total = ledger->refused_total,
        };
    }
}
