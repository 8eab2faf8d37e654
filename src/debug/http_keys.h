/* The key browser: /debug/keys, where it is switched on. */
#ifndef PHALANX_DEBUG_HTTP_KEYS_H
#define PHALANX_DEBUG_HTTP_KEYS_H

#include "debug/debug.h"

struct http_exchange;

#define HTTP_KEYS_PATH "/debug/keys"

/* Read the keys that were asked for, and send them. */
void debug__http_send_keys(struct http_exchange *exchange,
                           const struct debug_server_config *config);

#endif
