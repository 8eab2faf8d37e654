/* The load of each user and address over a sliding window, in a table of fixed size. When it is
 * full, the lightest client is added to the row of the rest. Any thread. */
#ifndef PHALANX_RPC_SERVER_CLIENTS_H
#define PHALANX_RPC_SERVER_CLIENTS_H

#include "node/node_clients.h"

struct rpc__identity {
    char address[NODE_CLIENT_BYTES_MAX]; /* empty: it is no client, but a node or the server */
    struct bytes user;                   /* borrowed */
};

struct rpc__clients;
struct rpc__client_row;

struct rpc__clients *rpc__clients_new(void);
void rpc__clients_free(struct rpc__clients *clients);

void rpc__clients_add(struct rpc__clients *clients, const struct rpc__identity *who,
                      const uint64_t measures[static NODE_WINDOW_MEASURES], uint64_t now_ms);

/* Counts a stream. Its row stays in the table until the stream is closed. */
struct rpc__client_row *rpc__clients_open_stream(struct rpc__clients *clients,
                                                 const struct rpc__identity *who, uint64_t now_ms);
void rpc__clients_add_watches(struct rpc__clients *clients, struct rpc__client_row *row,
                              int64_t watches);
void rpc__clients_close_stream(struct rpc__clients *clients, struct rpc__client_row *row,
                               int64_t watches);

/* The rows that are not all zeros, in no order. The caller frees the result. */
struct node_clients *rpc__clients_read(struct rpc__clients *clients, uint64_t now_ms);

#endif
