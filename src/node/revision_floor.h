/* Raises the revision of a running cluster, before keys of a store with a higher revision are
 * imported. It travels as a setting (KV_SETTING) that takes effect once and is not stored. */
#ifndef PHALANX_REVISION_FLOOR_H
#define PHALANX_REVISION_FLOOR_H

#include "base/wire.h"

#define REVISION_FLOOR_SETTING "revision_floor"
#define REVISION_FLOOR_BYTES ((size_t)9)

struct revision_floor {
    int64_t revision;
    bool compacts; /* also compact at `revision`, if the store was below it */
};

static inline void revision_floor_write(const struct revision_floor *floor,
                                        uint8_t ret_value[static REVISION_FLOOR_BYTES]) {
    struct wire_writer w = wire_writer_of(ret_value, REVISION_FLOOR_BYTES);
    wire_put_u64(&w, (uint64_t)floor->revision);
    wire_put_u8(&w, floor->compacts);
}

static inline struct revision_floor revision_floor_read(struct bytes value) {
    struct wire_reader r = wire_reader_of(value);
    struct revision_floor floor = {.revision = (int64_t)wire_get_u64(&r)};
    floor.compacts = wire_get_u8(&r) != 0;
    return floor;
}

#endif
