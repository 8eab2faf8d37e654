#include "kv/setting.h"

#include "base/prefix.h"
#include "kv/load.h"
#include "node/revision_floor.h"
#include "node/revocations.h"

static struct kv_internal_key key_of(struct bytes name) {
    struct kv_internal_key key = {.data = {KV_TABLE_SETTING}, .len = 1 + name.len};
    CHECK(name.len > 0 && name.len <= KEY_BYTES_MAX);
    memcpy(key.data + 1, name.data, name.len);
    return key;
}

static enum status put(struct kv_machine *m, struct bytes name, struct bytes value,
                       raft_index index) {
    struct kv_internal_key key = key_of(name);
    struct bytes old = {0};
    uint8_t head[16];
    struct wire_writer w = wire_writer_of(head, sizeof head);
    wire_put_u64(&w, m->meta.logged_ms);
    wire_put_u64(&w, index);
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &old);
    if (status == STATUS_OK || status == STATUS_NOT_FOUND)
        status = kv__machine_put(m, kv__internal_key(&key), old, bytes_of(head, w.len), value);
    return status;
}

enum status kv_machine_read_rules(struct kv_machine *m, struct read_rules *ret_rules,
                                  raft_index *ret_index) {
    struct kv_setting setting;
    enum status status = kv_machine_setting(m, bytes_of_text(READ_RULES_SETTING), &setting);
    if (status == STATUS_NOT_FOUND) {
        *ret_rules = read_rules_near(); /* what a change starts from: see read_rules.h */
        *ret_index = 0;
        return STATUS_OK;
    }
    if (status != STATUS_OK)
        return status;
    *ret_index = setting.index;
    if (!read_rules_read(setting.value, ret_rules)) {
        *ret_rules = read_rules_strict();
        *ret_index = KV_RULES_UNKNOWN;
    }
    return STATUS_OK;
}

/* If nobody can read the rules any more, they give way. */
static enum status change_read_rules(struct kv_machine *m, struct bytes change, raft_index index,
                                     struct kv_response *response) {
    struct read_rules rules;
    raft_index old_index;
    uint8_t value[READ_RULES_BYTES_MAX];
    enum status status = kv_machine_read_rules(m, &rules, &old_index);
    if (status != STATUS_OK)
        return status;
    const char *problem = read_rules_change(&rules, change);
    if (problem) {
        *response = (struct kv_response){.status = STATUS_PRECONDITION,
                                         .is_not_applied = true,
                                         .detail = problem};
        return STATUS_OK;
    }
    return put(m, bytes_of_text(READ_RULES_SETTING),
               bytes_of(value, read_rules_write(&rules, value)), index);
}

static enum status raise_revision(struct kv_machine *m, struct revision_floor floor,
                                  struct kv_response *response) {
    if (floor.revision > KV_LOAD_REVISION_MAX)
        *response = (struct kv_response){.status = STATUS_INVALID,
                                         .is_not_applied = true,
                                         .detail = "revision: must be below 2^62"};
    else if (floor.revision > m->meta.revision)
        return kv_load_revision(m, floor.revision, floor.compacts ? floor.revision : 0);
    return STATUS_OK;
}

