/* Large reads. A pin is an immutable view of the state that one other thread may read while the
 * machine applies entries, flushes, compacts, or is replaced by a snapshot. Taking one costs a
 * constant time. It keeps memtables and disk pages from being reused, so it must never wait for a
 * client. */
#ifndef PHALANX_KV_PIN_H
#define PHALANX_KV_PIN_H

#include "base/arena.h"
#include "kv/kv.h"

struct kv_pin;

/* ---- On the machine's thread ----------------------------------------------------------------- */

/* Like kv_machine_read(), but gives up after `work_max` (as KV_STEP_WORK counts; at least the bytes
 * returned). False: there is no response, and the read needs a pin.
 *
 * A renewal needs the right to all keys of its lease, and each call checks some of them. Repeat
 * it while the response has STATUS_BUSY. */
MUST_USE bool kv_machine_try_read(struct kv_machine *m, const struct kv_request *request,
                                  size_t work_max, struct kv_response *ret_response);

/* Pins the current state for a request that kv_machine_can_read(). The request is borrowed until
 * kv_pin_read() returns, and the store behind the base until kv_pin_free(). STATUS_NO_MEMORY. */
enum status kv_pin_new(struct kv_machine *m, const struct kv_request *request,
                       struct kv_pin **ret_pin);

/* The remaining time that a KV_LEASE_READ reports, which the state does not hold. */
void kv_pin_set_ttl(struct kv_pin *pin, int64_t ttl_s);

/* `m` is the current machine, which learns of key counts and corruption that the read found. */
void kv_pin_free(struct kv_machine *m, struct kv_pin *pin);

/* Continues on another base with the same records. Existing pins keep the old one. */
void kv_machine_rebase(struct kv_machine *m, struct kv_base base);

/* This pin's share of the memory that only pins still use. */
size_t kv_pin_retained_bytes(const struct kv_pin *pin);

/* ---- On any thread --------------------------------------------------------------------------- */

/* Receives the items of a KV_RANGE one by one, so that they are in memory only once. Also receives
 * a lease's keys and the names of all users or roles, as items with only a key, and all leases, as
 * items with only a lease. A status other than STATUS_OK ends the read with that status. */
struct kv_output {
    void *context;
    /* Called every few milliseconds of a range or a hash. */
    enum status (*check)(void *context);
    /* The encoded size of an item. Only the length of its value may be used. */
    size_t (*measure)(const struct kv_item *item);
    /* The read is about to hold this much in all, for sorting or for the items of a transaction. */
    enum status (*reserve)(void *context, size_t bytes);
    /* Announces items that total exactly `bytes`. The rest of the response is complete. */
    enum status (*begin)(void *context, const struct kv_response *response, size_t bytes);
    void (*add)(void *context, const struct kv_item *item);
};

/* Gathers an output's items in one block. Keys are copied; values stay in the pin. */
struct kv_collector {
    struct kv_item *items; /* items fill the block from its start */
    uint8_t *keys;         /* keys fill it from its end */
    size_t count;
    size_t left_bytes; /* measured bytes that are still unused */
    bool has_overflowed;
};

enum status kv_collector_init(struct kv_collector *collector, struct arena *memory, size_t bytes);
/* `bytes` is the item's measure, and covers at least the struct and its key. */
void kv_collector_add(struct kv_collector *collector, const struct kv_item *item, size_t bytes);
/* STATUS_CORRUPT: the items differ from those that were measured in the key index. */
enum status kv_collector_finish(const struct kv_collector *collector, struct kv_result *result);

/* Gives the response that kv_machine_read() would have given when the pin was taken, permission
 * check included. It borrows from the pin. Call it once. */
void kv_pin_read(struct kv_pin *pin, const struct kv_output *output,
                 struct kv_response *ret_response);
/* Frees what that response has borrowed, on the thread that has read it. */
void kv_pin_free_response(struct kv_pin *pin);

#endif
