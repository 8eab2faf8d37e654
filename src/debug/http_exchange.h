/* What the files behind http_server.h share. */
#ifndef PHALANX_DEBUG_HTTP_EXCHANGE_H
#define PHALANX_DEBUG_HTTP_EXCHANGE_H

#include "debug/http_server.h"

struct mg_connection;
struct mg_request_info;

/* The part of a response that is not sent yet. */
struct http_output {
    uint8_t *data; /* malloc'd */
    size_t len;
    bool is_broken; /* some output was lost because memory ran out */
};

struct http_exchange {
    const struct mg_request_info *request;
    struct mg_connection *connection; /* NULL: the request was submitted */
    const struct node_viewer *viewer; /* NULL: the request arrived on the HTTP port */
    struct http_output output;
    void *stream; /* the handler's state, malloc'd; NULL: the response is not a stream */
};

/* Whether the request's method is GET or HEAD. */
bool http__is_allowed(const struct mg_request_info *request);

#endif
