/* JSON into a text_writer: the commas, and one function for each type of value. */
#ifndef PHALANX_JSON_H
#define PHALANX_JSON_H

#include "base/text.h"

struct json {
    struct text_writer *w;
    bool needs_comma; /* before the next value of this object or array */
};

/* Of all these, `key` is NULL inside an array and for the outermost value. A text that is not valid
 * UTF-8 is written as text_put_quoted() does. */
void json_open(struct json *j, const char *key, char bracket); /* '{' or '[' */
void json_close(struct json *j, char bracket);                 /* '}' or ']' */
void json_text(struct json *j, const char *key, const char *value);
/* Any bytes, as text_put_quoted() prints them. */
void json_bytes(struct json *j, const char *key, struct bytes value);
void json_u64(struct json *j, const char *key, uint64_t value);
void json_i64(struct json *j, const char *key, int64_t value);
void json_bool(struct json *j, const char *key, bool value);
/* Identities and hashes, as a text: numbers lose bits above 2^53 in most readers. */
void json_hex(struct json *j, const char *key, uint64_t value);
/* Two hexadecimal digits for each byte. */
void json_hex_bytes(struct json *j, const char *key, struct bytes value);
void json_null(struct json *j, const char *key);
/* The number, or null for NODE_UNKNOWN. */
void json_known(struct json *j, const char *key, uint64_t value);
/* Thousandths as a number with three decimals, or null for NODE_UNKNOWN. */
void json_thousandths(struct json *j, const char *key, uint64_t value);

/* For a value of another kind, which the caller then writes to `w`. */
void json_begin_value(struct json *j, const char *key);

#endif
