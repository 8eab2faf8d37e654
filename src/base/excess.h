/* Subtraction of sizes that stops at zero. */
#ifndef PHALANX_BASE_EXCESS_H
#define PHALANX_BASE_EXCESS_H

#include <stdint.h>

/* By how much `bytes` exceeds `limit`; 0 if it does not. */
static inline uint64_t excess(uint64_t bytes, uint64_t limit) {
    return bytes > limit ? bytes - limit : 0;
}

#endif
