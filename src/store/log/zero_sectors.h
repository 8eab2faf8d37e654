/* Sectors that are all zero. A disk writes a sector completely or not at all. */
#ifndef PHALANX_STORE_LOG_ZERO_SECTORS_H
#define PHALANX_STORE_LOG_ZERO_SECTORS_H

#include "base/bytes.h"

bool store__is_zero(struct bytes bytes);

/* `bytes` are at `offset` in a file. The number of the file's sectors in which their part is all
 * zero. */
uint32_t store__zero_sectors(uint64_t offset, struct bytes bytes);

#endif
