/* The writes of `phalanx dashboard -edit`. Each is one guarded transaction with the user's
 * credentials:
 *
 *     POST /edit/commit   the body lists the keys and their new values; see dashboard_writes.h
 *
 *     POST /edit/preview?key=F&revision=R&until=U             what would roll folder F back to R
 *     POST /edit/rollback?key=F&revision=R&until=U&digest=D   does that
 *
 * Without U, or with 0, that is `cp F F -rev R -delete`. Otherwise, the changes after U stay. A
 * preview writes nothing. Its body has the changes with whole values, or with bare=1 only their
 * sizes, and their digest D. The rollback has a conflict unless it finds the same changes. Both
 * list the keys that will differ.
 *
 * Each write may have the parameter message, which is what -m gives. With follow=N, a rollback
 * reads the hosts' reports first, as -wait does. N is the length of the widest prefix of those that
 * the user may read, so that no read is denied. The page then asks how far the write has come:
 *
 *     POST /edit/hosts?revision=R   R is the write's revision; see dashboard_rollouts.h
 *
 * The status is 200 if the keys were changed, and 409 after a conflict. Both have the body
 * {"revision": N}, the store's revision afterward. A conflict has "is_in_doubt" if it may be with
 * an earlier attempt of the same write. Other responses are a line of text. After 504, the write
 * may have been applied. */
#ifndef PHALANX_CLI_DASHBOARD_EDIT_H
#define PHALANX_CLI_DASHBOARD_EDIT_H

#include "debug/http_server.h"
#include "phalanx/client/caller.h"

/* The page comes from a node, which may run another release. It edits only if it knows this. */
#define CLI_EDIT_PROTOCOL "2"

struct cli_dashboard_editor;

/* The editor has its own connection, so a write that waits for a leader does not stop the page's
 * reads. It borrows the credentials of `first`. Never returns NULL. */
struct cli_dashboard_editor *cli_dashboard_editor_new(const struct cli_caller *first,
                                                      const struct cli_flags *flags);
void cli_dashboard_editor_free(struct cli_dashboard_editor *editor);

/* Responds to a POST whose token and origin were checked. Any thread may call it. */
void cli_dashboard_editor_serve(struct cli_dashboard_editor *editor, struct http_exchange *exchange,
                                const char *path);

#endif
