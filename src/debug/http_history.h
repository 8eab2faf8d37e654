/* /debug/history and /debug/cluster: reads what time was asked for, and sends it. */
#ifndef PHALANX_DEBUG_HTTP_HISTORY_H
#define PHALANX_DEBUG_HTTP_HISTORY_H

#include "debug/survey.h"

struct http_exchange;

#define HTTP_HISTORY_PATH "/debug/history"
#define HTTP_CLUSTER_PATH "/debug/cluster"

void debug__http_send_history(struct http_exchange *exchange, struct recorder *recorder);

/* Waits for the other members of the report. */
void debug__http_send_cluster(struct http_exchange *exchange, struct survey *survey,
                              const struct node_report *report);

#endif
