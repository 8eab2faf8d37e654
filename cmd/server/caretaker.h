/* The caretaker: a thread that checks files which others may change. It is a thread of its own, as
 * looking at a file may wait for the disk.
 *
 * - The data directory must stay in its place. If it was moved, removed or replaced, the next
 *   start would not find what is written now, so the server stops.
 * - Certificates expire. When less than CARETAKER_WARN_DAYS are left, the log warns at the start
 *   and once a day.
 * - The disk fills up. */
#ifndef PHALANX_SERVER_CARETAKER_H
#define PHALANX_SERVER_CARETAKER_H

#include "node/node_report.h"
#include "rpc/rpc.h"
#include "server/settings/settings.h"
#include "store/store.h"

#define CARETAKER_WARN_DAYS 30

struct caretaker;

/* Borrows both until caretaker_free(). */
MUST_USE enum status caretaker_new(const struct settings *settings,
                                   struct store_directory *directory,
                                   struct caretaker **ret_caretaker);
void caretaker_free(struct caretaker *caretaker);

/* Look at the certificates now. Any thread; does not wait. */
void caretaker_hurry(struct caretaker *caretaker);

/* Fill in what was found last of the disk and the certificates. Any thread; does not wait. */
void caretaker_read(const struct caretaker *caretaker, struct node_resources *resources);

/* Whether the data directory is not where it was. Any thread. */
bool caretaker_misses_directory(const struct caretaker *caretaker);

/* The settings' files, borrowed from them. */
struct rpc_tls server__tls(const struct settings *settings);

#endif
