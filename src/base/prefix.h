/* Whether some bytes begin with others. */
#ifndef PHALANX_BASE_PREFIX_H
#define PHALANX_BASE_PREFIX_H

#include "base/bytes.h"

static inline bool has_prefix(struct bytes bytes, struct bytes prefix) {
    return bytes_equal(bytes_of(bytes.data, least(bytes.len, prefix.len)), prefix);
}

#endif
