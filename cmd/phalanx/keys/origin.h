/* The origins of revisions: -origin prints them, and -time and -before search them. */
#ifndef PHALANX_CLI_ORIGIN_H
#define PHALANX_CLI_ORIGIN_H

#include "base/json.h"
#include "phalanx/client/caller.h"

/* Read the origins of up to KV_ORIGINS_MAX changes into `ret_response->origins`. Those of a server
 * before 2.3 are unknown. Otherwise as cli_caller_kv(). */
enum cli_exit cli_origins_read(struct cli_caller *caller, const char *command,
                               const struct kv_key_change *changes, size_t count,
                               struct kv_response *ret_response);

/* Time, user, address and cause, with tabs between. */
void cli_origin_print(FILE *out, const struct kv_origin *origin);
/* The member "origin", which is null if it is unknown. */
void cli_origin_json(struct json *json, const struct kv_origin *origin);

/* One line of `watch` and `history`, as text or JSON. `origin` NULL: without it. */
void cli_print_change(const struct cli_flags *flags, const struct kv_event *event,
                      const struct kv_origin *origin);

/* Whether -rev, -time or -before asks for an earlier state. */
bool cli_reads_past(const struct cli_flags *flags);

/* The revision that they name; 0: none is given. On failure a line on stderr says why. */
enum cli_exit cli_revision_find(struct cli_caller *caller, const char *command,
                                const struct cli_flags *flags, int64_t *ret_revision);

#endif
