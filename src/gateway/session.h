/* What both uses of nghttp2 share: serving clients, and calling the gRPC server. */
#ifndef PHALANX_GATEWAY_SESSION_H
#define PHALANX_GATEWAY_SESSION_H

#include "gateway/connection.h"

#include <nghttp2/nghttp2.h>

struct gateway__session_config {
    bool is_server;
    uint32_t window_bytes; /* initial window of each stream; the session's owner renews it */
    uint32_t streams_max;
    void *context;
    nghttp2_on_begin_headers_callback on_begin_headers;
    nghttp2_on_header_callback on_header;
    nghttp2_on_data_chunk_recv_callback on_data;
    nghttp2_on_frame_recv_callback on_frame;
    nghttp2_on_frame_send_callback on_frame_sent;
    nghttp2_on_stream_close_callback on_stream_close;
};

nghttp2_session *gateway__session_new(const struct gateway__session_config *config);

/* The step of a gateway__protocol. */
bool gateway__session_step(nghttp2_session *session, struct gateway__connection *connection);

/* A malloc'd list that points into `fields`. */
nghttp2_nv *gateway__session_headers(const struct gateway__buffer *fields, size_t *ret_count);

static inline bool gateway__ends_stream(const nghttp2_frame *frame) {
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

#endif
