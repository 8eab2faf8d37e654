/* Reading a file at a place, until all is there. From any thread. */
#ifndef PHALANX_STORE_READ_AT_H
#define PHALANX_STORE_READ_AT_H

#include "base/check.h"
#include "base/status.h"

#include <stddef.h>
#include <stdint.h>

/* Read exactly `len` bytes. STATUS_CORRUPT: the file is shorter. STATUS_IO. */
enum status store__read_at(int fd, uint64_t offset, void *memory, size_t len);

/* The same for at least `needed` bytes, and up to `wanted`. */
enum status store__read_some_at(int fd, uint64_t offset, void *memory, size_t needed, size_t wanted,
                                size_t *ret_len);

#endif
