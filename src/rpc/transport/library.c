/* The gRPC core as a library of this process. */
#include "rpc/rpc.h"
#include "rpc/transport/grpc_release.h"

#include <grpc/grpc.h>

void rpc_init(void) {
    rpc__grpc_init();
}

void rpc_shutdown(void) {
    grpc_shutdown_blocking(); /* so that nothing of it runs while the process ends */
}
