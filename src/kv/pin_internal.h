/* What the files that read from a pin share. */
#ifndef PHALANX_KV_PIN_INTERNAL_H
#define PHALANX_KV_PIN_INTERNAL_H

#include "kv/counts.h"
#include "kv/pin.h"
#include "kv/range.h"

struct kv_pin {
    struct kv_machine machine; /* only for reading: its view is pinned, and it has no task */
    const struct kv_request *request;
    const struct kv_output *output;
    int64_t ttl_s;
    struct kv_count known; /* the machine's most useful count for this request */
    /* For later requests: the counts from the start of the span, and from the last key returned. */
    struct kv_count from_start;
    struct kv_count from_last;
    /* Memory reserved for a transaction's ranges, and the status of the last range. */
    size_t reserved_bytes;
    enum status failure;
};

/* A walk without values over a span, at the request's revision. */
struct kv_walk kv__pin_walk_of(const struct kv_pin *pin, struct kv_span span);

/* kv__range_each() in constant memory: a key is valid only during its visit. */
enum status kv__pin_walk(struct kv_pin *pin, struct kv_walk *walk, kv_item_visit *visit,
                         void *context);

/* Sends the request's range to the output, and fills `response->result`. */
enum status kv__pin_list(struct kv_pin *pin, struct kv_response *response);

/* Like kv__pin_list(), for the keys of a lease, and for all leases, users or roles. */
enum status kv__pin_names(struct kv_pin *pin, struct kv_response *response);

/* The `read_range` of a pin's machine. STATUS_ABORTED: the status is in `failure`, because
 * STATUS_BUSY means something else to a transaction. */
kv_range_reader kv__pin_range;

/* The number of keys in the request's span. */
enum status kv__pin_count(struct kv_pin *pin, int64_t *ret_count);

#endif
