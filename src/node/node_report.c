#include "node/node_report.h"

#include "base/check.h"

#include <string.h>

const char *node_protection_name(enum node_protection protection) {
    static const char *const names[NODE_PROTECTION_COUNT] = {
        [NODE_CLIENT_TLS] = "client_tls",
        [NODE_CLIENT_CERTIFICATES] = "client_certificates",
        [NODE_PEER_TLS] = "peer_tls",
        [NODE_GOSSIP_ENCRYPTION] = "gossip_encryption",
        [NODE_AUTHENTICATION] = "authentication",
        [NODE_DASHBOARD_PROTECTION] = "dashboard",
        [NODE_BACKUP_ENCRYPTION] = "backup_encryption",
    };
    return names[protection];
}

const char *node_severity_name(enum node_severity severity) {
    switch (severity) {
    case NODE_WARNING: return "warning";
    case NODE_CRITICAL: return "critical";
    }
    return "unknown";
}

uint64_t node_reads_write_us(const struct node_reads *reads) {
    uint64_t longest_us = NODE_UNKNOWN;
    for (size_t i = 0; i < reads->count; i++) {
        uint64_t us = reads->rules[i].write_us;
        if (us != NODE_UNKNOWN && (longest_us == NODE_UNKNOWN || us > longest_us))
            longest_us = us;
    }
    return longest_us;
}

bool node_findings_have(const struct node_findings *findings, const struct node_finding *finding) {
    for (size_t i = 0; i < findings->count; i++)
        if (strcmp(findings->list[i].name, finding->name) == 0 &&
            strcmp(findings->list[i].about, finding->about) == 0)
            return true;
    return false;
}

/* Whether `from` reports a successful round trip to `to`. */
static bool reaches(const struct node_member *from, const struct node_member *to) {
    for (size_t i = 0; i < from->digest.trip_count; i++)
        if (from->digest.trips[i].identity == to->identity)
            return true;
    return false;
}

bool node_members_are_linked(const struct node_member *a, const struct node_member *b) {
    return reaches(a, b) && reaches(b, a);
}

static uint32_t count_voters(const struct node_report *report, const char *region) {
    uint32_t count = 0;
    for (size_t i = 0; i < report->member_count; i++)
        count += report->members[i].is_voter &&
                 (!region || strcmp(report->members[i].digest.region, region) == 0);
    return count;
}

uint32_t node_report_critical_region(const struct node_report *report, const char **ret_region) {
    uint32_t voters = count_voters(report, NULL);
    for (size_t i = 0; i < report->member_count && voters >= 3 && !report->is_joint; i++) {
        const char *region = report->members[i].digest.region;
        uint32_t count = count_voters(report, region);
        if (region[0] != '\0' && voters - count < report->quorum) {
            *ret_region = region;
            return count;
        }
    }
    return 0;
}

const struct node_member *node_member_find(const struct node_report *report, uint64_t identity) {
    for (size_t i = 0; i < report->member_count; i++)
        if (report->members[i].identity == identity)
            return &report->members[i];
    return NULL;
}

uint64_t node_digest_trip_us(const struct node_digest *digest, uint64_t identity) {
    for (size_t i = 0; i < digest->trip_count; i++)
        if (digest->trips[i].identity == identity)
            return digest->trips[i].us;
    return NODE_UNKNOWN;
}

const struct node_detour *node_digest_detour(const struct node_digest *digest, uint64_t identity) {
    for (size_t i = 0; i < digest->detour_count; i++)
        if (digest->detours[i].identity == identity)
            return &digest->detours[i];
    return NULL;
}

uint64_t node_digest_route_us(const struct node_digest *digest, uint64_t identity) {
    const struct node_detour *detour = node_digest_detour(digest, identity);
    return detour ? detour->us : node_digest_trip_us(digest, identity);
}

static const char *const codes[NODE_CODES] = {
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
};

const char *node_code_name(unsigned code) {
    CHECK(code < NODE_CODES);
    return codes[code];
}
