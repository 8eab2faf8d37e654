/* Which values a request shows to its caller. */
#ifndef PHALANX_KV_VALUES_H
#define PHALANX_KV_VALUES_H

#include "kv/kv.h"

/* Visits spans that hold every value which a request returns, compares or sorts by. Names, sizes
 * and revisions do not count.
 *
 * Two requests leave out what their caller may not read, so they are judged by `response`, which
 * may be null. Without it, an inspection visits nothing, and a transaction for first pages
 * (first_pages.h) visits all its ranges. */
void kv_request_values(const struct kv_request *request, const struct kv_response *response,
                       kv_span_visit *visit, void *context);

#endif
