/* /debug/keys. */
#include "debug/pages.h"

static void put_key(struct json *j, const struct debug_key *key) {
    json_open(j, NULL, '{');
    json_bytes(j, "key", bytes_of(key->key, key->key_len));
    json_hex_bytes(j, "key_hex", bytes_of(key->key, key->key_len));
    json_bytes(j, "value", bytes_of(key->value, key->value_len));
    json_u64(j, "value_bytes", key->value_bytes);
    json_i64(j, "mod_revision", key->mod_revision);
    json_i64(j, "version", key->version);
    json_close(j, '}');
}

void debug__print_keys(const struct debug_keys *keys, struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_open(&j, "items", '[');
    for (size_t i = 0; i < keys->count; i++)
        put_key(&j, &keys->keys[i]);
    json_close(&j, ']');
    json_bool(&j, "more", keys->has_more);
    json_close(&j, '}');
    text_put(w, "\n");
}
