/* Decodes and validates frames from other nodes. Input is untrusted until it passes here. */
#include "rpc/peer/codec_raft.h"

#include "rpc/peer/codec_frames.h"

#include "phalanx/v1/raft.upb.h"

#include <stdlib.h>

/* Memory limit for one message's parsed frames, excluding its raw bytes. Valid senders stay far
 * below it: a batch of frames is at most 256 KiB, and an append has a bounded entry count. */
#define PARSED_BYTES_MAX (4 * MIB)

/* ---- Memory -------------------------------------------------------------------------------- */

/* An exchange with the arena it is parsed into. */
struct parsed {
    struct rpc__exchange exchange;
    upb_Arena *arena;
    struct rpc__parser parser;
};

struct rpc__exchange *rpc__exchange_parse(struct bytes body) {
    struct parsed *parsed = malloc(sizeof *parsed);
    if (parsed == NULL)
        return NULL;
    parsed->arena = rpc__parser_init(&parsed->parser, PARSED_BYTES_MAX);
    const phalanx_v1_ExchangeRequest *message =
        RPC__PARSE(phalanx_v1_ExchangeRequest, body, parsed->arena);
    if (message == NULL) {
        rpc__exchange_free(&parsed->exchange);
        return NULL;
    }
    const phalanx_v1_Frame *const *frames =
        phalanx_v1_ExchangeRequest_frames(message, &parsed->exchange.frame_count);
    parsed->exchange.frames = (const void *const *)frames;
    return &parsed->exchange;
}

void rpc__exchange_free(struct rpc__exchange *exchange) {
    if (exchange == NULL)
        return;
    struct parsed *parsed = (struct parsed *)exchange;
    upb_Arena_Free(parsed->arena);
    free(parsed);
}

/* ---- Frames -------------------------------------------------------------------------------- */

static void take_bytes(struct rpc__map *m, upb_StringView view, enum rpc_bytes_kind kind,
                       struct rpc__frame *frame) {
    frame->kind = RPC__FRAME_BYTES;
    frame->bytes_kind = kind;
    frame->bytes = rpc__bytes_of(view);
    rpc__map_require(m, view.size <= RPC_LINK_BYTES_MAX, "a note is too long");
}

static void take_frame(struct rpc__map *m, phalanx_v1_Frame *message, struct rpc__frame *frame) {
    switch (RPC__GET(Frame, kind_case)) {
    case phalanx_v1_Frame_kind_hello:
        frame->kind = RPC__FRAME_HELLO;
        frame->protocol_version = phalanx_v1_Hello_protocol_version(RPC__GET(Frame, hello));
        frame->hello = (struct rpc_hello){0};
        RPC__MAP_CHILD(Frame, hello, rpc__map_hello, &frame->hello);
        return;
    case phalanx_v1_Frame_kind_message:
        frame->message = (struct raft_message){0};
        if (!rpc__take_raft_kind(RPC__GET(Frame, message), &frame->message))
            return;
        frame->kind = RPC__FRAME_MESSAGE;
        RPC__MAP_CHILD(Frame, message, rpc__map_raft, &frame->message);
        return;
    case phalanx_v1_Frame_kind_bootstrap:
        take_bytes(m, RPC__GET(Frame, bootstrap), RPC_BYTES_BOOTSTRAP, frame);
        return;
    case phalanx_v1_Frame_kind_note:
        take_bytes(m, RPC__GET(Frame, note), RPC_BYTES_NOTE, frame);
        return;
    case phalanx_v1_Frame_kind_request:
        frame->kind = RPC__FRAME_REQUEST;
        RPC__MAP_CHILD(Frame, request, rpc__map_request, &frame->request);
        frame->request.is_detour = RPC__GET(Frame, is_detour);
        frame->request.forwarder =
            (struct raft_forwarder){RPC__GET(Frame, forwarder), RPC__GET(Frame, forwarder_term)};
        return;
    case phalanx_v1_Frame_kind_response:
        frame->kind = RPC__FRAME_RESPONSE;
        RPC__MAP_CHILD(Frame, response, rpc__map_response, &frame->response);
        rpc__map_require(m,
                         frame->response.index < RPC__NUMBER_MAX &&
                             frame->response.term < RPC__NUMBER_MAX,
                         "a number is too large");
        return;
    case phalanx_v1_Frame_kind_NOT_SET: return;
    }
}

enum status rpc__exchange_frame(struct rpc__exchange *exchange, size_t index,
                                struct rpc__frame *ret_frame) {
    struct rpc__map m = {.is_decoding = true, .arena = ((struct parsed *)exchange)->arena};
    CHECK(index < exchange->frame_count);
    ret_frame->kind = RPC__FRAME_UNKNOWN;
    take_frame(&m, (phalanx_v1_Frame *)exchange->frames[index], ret_frame);
    return m.problem == NULL ? STATUS_OK : STATUS_CORRUPT;
}
