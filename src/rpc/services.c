#include "rpc/services.h"

#include "rpc/etcd/service.h"
#include "rpc/native/inspect_service.h"
#include "rpc/native/service.h"
#include "rpc/peer/service.h"
#include "rpc/standard/service.h"

const struct rpc_service *const rpc_client_services[] = {&rpc__native_service,
                                                         &rpc__inspect_service, &rpc__etcd_service,
                                                         &rpc__standard_service, NULL};

const struct rpc_service *const rpc_peer_services[] = {&rpc__peer_service, NULL};

const struct rpc_service *const rpc_all_services[] = {&rpc__native_service, &rpc__inspect_service,
                                                      &rpc__etcd_service,   &rpc__standard_service,
                                                      &rpc__peer_service,   NULL};
