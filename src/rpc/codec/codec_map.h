/* Maps a protobuf message to a struct and back, with one list of fields for both directions:
 *
 *     static void map_start(struct rpc__map *m, phalanx_v1_StartPair *message,
 *                           struct rpc_start *start) {
 *         RPC__MAP(StartPair, counter, start->counter);
 *         RPC__MAP(StartPair, nonce, start->nonce);
 *     }
 *
 * Each macro calls upb's generated getter or setter, so the compiler checks names and types. It
 * expects `m` and `message` in scope. Encoding never writes to the struct, so an encoder may cast
 * its `const` away. */
#ifndef PHALANX_RPC_CODEC_MAP_H
#define PHALANX_RPC_CODEC_MAP_H

#include "base/bounds.h"
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "upb/encode.h"

struct rpc__map {
    bool is_decoding;
    upb_Arena *arena;
    const char *problem;         /* a static decoding error; NULL: the message is valid */
    void *root;                  /* the outermost message */
    const upb_MiniTable *layout; /* the layout of `root`, when encoding */
};

/* ---- Whole messages -------------------------------------------------------------------------- */

/* Starts an encoding in a new arena, and evaluates to the empty message. */
#define RPC__MAP_NEW(m, type) RPC__MAP_NEW_OF(m, phalanx_v1_##type)

/* The same for a message of any package, by its full name. */
#define RPC__MAP_NEW_OF(m, type) \
    ((type *)rpc__map_set_root(m, &type##_msginit, type##_new(rpc__map_start(m, false))))

/* The message as bytes, which the caller owns. Frees the arena. */
grpc_slice rpc__map_encode(struct rpc__map *m);
/* The same without a copy, for a large message: the slice takes the arena. */
grpc_slice rpc__map_encode_in_place(struct rpc__map *m);

/* Starts a decoding in a new arena, and evaluates to the message. If `body` is malformed, the
 * problem is set and the message is empty. */
#define RPC__MAP_PARSE(m, type, body) \
    ((phalanx_v1_##type *)(rpc__map_parsed( \
                               m, RPC__PARSE(phalanx_v1_##type, body, rpc__map_start(m, true)), \
                               "the body is not a valid " #type) \
                               ? (m)->root \
                               : rpc__allocated(phalanx_v1_##type##_new((m)->arena))))

/* Ends a decoding and frees its arena. Returns the problem, or NULL. */
const char *rpc__map_finish(struct rpc__map *m);

/* Sets the problem unless `is_valid`, or there is one already. */
void rpc__map_require(struct rpc__map *m, bool is_valid, const char *problem);

/* A decoded string as it lies in `body`, so that it outlives the arena. */
static inline struct bytes rpc__view_in_body(struct bytes body, upb_StringView view) {
    return rpc__bytes_in_body(body, view.data, view.size);
}

/* ---- Fields ---------------------------------------------------------------------------------- */

/* A number or a boolean. */
#define RPC__MAP(type, field, value) \
    (m->is_decoding ? (void)((value) = RPC__GET(type, field)) : RPC__SET(type, field, value))

/* A struct bytes. Decoded, it lies in the body or in the arena: see rpc__view_in_body(). */
#define RPC__MAP_BYTES(type, field, value) \
    (m->is_decoding ? (void)((value) = rpc__bytes_of(RPC__GET(type, field))) \
                    : RPC__SET(type, field, rpc__view_of(value)))

/* An array of char. A text that is too long, or has a zero inside, is truncated. That is a
 * problem, and the macro evaluates to false. */
#define RPC__MAP_TEXT(type, field, array) \
    (m->is_decoding ? rpc__map_take_text(m, RPC__GET(type, field), array, sizeof(array)) \
                    : (RPC__SET(type, field, upb_StringView_FromString(array)), true))

/* An enum, where `numbers` is an array with the protocol's number for each of our values. An
 * unknown number, as of a later version, is decoded as our first value. */
#define RPC__MAP_ENUM(type, field, value, numbers) \
    (m->is_decoding ? (void)((value) = rpc__map_find(numbers, sizeof(numbers) / sizeof(int32_t), \
                                                     RPC__GET(type, field))) \
                    : RPC__SET(type, field, (numbers)[value]))

/* An optional number, which is present if `flag` is set. */
#define RPC__MAP_OPTIONAL(type, field, value, flag) \
    ((m->is_decoding ? (void)((flag) = RPC__GET(type, has_##field)) : (void)0), \
     (flag) ? RPC__MAP(type, field, value) : (void)0)

/* An optional number, which is present unless it is NODE_UNKNOWN. */
#define RPC__MAP_KNOWN(type, field, value) \
    ((m->is_decoding ? RPC__GET(type, has_##field) : (value) != NODE_UNKNOWN) \
         ? RPC__MAP(type, field, value) \
         : (void)(m->is_decoding && ((value) = NODE_UNKNOWN)))

/* A nested message, for which it calls `map`. Decoding skips an absent one, and allocates
 * nothing. */
#define RPC__MAP_CHILD(type, field, map, pointer) \
    (!m->is_decoding ? map(m, rpc__allocated(RPC__CHANGE(type, mutable_##field)), pointer) \
     : RPC__GET(type, has_##field) ? map(m, (void *)RPC__GET(type, field), pointer) \
                                   : (void)0)

/* The length of a list of messages. More than `count_max` are a problem, and decoded as none. */
#define RPC__MAP_COUNT(type, field, count, count_max) \
    (m->is_decoding ? ((void)phalanx_v1_##type##_##field(message, &(count)), \
                       rpc__map_limit(m, &(count), count_max)) \
                    : CHECK((count) <= (count_max)))

/* Likewise for a list without a limit. Decoding points `array` to zeros in the arena. */
#define RPC__MAP_ARRAY(type, field, count, array) \
    (m->is_decoding ? ((void)phalanx_v1_##type##_##field(message, &(count)), \
                       (void)((array) = rpc__array_new(m->arena, count, sizeof *(array)))) \
                    : (void)0)

/* Evaluates to an item of a list of messages. Encoding appends one, so go through them in order. */
#define RPC__MAP_ITEM(type, field, index) \
    (m->is_decoding ? (void *)phalanx_v1_##type##_##field(message, NULL)[index] \
                    : rpc__allocated(RPC__CHANGE(type, add_##field)))

/* For fields that need code of their own in each direction. */
#define RPC__GET(type, field) phalanx_v1_##type##_##field(message)
#define RPC__SET(type, field, value) phalanx_v1_##type##_set_##field(message, value)
#define RPC__CHANGE(type, accessor) phalanx_v1_##type##_##accessor(message, m->arena)

/* ---- Behind the macros ----------------------------------------------------------------------- */

upb_Arena *rpc__map_start(struct rpc__map *m, bool is_decoding);
void *rpc__map_set_root(struct rpc__map *m, const upb_MiniTable *layout, void *root);
bool rpc__map_parsed(struct rpc__map *m, void *root, const char *problem);
bool rpc__map_take_text(struct rpc__map *m, upb_StringView view, char *ret_text, size_t size);
unsigned rpc__map_find(const int32_t *numbers, size_t count, int32_t number);
void rpc__map_limit(struct rpc__map *m, size_t *count, size_t count_max);

/* Both abort when out of memory, as gRPC does. The array is zeroed, and never NULL. */
void *rpc__allocated(void *memory);
void *rpc__array_new(upb_Arena *arena, size_t count, size_t size);

#endif
