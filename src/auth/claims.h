/* Reads the members of a JSON object, as web tokens have them. Private to the room. */
#ifndef PHALANX_AUTH_CLAIMS_H
#define PHALANX_AUTH_CLAIMS_H

#include "base/bytes.h"
#include "base/check.h"

/* Whether it is an object at all. The others are for those only. */
bool auth__claims_are_valid(struct bytes json);

/* The text of this name, into `ret_text`; its length, at most `size`. False: the object has none,
 * or it is too long. */
MUST_USE bool auth__claims_text(struct bytes json, const char *name, uint8_t *ret_text, size_t size,
                                size_t *ret_len);

/* The same for a number, without its fraction. What is no number from 0 on counts as 0. */
MUST_USE bool auth__claims_number(struct bytes json, const char *name, uint64_t *ret_number);

/* Whether it is an object in which each of these names, up to a NULL, is absent or a number from 0
 * to below 2^62. */
bool auth__claims_are_numbers(struct bytes json, const char *const *names);

#endif
