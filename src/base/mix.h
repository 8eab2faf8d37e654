/* Numbers from numbers: SplitMix64 (Steele, Lea, Flood 2014), pseudo-random numbers from a seed
 * and a mixing function; and a quick hash of bytes. */
#ifndef PHALANX_MIX_H
#define PHALANX_MIX_H

#include "base/bytes.h"

#include <stdint.h>

#define MIX_STEP 0x9e3779b97f4a7c15

/* A bijection in which each bit of the result depends on every bit of `z`. */
static inline uint64_t mix_bits(uint64_t z) {
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return z ^ (z >> 31);
}

/* The next number of the sequence; advances `state`. */
static inline uint64_t mix_next(uint64_t *state) {
    return mix_bits(*state += MIX_STEP);
}

/* FNV-1a, 64 bits (Fowler, Noll, Vo), continued from `hash`. */
#define MIX_FNV_BASIS 0xcbf29ce484222325

static inline uint64_t mix_fnv(uint64_t hash, struct bytes bytes) {
    for (size_t i = 0; i < bytes.len; i++)
        hash = (hash ^ bytes.data[i]) * 0x100000001b3;
    return hash;
}

#endif
