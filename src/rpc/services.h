/* The sets of services that a listener can serve (rpc_listener_config). Each ends with NULL. */
#ifndef PHALANX_RPC_SERVICES_H
#define PHALANX_RPC_SERVICES_H

struct rpc_service;

/* phalanx.v1, etcd's API, health and reflection. */
extern const struct rpc_service *const rpc_client_services[];

/* Raft's links and snapshots. */
extern const struct rpc_service *const rpc_peer_services[];

/* Both, for a port that clients and peers share. */
extern const struct rpc_service *const rpc_all_services[];

#endif
