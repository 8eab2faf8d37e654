#include "support/applier.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* ---- Start and end ------------------------------------------------------------------------- */

static void start_machine(struct applier *r) {
    r->config.base = memory_base_view(r->base);
    r->config.meta = memory_base_reopen(r->base);
    assert_int_equal(kv_machine_new(&r->config, &r->machine), STATUS_OK);
}

struct applier *applier_new(void) {
    struct applier *r = calloc(1, sizeof *r);
    assert_non_null(r);
    r->config.generation = 1;
    r->config.memtable_bytes = 16 * MIB;
    r->base = memory_base_new();
    start_machine(r);
    return r;
}

void applier_free(struct applier *r) {
    kv_machine_free(r->machine);
    memory_base_free(r->base);
    for (size_t i = 0; i < r->log_count; i++)
        free((void *)r->log[i].payload.data);
    free(r->log);
    free(r);
}

int applier_setup(void **state) {
    *state = applier_new();
    return 0;
}

int applier_teardown(void **state) {
    applier_free(*state);
    return 0;
}

/* ---- Writes -------------------------------------------------------------------------------- */

static void flush_at_pause(struct applier *r) {
    if (r->flush && !r->is_stored)
        applier_store(r);
    if (r->flush)
        applier_finish(r);
    applier_flush(r);
    if (r->crashes && memory_base_reopen(r->base).hash != r->config.meta.hash) {
        kv_machine_free(r->machine);
        start_machine(r);
    }
}

static enum status apply(struct applier *r, const struct raft_entry *entry,
                         struct kv_response *ret_response) {
    enum status status = kv_machine_is_applying(r->machine)
                             ? STATUS_BUSY
                             : kv_machine_apply(r->machine, entry, ret_response);
    for (; status == STATUS_BUSY; r->pauses++) {
        if (r->on_pause)
            r->on_pause(r);
        flush_at_pause(r);
        status = kv_machine_resume(r->machine, ret_response);
    }
    return status;
}

/* The new entry; its payload is memory of `payload_len` bytes still to be filled. */
static struct raft_entry *append(struct applier *r, enum raft_entry_type type, size_t payload_len,
                                 uint8_t **ret_payload) {
    if (r->log_count == r->log_capacity) {
        r->log_capacity = 2 * r->log_capacity + 16;
        r->log = realloc(r->log, r->log_capacity * sizeof *r->log);
        assert_non_null(r->log);
    }
    uint8_t *payload = malloc(payload_len + 1);
    assert_non_null(payload);
    struct raft_entry *entry = &r->log[r->log_count++];
    *entry = (struct raft_entry){.index = r->log_count,
                                 .term = 1,
                                 .type = type,
                                 .payload = bytes_of(payload, payload_len)};
    *ret_payload = payload;
    return entry;
}

enum status applier_try(struct applier *r, enum raft_entry_type type, struct bytes payload,
                        struct kv_response *ret_response) {
    uint8_t *copy;
    struct raft_entry *entry = append(r, type, payload.len, &copy);
    if (payload.len > 0)
        memcpy(copy, payload.data, payload.len);
    return apply(r, entry, ret_response);
}

void applier_forget(struct applier *r) {
    free((void *)r->log[--r->log_count].payload.data);
}

struct kv_response applier_write(struct applier *r, const struct kv_request *request) {
    size_t size = kv_command_size(request);
    uint8_t *payload;
    struct raft_entry *entry = append(r, RAFT_ENTRY_COMMAND, size, &payload);
    struct kv_response response;
    kv_command_encode(request, r->now_ms, payload, size);
    assert_int_equal(apply(r, entry, &response), STATUS_OK);
    return response;
}

static struct kv_request request_of(enum kv_operation operation, const char *key,
                                    const char *value) {
    return (struct kv_request){.operation = operation,
                               .key = bytes_of_text(key),
                               .value = bytes_of_text(value)};
}

