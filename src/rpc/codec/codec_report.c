/* GetReport's messages, as bytes and back. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

/* ---- Out ----------------------------------------------------------------------------------- */

static void fill_resources(phalanx_v1_MemberReport *to, const struct node_resources *from) {
    if (from->cpu_millicores != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_cpu_millicores(to, from->cpu_millicores);
    if (from->disk_free_bytes != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_disk_free_bytes(to, from->disk_free_bytes);
    if (from->disk_total_bytes != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_disk_total_bytes(to, from->disk_total_bytes);
    if (from->disk_full_in_ms != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_disk_full_in_ms(to, from->disk_full_in_ms);
    if (from->certificates_end_s != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_certificates_end_s(to, from->certificates_end_s);
}

static void fill_digest(phalanx_v1_MemberReport *to, const struct node_digest *from) {
    phalanx_v1_MemberReport_set_region(to, upb_StringView_FromString(from->region));
    phalanx_v1_MemberReport_set_version(to, upb_StringView_FromString(from->version));
    phalanx_v1_MemberReport_set_role(to, rpc__role_number(from->role));
    phalanx_v1_MemberReport_set_is_ready(to, from->is_ready);
    phalanx_v1_MemberReport_set_disk_is_full(to, from->disk_is_full);
    phalanx_v1_MemberReport_set_term(to, from->term);
    phalanx_v1_MemberReport_set_commit_index(to, from->log.commit);
    phalanx_v1_MemberReport_set_applied_index(to, from->log.applied);
    phalanx_v1_MemberReport_set_last_index(to, from->log.last);
    phalanx_v1_MemberReport_set_key_count(to, from->key_count);
    phalanx_v1_MemberReport_set_memory_bytes(to, from->memory_bytes);
    phalanx_v1_MemberReport_set_uptime_ms(to, from->uptime_ms);
    phalanx_v1_MemberReport_set_writes_per_1000s(to, from->writes_per_1000s);
    phalanx_v1_MemberReport_set_reads_per_1000s(to, from->reads_per_1000s);
    if (from->commit_p99_us != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_commit_p99_us(to, from->commit_p99_us);
    if (from->sync_p99_us != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_sync_p99_us(to, from->sync_p99_us);
    if (from->errors_per_1000s != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_errors_per_1000s(to, from->errors_per_1000s);
    if (from->archive.is_enabled)
        phalanx_v1_MemberReport_set_backup_verified_at_ms(to, from->archive.verified_at_ms);
    fill_resources(to, &from->resources);
}

static void fill_member(phalanx_v1_MemberReport *to, const struct node_member *from) {
    phalanx_v1_MemberReport_set_id(to, from->identity);
    phalanx_v1_MemberReport_set_name(to, upb_StringView_FromString(from->name));
    phalanx_v1_MemberReport_set_is_voter(to, from->is_voter);
    phalanx_v1_MemberReport_set_is_connected(to, from->is_connected);
    if (from->trip_us != NODE_UNKNOWN)
        phalanx_v1_MemberReport_set_round_trip_us(to, from->trip_us);
    if (from->digest_age_ms == NODE_UNKNOWN)
        return;
    phalanx_v1_MemberReport_set_age_ms(to, from->digest_age_ms);
    fill_digest(to, &from->digest);
}

static void fill_finding(phalanx_v1_Finding *to, const struct node_finding *from) {
    phalanx_v1_Finding_set_name(to, upb_StringView_FromString(from->name));
    phalanx_v1_Finding_set_severity(to, from->severity == NODE_CRITICAL
                                            ? phalanx_v1_SEVERITY_CRITICAL
                                            : phalanx_v1_SEVERITY_WARNING);
    phalanx_v1_Finding_set_for_ms(to, from->for_ms);
    phalanx_v1_Finding_set_about(to, upb_StringView_FromString(from->about));
    phalanx_v1_Finding_set_figure(to, upb_StringView_FromString(from->figure));
    phalanx_v1_Finding_set_text(to, upb_StringView_FromString(from->text));
}

static void fill_findings(phalanx_v1_GetReportResponse *response, upb_Arena *arena,
                          const struct node_findings *from) {
    if (!from->are_known)
        return;
    phalanx_v1_Findings *to = phalanx_v1_GetReportResponse_mutable_findings(response, arena);
    CHECK(to != NULL);
    for (size_t i = 0; i < from->count; i++) {
        phalanx_v1_Finding *finding = phalanx_v1_Findings_add_findings(to, arena);
        CHECK(finding != NULL);
        fill_finding(finding, &from->list[i]);
    }
}

static void fill_protections(phalanx_v1_GetReportResponse *to, upb_Arena *arena,
                             struct node_protections from) {
    for (enum node_protection i = 0; i < NODE_PROTECTION_COUNT; i++) {
        upb_StringView name = upb_StringView_FromString(node_protection_name(i));
        if (from.on & 1U << i)
            CHECK(phalanx_v1_GetReportResponse_add_protections_on(to, name, arena));
        if (from.off & 1U << i)
            CHECK(phalanx_v1_GetReportResponse_add_protections_off(to, name, arena));
    }
}

grpc_slice rpc__report_encode(const struct node_report *report) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_GetReportResponse *response = phalanx_v1_GetReportResponse_new(arena);
    CHECK(response != NULL && report->member_count <= MEMBERS_MAX + 1);
    phalanx_v1_GetReportResponse_set_label(response, upb_StringView_FromString(report->label));
    phalanx_v1_GetReportResponse_set_quorum(response, report->quorum);
    phalanx_v1_GetReportResponse_set_voters_in_reach(response, report->voters_in_reach);
    phalanx_v1_GetReportResponse_set_failures_left(response, report->failures_left);
    for (size_t i = 0; i < report->member_count; i++) {
        phalanx_v1_MemberReport *member = phalanx_v1_GetReportResponse_add_members(response, arena);
        CHECK(member != NULL);
        fill_member(member, &report->members[i]);
    }
    fill_findings(response, arena, &report->findings);
    fill_protections(response, arena, report->protections);
    phalanx_v1_GetReportResponse_set_cluster_keys(response, upb_StringView_FromString(
                                                                report->keys.fingerprints));
    phalanx_v1_GetReportResponse_set_settled_key(response,
                                                 upb_StringView_FromString(report->keys.settled));
    size_t size = 0;
    const char *data = phalanx_v1_GetReportResponse_serialize(response, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

/* ---- In ------------------------------------------------------------------------------------ */

static void take_resources(const phalanx_v1_MemberReport *from, struct node_resources *to) {
    *to = NODE_RESOURCES_UNKNOWN;
    if (phalanx_v1_MemberReport_has_cpu_millicores(from))
        to->cpu_millicores = phalanx_v1_MemberReport_cpu_millicores(from);
    if (phalanx_v1_MemberReport_has_disk_free_bytes(from))
        to->disk_free_bytes = phalanx_v1_MemberReport_disk_free_bytes(from);
    if (phalanx_v1_MemberReport_has_disk_total_bytes(from))
        to->disk_total_bytes = phalanx_v1_MemberReport_disk_total_bytes(from);
    if (phalanx_v1_MemberReport_has_disk_full_in_ms(from))
        to->disk_full_in_ms = phalanx_v1_MemberReport_disk_full_in_ms(from);
    if (phalanx_v1_MemberReport_has_certificates_end_s(from))
        to->certificates_end_s = phalanx_v1_MemberReport_certificates_end_s(from);
}

static bool take_digest(const phalanx_v1_MemberReport *from, struct node_digest *to) {
    *to = (struct node_digest){
        .role = rpc__role_of(phalanx_v1_MemberReport_role(from)),
        .is_ready = phalanx_v1_MemberReport_is_ready(from),
        .disk_is_full = phalanx_v1_MemberReport_disk_is_full(from),
        .term = phalanx_v1_MemberReport_term(from),
        .log = {.commit = phalanx_v1_MemberReport_commit_index(from),
                .applied = phalanx_v1_MemberReport_applied_index(from),
                .last = phalanx_v1_MemberReport_last_index(from)},
        .key_count = phalanx_v1_MemberReport_key_count(from),
        .memory_bytes = phalanx_v1_MemberReport_memory_bytes(from),
        .uptime_ms = phalanx_v1_MemberReport_uptime_ms(from),
        .writes_per_1000s = phalanx_v1_MemberReport_writes_per_1000s(from),
        .reads_per_1000s = phalanx_v1_MemberReport_reads_per_1000s(from),
        .commit_p99_us = phalanx_v1_MemberReport_has_commit_p99_us(from)
                             ? phalanx_v1_MemberReport_commit_p99_us(from)
                             : NODE_UNKNOWN,
        .sync_p99_us = phalanx_v1_MemberReport_has_sync_p99_us(from)
                           ? phalanx_v1_MemberReport_sync_p99_us(from)
                           : NODE_UNKNOWN,
        .errors_per_1000s = phalanx_v1_MemberReport_has_errors_per_1000s(from)
                                ? phalanx_v1_MemberReport_errors_per_1000s(from)
                                : NODE_UNKNOWN,
    };
    to->archive.is_enabled = phalanx_v1_MemberReport_has_backup_verified_at_ms(from);
    to->archive.verified_at_ms = phalanx_v1_MemberReport_backup_verified_at_ms(from);
    take_resources(from, &to->resources);
    return rpc__take_text(phalanx_v1_MemberReport_region(from), to->region, sizeof to->region) &&
           rpc__take_text(phalanx_v1_MemberReport_version(from), to->version, sizeof to->version);
}

static bool take_member(const phalanx_v1_MemberReport *from, bool is_self, struct node_member *to) {
    *to = (struct node_member){
        .identity = phalanx_v1_MemberReport_id(from),
        .is_self = is_self,
        .is_voter = phalanx_v1_MemberReport_is_voter(from),
        .is_connected = phalanx_v1_MemberReport_is_connected(from),
        .trip_us = phalanx_v1_MemberReport_has_round_trip_us(from)
                       ? phalanx_v1_MemberReport_round_trip_us(from)
                       : NODE_UNKNOWN,
        .digest_age_ms = phalanx_v1_MemberReport_has_age_ms(from)
                             ? phalanx_v1_MemberReport_age_ms(from)
                             : NODE_UNKNOWN,
    };
    return rpc__take_text(phalanx_v1_MemberReport_name(from), to->name, sizeof to->name) &&
           take_digest(from, &to->digest);
}

static bool take_finding(const phalanx_v1_Finding *from, struct node_finding *to) {
    *to = (struct node_finding){
        .severity = phalanx_v1_Finding_severity(from) == phalanx_v1_SEVERITY_CRITICAL
                        ? NODE_CRITICAL
                        : NODE_WARNING,
        .for_ms = phalanx_v1_Finding_for_ms(from),
    };
    return rpc__take_text(phalanx_v1_Finding_name(from), to->name, sizeof to->name) &&
           rpc__take_text(phalanx_v1_Finding_about(from), to->about, sizeof to->about) &&
           rpc__take_text(phalanx_v1_Finding_figure(from), to->figure, sizeof to->figure) &&
           rpc__take_text(phalanx_v1_Finding_text(from), to->text, sizeof to->text);
}

/* What a later version says at more length than fits is left out. */
static void take_findings(const phalanx_v1_GetReportResponse *from, struct node_findings *to) {
    const phalanx_v1_Findings *findings = phalanx_v1_GetReportResponse_findings(from);
    to->are_known = findings != NULL;
    if (!findings)
        return;
    size_t count = 0;
    const phalanx_v1_Finding *const *list = phalanx_v1_Findings_findings(findings, &count);
    for (size_t i = 0; i < count && to->count < NODE_FINDINGS_MAX; i++)
        to->count += take_finding(list[i], &to->list[to->count]);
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

static void take_protections(const phalanx_v1_GetReportResponse *from,
                             struct node_protections *to) {
    size_t count = 0;
    const upb_StringView *names = phalanx_v1_GetReportResponse_protections_on(from, &count);
    to->on = protections_of(names, count);
    names = phalanx_v1_GetReportResponse_protections_off(from, &count);
    to->off = protections_of(names, count);
}

static bool take_report(const phalanx_v1_GetReportResponse *from, struct node_report *to) {
    size_t count = 0;
    const phalanx_v1_MemberReport *const *members =
        phalanx_v1_GetReportResponse_members(from, &count);
    *to = (struct node_report){
        .quorum = phalanx_v1_GetReportResponse_quorum(from),
        .voters_in_reach = phalanx_v1_GetReportResponse_voters_in_reach(from),
        .failures_left = phalanx_v1_GetReportResponse_failures_left(from),
    };
    if (count > MEMBERS_MAX + 1 ||
        !rpc__take_text(phalanx_v1_GetReportResponse_label(from), to->label, sizeof to->label))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (!take_member(members[i], i == 0, &to->members[i]))
            return false;
    }
    to->member_count = count;
    take_findings(from, &to->findings);
    take_protections(from, &to->protections);
    return rpc__take_text(phalanx_v1_GetReportResponse_cluster_keys(from), to->keys.fingerprints,
                          sizeof to->keys.fingerprints) &&
           rpc__take_text(phalanx_v1_GetReportResponse_settled_key(from), to->keys.settled,
                          sizeof to->keys.settled);
}

enum status rpc__report_decode(struct bytes body, struct node_report *ret_report) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_GetReportResponse *response =
        RPC__PARSE(phalanx_v1_GetReportResponse, body, arena);
    bool is_taken = response != NULL && take_report(response, ret_report);
    upb_Arena_Free(arena);
    return is_taken ? STATUS_OK : STATUS_CORRUPT;
}
