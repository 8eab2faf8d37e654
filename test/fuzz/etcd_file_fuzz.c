/* Any bytes as a database of etcd: it gives a consistent state or a named error. */
#include "support/etcd_reading.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void check_keys(struct kv_machine *machine) {
    struct kv_item item = {0};
    uint64_t count = 0;
    enum status status;
    while ((status = kv_load_next_item(machine, &item)) == STATUS_OK)
        count++;
    CHECK(status == STATUS_NOT_FOUND && count == kv_machine_meta(machine)->key_count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct etcd_reading reading;
    if (etcd_reading_load(&reading, bytes_of(data, len)) == STATUS_OK)
        check_keys(reading.target.machine);
    else
        CHECK(*reading.failure.text);
    etcd_reading_close(&reading);
    return 0;
}
