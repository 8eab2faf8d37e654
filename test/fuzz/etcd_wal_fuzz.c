/* Any bytes as a file of etcd's WAL, and as the request in an entry, which checksums would shield
 * from the fuzzer: they are applied, or give a named error. */
#include "support/etcd_reading.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void apply(const struct etcd_reading *reading, const struct etcd_entry *entry) {
    struct failure failure = {0};
    enum status status = etcd_entry_apply(entry, &reading->target, &failure);
    CHECK(status == STATUS_OK || (status == STATUS_UNSUPPORTED && *failure.text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct etcd_reading reading;
    struct etcd_wal wal = {0};
    etcd_reading_init(&reading);
    CHECK(etcd_wal_read(&wal, bytes_of(data, len), true, &reading.failure) == STATUS_OK ||
          *reading.failure.text);
    struct etcd_database database = {.applied_index = wal.commit_index / 2};
    etcd_wal_correct_members(&wal, bytes_of(data, len), &database);
    (void)etcd_wal_members(&wal, &database);
    for (size_t i = 0; i < wal.count; i++)
        apply(&reading, &wal.entries[i]);
    apply(&reading, &(struct etcd_entry){.data = bytes_of(data, len)});
    etcd_wal_close(&wal);
    etcd_reading_close(&reading);
    return 0;
}
