/* A request's call of the gRPC server, as an HTTP/2 stream on a socket within the process.
 *
 * The gateway controls the stream's window, so it learns a response's length before receiving it.
 * Data that does not fit in memory stays with the server. Each event schedules the request. */
#ifndef PHALANX_GATEWAY_CALL_H
#define PHALANX_GATEWAY_CALL_H

#include "gateway/buffer.h"
#include "rpc/rpc.h"

#include <sys/queue.h>

/* Before each message: a flag for compression, and the length. */
#define GATEWAY__PREFIX_BYTES ((size_t)5)

/* Initial stream window: the bytes that the server may send before a window update. */
#define GATEWAY__WINDOW_BYTES (16 * KIB)

#define GATEWAY__DETAIL_BYTES_MAX ((size_t)1024)

/* Part of a struct gateway__request. Begins as all zeros. */
struct gateway__call {
    LIST_ENTRY(gateway__call) link;
    struct gateway__backend *backend; /* NULL: the call is not in flight */
    int32_t stream_id;
    size_t window_bytes; /* how many bytes the server may still send */
    bool has_started;

    struct gateway__buffer out; /* messages with their prefixes, like `in` */
    bool is_out_complete;

    struct gateway__buffer headers;
    struct gateway__buffer in;
    struct gateway__buffer trailers;
    bool has_headers; /* a call that fails at once has only trailers */
    bool has_ended;   /* the trailers are complete, and have a status */
};

/* Borrows `metadata`, a list of fields. On failure, the call ends with an error status. */
void gateway__call_start(struct gateway__call *call, const char *path,
                         const struct gateway__buffer *metadata);
void gateway__call_put_message(struct gateway__call *call, struct bytes message);
/* Resume sending. Call this after changing `out` or `is_out_complete`. */
void gateway__call_flush(struct gateway__call *call);

/* Let `in` grow to `bytes`. */
void gateway__call_allow(struct gateway__call *call, size_t bytes);
/* The length of the first message of `in` with its prefix; 0: the prefix has not arrived. */
size_t gateway__call_next_bytes(const struct gateway__call *call);

/* Cancel the call and end it with this status, unless it has already ended. */
void gateway__call_fail(struct gateway__call *call, enum rpc_code code, const char *detail);
/* Returns the gRPC status of a call that has ended. */
enum rpc_code gateway__call_status(const struct gateway__call *call,
                                   char ret_detail[static GATEWAY__DETAIL_BYTES_MAX]);

/* Cancel the call if it is in flight, free its buffers, and zero the struct. */
void gateway__call_clear(struct gateway__call *call);

/* Whether a client may set this metadata: the name is well-formed, and is reserved neither for HTTP
 * nor for the caller information that nodes and the gateway add. */
bool gateway__is_client_metadata(const char *name);

#endif
