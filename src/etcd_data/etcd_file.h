/* What a database file of etcd holds: one that `etcdctl snapshot save` has written, or a
 * member's own `member/snap/db`. No I/O. The file is not trusted, as src/bolt says. */
#ifndef PHALANX_CLI_ETCD_FILE_H
#define PHALANX_CLI_ETCD_FILE_H

#include "kv/kv.h"

struct cli_etcd_lease {
    int64_t id;
    int64_t ttl_s; /* as granted */
};

struct cli_etcd_file {
    int64_t revision; /* the newest; an empty store has 1 */
    struct kv_item
        *items; /* the keys as they are at it, in their order; their bytes lie in the file */
    size_t item_count;
    struct cli_etcd_lease *leases;
    size_t lease_count;
    size_t version_count; /* of keys, old ones and tombstones included */
    size_t user_count;
    size_t role_count;
};

/* Borrows `bytes`, the whole file, until cli_etcd_file_free(). On failure there is nothing to free,
 * and `ret_problem` is a static text to follow the file's name.
 *
 * STATUS_UNSUPPORTED  not a database of etcd 3.
 * STATUS_CORRUPT      damaged, or cut short. */
MUST_USE enum status cli_etcd_file_read(struct bytes bytes, struct cli_etcd_file *ret_file,
                                        const char **ret_problem);
void cli_etcd_file_free(struct cli_etcd_file *file);

#endif
