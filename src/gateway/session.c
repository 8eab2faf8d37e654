#include "gateway/session.h"

#include "gateway/fields.h"

#include <stdlib.h>

/* Only streams are limited, so that a stalled one cannot block its neighbours. */
#define CONNECTION_WINDOW_BYTES (1 << 30)

static nghttp2_session_callbacks *callbacks_new(const struct gateway__session_config *config) {
    nghttp2_session_callbacks *callbacks = NULL;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, config->on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, config->on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, config->on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, config->on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, config->on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, config->on_stream_close);
    return callbacks;
}

/* These calls fail only without memory. */
nghttp2_session *gateway__session_new(const struct gateway__session_config *config) {
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, config->window_bytes},
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, config->streams_max},
    };
    nghttp2_session_callbacks *callbacks = callbacks_new(config);
    nghttp2_session *session = NULL;
    nghttp2_option *option = NULL;
    CHECK(nghttp2_option_new(&option) == 0);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    /* gRPC's status messages may end with a space, which HTTP forbids. */
    nghttp2_option_set_no_http_messaging(option, !config->is_server);
    if (config->is_server)
        CHECK(nghttp2_session_server_new2(&session, callbacks, config->context, option) == 0);
    else
        CHECK(nghttp2_session_client_new2(&session, callbacks, config->context, option) == 0);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    CHECK(nghttp2_submit_settings(session, 0, settings, sizeof settings / sizeof settings[0]) == 0);
    CHECK(nghttp2_session_set_local_window_size(session, 0, 0, CONNECTION_WINDOW_BYTES) == 0);
    return session;
}

static bool receive(nghttp2_session *session, struct gateway__connection *connection) {
    struct bytes data = gateway__buffer_bytes(&connection->in);
    bool is_valid = data.len == 0 || nghttp2_session_mem_recv(session, data.data, data.len) >= 0;
    gateway__buffer_clear(&connection->in);
    return is_valid;
}

bool gateway__session_step(nghttp2_session *session, struct gateway__connection *connection) {
    /* A client that does not read must not make frames pile up by sending more. */
    bool is_blocked = connection->listener != NULL && connection->out.len >= GATEWAY__BUFFER_BYTES;
    if (!is_blocked && !receive(session, connection))
        return false;
    while (connection->out.len < GATEWAY__BUFFER_BYTES) {
        const uint8_t *data = NULL;
        ssize_t len = nghttp2_session_mem_send(session, &data);
        if (len < 0)
            return false;
        if (len == 0)
            break;
        gateway__buffer_put(&connection->out, bytes_of(data, (size_t)len));
    }
    return !connection->has_read_all &&
           (nghttp2_session_want_read(session) || nghttp2_session_want_write(session));
}

nghttp2_nv *gateway__session_headers(const struct gateway__buffer *fields, size_t *ret_count) {
    size_t count = 0;
    for (struct gateway__field field = {0}; gateway__fields_next(fields, &field);)
        count++;
    nghttp2_nv *headers = calloc(count + 1, sizeof *headers);
    CHECK(headers != NULL);
    nghttp2_nv *next = headers;
    for (struct gateway__field field = {0}; gateway__fields_next(fields, &field);)
        *next++ = (nghttp2_nv){.name = (uint8_t *)field.name,
                               .namelen = strlen(field.name),
                               .value = (uint8_t *)field.value,
                               .valuelen = strlen(field.value)};
    *ret_count = count;
    return headers;
}
