#include "base/json.h"

#include "base/bounds.h"

#include <sodium.h>

void json_begin_value(struct json *j, const char *key) {
    if (j->needs_comma)
        text_put(j->w, ",");
    j->needs_comma = true;
    if (!key)
        return;
    text_put_quoted(j->w, bytes_of_text(key));
    text_put(j->w, ":");
}

void json_open(struct json *j, const char *key, char bracket) {
    json_begin_value(j, key);
    text_put_bytes(j->w, bytes_of(&bracket, 1));
    j->needs_comma = false;
}

void json_close(struct json *j, char bracket) {
    text_put_bytes(j->w, bytes_of(&bracket, 1));
    j->needs_comma = true;
}

void json_bytes(struct json *j, const char *key, struct bytes value) {
    json_begin_value(j, key);
    text_put_quoted(j->w, value);
}

void json_text(struct json *j, const char *key, const char *value) {
    json_bytes(j, key, bytes_of_text(value));
}

void json_u64(struct json *j, const char *key, uint64_t value) {
    json_begin_value(j, key);
    text_put_u64(j->w, value);
}

void json_i64(struct json *j, const char *key, int64_t value) {
    json_begin_value(j, key);
    text_put_i64(j->w, value);
}

void json_bool(struct json *j, const char *key, bool value) {
    json_begin_value(j, key);
    text_put_bool(j->w, value);
}

void json_hex(struct json *j, const char *key, uint64_t value) {
    json_begin_value(j, key);
    text_put(j->w, "\"");
    text_put_hex(j->w, value);
    text_put(j->w, "\"");
}

void json_hex_bytes(struct json *j, const char *key, struct bytes value) {
    json_begin_value(j, key);
    text_put(j->w, "\"");
    for (size_t i = 0; i < value.len; i++) {
        char pair[sizeof "ff"];
        text_put(j->w, sodium_bin2hex(pair, sizeof pair, &value.data[i], 1));
    }
    text_put(j->w, "\"");
}

void json_null(struct json *j, const char *key) {
    json_begin_value(j, key);
    text_put(j->w, "null");
}

void json_known(struct json *j, const char *key, uint64_t value) {
    if (value == NODE_UNKNOWN)
        json_null(j, key);
    else
        json_u64(j, key, value);
}

void json_thousandths(struct json *j, const char *key, uint64_t value) {
    if (value == NODE_UNKNOWN) {
        json_null(j, key);
        return;
    }
    json_begin_value(j, key);
    text_put_thousandths(j->w, value);
}
