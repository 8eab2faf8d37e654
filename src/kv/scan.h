/* KV_SCAN: one page of a range of keys, or of a folder. */
#ifndef PHALANX_KV_SCAN_H
#define PHALANX_KV_SCAN_H

#include "kv/machine.h"

/* The keys of the request's range that begin with its prefix. Borrows the request and `memory`. */
struct kv_span kv__scan_span(const struct kv_request *request,
                             uint8_t memory[static KEY_BYTES_MAX]);

/* Reads a page for a request whose permission has been checked. The response borrows from the
 * machine. */
void kv__scan_read(struct kv_machine *m, const struct kv_request *request,
                   struct kv_response *response);

#endif
