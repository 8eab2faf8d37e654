/* Deadlines are moments on one clock. UINT64_MAX means never. */
#ifndef PHALANX_DEADLINE_H
#define PHALANX_DEADLINE_H

#include <stdint.h>

static inline uint64_t earliest(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t latest(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

#endif
