/* Waits for keys to change, and decides when they are read again without a change. */
#ifndef PHALANX_CLI_WAIT_H
#define PHALANX_CLI_WAIT_H

#include "phalanx/client/caller.h"

/* Returns once the keys may have changed, so that the caller reads them again: after an event, a
 * compaction or a lost connection, after 10 s of silence, and at `until_ms` at the latest.
 * Fails as cli_caller_read(). */
enum cli_exit cli_wait_for_change(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms);

/* Likewise, and passes on the events that end the wait. They are whole revisions. */
typedef void cli_event_sink(void *context, const struct kv_event *event);
enum cli_exit cli_wait_for_events(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms,
                                  cli_event_sink *sink, void *context);

typedef bool cli_is_due(void *context);

struct cli_wait {
    struct rpc_watch_request request;
    cli_is_due *is_due; /* is asked several times a second */
    void *context;
    bool is_reread; /* out: only the time of the reread has ended the wait */
};

/* Likewise, but until `is_due` or cli_reread_at_ms(). */
enum cli_exit cli_wait_for(struct cli_caller *caller, const char *command, struct cli_wait *wait);

/* When a command that begins to wait now should read its keys again, even without an event. */
uint64_t cli_reread_at_ms(const struct cli_caller *caller);

/* For the cli_attempt of a watch that had begun. Unless its end is final, the attempt counts as a
 * success, so that the command continues with a new request. Returns whether it does. */
bool cli_watch_resume(struct rpc_outcome *outcome);

#endif
