/* Headers, trailers or query parameters, kept in a buffer as names and values that each end with a
 * zero. Header names are in lower case, and those of HTTP/2 stand for the first line of HTTP/1.1:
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
/* In base64, as gRPC wants it of names that end with "-bin". */
void gateway__fields_add_binary(struct gateway__buffer *fields, const char *name,
                                struct bytes value);
/* Add the parameters of "a=1&b", decoded. Overwrites `query`. */
void gateway__fields_add_query(struct gateway__buffer *fields, char *query);

/* Advance `field`, which begins as all zeros. False: it was the last. */
bool gateway__fields_next(const struct gateway__buffer *fields, struct gateway__field *field);
/* The first value of this name, or NULL. */
const char *gateway__fields_find(const struct gateway__buffer *fields, const char *name);
/* How many have this name and this value; NULL: any value. */
size_t gateway__fields_count(const struct gateway__buffer *fields, const char *name,
                             const char *value);

/* Replace each %XX but %00 by its byte, in place. */
void gateway__percent_decode(char *text);

/* What follows `prefix` in `text`. NULL: it begins otherwise, or is NULL. */
const char *gateway__after(const char *text, const char *prefix);

#endif