enum status kv_machine_revocations(struct kv_machine *m, size_t number, struct bytes *ret_list) {
    uint8_t name[REVOCATIONS_NAME_BYTES];
    struct kv_setting setting = {0};
    enum status status = kv_machine_setting(m, revocations_name(number, name), &setting);
    *ret_list = setting.value;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* Writes the list with the revocation of `change` to `memory`. STATUS_PRECONDITION: it is full. */
static enum status extend_list(struct kv_machine *m, size_t number, struct bytes change,
                               uint64_t now_ms, struct arena *memory, struct bytes *ret_list) {
    struct bytes old;
    enum status status = kv_machine_revocations(m, number, &old);
    if (status != STATUS_OK)
        return status;
    size_t capacity = least(old.len + change.len,
                            number == 0 ? REVOCATIONS_FIRST_BYTES_MAX : REVOCATIONS_PAGE_BYTES_MAX);
    uint8_t *list = arena_take(memory, capacity);
    if (list == nullptr)
        return STATUS_NO_MEMORY;
    struct wire_reader r = wire_reader_of(change);
    struct wire_writer w = wire_writer_of(list, capacity);
    if (number == 0)
        revocations_add(old, revocation_get(&r), &w);
    else
        revocations_add_to_page(old, revocation_get(&r), now_ms, &w);
    *ret_list = bytes_of(list, w.len);
    return w.has_failed ? STATUS_PRECONDITION : STATUS_OK;
}

enum status kv_machine_place_revocation(struct kv_machine *m, uint64_t now_ms, struct arena *memory,
                                        struct kv_request *request) {
    struct wire_reader r = wire_reader_of(request->value);
    const struct revocation added = revocation_get(&r);
    struct bytes list;
    CHECK(bytes_equal(request->key, bytes_of_text(REVOCATIONS_SETTING)));
    enum status status = extend_list(m, 0, request->value, now_ms, memory, &list);
    if (status != STATUS_PRECONDITION)
        return status;
    size_t number = revocations_page_of(added.user, added.serial);
    uint8_t *name = arena_take(memory, REVOCATIONS_NAME_BYTES);
    status =
        name ? extend_list(m, number, request->value, now_ms, memory, &list) : STATUS_NO_MEMORY;
    if (status == STATUS_OK) {
        request->key = revocations_name(number, name);
        request->value = list;
    }
    return status;
}

enum status kv_load_revocations(struct kv_machine *m,
                                const struct bytes added[static REVOCATION_LISTS],
                                revocation_visit *visit, void *context) {
    struct arena memory = {};
    struct bytes old[REVOCATION_LISTS] = {}, lists[REVOCATION_LISTS];
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < REVOCATION_LISTS; i++) {
        status = kv_machine_revocations(m, i, &old[i]);
        lists[i] = old[i] = arena_keep(&memory, old[i]);
    }
    if (status == STATUS_OK && !revocations_merge(lists, added, &memory, visit, context))
        status = STATUS_CORRUPT;
    uint8_t name[REVOCATIONS_NAME_BYTES];
    for (size_t i = 0; status == STATUS_OK && i < REVOCATION_LISTS; i++)
        if (lists[i].data != old[i].data)
            status = put(m, revocations_name(i, name), lists[i], m->meta.applied_index + 1);
    arena_close(&memory);
    return status;
}

static enum status add_revocation(struct kv_machine *m, struct bytes change, raft_index index,
                                  struct kv_response *response) {
    struct bytes list;
    enum status status = extend_list(m, 0, change, 0, &m->scratch, &list);
    if (status != STATUS_PRECONDITION)
        return status == STATUS_OK ? put(m, bytes_of_text(REVOCATIONS_SETTING), list, index)
                                   : status;
    *response = (struct kv_response){.status = STATUS_PRECONDITION,
                                     .is_not_applied = true,
                                     .detail = REVOCATIONS_FULL_TEXT};
    return STATUS_OK;
}

enum status kv__setting_put(struct kv_machine *m, const struct kv_request *request,
                            raft_index index, struct kv_response *response) {
    if (bytes_equal(request->key, bytes_of_text(READ_RULE_SETTING)))
        return change_read_rules(m, request->value, index, response);
    if (bytes_equal(request->key, bytes_of_text(REVISION_FLOOR_SETTING)))
        return raise_revision(m, revision_floor_read(request->value), response);
    if (bytes_equal(request->key, bytes_of_text(REVOCATIONS_SETTING)))
        return add_revocation(m, request->value, index, response);
    return put(m, request->key, request->value, index);
}

static enum status decode(struct bytes record, struct kv_setting *ret_setting) {
    struct wire_reader r = kv__machine_body(record);
    struct kv_setting setting = {.set_at_ms = wire_get_u64(&r)};
    setting.index = wire_get_u64(&r);
    setting.value = bytes_of(r.data, r.len);
    if (r.has_failed)
        return STATUS_CORRUPT;
    *ret_setting = setting;
    return STATUS_OK;
}

enum status kv_machine_setting(struct kv_machine *m, struct bytes name,
                               struct kv_setting *ret_setting) {
    struct kv_internal_key key = key_of(name);
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    return status == STATUS_OK ? decode(record, ret_setting) : status;
}

enum status kv__settings_each(struct kv_machine *m, struct bytes prefix, kv_setting_visit *visit,
                              void *context) {
    struct kv_internal_key first = key_of(prefix);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek_in_table(&cursor, &m->view, kv__internal_key(&first));
    while (status == STATUS_OK && has_prefix(cursor.key, kv__internal_key(&first))) {
        struct kv_setting setting;
        status = decode(cursor.record, &setting);
        if (status == STATUS_OK)
            status = visit(context, setting.value);
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}
