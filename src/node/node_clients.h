/* The load that each user and address puts on one node, for `phalanx clients`. */
#ifndef PHALANX_NODE_CLIENTS_H
#define PHALANX_NODE_CLIENTS_H

#include "node/node_certificate.h"
#include "node/node_report.h"

/* The most clients that a node tracks. Beyond that, the lightest are added up in one row. */
#define NODE_CLIENT_ROWS_MAX ((size_t)1024)

enum node_measure {
    /* In the last NODE_LOAD_WINDOW_MS: */
    NODE_CALLS,    /* also requests on a Pipeline, and streams that were opened */
    NODE_MESSAGES, /* stream messages, in both directions */
    NODE_BYTES,    /* in both directions */
    NODE_WAIT_US,  /* from the arrival of each call to its response */
    /* Open now: */
    NODE_STREAMS,
    NODE_WATCHES,
};
#define NODE_WINDOW_MEASURES NODE_STREAMS
#define NODE_MEASURES (NODE_WATCHES + 1)

struct node_client_row {
    char address[NODE_CLIENT_BYTES_MAX]; /* empty: this row sums all other clients */
    uint8_t user[KEY_BYTES_MAX];
    size_t user_len; /* 0: nobody has logged in */
    uint64_t measures[NODE_MEASURES];
    /* In the last NODE_CURRENT_S whole seconds. Only the node itself knows these two. */
    uint64_t current_requests; /* calls and messages */
    uint64_t current_bytes;
};

/* A certificate that a client uses now, or last used within NODE_LOAD_WINDOW_MS. */
struct node_client_certificate {
    struct node_certificate certificate;
    char address[NODE_CLIENT_BYTES_MAX];
    uint64_t connections; /* open now */
};

struct node_clients {
    uint64_t member; /* the node's identity */
    size_t count;
    struct node_client_row rows[NODE_CLIENT_ROWS_MAX];
    size_t certificate_count;
    struct node_client_certificate certificates[NODE_CLIENT_ROWS_MAX];
};

#endif
