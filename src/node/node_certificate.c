#include "node/node_certificate.h"

#include "base/bytes.h"
#include "base/excess.h"

#define NOTICE_DIVISOR 10
#define NOTICE_S_MAX ((uint64_t)30 * 24 * 60 * 60)

uint64_t node_certificate_due_at_s(const struct node_certificate *certificate) {
    uint64_t lifetime_s = excess(certificate->expires_at_s, certificate->issued_at_ms / 1000);
    return certificate->expires_at_s - least(lifetime_s / NOTICE_DIVISOR, NOTICE_S_MAX);
}
