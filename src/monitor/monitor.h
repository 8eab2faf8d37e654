/* Requests to a heartbeat monitor (MONITOR_URL), which raises an alert when they stop.
 *
 * The loop decides when a request is due (schedule.h), and a thread sends it (request.h). So a slow
 * monitor delays nothing, and a node whose loop hangs sends nothing. The URL is a secret: no text
 * of this module contains any part of it. */
#ifndef PHALANX_MONITOR_H
#define PHALANX_MONITOR_H

#include "node/node_report.h"

struct monitor;

/* Whether `text` is one http or https URL that can be requested as it is. */
bool monitor_is_url(const char *text);

/* Borrows `url`, which monitor_is_url() has accepted, and the list of alerts that are `ignored`,
 * until monitor_free(). */
struct monitor *monitor_new(const char *url, uint64_t interval_ms, const char *ignored);

/* Abandons a request in flight. */
void monitor_free(struct monitor *monitor);

/* Start a request if one is due, and fill `report->monitor`. Call it on the loop for each report,
 * once that has the findings of all members. It does not wait. */
void monitor_step(struct monitor *monitor, uint64_t now_ms, const struct node_status *status,
                  struct node_report *report);

#endif
