/* The ranges of a read-only transaction on a pin. Each is listed like a range by itself, but into
 * an array whose memory is reserved first. Values stay in the pin until they are encoded. */
#include "base/container.h"
#include "kv/pin_internal.h"

struct collector {
    struct kv_pin *pin;
    const struct kv_output *outer;
    struct kv_collector items;
};

static enum status on_check(void *context) {
    const struct collector *c = context;
    return c->outer->check(c->outer->context);
}

static size_t on_measure(const struct kv_item *item) {
    return sizeof *item + item->key.len;
}

static enum status on_reserve(void *context, size_t bytes) {
    const struct collector *c = context;
    c->pin->reserved_bytes += bytes;
    return c->outer->reserve(c->outer->context, c->pin->reserved_bytes);
}

static enum status on_begin(void *context, const struct kv_response *response, size_t bytes) {
    struct collector *c = context;
    (void)response;
    enum status status = on_reserve(c, bytes);
    if (status != STATUS_OK)
        return status;
    return kv_collector_init(&c->items, &c->pin->machine.results, bytes);
}

static void on_add(void *context, const struct kv_item *item) {
    struct collector *c = context;
    kv_collector_add(&c->items, item, on_measure(item));
}

enum status kv__pin_range(struct kv_machine *m, const struct kv_range *range,
                          struct kv_result *ret_result) {
    struct kv_pin *pin = CONTAINER_OF(m, struct kv_pin, machine);
    const struct kv_request *txn = pin->request;
    struct collector c = {.pin = pin, .outer = pin->output};
    size_t page_bytes = kv_range_is_in_key_order(range) ? txn->page_bytes : 0; /* first_pages.h */
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = *range,
                                       .page_bytes = page_bytes,
                                       .skips_count = page_bytes > 0};
    const struct kv_output output = {&c, on_check, on_measure, on_reserve, on_begin, on_add};
    struct kv_response response = {.revision = m->meta.revision};
    pin->request = &request;
    pin->output = &output;
    pin->failure = kv__pin_list(pin, &response);
    pin->request = txn;
    pin->output = c.outer;
    pin->from_start.revision = pin->from_last.revision =
        0; /* the next range overwrites the spans */
    if (pin->failure == STATUS_OK)
        pin->failure = kv_collector_finish(&c.items, &response.result);
    if (pin->failure != STATUS_OK)
        return STATUS_ABORTED;
    *ret_result = response.result;
    return STATUS_OK;
}
