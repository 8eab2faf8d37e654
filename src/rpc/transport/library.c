/* The gRPC core as a library of this process. */
#include "rpc/rpc.h"
#include "rpc/transport/grpc_release.h"

#include <grpc/grpc.h>
#include <openssl/crypto.h>

/* gRPC's threads are detached, and may still be ending after its shutdown. OpenSSL's exit handler
 * would then read what they free, and crash a command that has succeeded. This must precede every
 * other use of OpenSSL. */
__attribute__((constructor)) static void keep_openssl_at_exit(void) {
    CHECK(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL) == 1);
}

void rpc_init(void) {
    rpc__grpc_init();
}

void rpc_shutdown(void) {
    rpc__grpc_close();
    grpc_shutdown_blocking(); /* so that none of its work runs while the process ends */
}
