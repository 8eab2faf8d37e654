#include "server/take_backup.h"

#include "server/internal.h"

enum status server__take_backup(void *server, uint64_t ticket,
                                struct node_backup_taking *ret_taking) {
    struct server *s = server;
    struct node_status status;
    server__read_status(s, &status);
    if (status.role != NODE_LEADER)
        return STATUS_UNAVAILABLE;
    if (!s->backup)
        return STATUS_PRECONDITION;
    backup_uploader_take(s->backup, ticket, ret_taking);
    return STATUS_OK;
}
