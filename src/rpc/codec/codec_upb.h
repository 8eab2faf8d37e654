/* What the codecs share of upb: bytes as its views, and messages parsed where they lie. Private to
 * them. */
#ifndef PHALANX_RPC_CODEC_UPB_H
#define PHALANX_RPC_CODEC_UPB_H

#include "base/bounds.h"
#include "base/bytes.h"

#include "upb/encode.h"
#include "upb/upb.h"

#include <grpc/slice.h>

#include <stdbool.h>
#include <string.h>

/* Parse a message of `type`; NULL when it is none. Its strings lie in `body`, but those of a
 * message of up to 16 bytes in the arena. */
#define RPC__PARSE(type, body, arena) \
    type##_parse_ex((body).len == 0 ? "" : (const char *)(body).data, (body).len, NULL, \
                    kUpb_DecodeOption_AliasString, (arena))

/* Memory for parsing what others send. A field of two bytes can take a hundred once it is parsed,
 * so a message that needs more than a limit fails to parse. Most fit the block. */
struct rpc__parser {
    upb_alloc alloc;
    size_t left_bytes;
    _Alignas(max_align_t) char block[1024];
};

/* Free the arena as usual, before the parser is gone. */
upb_Arena *rpc__parser_init(struct rpc__parser *parser, size_t bytes_max);

/* Enough for any request that has no long list. upb copies unknown fields, and rounds them up. */
#define RPC__PARSED_BYTES_MAX(body) (MIB + 2 * (body).len)

static inline upb_StringView rpc__view_of(struct bytes bytes) {
    return upb_StringView_FromDataAndSize((const char *)bytes.data, bytes.len);
}

static inline struct bytes rpc__bytes_of(upb_StringView view) {
    return bytes_of(view.data, view.size);
}

/* False, and nothing written: it is too long, or has a zero inside. */
static inline bool rpc__take_text(upb_StringView view, char *ret_text, size_t size) {
    if (view.size >= size || (view.size > 0 && memchr(view.data, 0, view.size) != NULL))
        return false;
    if (view.size > 0)
        memcpy(ret_text, view.data, view.size);
    ret_text[view.size] = '\0';
    return true;
}

/* The message as bytes, in memory of their own that goes with the slice: all of it taken at once,
 * since upb would otherwise take and copy it again at each doubling. `bytes_max` is an upper
 * bound. */
grpc_slice rpc__encode(const void *message, const upb_MiniTable *layout, size_t bytes_max);

#endif
