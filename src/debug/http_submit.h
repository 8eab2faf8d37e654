/* Requests that arrive without a connection, and the thread that serves them. */
#ifndef PHALANX_DEBUG_HTTP_SUBMIT_H
#define PHALANX_DEBUG_HTTP_SUBMIT_H

#include "debug/http_server.h"

struct http_submissions;

/* Gets the whole response, which is borrowed for the call. */
typedef void http_done(void *asker, struct bytes response);

/* Starts a thread on which `on_request` runs. Never returns NULL. */
struct http_submissions *http_submissions_new(http_handler *on_request, void *context);

/* Serves the waiting requests first. */
void http_submissions_free(struct http_submissions *submissions);

/* `authorization` takes precedence over the header of that name, unless it is NULL. Any thread.
 *
 * STATUS_INVALID   `head` is not the head of a GET or HEAD request.
 * STATUS_OVERLOAD  too many requests are waiting. */
enum status http_submit(struct http_submissions *submissions, struct bytes head,
                        const char *authorization, const struct node_viewer *viewer,
                        http_done *done, void *asker);

#endif
