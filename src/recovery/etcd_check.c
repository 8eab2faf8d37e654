#include "recovery/etcd_check.h"

#include "recovery/etcd_member.h"

static void ignore_warning(void *context, const char *text) {
    (void)context;
    (void)text;
}

bool recovery_etcd_members(const char *directory, const char *wal_dir,
                           struct node_conversion *ret_members) {
    const struct recovery_sources sources = {.wal_dir = wal_dir, .warn = ignore_warning};
    struct failure failure = {0};
    struct recovery r = {.sources = &sources, .failure = &failure};
    struct etcd_member member = {0};
    bool is_read = recovery__etcd_open(&r, directory, &member) == STATUS_OK;
    if (is_read)
        *ret_members = etcd_wal_members(&member.wal, &member.database);
    recovery__etcd_close(&member);
    return is_read;
}
