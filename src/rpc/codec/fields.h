/* Steps through a protobuf message without parsing it. A field of two bytes can take a hundred once
 * it is parsed, so codecs count or split long lists first. */
#ifndef PHALANX_RPC_CODEC_FIELDS_H
#define PHALANX_RPC_CODEC_FIELDS_H

#include "base/wire.h"

struct rpc__field {
    uint64_t number;
    struct bytes content; /* the bytes of a string or a nested message; otherwise empty */
};

/* False: the message has ended, or is malformed, which sets `has_failed`. */
static inline bool rpc__field_next(struct wire_reader *r, struct rpc__field *ret_field) {
    enum { VARINT, FIXED_64, DELIMITED, GROUP_START, GROUP_END, FIXED_32 };
    if (r->len == 0 || r->has_failed)
        return false;
    uint64_t tag = wire_get_varint(r);
    *ret_field = (struct rpc__field){.number = tag >> 3};
    switch (tag & 7) {
    case VARINT: (void)wire_get_varint(r); break;
    case FIXED_64: (void)wire_get_u64(r); break;
    case DELIMITED: ret_field->content = wire_get_bytes(r); break;
    case FIXED_32: (void)wire_get_u32(r); break;
    default: r->has_failed = true; /* proto3 has no groups */
    }
    return !r->has_failed;
}

#endif
