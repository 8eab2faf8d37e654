#ifndef PHALANX_OS_TEMPORARY_DIRECTORY_H
#define PHALANX_OS_TEMPORARY_DIRECTORY_H

#include "base/failure.h"
#include "base/status.h"

/* TMPDIR, or else /var/tmp, which is on a disk and survives a reboot. It may not be writable. */
const char *temporary_directory(void);

/* Says why writing there failed with `status`, and what to do. */
void temporary_directory_explain(enum status status, struct failure *failure);

#endif
