/* The last lines of the log: /debug/log. */
#ifndef PHALANX_DEBUG_HTTP_LOG_H
#define PHALANX_DEBUG_HTTP_LOG_H

struct http_exchange;

#define HTTP_LOG_PATH "/debug/log"

/* Send the lines that were asked for. */
void debug__http_send_log(struct http_exchange *exchange);

#endif
