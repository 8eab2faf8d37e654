/* Long node names. Versions before 2.3 treat them as corruption, and must never receive one. */
#ifndef PHALANX_BASE_NAME_H
#define PHALANX_BASE_NAME_H

#include "base/bounds.h"

#include <stdbool.h>
#include <string.h>

/* For messages. */
#define NAME_LONG_RULE "names of more than 63 characters need version 2.3 or later on every member"

static inline bool name_is_long(const char *name) {
    return strlen(name) >= SHORT_NAME_BYTES_MAX;
}

/* Whether a node of this version accepts long names. False for an empty (unknown) version. */
static inline bool name_may_be_long_in(const char *version) {
    return strverscmp(version, "2.3") >= 0;
}

#endif
