/* /debug/history: reads what was asked for, and sends it. */
#ifndef PHALANX_DEBUG_HTTP_HISTORY_H
#define PHALANX_DEBUG_HTTP_HISTORY_H

#include "debug/recorder.h"

struct http_exchange;

#define HTTP_HISTORY_PATH "/debug/history"

void debug__http_send_history(struct http_exchange *exchange, struct recorder *recorder);

#endif
