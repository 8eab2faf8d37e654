#include "admission/admission.h"

#include "base/bytes.h"

#include <stdatomic.h>
#include <stdlib.h>

_Static_assert(ADMISSION_CLASSES <= NODE_ADMISSION_CLASSES_MAX, "every class is reported");

/* In a standing class, a client holds little while it has fewer items than this. */
#define FEW_ITEMS 16

#define ROW(name, label, reserve, maximum, ceiling, rule) \
    {label, reserve, maximum, ceiling, ADMISSION_##rule},

static const struct share {
    const char *label;
    size_t reserve_parts;
    size_t maximum_parts;
    size_t ceiling_bytes;
    enum admission_rule rule;
} shares[] = {ADMISSION_CLASS_TABLE(ROW)};

struct ledger {
    size_t reserve_bytes;
    size_t maximum_bytes;
    atomic_size_t used_bytes;
    _Atomic uint64_t shortages;
    _Atomic uint64_t waits_total;
    _Atomic uint64_t wait_ms_total;
    _Atomic uint64_t refused_total;
};

struct admission {
    atomic_size_t refs;
    size_t pool_bytes;
    size_t standing_bytes_max;
    atomic_size_t awaited_list_bytes;
    struct ledger classes[ADMISSION_CLASSES];
    /* Only the pages of accounts in use become resident. */
    atomic_size_t accounts[ADMISSION_ACCOUNTS][ADMISSION_CLASSES];
};

struct admission *admission_new(size_t memory_bytes) {
    struct admission *admission = calloc(1, sizeof *admission);
    CHECK(admission != NULL);
    admission->refs = 1;
    admission->pool_bytes = admission_parts(memory_bytes, ADMISSION_POOL_PARTS);
    admission->standing_bytes_max = admission_parts(memory_bytes, ADMISSION_STANDING_PARTS);
    for (size_t i = 0; i < ADMISSION_CLASSES; i++) {
        struct ledger *ledger = &admission->classes[i];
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
    if (atomic_fetch_sub_explicit(&admission->refs, 1, memory_order_acq_rel) == 1)
        free(admission);
}

/* ---- Use ------------------------------------------------------------------------------------- */

void admission_take(struct admission *admission, enum admission_class class,
                    admission_client client, size_t bytes) {
    atomic_size_t *account = &admission->accounts[admission_account(client)][class];
    atomic_fetch_add_explicit(&admission->classes[class].used_bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(account, bytes, memory_order_relaxed);
}

void admission_give_back(struct admission *admission, enum admission_class class,
                         admission_client client, size_t bytes) {
    atomic_size_t *account = &admission->accounts[admission_account(client)][class];
    CHECK(atomic_fetch_sub_explicit(account, bytes, memory_order_relaxed) >= bytes);
    atomic_fetch_sub_explicit(&admission->classes[class].used_bytes, bytes, memory_order_relaxed);
}

size_t admission_used(const struct admission *admission, enum admission_class class) {
    return atomic_load_explicit(&admission->classes[class].used_bytes, memory_order_relaxed);
}

size_t admission_used_by(const struct admission *admission, enum admission_class class,
                         admission_client client) {
    return atomic_load_explicit(&admission->accounts[admission_account(client)][class],
                                memory_order_relaxed);
}

size_t admission_used_total(const struct admission *admission) {
    size_t bytes = 0;
    for (size_t i = 0; i < ADMISSION_CLASSES; i++)
        bytes += admission_used(admission, (enum admission_class)i);
    return bytes;
}

/* ---- Limits ---------------------------------------------------------------------------------- */

static size_t excess(size_t bytes, size_t limit) {
    return bytes > limit ? bytes - limit : 0;
}

static bool is_standing(size_t class) {
    return shares[class].rule == ADMISSION_STANDING;
}

static size_t borrowed(const struct admission *admission, size_t class) {
    return excess(admission_used(admission, (enum admission_class) class),
                  admission->classes[class].reserve_bytes);
}

size_t admission_maximum(const struct admission *admission, enum admission_class class) {
    return admission->classes[class].maximum_bytes;
}

/* The limit of a class if it can borrow `lent_bytes`. */
static size_t limit_with(const struct admission *admission, enum admission_class class,
                         size_t lent_bytes) {
    const struct ledger *ledger = &admission->classes[class];
    return least(ledger->maximum_bytes, ledger->reserve_bytes + lent_bytes);
}

size_t admission_limit(const struct admission *admission, enum admission_class class) {
    size_t free_bytes = is_standing(class) ? admission->standing_bytes_max : admission->pool_bytes;
    for (size_t i = 0; i < ADMISSION_CLASSES; i++)
        if (i != class && is_standing(i))
            free_bytes = excess(free_bytes, borrowed(admission, i));
    return limit_with(admission, class, free_bytes);
}

/* The limit beside all other borrowers, and the list that waits. */
static size_t limit_now(const struct admission *admission, enum admission_class class) {
    size_t free_bytes = admission->pool_bytes;
    for (size_t i = 0; i < ADMISSION_CLASSES; i++)
        if (i != class)
            free_bytes = excess(free_bytes, borrowed(admission, i));
    if (class != ADMISSION_LISTS)
        free_bytes = excess(free_bytes, excess(atomic_load(&admission->awaited_list_bytes),
                                               borrowed(admission, ADMISSION_LISTS)));
    return limit_with(admission, class, free_bytes);
}

bool admission_has_room(const struct admission *admission, enum admission_class class,
                        size_t bytes) {
    size_t used = admission_used(admission, class);
    if (used + bytes <= admission->classes[class].reserve_bytes)
        return true;
    if (is_standing(class))
        return used + bytes <= admission_limit(admission, class);
    return (used == 0 && class != ADMISSION_LISTS) || used + bytes <= limit_now(admission, class);
}

static bool is_within_share(const struct admission *admission, enum admission_class class,
                            admission_client client, size_t bytes) {
    size_t own = admission_used_by(admission, class, client);
    switch (shares[class].rule) {
    case ADMISSION_IN_TURN: break;
    case ADMISSION_HALF_EACH:
        return own == 0 || own + bytes <= admission_limit(admission, class) / 2;
    case ADMISSION_STANDING:
        return own < FEW_ITEMS * bytes || admission_used(admission, class) + bytes <=
                                              admission_limit(admission, class) / 8 * 7;
    }
    return true;
}

enum status admission_check(const struct admission *admission, enum admission_class class,
                            admission_client client, size_t bytes) {
    if (!is_within_share(admission, class, client, bytes))
        return STATUS_OVERLOAD;
    return admission_has_room(admission, class, bytes) ? STATUS_OK : STATUS_BUSY;
}

void admission_await_list(struct admission *admission, size_t bytes) {
    atomic_store(&admission->awaited_list_bytes, bytes);
}

/* ---- Shortages and metrics ------------------------------------------------------------------- */

void admission_note_shortage(struct admission *admission, enum admission_class class,
                             size_t bytes) {
    size_t wanted = admission_used(admission, class) + bytes;
    bool is_pool_short =
        wanted > limit_now(admission, class) && wanted <= admission_limit(admission, class);
    for (size_t i = 0; i < ADMISSION_CLASSES; i++)
        if (i == class || (is_pool_short && borrowed(admission, i) > 0))
            atomic_fetch_add(&admission->classes[i].shortages, 1);
}

uint64_t admission_shortages(const struct admission *admission, enum admission_class class) {
    return atomic_load(&admission->classes[class].shortages);
}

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
        const struct ledger *ledger = &admission->classes[i];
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
