#include "about/about.h"

#include "version.h"

#include <lmdb.h>
#include <openssl/crypto.h>
#include <stdio.h>

void about_print_version(const char *program, char separator) {
    int major, minor, patch;
    (void)mdb_version(&major, &minor, &patch); /* its text includes a date */
    printf("%s %s (%s)%cwith gRPC %s, LMDB %d.%d.%d, OpenSSL %s\n", program, PHALANX_VERSION,
           PHALANX_COMMIT, separator, PHALANX_GRPC_VERSION, major, minor, patch,
           OpenSSL_version(OPENSSL_VERSION_STRING));
}
