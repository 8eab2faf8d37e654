#include "support/etcd_reading.h"

static enum status write_record(void *base, struct bytes key, struct bytes record) {
    memory_base_write(base, key, record);
    return STATUS_OK;
}

static enum status take_version(void *context, const struct kv_loaded_version *version) {
    struct etcd_reading *reading = context;
    return kv_load_version(reading->target.machine, version, write_record, reading->base);
}

static enum status renew(void *context) {
    (void)memory_base_reopen(((struct etcd_reading *)context)->base);
    return STATUS_OK;
}

static enum status ignore_progress(void *context, struct bytes done) {
    (void)context, (void)done;
    return STATUS_OK;
}

void etcd_reading_init(struct etcd_reading *reading) {
    *reading = (struct etcd_reading){
        .base = memory_base_new(),
        .target = {.context = reading,
                   .version = take_version,
                   .end_versions = renew,
                   .make_room = renew},
    };
    const struct kv_machine_config config = {.base = memory_base_view(reading->base),
                                             .memtable_bytes = MIB};
    CHECK(kv_machine_new(&config, &reading->target.machine) == STATUS_OK);
}

void etcd_reading_close(struct etcd_reading *reading) {
    kv_machine_free(reading->target.machine);
    memory_base_free(reading->base);
}

enum status etcd_reading_load(struct etcd_reading *reading, struct bytes file) {
    struct etcd_database database;
    etcd_reading_init(reading);
    enum status status = etcd_database_open(file, &database, &reading->failure);
    if (status == STATUS_OK)
        status = etcd_database_verify(&database, ignore_progress, NULL, &reading->failure);
    return status == STATUS_OK ? etcd_database_load(&database, &reading->target, &reading->failure)
                               : status;
}
