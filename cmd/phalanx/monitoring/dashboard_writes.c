#include "phalanx/monitoring/dashboard_writes.h"

#include "base/text.h"
#include "phalanx/output/encoding.h"

#include <json-c/json.h>
#include <stdlib.h>

/* ---- The request's body ---------------------------------------------------------------------- */

/* False: the field has another type. If it is absent, `ret_text->data` is nullptr. */
static bool take_text(struct json_object *object, const char *name, struct bytes *ret_text) {
    struct json_object *field = nullptr;
    bool exists = json_object_object_get_ex(object, name, &field);
    *ret_text = bytes_of(json_object_get_string(field), (size_t)json_object_get_string_len(field));
    return !exists || json_object_is_type(field, json_type_string);
}

/* False: the field is no natural number. If it is absent, the number is 0. */
static bool take_number(struct json_object *object, const char *name, int64_t *ret_number) {
    struct json_object *field = nullptr;
    bool exists = json_object_object_get_ex(object, name, &field);
    *ret_number = json_object_get_int64(field);
    return !exists || (json_object_is_type(field, json_type_int) && *ret_number >= 0);
}

static bool take_key(struct json_object *object, struct arena *arena, struct bytes *ret_key) {
    uint8_t key[2 * KEY_BYTES_MAX];
    size_t len = 0;
    struct bytes hex;
    if (!take_text(object, "key_hex", &hex) || hex.len == 0 || hex.len > sizeof key ||
        !cli_decode(CLI_HEX, (const char *)hex.data, key, &len) || 2 * len != hex.len)
        return false;
    *ret_key = arena_keep(arena, bytes_of(key, len));
    return true;
}

static bool take_lease(struct json_object *object, int64_t *ret_lease) {
    struct bytes hex;
    if (!take_text(object, "lease", &hex))
        return false;
    const char *digits = hex.data != nullptr ? (const char *)hex.data : "";
    *ret_lease = (int64_t)strtoull(digits, nullptr, 16);
    return hex.len <= 16 && strspn(digits, "0123456789abcdef") == hex.len;
}

/* Returns the problem, or nullptr. */
static const char *take_write(struct cli_page_writes *w, struct json_object *object) {
    struct cli_write *write = &w->writes[w->count];
    int64_t *at = &w->old_revisions[w->count];
    struct bytes value;
    if (!take_key(object, &w->arena, &write->key) ||
        !json_object_object_get_ex(object, "revision", nullptr) ||
        !take_number(object, "revision", &write->mod_revision))
        return "a write needs a key of 1 to 480 bytes, and a revision";
    if (!take_text(object, "value", &value) || !take_number(object, "at", at) ||
        !take_number(object, "follow", &w->readable_lens[w->count]) ||
        !take_lease(object, &write->lease))
        return "value must be text, at and follow numbers, and lease a hexadecimal ID";
    if (value.len > 0 && (!text_is_utf8(value) || memchr(value.data, '\0', value.len) != nullptr))
        return "the value is not text; use `phalanx put`";
    write->value = arena_keep(&w->arena, value);
    write->is_delete = value.data == nullptr && !json_object_object_get_ex(object, "at", nullptr);
    if (!write->is_delete && (value.data != nullptr) == (*at != 0))
        return "a write has either a value, or the revision of one";
    write->keeps_lease = write->mod_revision != 0;
    write->lease = write->keeps_lease ? 0 : write->lease;
    w->count++;
    return nullptr;
}

/* The tokener is not strict, because json-c 0.18 then refuses every byte beyond ASCII. */
bool cli_page_writes_parse(struct cli_page_writes *w, struct bytes body) {
    struct json_tokener *tokener = json_tokener_new();
    CHECK(tokener != nullptr && body.len <= LARGE_REQUEST_BYTES_MAX);
    struct json_object *list =
        json_tokener_parse_ex(tokener, (const char *)body.data, (int)body.len);
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    if (count == 0 || count > CLI_PAGE_WRITES_MAX)
        w->problem = "the page saves 1 to 100 keys in one revision; use `phalanx push` for more";
    for (size_t i = 0; i < count && w->problem == nullptr; i++)
        w->problem = take_write(w, json_object_array_get_idx(list, i));
    json_object_put(list);
    json_tokener_free(tokener);
    return w->problem == nullptr;
}

/* ---- Reads of the keys ----------------------------------------------------------------------- */

static enum cli_exit copy_value(struct cli_page_writes *w, size_t index, struct cli_caller *caller,
                                const char *command) {
    struct cli_write *write = &w->writes[index];
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = write->key,
                                                 .revision = w->old_revisions[index]}};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, command, &request, nullptr, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    if (response.result.item_count == 0) {
        w->problem = "the key has no value to restore there";
        return CLI_EXIT_NOT_FOUND;
    }
    write->value = arena_keep(&w->arena, response.result.items->value);
    write->lease = write->keeps_lease ? 0 : response.result.items->lease;
    return CLI_EXIT_OK;
}

enum cli_exit cli_page_writes_copy_values(struct cli_page_writes *w, struct cli_caller *caller,
                                          const char *command) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; end == CLI_EXIT_OK && i < w->count; i++)
        if (w->old_revisions[i] != 0)
            end = copy_value(w, i, caller, command);
    return end;
}

int64_t cli_page_writes_revision(const struct cli_page_writes *w, struct cli_caller *caller,
                                 const char *command) {
    struct kv_op reads[CLI_PAGE_WRITES_MAX];
    const struct kv_txn txn = {.success = reads, .success_count = w->count};
    struct kv_response response;
    for (size_t i = 0; i < w->count; i++)
        reads[i] = (struct kv_op){KV_OP_RANGE,
                                  .range = {.span.key = w->writes[i].key, .is_keys_only = true}};
    enum cli_exit end = cli_caller_etcd(caller, command, &(struct kv_request){.operation = KV_TXN},
                                        &txn, true, &response);
    return end == CLI_EXIT_OK ? response.revision : 0;
}
