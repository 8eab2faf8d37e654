/* A machine in memory that etcd's files are read into, for tests and fuzz targets. */
#ifndef PHALANX_TEST_ETCD_READING_H
#define PHALANX_TEST_ETCD_READING_H

#include "etcd_data/wal.h"
#include "support/memory_base.h"

struct etcd_reading {
    struct memory_base *base;
    struct etcd_target target;
    struct failure failure;
};

void etcd_reading_init(struct etcd_reading *reading);
void etcd_reading_close(struct etcd_reading *reading);

/* Initialize it, then verify and load a database. Close it in any case. */
enum status etcd_reading_load(struct etcd_reading *reading, struct bytes file);

#endif
