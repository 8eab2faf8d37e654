/* /ok-to-stop?node=NAME: whether the cluster keeps a quorum if that member, or this one, stops now.
 * The body is one sentence.
 *
 *     200  yes
 *     503  not now
 *     409  never, because the cluster has fewer than three voters
 *     404  there is no such member
 *
 * For a voter, only reports that peers sent after the request arrived count, because a rolling
 * restart asks right after it has restarted one of them. Waiting for them takes at most 3.5 s. */
#ifndef PHALANX_DEBUG_OK_TO_STOP_H
#define PHALANX_DEBUG_OK_TO_STOP_H

#include "debug/debug.h"
#include "debug/http_server.h"

#define HTTP_OK_TO_STOP_PATH "/ok-to-stop"

void debug__http_send_ok_to_stop(struct http_exchange *exchange,
                                 const struct debug_server_config *config);

#endif
