#include "kv/load.h"

#include "base/mix.h"
#include "kv/auth.h"
#include "kv/compaction.h"
#include "kv/lease.h"

#include <stdlib.h>

/* ---- Versions ------------------------------------------------------------------------------ */

/* A key's place in both tables of the key index. It is in at most one of them. */
struct slots {
    struct kv_slot live;
    struct kv_slot deleted;
};

static enum status find_slots(struct kv_machine *m, const struct kv_loaded_version *loaded,
                              struct slots *ret_slots) {
    struct bytes key = loaded->item.key;
    bool fits = false;
    enum status status = kv__change_fits(m, key, &fits);
    if (status != STATUS_OK || !fits)
        return status == STATUS_OK ? STATUS_PRECONDITION : status;
    status = kv__key_find(m, KV_TABLE_KEY, key, &ret_slots->live);
    if (status != STATUS_OK)
        return status;
    return ret_slots->live.is_found || m->meta.deleted_count == 0
               ? kv__key_find_absent(m, KV_TABLE_DELETED, key, &ret_slots->deleted)
               : kv__key_find(m, KV_TABLE_DELETED, key, &ret_slots->deleted);
}

static void count_keys(struct kv_meta *meta, const struct kv_loaded_version *loaded,
                       const struct slots *slots) {
    const struct kv_item *item = &loaded->item;
    if (slots->live.is_found) {
        meta->key_count--;
        meta->key_value_bytes -= item->key.len + slots->live.entry.value_bytes;
    }
    if (!loaded->is_delete) {
        meta->key_count++;
        meta->key_value_bytes += item->key.len + item->value.len;
    }
    meta->deleted_count -= slots->deleted.is_found;
    meta->deleted_count += loaded->is_delete;
}

static void describe(const struct kv_loaded_version *loaded, struct kv_entry *entry,
                     struct kv_version *version) {
    const struct kv_item *item = &loaded->item;
    version->key = item->key;
    version->is_tombstone = loaded->is_delete;
    entry->create_revision = item->mod_revision;
    if (loaded->is_delete)
        return;
    entry->create_revision = version->create_revision = item->create_revision;
    entry->version = version->version = item->version;
    entry->lease = version->lease = item->lease;
    entry->value_bytes = item->value.len;
    version->value = item->value;
}

enum status kv_load_version(struct kv_machine *m, const struct kv_loaded_version *loaded,
                            kv_record_visit *write, void *context) {
    struct slots slots;
    if (loaded->item.key.len + loaded->item.value.len > ENTRY_BYTES_MAX)
        return STATUS_OVERLOAD;
    arena_clear(&m->scratch);
    enum status status = find_slots(m, loaded, &slots);
    if (status != STATUS_OK)
        return status;
    const struct kv_slot *to = loaded->is_delete ? &slots.deleted : &slots.live;
    const struct kv_slot *other = loaded->is_delete ? &slots.live : &slots.deleted;
    const struct kv_entry old = slots.deleted.is_found ? slots.deleted.entry : slots.live.entry;
    struct kv_place place = {.revision = loaded->item.mod_revision, .sub = loaded->sub};
    struct kv_entry entry;
    struct kv_version version;
    uint8_t path[KV_PATH_BYTES_MAX];
    kv__entry_follow(&old, place, &entry, &version, path);
    describe(loaded, &entry, &version);
    count_keys(&m->meta, loaded, &slots);
    status = kv__version_emit(m, &version, write, context);
    if (status == STATUS_OK)
        status = kv__key_write(m, to, &entry);
    if (status == STATUS_OK && other->is_found)
        status = kv__key_remove(m, other);
    return status == STATUS_OK ? kv__lease_move(m, &old, &entry) : status;
}

