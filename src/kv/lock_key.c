#include "kv/lock_key.h"

#include "kv/task.h"

#define RECORD_PART 0xfb

/* ---- Forms ----------------------------------------------------------------------------------- */

struct bytes kv__lock_folder(struct bytes key) {
    while (key.len > 0 && key.data[key.len - 1] != '/')
        key.len--;
    return key;
}

/* Clients print a negative number with a sign, also in hexadecimal. */
static bool is_number(struct bytes text, int64_t number, unsigned base) {
    for (uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number; rest != 0; rest /= base)
        if (text.len == 0 || text.data[--text.len] != (uint8_t) "0123456789abcdef"[rest % base])
            return false;
    return bytes_equal(text, bytes_of_text(number < 0 ? "-" : ""));
}

/* Servers choose positive 63-bit numbers, and nearly all of those have 14 to 16 digits,
 * with a letter among them. A timestamp has none. */
static bool may_name_lease(struct bytes text) {
    char digits[17] = "";
    if (text.len < 14 || text.len > 16)
        return false;
    memcpy(digits, text.data, text.len);
    return strspn(digits, "0123456789abcdef") == text.len && digits[0] != '0' &&
           strpbrk(digits, "abcdef") && (text.len < 16 || digits[0] < '8');
}

enum kv_lock_form kv__lock_form(struct bytes key, int64_t lease, uint64_t value_bytes) {
    const struct bytes python = bytes_of_text("/locks/");
    size_t folder_len = kv__lock_folder(key).len;
    struct bytes last = bytes_of(key.data + folder_len, key.len - folder_len);
    if (folder_len > 0 && (lease != 0 ? is_number(last, lease, 16) || is_number(last, lease, 10)
                                      : may_name_lease(last)))
        return KV_LOCK_QUEUED;
    bool is_python = key.len > python.len && memcmp(key.data, python.data, python.len) == 0;
    return is_python || (lease != 0 && value_bytes == 0) ? KV_LOCK_SINGLE : KV_LOCK_NONE;
}

/* ---- Records --------------------------------------------------------------------------------- */

/* STATUS_NOT_FOUND: the key has no origin record. `ret_name` is set in any case. */
static enum status find_record(struct kv_machine *m, struct bytes key, int64_t create_revision,
                               struct kv_internal_key *ret_name, struct bytes *ret_record) {
    uint64_t revision = htobe64((uint64_t)create_revision);
    uint32_t sum = htobe32(kv__crc32c(0, key));
    struct wire_writer w = wire_writer_of(ret_name->data, sizeof ret_name->data);
    wire_put_u8(&w, KV_TABLE_CONFIGURATION);
    wire_put_u8(&w, RECORD_PART);
    wire_put(&w, &revision, sizeof revision);
    wire_put(&w, &sum, sizeof sum);
    ret_name->len = w.len;
    return kv__view_get(&m->view, kv__internal_key(ret_name), ret_record);
}

/* Whether the folder of an existing key has no other key. */
static enum status is_alone(struct kv_machine *m, struct bytes key, bool *ret_is_alone) {
    uint8_t end[KEY_BYTES_MAX];
    struct kv_key_cursor cursor;
    const struct kv_span folder = kv_prefix_span(kv__lock_folder(key), end);
    enum status status = kv__key_seek(&cursor, m, KV_TABLE_KEY, &folder);
    if (status == STATUS_OK)
        status = kv__key_next(&cursor);
    *ret_is_alone = status == STATUS_NOT_FOUND;
    return *ret_is_alone ? STATUS_OK : status;
}

static enum status store(struct kv_machine *m, struct bytes key, enum kv_lock_form form,
                         struct bytes name) {
    const struct kv_origin origin = kv__request_origin(&m->task->command.request);
    uint8_t head[2 + WIRE_VARINT_BYTES_MAX + IP_V6_BYTES];
    bool is_free = form == KV_LOCK_SINGLE;
    enum status status =
        is_free || key.len >= KEY_BYTES_MAX ? STATUS_OK : is_alone(m, key, &is_free);
    struct wire_writer w = wire_writer_of(head, sizeof head);
    wire_put_u8(&w, is_free);
    wire_put_varint(&w, origin.at_ms);
    wire_put_bytes(&w, bytes_of(origin.address.data, origin.address.len));
    return status == STATUS_OK
               ? kv__machine_put(m, name, (struct bytes){0}, bytes_of(head, w.len), origin.user)
               : status;
}

static enum kv_lock_form leased_form(struct bytes key, const struct kv_entry *entry) {
    return entry->lease != 0 ? kv__lock_form(key, entry->lease, entry->value_bytes) : KV_LOCK_NONE;
}

enum status kv__lock_key_changed(struct kv_machine *m, struct bytes key, const struct kv_entry *old,
                                 const struct kv_entry *new) {
    struct kv_internal_key name;
    struct bytes record;
    if (!m->task->command.request.has_lock_origins)
        return STATUS_OK;
    enum kv_lock_form form = leased_form(key, new);
    bool begins = form != KV_LOCK_NONE && old->version == 0;
    bool ends = form == KV_LOCK_NONE && leased_form(key, old) != KV_LOCK_NONE;
    if (!begins && !ends)
        return STATUS_OK;
    enum status status = find_record(m, key, (ends ? old : new)->create_revision, &name, &record);
    if (status == STATUS_NOT_FOUND)
        return begins ? store(m, key, form, kv__internal_key(&name)) : STATUS_OK;
    return status == STATUS_OK && ends ? kv__machine_remove(m, kv__internal_key(&name), record)
                                       : status;
}

enum status kv__lock_key_origin(struct kv_machine *m, struct bytes key, int64_t create_revision,
                                struct kv_origin *ret_origin, bool *ret_was_free) {
    struct kv_internal_key name;
    struct bytes record;
    enum status status = find_record(m, key, create_revision, &name, &record);
    if (status != STATUS_OK)
        return status;
    struct wire_reader r = kv__machine_body(record);
    *ret_was_free = wire_get_u8(&r) != 0;
    *ret_origin = (struct kv_origin){.at_ms = wire_get_varint(&r)};
    bool is_valid = ip_of_bytes(wire_get_bytes(&r), &ret_origin->address) && !r.has_failed;
    ret_origin->user = bytes_of(r.data, r.len);
    return is_valid ? STATUS_OK : STATUS_CORRUPT;
}
