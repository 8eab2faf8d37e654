/* Internal declarations of the module: admission.c tracks memory use, reservation.c grants memory,
 * and eviction.c reclaims it. */
#ifndef PHALANX_ADMISSION_LEDGER_H
#define PHALANX_ADMISSION_LEDGER_H

#include "admission/admission.h"

#include <pthread.h>

struct admission__class {
    enum admission_rule rule;
    size_t reserve_bytes;
    size_t maximum_bytes;
    atomic_size_t used_bytes;
    _Atomic uint64_t waits_total;
    _Atomic uint64_t wait_ms_total;
    _Atomic uint64_t refused_total;
    _Atomic uint64_t short_until_ms;
    /* Written under the lock. */
    atomic_size_t waiting_bytes;
    atomic_size_t awaited_bytes; /* needed by the next waiter; new requests leave them free */
    struct admission_queue waiting;
};

struct admission__account {
    atomic_size_t bytes[ADMISSION_CLASSES];
    atomic_size_t refusable_count; /* its tickets that wait at a gate and may be refused */
};

struct admission {
    atomic_size_t refs;
    admission_meter *meter;
    size_t memory_bytes;
    atomic_size_t resident_bytes;
    size_t pool_bytes;
    size_t long_lived_bytes_max;
    _Atomic uint64_t shortages;
    pthread_mutex_t lock;
    struct admission__class classes[ADMISSION_CLASSES];
    /* Only the pages of accounts in use become resident. */
    struct admission__account accounts[ADMISSION_ACCOUNTS];
};

static inline size_t admission__excess(size_t bytes, size_t limit) {
    return bytes > limit ? bytes - limit : 0;
}

bool admission__is_memory_low_with(const struct admission *admission, size_t more_bytes);
size_t admission__borrowed(const struct admission *admission, enum admission_class class);
/* The limit of a class, given what other classes borrow and the next waiting list needs. */
size_t admission__limit_now(const struct admission *admission, enum admission_class class);
/* Whether an item that holds `held_bytes` of the class can grow to `bytes`. */
bool admission__fits(const struct admission *admission, enum admission_class class,
                     size_t held_bytes, size_t bytes);

#endif
