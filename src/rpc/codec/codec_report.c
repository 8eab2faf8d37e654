/* GetReport's messages, as bytes and back. */
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

static void map_digest(struct rpc__map *m, phalanx_v1_MemberReport *message,
                       struct node_digest *digest) {
    RPC__MAP_TEXT(MemberReport, region, digest->region);
    RPC__MAP_TEXT(MemberReport, version, digest->version);
    RPC__MAP_ENUM(MemberReport, role, digest->role, rpc__role_numbers);
    RPC__MAP(MemberReport, is_ready, digest->is_ready);
    RPC__MAP(MemberReport, disk_is_full, digest->disk_is_full);
    RPC__MAP(MemberReport, term, digest->term);
    RPC__MAP(MemberReport, commit_index, digest->log.commit);
    RPC__MAP(MemberReport, applied_index, digest->log.applied);
    RPC__MAP(MemberReport, last_index, digest->log.last);
    RPC__MAP(MemberReport, key_count, digest->key_count);
    RPC__MAP(MemberReport, memory_bytes, digest->memory_bytes);
    RPC__MAP(MemberReport, uptime_ms, digest->uptime_ms);
    RPC__MAP(MemberReport, writes_per_1000s, digest->writes_per_1000s);
    RPC__MAP(MemberReport, reads_per_1000s, digest->reads_per_1000s);
    RPC__MAP_KNOWN(MemberReport, commit_p99_us, digest->commit_p99_us);
    RPC__MAP_KNOWN(MemberReport, sync_p99_us, digest->sync_p99_us);
    RPC__MAP_KNOWN(MemberReport, errors_per_1000s, digest->errors_per_1000s);
    RPC__MAP_KNOWN(MemberReport, cpu_millicores, digest->resources.cpu_millicores);
    RPC__MAP_KNOWN(MemberReport, disk_free_bytes, digest->resources.disk_free_bytes);
    RPC__MAP_KNOWN(MemberReport, disk_total_bytes, digest->resources.disk_total_bytes);
    RPC__MAP_KNOWN(MemberReport, disk_full_in_ms, digest->resources.disk_full_in_ms);
    RPC__MAP_KNOWN(MemberReport, certificates_end_s, digest->resources.certificates_end_s);
    RPC__MAP_OPTIONAL(MemberReport, backup_verified_at_ms, digest->archive.verified_at_ms,
                      digest->archive.is_enabled);
}

static void map_member(struct rpc__map *m, phalanx_v1_MemberReport *message,
                       struct node_member *member) {
    RPC__MAP(MemberReport, id, member->identity);
    RPC__MAP_TEXT(MemberReport, name, member->name);
    RPC__MAP(MemberReport, is_voter, member->is_voter);
    RPC__MAP(MemberReport, is_connected, member->is_connected);
    RPC__MAP(MemberReport, relay, member->relay);
    RPC__MAP_KNOWN(MemberReport, round_trip_us, member->trip_us);
    RPC__MAP_KNOWN(MemberReport, age_ms, member->digest_age_ms);
    if (m->is_decoding || member->digest_age_ms != NODE_UNKNOWN)
        map_digest(m, message, &member->digest);
}

static void map_finding(struct rpc__map *m, phalanx_v1_Finding *message,
                        struct node_finding *finding) {
    static const int32_t severities[] = {[NODE_WARNING] = phalanx_v1_SEVERITY_WARNING,
                                         [NODE_CRITICAL] = phalanx_v1_SEVERITY_CRITICAL};
    RPC__MAP_TEXT(Finding, name, finding->name);
    RPC__MAP_ENUM(Finding, severity, finding->severity, severities);
    RPC__MAP(Finding, for_ms, finding->for_ms);
    RPC__MAP_TEXT(Finding, about, finding->about);
    RPC__MAP_TEXT(Finding, figure, finding->figure);
    RPC__MAP_TEXT(Finding, text, finding->text);
}

/* A later version may send more findings, or longer ones, than fit. They are truncated. */
static void map_findings(struct rpc__map *m, phalanx_v1_Findings *message,
                         struct node_findings *findings) {
    struct rpc__map lenient = *m;
    if (m->is_decoding) {
        (void)phalanx_v1_Findings_findings(message, &findings->count);
        findings->count = least(findings->count, NODE_FINDINGS_MAX);
        findings->are_known = true;
    }
    for (size_t i = 0; i < findings->count; i++)
        map_finding(&lenient, RPC__MAP_ITEM(Findings, findings, i), &findings->list[i]);
}

static void map_report(struct rpc__map *m, phalanx_v1_GetReportResponse *message,
                       struct node_report *report) {
    RPC__MAP_TEXT(GetReportResponse, label, report->label);
    RPC__MAP(GetReportResponse, quorum, report->quorum);
    RPC__MAP(GetReportResponse, voters_in_reach, report->voters_in_reach);
    RPC__MAP(GetReportResponse, failures_left, report->failures_left);
    RPC__MAP_COUNT(GetReportResponse, members, report->member_count, MEMBERS_MAX + 1);
    for (size_t i = 0; i < report->member_count; i++)
        map_member(m, RPC__MAP_ITEM(GetReportResponse, members, i), &report->members[i]);
    if (m->is_decoding || report->findings.are_known)
        RPC__MAP_CHILD(GetReportResponse, findings, map_findings, &report->findings);
    RPC__MAP_TEXT(GetReportResponse, cluster_keys, report->keys.fingerprints);
    RPC__MAP_TEXT(GetReportResponse, settled_key, report->keys.settled);
}

grpc_slice rpc__report_encode(const struct node_report *report) {
    struct rpc__map m;
    phalanx_v1_GetReportResponse *message = RPC__MAP_NEW(&m, GetReportResponse);
    map_report(&m, message, (struct node_report *)report);
    for (enum node_protection i = 0; i < NODE_PROTECTION_COUNT; i++) {
        upb_StringView name = upb_StringView_FromString(node_protection_name(i));
        if (report->protections.on & 1U << i)
            CHECK(phalanx_v1_GetReportResponse_add_protections_on(message, name, m.arena));
        if (report->protections.off & 1U << i)
            CHECK(phalanx_v1_GetReportResponse_add_protections_off(message, name, m.arena));
    }
    return rpc__map_encode(&m);
}

static uint32_t protections_of(const upb_StringView *names, size_t count) {
    uint32_t set = 0;
    for (size_t k = 0; k < count; k++)
        for (enum node_protection i = 0; i < NODE_PROTECTION_COUNT; i++)
            if (upb_StringView_IsEqual(names[k],
                                       upb_StringView_FromString(node_protection_name(i))))
                set |= 1U << i;
    return set;
}

enum status rpc__report_decode(struct bytes body, struct node_report *ret_report) {
    struct rpc__map m;
    phalanx_v1_GetReportResponse *message = RPC__MAP_PARSE(&m, GetReportResponse, body);
    *ret_report = (struct node_report){0};
    map_report(&m, message, ret_report);
    ret_report->members[0].is_self = ret_report->member_count > 0;
    size_t count = 0;
    const upb_StringView *names = phalanx_v1_GetReportResponse_protections_on(message, &count);
    ret_report->protections.on = protections_of(names, count);
    names = phalanx_v1_GetReportResponse_protections_off(message, &count);
    ret_report->protections.off = protections_of(names, count);
    return rpc__map_finish(&m) == NULL ? STATUS_OK : STATUS_CORRUPT;
}
