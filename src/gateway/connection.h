/* A socket with a buffer for each direction, and the protocol that is spoken on it. */
#ifndef PHALANX_GATEWAY_CONNECTION_H
#define PHALANX_GATEWAY_CONNECTION_H

#include "gateway/buffer.h"
#include "gateway/internal.h"

#include <netinet/in.h>

/* Nothing is added to a connection's buffer that holds this much. */
#define GATEWAY__BUFFER_BYTES (32 * KIB)

struct gateway__connection;
struct gateway__request;

struct gateway__protocol {
    /* Consume `in` and fill `out`. False: close the connection once `out` is sent. */
    bool (*step)(struct gateway__connection *connection);
    /* Free `state`. The requests are freed afterwards. */
    void (*close)(struct gateway__connection *connection);
    /* Optional: the request has changed, and a step follows. May free the request. */
    void (*update)(struct gateway__request *request);
};

struct gateway__connection {
    struct gateway__task task;
    LIST_ENTRY(gateway__connection) link;
    struct gateway *gateway;
    const struct gateway_listener_config *listener; /* NULL for an outgoing connection */
    char host[INET6_ADDRSTRLEN];                    /* the client's address */
    admission_client client;
    int fd;
    struct ssl_st *tls; /* or NULL */

    const struct gateway__protocol *protocol; /* NULL: the connection is closing */
    void *state;                              /* owned by the protocol */
    LIST_HEAD(, gateway__request) requests;
    struct gateway__buffer in;
    struct gateway__buffer out;

    uint64_t active_at_ms;     /* when data was last sent, or a request had nothing to send */
    uint64_t heard_at_ms;      /* when data was last received */
    uint64_t refused_until_ms; /* a stranger is disconnected at this time; 0: it is none */
    bool is_readable;
    bool has_hung_up;  /* the other side sends no more */
    bool has_read_all; /* the other side has hung up, and all its data was read into `in` */
    bool is_draining;  /* no further requests are accepted */
    bool is_shut_down; /* this side sends no more */
    bool is_broken;    /* the connection is freed when its task next runs */
};

/* Both functions take ownership of `fd`. On failure, the connection is closed. */
void gateway__connection_accept(struct gateway_listener *listener, int fd, bool has_tls);
struct gateway__connection *gateway__connection_new(struct gateway *gateway, int fd,
                                                    const struct gateway__protocol *protocol,
                                                    void *state);

void gateway__connection_schedule(struct gateway__connection *connection);
void gateway__connection_on_events(struct gateway__connection *connection, uint32_t epoll_events);
void gateway__connection_check_timeouts(struct gateway__connection *connection);
/* Close the connection when its requests have ended. */
void gateway__connection_drain(struct gateway__connection *connection);
/* Close the connection when its task next runs, discarding unsent data. */
void gateway__connection_break(struct gateway__connection *connection);

/* Close the protocol, and continue with another. The requests stay. */
void gateway__connection_switch(struct gateway__connection *connection,
                                const struct gateway__protocol *protocol, void *state);

/* These switch to a protocol. */
void gateway__http1_begin(struct gateway__connection *connection);
void gateway__http2_begin(struct gateway__connection *connection);
void gateway__websocket_begin(struct gateway__request *request);
void gateway__tunnel_begin(struct gateway__request *request);

/* Write HTTP/1.1 headers and the empty line after them. */
void gateway__http1_put_headers(struct gateway__buffer *out, const struct gateway__buffer *fields);

#endif
