/* Compresses answers that are large and made for one request. */
#ifndef PHALANX_DEBUG_GZIP_H
#define PHALANX_DEBUG_GZIP_H

#include "base/bytes.h"

/* Returns how many bytes of `packed` it takes; 0: there is no memory, or no room. */
size_t debug__gzip(struct bytes text, uint8_t *packed, size_t capacity);

#endif
