/* The origins of revisions: -origin prints them, and -time and -before search them. */
#ifndef PHALANX_CLI_ORIGIN_H
#define PHALANX_CLI_ORIGIN_H

#include "base/json.h"
#include "phalanx/client/caller.h"

/* Visits the events with their origins. Returns as cli_caller_kv() does. */
typedef void cli_origin_visit(void *context, const struct kv_event *event,
                              const struct kv_origin *origin);
enum cli_exit cli_origins_visit(struct cli_caller *caller, const char *command,
                                const struct kv_event *events, size_t count,
                                cli_origin_visit *visit, void *context);

/* The same for as many events as one request covers; `ret_count` is that number. */
enum cli_exit cli_origins_visit_some(struct cli_caller *caller, const char *command,
                                     const struct kv_event *events, size_t count,
                                     cli_origin_visit *visit, void *context, size_t *ret_count);

/* Who made a change: USER@ADDRESS, ADDRESS, or what ended the lease. Returns `ret_text`. */
#define CLI_CLIENT_BYTES (KEY_BYTES_MAX + 64)
const char *cli_origin_client(const struct kv_origin *origin,
                              char ret_text[static CLI_CLIENT_BYTES]);

/* Whether -by selects the origin: by its user, or by that text. NULL selects all. */
bool cli_origin_is_by(const struct kv_origin *origin, const char *by);

/* Ends a line on stdout, after a tab and the message if the origin has one. */
void cli_origin_end_line(const struct kv_origin *origin);

/* Time, user, address and cause, with tabs between. */
void cli_origin_print(FILE *out, const struct kv_origin *origin);
/* Writes the JSON field "origin", which is null if the origin is unknown. */
void cli_origin_json(struct json *json, const struct kv_origin *origin);

/* Prints one line of `watch` or `history`, as text or JSON. A NULL `origin` is omitted. */
void cli_print_change(const struct cli_flags *flags, const struct kv_event *event,
                      const struct kv_origin *origin);

/* Ends a message which says that the history is too short. */
#define CLI_HISTORY_ADVICE \
    "`phalanx du` finds the keys that fill the history, and the servers' setting HISTORY_MINUTES " \
    "keeps it longer"

/* Whether -rev, -time or -before asks for an earlier state. */
bool cli_reads_past(const struct cli_flags *flags);

/* Finds the revision for -rev, -time or -before; 0 if none is given. Prints errors to stderr. */
enum cli_exit cli_revision_find(struct cli_caller *caller, const char *command,
                                const struct cli_flags *flags, int64_t *ret_revision);

#endif
