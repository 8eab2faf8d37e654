/* Headers, trailers or query parameters, kept in a buffer as names and values that each end with a
 * NUL. Header names are in lower case. HTTP/2 pseudo-headers represent the HTTP/1.1 request line:
 * ":method", ":path". */
#ifndef PHALANX_GATEWAY_FIELDS_H
#define PHALANX_GATEWAY_FIELDS_H

#include "gateway/buffer.h"

struct gateway__field {
    const char *name;
    const char *value;
};

void gateway__fields_add(struct gateway__buffer *fields, const char *name, const char *value);
void gateway__fields_add_number(struct gateway__buffer *fields, const char *name, uint64_t value);
/* Add the value in base64, which gRPC requires for names that end with "-bin". */
void gateway__fields_add_binary(struct gateway__buffer *fields, const char *name,
                                struct bytes value);
/* Add the parameters of "a=1&b", decoded. Overwrites `query`. */
void gateway__fields_add_query(struct gateway__buffer *fields, char *query);

/* Advance `field`, which starts zeroed. Returns false if there are no more fields. */
bool gateway__fields_next(const struct gateway__buffer *fields, struct gateway__field *field);
/* The first value of this name, or NULL. */
const char *gateway__fields_find(const struct gateway__buffer *fields, const char *name);
/* Count the fields with this name and value. A NULL `value` matches any value. */
size_t gateway__fields_count(const struct gateway__buffer *fields, const char *name,
                             const char *value);

/* Returns the rest of `text` after `prefix`, or NULL if `text` is NULL or lacks the prefix. */
const char *gateway__after(const char *text, const char *prefix);

#endif
