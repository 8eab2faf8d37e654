/* What the HTTP gateway says about its clients, on the connections of rpc_server_connect(). */
#ifndef PHALANX_RPC_SERVER_IN_PROCESS_H
#define PHALANX_RPC_SERVER_IN_PROCESS_H

#include "admission/admission.h"
#include "rpc/rpc.h"

struct rpc_call;
struct rpc_server;

/* Metadata about the real client, which the server trusts on these connections only: its address,
 * and the common name of its verified certificate. */
#define RPC_CLIENT_HOST "phalanx-client-host"
#define RPC_CLIENT_NAME "phalanx-client-name-bin"
/* That name for a JSON request. As in etcd it authenticates nobody; it only goes into origins. */
#define RPC_JSON_CLIENT_NAME "phalanx-json-client-name-bin"

/* The client to charge for the call's memory: rpc_client_of_socket(), in decimal. */
#define RPC_CLIENT_NUMBER "phalanx-client-number"

/* The client on an accepted connection; 0 for -1. Any thread. */
admission_client rpc_client_of_socket(int fd);

/* Why a request of this client to the host `authority` is refused for its address, as a static
 * text. NULL: it is not. Any thread. */
const char *rpc_client_refusal(struct rpc_server *server, admission_client client,
                               struct bytes authority, enum rpc_code *ret_code);
/* Whether the gateway got this client's connection only to tell it that. */
bool rpc_client_is_refused(admission_client client);

/* The user agent of calls whose responses become JSON. */
#define RPC_JSON_USER_AGENT "phalanx-gateway"

/* For the server: whether the gateway has made this call for a JSON request. */
bool rpc__call_is_json(const struct rpc_call *call);

/* For the server: copy the value of one of those keys, and return its length. 0: the call came
 * another way, or has no such value that fits. */
size_t rpc__in_process_metadata(const struct rpc_call *call, const char *key, void *value,
                                size_t capacity);

#endif
