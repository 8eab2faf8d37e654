#ifndef PHALANX_OS_TEMPORARY_DIRECTORY_H
#define PHALANX_OS_TEMPORARY_DIRECTORY_H

/* TMPDIR, or else /var/tmp, which is on a disk and survives a reboot. It may not be writable. */
const char *temporary_directory(void);

#endif
