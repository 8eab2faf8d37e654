#include "rpc/server/blocking.h"

#include "os/clock.h"

#include <errno.h>

/* How often a waiting thread looks whether it still should. */
#define LOOK_MS 100

void rpc__blocking_init(struct rpc__blocking *blocking, struct rpc__stream *stream) {
    CHECK((void *)blocking == rpc__stream_user(stream));
    blocking->stream = stream;
    pthread_mutex_init(&blocking->lock, NULL);
    clock_cond_init(&blocking->changed);
}

/* ---- Events -------------------------------------------------------------------------------- */

static void set(struct rpc__stream *stream, bool *flag) {
    struct rpc__blocking *blocking = rpc__stream_user(stream);
    pthread_mutex_lock(&blocking->lock);
    *flag = true;
    pthread_cond_signal(&blocking->changed);
    pthread_mutex_unlock(&blocking->lock);
}

void rpc__blocking_on_message(struct rpc__stream *stream, grpc_slice message) {
    struct rpc__blocking *blocking = rpc__stream_user(stream);
    CHECK(!blocking->has_message); /* the reader asks for the next when it has taken this one */
    blocking->message = grpc_slice_ref(message);
    set(stream, &blocking->has_message);
}

void rpc__blocking_on_half_close(struct rpc__stream *stream) {
    struct rpc__blocking *blocking = rpc__stream_user(stream);
    set(stream, &blocking->has_heard_all);
}

void rpc__blocking_on_room(struct rpc__stream *stream) {
    struct rpc__blocking *blocking = rpc__stream_user(stream);
    set(stream, &blocking->has_room);
}

void rpc__blocking_on_over(struct rpc__stream *stream) {
    struct rpc__blocking *blocking = rpc__stream_user(stream);
    set(stream, &blocking->is_over);
    rpc__stream_unref(stream);
}

void rpc__blocking_on_free(struct rpc__stream *stream) {
    struct rpc__blocking *blocking = rpc__stream_user(stream);
    if (blocking->has_message)
        grpc_slice_unref(blocking->message);
    pthread_cond_destroy(&blocking->changed);
    pthread_mutex_destroy(&blocking->lock);
}

/* ---- Waiting ------------------------------------------------------------------------------- */

/* With the lock: until something has changed, for `ms` at most. Returns how long that was, 0 when
 * something has. */
static uint64_t wait_a_little(struct rpc__blocking *blocking, uint64_t ms) {
    const struct timespec until = clock_after(ms);
    int error = pthread_cond_timedwait(&blocking->changed, &blocking->lock, &until);
    return error == ETIMEDOUT ? ms : 0;
}

static bool is_draining(const struct rpc__blocking *blocking) {
    return atomic_load(&rpc__stream_server(blocking->stream)->is_dismissed);
}

/* With the lock. */
static enum status wait_for_message(struct rpc__blocking *blocking, uint64_t timeout_ms) {
    uint64_t left_ms = timeout_ms;
    while (!blocking->has_message && !blocking->has_heard_all && !blocking->is_over) {
        if (is_draining(blocking))
            return STATUS_ABORTED;
        if (left_ms == 0)
            return STATUS_TIMEOUT;
        left_ms -= wait_a_little(blocking, left_ms < LOOK_MS ? left_ms : LOOK_MS);
    }
    return blocking->has_message || blocking->has_heard_all ? STATUS_OK : STATUS_ABORTED;
}

enum status rpc__blocking_read(struct rpc__blocking *blocking, uint64_t timeout_ms,
                               grpc_slice *ret_message, bool *ret_has_message) {
    pthread_mutex_lock(&blocking->lock);
    enum status status = wait_for_message(blocking, timeout_ms);
    bool has_message = status == STATUS_OK && blocking->has_message;
    if (has_message)
        blocking->has_message = false;
    pthread_mutex_unlock(&blocking->lock);
    if (status != STATUS_OK)
        return status;
    *ret_has_message = has_message;
    if (has_message) {
        *ret_message = blocking->message;
        rpc__stream_receive(blocking->stream);
    }
    return STATUS_OK;
}

enum status rpc__blocking_write(struct rpc__blocking *blocking, grpc_slice message,
                                bool (*is_to_give_up)(struct rpc__blocking *blocking,
                                                      uint64_t waited_ms)) {
    enum status status;
    uint64_t waited_ms = 0;
    while ((status = rpc__stream_send(blocking->stream, &message, 1)) == STATUS_OVERLOAD) {
        pthread_mutex_lock(&blocking->lock);
        if (!blocking->has_room && !blocking->is_over)
            waited_ms += wait_a_little(blocking, LOOK_MS);
        blocking->has_room = false;
        pthread_mutex_unlock(&blocking->lock);
        if (is_to_give_up(blocking, waited_ms))
            rpc__stream_cancel(blocking->stream, GRPC_STATUS_CANCELLED,
                               "the client did not read the response");
    }
    return status == STATUS_OK ? STATUS_OK : STATUS_ABORTED;
}
