/* Passes `phalanx backup now` on to the uploader. */
#ifndef PHALANX_SERVER_TAKE_BACKUP_H
#define PHALANX_SERVER_TAKE_BACKUP_H

#include "base/status.h"
#include "node/backup_taking.h"

/* rpc_handlers.on_backup; `server` is a struct server. Any thread.
 *
 * STATUS_PRECONDITION  this node has no backup.
 * STATUS_UNAVAILABLE   it is not the leader. */
enum status server__take_backup(void *server, uint64_t ticket,
                                struct node_backup_taking *ret_taking);

#endif
