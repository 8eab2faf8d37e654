/* How the log writer combines waiting batches: consecutive ones go into one synced write. The
 * simulator's disk uses this file too. */
#ifndef PHALANX_REPLICA_WRITE_GROUP_H
#define PHALANX_REPLICA_WRITE_GROUP_H

#include "replica/write_order.h"

struct log_group_port {
    void *context;
    /* As store_log_write(). */
    enum status (*write)(void *context, const struct kv_log_batch *const *batches, size_t count);
    /* The batch was written (STATUS_OK), or there was no disk space for it (STATUS_DISK_FULL). */
    void (*give_back)(void *context, struct replica_batch *batch, enum status status);
};

/* Writes up to BATCHES_IN_FLIGHT_MAX batches and gives each back. Any status but STATUS_OK: a write
 * failed, the batches not given back are in an unknown state, and the process must end. */
enum status log_group_write(struct write_order *order, const struct log_group_port *port,
                            struct replica_batch *const *batches, size_t count);

#endif