struct kv_response applier_put(struct applier *r, const char *key, const char *value) {
    struct kv_request request = request_of(KV_PUT, key, value);
    return applier_write(r, &request);
}

struct kv_response applier_delete(struct applier *r, const char *key) {
    struct kv_request request = request_of(KV_DELETE, key, "");
    return applier_write(r, &request);
}

struct kv_response applier_put_at(struct applier *r, const char *key, const char *value,
                                  int64_t prev_revision) {
    struct kv_request request = request_of(KV_PUT, key, value);
    request.has_prev_revision = true;
    request.prev_revision = prev_revision;
    return applier_write(r, &request);
}

struct kv_response applier_delete_at(struct applier *r, const char *key, int64_t prev_revision) {
    struct kv_request request = request_of(KV_DELETE, key, "");
    request.has_prev_revision = true;
    request.prev_revision = prev_revision;
    return applier_write(r, &request);
}

struct kv_response applier_put_as(struct applier *r, uint64_t client_id, uint64_t sequence,
                                  const char *key, const char *value) {
    struct kv_request request = request_of(KV_PUT, key, value);
    request.has_request_id = true;
    request.client_id = client_id;
    request.sequence = sequence;
    return applier_write(r, &request);
}

struct kv_response applier_compact(struct applier *r, int64_t revision) {
    struct kv_request request = {.operation = KV_COMPACT, .revision = revision};
    return applier_write(r, &request);
}

void applier_compact_all(struct applier *r, int64_t revision) {
    struct kv_request request = {.operation = KV_SWEEP};
    assert_int_equal(applier_compact(r, revision).status, STATUS_OK);
    while (applier_meta(r)->sweep_revision != 0)
        assert_int_equal(applier_write(r, &request).status, STATUS_OK);
}

/* ---- Reads --------------------------------------------------------------------------------- */

struct kv_response applier_get(struct applier *r, const char *key) {
    struct kv_request request = request_of(KV_GET, key, "");
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    return response;
}

struct kv_response applier_scan(struct applier *r, const char *start, const char *end,
                                int64_t limit) {
    struct kv_request request = request_of(KV_SCAN, start, "");
    struct kv_response response;
    request.end = bytes_of_text(end);
    request.limit = limit;
    kv_machine_read(r->machine, &request, &response);
    return response;
}

const char *applier_value(struct applier *r, const char *key) {
    static char text[256];
    struct kv_response response = applier_get(r, key);
    assert_int_equal(response.status, STATUS_OK);
    if (!response.is_found)
        return "";
    struct bytes value = response.item.value;
    snprintf(text, sizeof text, "%.*s", (int)value.len, (const char *)value.data);
    return text;
}

const struct kv_meta *applier_meta(const struct applier *r) {
    return kv_machine_meta(r->machine);
}

/* ---- Flushes and restarts ------------------------------------------------------------------ */

void applier_freeze(struct applier *r) {
    r->flush = kv_machine_freeze(r->machine);
    assert_non_null(r->flush);
}

void applier_store(struct applier *r) {
    memory_base_flush(r->base, r->flush);
    r->is_stored = true;
}

void applier_finish(struct applier *r) {
    enum status status = kv_machine_flushed(r->machine, r->flush->generation, r->flush->number);
    assert_int_equal(status, STATUS_OK);
    r->flush = NULL;
    r->is_stored = false;
}

void applier_flush(struct applier *r) {
    applier_freeze(r);
    applier_store(r);
    applier_finish(r);
}

void applier_use_steps(struct applier *r, size_t step_work) {
    r->config.step_work = step_work;
    applier_restart(r);
}

void applier_restart(struct applier *r) {
    kv_machine_free(r->machine);
    r->flush = NULL;
    r->is_stored = false;
    start_machine(r);
    for (size_t i = applier_meta(r)->applied_index; i < r->log_count; i++) {
        struct kv_response response;
        assert_int_equal(apply(r, &r->log[i], &response), STATUS_OK);
    }
}
