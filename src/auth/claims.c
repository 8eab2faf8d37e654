#include "auth/claims.h"

#include <json-c/json.h>
#include <stdlib.h>

/* Objects and lists inside of others, so that nobody can exhaust the stack. */
#define DEPTH_MAX 8

/* The caller's, by json_object_put(). NULL: it is no object. */
static struct json_object *parse_with(struct bytes json, int flags) {
    struct json_tokener *reader = json_tokener_new_ex(DEPTH_MAX);
    CHECK(reader != NULL);
    json_tokener_set_flags(reader, flags);
    struct json_object *object =
        json_tokener_parse_ex(reader, (const char *)json.data, (int)json.len);
    bool is_whole = json_tokener_get_error(reader) == json_tokener_success &&
                    json_tokener_get_parse_end(reader) == json.len;
    json_tokener_free(reader);
    if (is_whole && json_object_is_type(object, json_type_object))
        return object;
    json_object_put(object);
    return NULL;
}

/* In strict mode, json-c 0.18 takes every byte beyond ASCII for a control character. So the syntax
 * is checked on a copy without them. */
static struct json_object *parse(struct bytes json) {
    uint8_t *ascii = malloc(json.len + 1);
    CHECK(ascii != NULL);
    for (size_t i = 0; i < json.len; i++)
        ascii[i] = json.data[i] < 0x80 ? json.data[i] : '?';
    struct json_object *strict = parse_with(bytes_of(ascii, json.len), JSON_TOKENER_STRICT);
    struct json_object *object = strict ? parse_with(json, JSON_TOKENER_VALIDATE_UTF8) : NULL;
    json_object_put(strict);
    free(ascii);
    return object;
}

bool auth__claims_are_valid(struct bytes json) {
    struct json_object *object = parse(json);
    json_object_put(object);
    return object != NULL;
}

bool auth__claims_text(struct bytes json, const char *name, uint8_t *ret_text, size_t size,
                       size_t *ret_len) {
    struct json_object *object = parse(json), *value = NULL;
    bool is_text = json_object_object_get_ex(object, name, &value) &&
                   json_object_is_type(value, json_type_string) &&
                   (size_t)json_object_get_string_len(value) <= size;
    if (is_text) {
        *ret_len = (size_t)json_object_get_string_len(value);
        memcpy(ret_text, json_object_get_string(value), *ret_len);
    }
    json_object_put(object);
    return is_text;
}

static bool is_number(const struct json_object *value) {
    if (!json_object_is_type(value, json_type_int) && !json_object_is_type(value, json_type_double))
        return false;
    double number = json_object_get_double(value);
    return number >= 0 && number < 0x1p62;
}

bool auth__claims_number(struct bytes json, const char *name, uint64_t *ret_number) {
    struct json_object *object = parse(json), *value = NULL;
    bool is_there = json_object_object_get_ex(object, name, &value);
    if (is_there)
        *ret_number = is_number(value) ? (uint64_t)json_object_get_double(value) : 0;
    json_object_put(object);
    return is_there;
}

bool auth__claims_are_numbers(struct bytes json, const char *const *names) {
    struct json_object *object = parse(json), *value = NULL;
    bool is_valid = object != NULL;
    for (; is_valid && *names != NULL; names++)
        is_valid = !json_object_object_get_ex(object, *names, &value) || is_number(value);
    json_object_put(object);
    return is_valid;
}
