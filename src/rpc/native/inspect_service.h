/* phalanx.v1.InspectService: usage, locks and changes. */
#ifndef PHALANX_RPC_NATIVE_INSPECT_SERVICE_H
#define PHALANX_RPC_NATIVE_INSPECT_SERVICE_H

#include "rpc/server/service.h"

extern const struct rpc_service rpc__inspect_service;

#endif
