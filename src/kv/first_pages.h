/* A read transaction with `page_bytes` asks for the first page of each of its ranges, all from one
 * state. So the CLI reads a key and its folder with one request, whichever of them its user may
 * read.
 *
 * Each range is checked and read like a KV_RANGE by itself. One that the caller may not read fails
 * nothing: its result has no items, and a negative count. */
#ifndef PHALANX_KV_FIRST_PAGES_H
#define PHALANX_KV_FIRST_PAGES_H

#include "kv/machine.h"

/* Checks the permissions, and responds. False: the request is of another kind, or its transaction
 * has more than plain ranges in key order. */
[[nodiscard]] bool kv__first_pages_read(struct kv_machine *m, const struct kv_request *request,
                                        struct kv_response *response);

#endif
