#include "support/pin_reader.h"

struct collection {
    struct arena *memory;
    struct kv_item *items;
    size_t count;
    size_t capacity;
    size_t missing_bytes;
};

static enum status check(void *context) {
    (void)context;
    return STATUS_OK;
}

static size_t measure(const struct kv_item *item) {
    return item->key.len + item->value.len + (size_t)item->version;
}

static enum status reserve(void *context, size_t bytes) {
    (void)bytes;
    return check(context);
}

static enum status begin(void *context, const struct kv_response *response, size_t bytes) {
    struct collection *all = context;
    (void)response;
    all->missing_bytes = bytes;
    return STATUS_OK;
}

static void add(void *context, const struct kv_item *item) {
    struct collection *all = context;
    if (all->count == all->capacity)
        all->items = arena_grow(all->memory, all->items, sizeof *item, &all->capacity);
    CHECK(all->items && measure(item) <= all->missing_bytes);
    all->missing_bytes -= measure(item);
    all->items[all->count] = *item;
    all->items[all->count++].key = arena_copy(all->memory, item->key);
}

struct kv_response pin_read_all(struct kv_pin *pin, struct arena *memory) {
    struct collection all = {.memory = memory};
    struct kv_response response;
    kv_pin_read(pin, &(struct kv_output){&all, check, measure, reserve, begin, add}, &response);
    CHECK(response.status != STATUS_OK || all.missing_bytes == 0);
    response.result.items = all.items;
    response.result.item_count = all.count;
    return response;
}
