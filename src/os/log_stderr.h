/* Libraries, CHECK and the settings print plain text to `stderr`, which a collector of JSON logs
 * cannot parse. */
#ifndef PHALANX_OS_LOG_STDERR_H
#define PHALANX_OS_LOG_STDERR_H

#include "os/logger.h"

/* From now on, each line that is printed to the C stream `stderr` is the message of a log line.
 * Call both only before other threads start. */
void log_stderr_capture(void);
void log_stderr_set_level(enum log_level level);

#endif