enum status kv_load_next_item(struct kv_machine *m, struct kv_item *item) {
    const struct kv_span rest = {item->key.len > 0 ? item->key : kv_smallest_key(),
                                 kv_smallest_key()};
    struct kv_key_cursor cursor;
    struct kv_version version;
    arena_clear(&m->scratch);
    enum status status = kv__key_seek(&cursor, m, KV_TABLE_KEY, &rest);
    if (status == STATUS_OK && bytes_equal(cursor.key, item->key))
        status = kv__key_next(&cursor);
    if (status != STATUS_OK)
        return status;
    status = kv__version_get(m, cursor.entry.place, &version);
    if (status == STATUS_OK)
        *item = kv__version_item(&version);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

/* ---- Users and roles ----------------------------------------------------------------------- */

static enum status visit_accounts(struct kv_machine *m, uint8_t table, kv_account_visit *visit,
                                  void *context) {
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek_in_table(&cursor, &m->view, bytes_of(&table, 1));
    for (; status == STATUS_OK; status = kv__cursor_next(&cursor))
        visit(context, table == KV_TABLE_USER ? "user" : "role",
              bytes_of(cursor.key.data + 1, cursor.key.len - 1),
              mix_fnv(MIX_FNV_BASIS, cursor.record));
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status kv_load_each_account(struct kv_machine *m, kv_account_visit *visit, void *context) {
    enum status status = visit_accounts(m, KV_TABLE_USER, visit, context);
    return status == STATUS_OK ? visit_accounts(m, KV_TABLE_ROLE, visit, context) : status;
}

enum status kv_load_user(struct kv_machine *m, struct bytes name, struct bytes password,
                         struct bytes *roles, size_t role_count) {
    const struct kv_user user = {.password = password, .roles = roles, .role_count = role_count};
    struct kv_response response;
    if (name.len > KEY_BYTES_MAX)
        return STATUS_OVERLOAD;
    arena_clear(&m->scratch);
    enum status status = kv__user_save(m, name, &user, &response);
    return status == STATUS_STALE ? STATUS_OVERLOAD : status;
}

enum status kv_load_role(struct kv_machine *m, struct bytes name, struct kv_permission *permissions,
                         size_t count) {
    const struct kv_role role = {.permissions = permissions, .count = count};
    struct kv_response response;
    if (name.len > KEY_BYTES_MAX)
        return STATUS_OVERLOAD;
    arena_clear(&m->scratch);
    enum status status = kv__role_save(m, name, &role, &response);
    return status == STATUS_STALE ? STATUS_OVERLOAD : status;
}

enum status kv_load_auth(struct kv_machine *m, bool is_enabled, int64_t revision) {
    struct kv_response response;
    CHECK(revision > 0);
    m->auth = (struct kv_auth_status){.is_enabled = is_enabled, .revision = revision};
    return kv__auth_save(m, &response);
}

/* ---- Commands ------------------------------------------------------------------------------ */

static enum status apply(struct kv_machine *m, const struct kv_command *command, raft_term term,
                         struct kv_response *ret_response) {
    size_t size = kv_command_size(&command->request);
    uint8_t *payload = malloc(size);
    if (!payload)
        return STATUS_NO_MEMORY;
    kv_command_encode(&command->request, command->logged_ms, payload, size);
    const struct raft_entry entry = {.index = m->meta.applied_index + 1,
                                     .term = term,
                                     .type = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(payload, size)};
    enum status status = kv_machine_apply(m, &entry, ret_response);
    while (status == STATUS_BUSY)
        status = kv_machine_resume(m, ret_response);
    free(payload);
    return status;
}

enum status kv_load_run(struct kv_machine *m, const struct kv_request *request,
                        struct kv_response *ret_response) {
    const struct kv_command command = {.logged_ms = m->meta.logged_ms, .request = *request};
    raft_index index = m->meta.applied_index;
    enum status status = apply(m, &command, m->meta.applied_term, ret_response);
    m->meta.applied_index = index;
    return status;
}

static struct kv_request setting_request(const char *name, struct bytes value) {
    return (struct kv_request){.operation = KV_SETTING,
                               .caller.is_replica = true,
                               .key = bytes_of_text(name),
                               .value = value};
}

static enum status run_setting(struct kv_machine *m, const struct kv_request *request) {
    struct kv_response response;
    enum status status = kv_load_run(m, request, &response);
    return status == STATUS_OK ? response.status : status;
}

enum status kv_load_setting(struct kv_machine *m, const char *name, struct bytes value) {
    const struct kv_request request = setting_request(name, value);
    return run_setting(m, &request);
}

/* u8 format 1, u8 has a request ID, u64 logged time, [u64 client, u64 sequence], u32 1,
 * u8 operation, u8 has a previous revision, [u64 that revision], u32 and u32 lengths, key,
 * value. */
static bool decode_command_1(struct bytes payload, struct kv_command *command) {
    enum { PUT = 1, DELETE = 2 };
    struct kv_request *request = &command->request;
    struct wire_reader r = wire_reader_of(payload);
    uint8_t format = wire_get_u8(&r);
    request->has_request_id = wire_get_u8(&r) != 0;
    command->logged_ms = wire_get_u64(&r);
    if (request->has_request_id) {
        request->client_id = wire_get_u64(&r);
        request->sequence = wire_get_u64(&r);
    }
    uint32_t operation_count = wire_get_u32(&r);
    uint8_t operation = wire_get_u8(&r);
    request->operation = operation == PUT ? KV_PUT : KV_DELETE;
    request->has_prev_revision = wire_get_u8(&r) != 0;
    if (request->has_prev_revision)
        request->prev_revision = (int64_t)wire_get_u64(&r);
    uint32_t key_len = wire_get_u32(&r);
    uint32_t value_len = wire_get_u32(&r);
    request->key = wire_get(&r, key_len);
    request->value = wire_get(&r, value_len);
    return wire_reader_is_done(&r) && format == 1 && operation_count == 1 &&
           (operation == PUT || operation == DELETE) && kv_request_check(request) == NULL;
}

enum status kv_load_entry_1(struct kv_machine *m, const struct raft_entry *entry) {
    struct kv_command command = {0};
    struct kv_response response;
    if (entry->type != RAFT_ENTRY_COMMAND)
        return kv_machine_apply(m, entry, &response);
    CHECK(entry->index == m->meta.applied_index + 1);
    return decode_command_1(entry->payload, &command) ? apply(m, &command, entry->term, &response)
                                                      : STATUS_CORRUPT;
}

/* ---- Where the history continues ----------------------------------------------------------- */

enum status kv_load_revision(struct kv_machine *m, int64_t revision, int64_t compact_revision) {
    const struct kv_request request = {.operation = KV_COMPACT, .revision = compact_revision};
    struct kv_response response;
    CHECK(compact_revision <= revision);
    m->meta.revision = revision;
    return compact_revision > m->meta.compact_revision ? kv__compact(m, &request, &response)
                                                       : STATUS_OK;
}

void kv_load_position(struct kv_machine *m, raft_index applied_index, raft_term applied_term) {
    m->meta.applied_index = applied_index;
    m->meta.applied_term = applied_term;
}

enum status kv_load_configuration(struct kv_machine *m,
                                  const struct raft_configuration *configuration) {
    uint8_t body[sizeof(uint64_t) + RAFT_CONFIGURATION_BYTES_MAX];
    struct bytes old = {0};
    enum status status = kv__view_get(&m->view, kv__configuration_key(), &old);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    if (!configuration)
        return old.data ? kv__machine_remove(m, kv__configuration_key(), old) : STATUS_OK;
    struct wire_writer w = wire_writer_of(body, sizeof body);
    wire_put_u64(&w, configuration->index);
    w.len += raft_configuration_encode(configuration, body + w.len, sizeof body - w.len);
    return kv__machine_put(m, kv__configuration_key(), old, bytes_of(body, w.len),
                           (struct bytes){0});
}
