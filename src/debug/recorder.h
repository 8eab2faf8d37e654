/* Keeps the figures that the node reports, for /debug/history, and the timeline: in memory, and in
 * a file for the next start. Its threads take what the loop has published; the loop does not know
 * of them. */
#ifndef PHALANX_DEBUG_RECORDER_H
#define PHALANX_DEBUG_RECORDER_H

#include "debug/hub.h"
#include "debug/pages.h"
#include "debug/testimony.h"

struct recorder;

/* Puts the events of earlier runs into the hub's timeline, which must be empty. `config` is
 * borrowed for the call, its context and the hub until recorder_free(). NULL: no memory. */
struct recorder *recorder_new(const struct debug_server_config *config, struct hub *hub);
void recorder_free(struct recorder *recorder);

/* Fill in what is known of `history->range`; the rest of it is empty before. Any thread. */
void recorder_read(struct recorder *recorder, struct debug_history *history);

/* Adds a failover to the timeline and the history, unless the timeline has an event with this `id`.
 * Always on the same thread. */
void recorder_add_failover(struct recorder *recorder, const struct incidents_fact *failover,
                           const char *id);

/* Adds this node's states, contacts and findings of that time to an empty testimony. Any thread. */
void recorder_testify(struct recorder *recorder, uint64_t from_ms, uint64_t until_ms,
                      struct testimony *testimony);

#endif
