/* One GET through libcurl, which takes its proxy from the environment. */
#ifndef PHALANX_MONITOR_REQUEST_H
#define PHALANX_MONITOR_REQUEST_H

#include "base/failure.h"

#include <stdatomic.h>

/* Call it before the first request, and before the thread that sends it starts. */
void monitor__request_init(void);

/* Returns once the request has ended, or soon after `is_cancelled` is set. The text is empty if the
 * monitor has accepted the request, and never contains a part of `url`. */
struct failure monitor__request(const char *url, const atomic_bool *is_cancelled);

#endif
