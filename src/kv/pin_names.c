/* Lists other than ranges on a pin: the keys of a lease, all leases, and all users or roles. Like
 * a range, each is measured first, and then goes straight into the output. */
#include "kv/auth.h"
#include "kv/pin_internal.h"

#include <stdlib.h>

#define ITEMS_PER_CHECK 1024

struct naming {
    struct kv_pin *pin;
    size_t count;
    size_t bytes;
    bool is_measured;
    struct kv_keys keys; /* a lease's keys, to be sorted: they are stored in attachment order */
};

static enum status take(struct naming *n, struct kv_item item) {
    const struct kv_output *output = n->pin->output;
    if (!n->is_measured)
        n->bytes += output->measure(&item);
    else if (n->keys.count < n->keys.capacity)
        n->keys.keys[n->keys.count++] = item.key;
    else
        output->add(output->context, &item);
    return n->count++ % ITEMS_PER_CHECK == 0 ? output->check(output->context) : STATUS_OK;
}

static enum status take_key(void *context, struct bytes key) {
    return take(context, (struct kv_item){.key = key});
}

static enum status take_lease(void *context, const struct kv_lease *lease) {
    return take(context, (struct kv_item){.lease = lease->id});
}

static enum status walk(struct naming *n) {
    struct kv_machine *m = &n->pin->machine;
    const struct kv_request *request = n->pin->request;
    if (request->operation == KV_LEASE_READ)
        return kv__lease_each_key(m, request->lease, &(struct kv_place){0}, take_key, n);
    if (request->operation == KV_LEASE_LIST)
        return kv_machine_leases(m, take_lease, n);
    return kv__auth_each_name(m, request->auth.read, take_key, n);
}

enum status kv__pin_names(struct kv_pin *pin, struct kv_response *response) {
    const struct kv_output *output = pin->output;
    struct naming n = {.pin = pin};
    enum status status = walk(&n);
    if (status == STATUS_OK && pin->request->operation == KV_LEASE_READ) {
        kv__lease_read(&pin->machine,
                       &(struct kv_request){.operation = KV_LEASE_READ,
                                            .lease = pin->request->lease},
                       response);
        response->ttl_s = pin->ttl_s;
        status = response->status;
        n.keys.capacity = n.count;
    }
    size_t sorted_bytes = n.keys.capacity * sizeof *n.keys.keys;
    if (status == STATUS_OK)
        status = output->reserve(output->context, 2 * sorted_bytes); /* qsort() makes a copy */
    if (status == STATUS_OK)
        status = output->begin(output->context, response, n.bytes);
    if (status != STATUS_OK)
        return status;
    n.is_measured = true;
    n.keys.keys = malloc(sorted_bytes + 1);
    status = n.keys.keys != NULL ? walk(&n) : STATUS_NO_MEMORY;
    kv__keys_sort(&n.keys);
    for (size_t i = 0; i < n.keys.count; i++)
        output->add(output->context, &(struct kv_item){.key = n.keys.keys[i]});
    free(n.keys.keys);
    return status;
}
