/* Connections that wait for their clients: for the rest of a request, to take a response, or on a
 * stream. civetweb would spend a worker on each; here one thread looks after all of them. */
#ifndef PHALANX_DEBUG_HTTP_PARKING_H
#define PHALANX_DEBUG_HTTP_PARKING_H

#include "debug/http_exchange.h"

struct http_parking;

/* Borrows `config`, for its on_stream(). Never NULL. */
struct http_parking *http__parking_new(const struct http_server_config *config);

/* Call before civetweb stops. Connections parked later are closed by http__parking_free(). */
void http__parking_stop(struct http_parking *parking);
void http__parking_free(struct http_parking *parking);

/* On a worker, before civetweb reads. Parks the connection until the head of its request has
 * arrived, and then gives it back. */
void http__parking_await_request(struct http_parking *parking,
                                 const struct mg_connection *connection);

/* Counts a stream that is about to be sent. False: HTTP_STREAMS_MAX are open. */
bool http__parking_add_stream(struct http_parking *parking);

/* On a worker. Sends what the socket takes at once, and parks the connection if more is to follow.
 * Takes the exchange's output and stream. */
void http__parking_send(struct http_parking *parking, const struct mg_connection *connection,
                        struct http_exchange *exchange);

#endif
