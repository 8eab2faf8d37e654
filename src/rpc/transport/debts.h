/* Finds the connection with the most data stuck in gRPC. For the memory guard's thread only. */
#ifndef PHALANX_RPC_TRANSPORT_DEBTS_H
#define PHALANX_RPC_TRANSPORT_DEBTS_H

#include <stddef.h>
#include <stdint.h>

struct rpc__debtor {
    size_t index;
    uint64_t debt_bytes; /* sent beyond its delivered messages; 0: there is no debtor */
};
/* Returns the client with the highest debt among those that have sent data since the last call. */
struct rpc__debtor rpc__connections_mark(void);
void rpc__connection_shed(size_t index);
/* The traffic that marks have found since the surge began, up to a limit for each connection. A
 * connection that was shed counts for nothing. */
void rpc__connections_begin_surge(void);
uint64_t rpc__connections_surge_bytes(uint64_t each_bytes_max);
/* Returns the client with the highest debt at the last mark, among those that have sent at least
 * `sent_bytes_min` since the surge began. */
struct rpc__debtor rpc__connections_surge_debtor(uint64_t sent_bytes_min);

#endif
