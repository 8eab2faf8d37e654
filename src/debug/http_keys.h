/* The paths that show keys and values. */
#ifndef PHALANX_DEBUG_HTTP_KEYS_H
#define PHALANX_DEBUG_HTTP_KEYS_H

#include "debug/debug.h"

struct http_exchange;

#define HTTP_KEYS_PATH "/debug/keys"
#define HTTP_DATA_PATH "/debug/data"

/* Read the keys that were asked for, and send them. */
void debug__http_send_keys(struct http_exchange *exchange,
                           const struct debug_server_config *config);

/* The same for an inspection. */
void debug__http_send_data(struct http_exchange *exchange,
                           const struct debug_server_config *config);

#endif
