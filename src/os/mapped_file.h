/* A whole file, mapped read-only. */
#ifndef PHALANX_OS_MAPPED_FILE_H
#define PHALANX_OS_MAPPED_FILE_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

struct mapped_file {
    struct bytes bytes;
    int fd;
    bool is_open;
};

/* STATUS_NOT_FOUND, STATUS_IO: errno says why. */
enum status mapped_file_open(const char *path, struct mapped_file *ret_file);

/* Read the whole file into memory. False: a read failed, and an access would raise SIGBUS. Linux
 * before 5.14 does not report such failures. */
bool mapped_file_load(const struct mapped_file *file);

/* After mapped_file_make_private(), mapped_file_pin() copies a part of the file into memory, so
 * that later writes to the file do not change it. */
MUST_USE bool mapped_file_make_private(const struct mapped_file *file);
void mapped_file_pin(struct bytes part);

/* Accepts a zeroed struct. Preserves errno. */
void mapped_file_close(struct mapped_file *file);

#endif
