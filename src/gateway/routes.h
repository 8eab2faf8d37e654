/* Where things are, and how a call's outcome looks in HTTP. Pure. Private to the room. */
#ifndef PHALANX_GATEWAY_ROUTES_H
#define PHALANX_GATEWAY_ROUTES_H

#include "rpc/rpc.h"

/* Whether it belongs to the API, with or without a method there. */
bool gateway__is_api(const char *path);

/* The gRPC method behind a path, or NULL. */
const char *gateway__method_of(const char *path);

int gateway__http_status(enum rpc_code code);
/* "OK" for 200. */
const char *gateway__http_reason(int status);

#endif
