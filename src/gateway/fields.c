#include "gateway/fields.h"

#include "base/check.h"
#include "base/percent.h"

#include <openssl/evp.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void gateway__fields_add(struct gateway__buffer *fields, const char *name, const char *value) {
    gateway__buffer_put(fields, bytes_of(name, strlen(name) + 1));
    gateway__buffer_put(fields, bytes_of(value, strlen(value) + 1));
}

void gateway__fields_add_number(struct gateway__buffer *fields, const char *name, uint64_t value) {
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    gateway__fields_add(fields, name, text);
}

void gateway__fields_add_binary(struct gateway__buffer *fields, const char *name,
                                struct bytes value) {
    uint8_t *text = malloc((value.len + 2) / 3 * 4 + 1);
    CHECK(text != NULL);
    EVP_EncodeBlock(text, value.data, (int)value.len);
    gateway__fields_add(fields, name, (const char *)text);
    free(text);
}

void gateway__fields_add_query(struct gateway__buffer *fields, char *query) {
    while (query != NULL) {
        char *value = strsep(&query, "&");
        char *name = strsep(&value, "=");
        percent_decode(name);
        if (value != NULL)
            percent_decode(value);
        gateway__fields_add(fields, name, value != NULL ? value : "");
    }
}

bool gateway__fields_next(const struct gateway__buffer *fields, struct gateway__field *field) {
    const char *first = (const char *)gateway__buffer_bytes(fields).data;
    const char *name = field->value == NULL ? first : field->value + strlen(field->value) + 1;
    const char *end = first + fields->len;
    const char *name_end = memchr(name, '\0', (size_t)(end - name));
    if (name_end == NULL || memchr(name_end + 1, '\0', (size_t)(end - name_end - 1)) == NULL)
        return false;
    *field = (struct gateway__field){name, name_end + 1};
    return true;
}

const char *gateway__fields_find(const struct gateway__buffer *fields, const char *name) {
    for (struct gateway__field field = {0}; gateway__fields_next(fields, &field);)
        if (strcmp(field.name, name) == 0)
            return field.value;
    return NULL;
}

size_t gateway__fields_count(const struct gateway__buffer *fields, const char *name,
                             const char *value) {
    size_t count = 0;
    for (struct gateway__field field = {0}; gateway__fields_next(fields, &field);)
        count +=
            strcmp(field.name, name) == 0 && (value == NULL || strcmp(field.value, value) == 0);
    return count;
}

const char *gateway__after(const char *text, const char *prefix) {
    size_t len = strlen(prefix);
    return text != NULL && strncmp(text, prefix, len) == 0 ? text + len : NULL;
}
