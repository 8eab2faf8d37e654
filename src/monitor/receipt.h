/* Some monitors respond with a 2xx status to a request that they have not recorded. Pure. */
#ifndef PHALANX_MONITOR_RECEIPT_H
#define PHALANX_MONITOR_RECEIPT_H

#include "base/bytes.h"

/* So much of a response's body is enough to judge it. */
#define MONITOR_BODY_BYTES_MAX ((size_t)128)

/* Why the response whose body begins like this is no receipt, as a constant text. NULL: it is. */
const char *monitor__find_refusal(struct bytes body);

#endif
