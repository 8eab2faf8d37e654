/* Certificates that operators have revoked. The list is a concatenation of revocations, stored as a
 * cluster setting (KV_SETTING). Each command for that setting adds one revocation. */
#ifndef PHALANX_NODE_REVOCATIONS_H
#define PHALANX_NODE_REVOCATIONS_H

#include "base/wire.h"
#include "node/node_certificate.h"

#define REVOCATIONS_SETTING "revocations"
#define REVOCATIONS_BYTES_MAX (512 * KIB) /* about 10,000 */

/* The certificate with this common name and serial number. Without a serial number: all with this
 * common name that were issued up to a time. */
struct revocation {
    struct bytes user;
    struct bytes serial;
    uint64_t issued_until_ms; /* since 1970 */
};

void revocation_put(struct wire_writer *w, const struct revocation *revocation);
/* Borrows from the reader's bytes. */
struct revocation revocation_get(struct wire_reader *r);

/* Writes `list` plus `added`. Of two with the same user and serial, the later cutoff is kept. */
void revocations_add(struct bytes list, struct revocation added, struct wire_writer *w);

bool revocation_covers(const struct revocation *revocation,
                       const struct node_certificate *certificate);
bool revocations_cover(struct bytes list, const struct node_certificate *certificate);

#endif
