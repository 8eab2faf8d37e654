/* The messages about who answers reads, as bytes and back. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

/* ---- What operators change ------------------------------------------------------------------- */

grpc_slice rpc__read_rule_encode(struct bytes prefix, struct bytes mode) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_SetReadRuleRequest *request = phalanx_v1_SetReadRuleRequest_new(arena);
    size_t size = 0;
    CHECK(request != NULL);
    phalanx_v1_SetReadRuleRequest_set_prefix(request, rpc__view_of(prefix));
    phalanx_v1_SetReadRuleRequest_set_mode(request, rpc__view_of(mode));
    const char *data = phalanx_v1_SetReadRuleRequest_serialize(request, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

const char *rpc__read_rule_decode(struct bytes body, struct bytes *ret_prefix,
                                  struct bytes *ret_mode) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_SetReadRuleRequest *request =
        RPC__PARSE(phalanx_v1_SetReadRuleRequest, body, arena);
    const char *problem = "the body is not a SetReadRuleRequest";
    if (request != NULL) {
        struct bytes prefix = rpc__bytes_of(phalanx_v1_SetReadRuleRequest_prefix(request));
        struct bytes mode = rpc__bytes_of(phalanx_v1_SetReadRuleRequest_mode(request));
        problem = read_rule_check(prefix, mode);
        *ret_prefix = rpc__bytes_in_body(body, (const char *)prefix.data, prefix.len);
        *ret_mode = rpc__bytes_in_body(body, (const char *)mode.data, mode.len);
    }
    upb_Arena_Free(arena);
    return problem;
}

/* ---- The rules, out -------------------------------------------------------------------------- */

static void fill_rule(phalanx_v1_ReadRule *to, const struct node_report *report,
                      const struct node_read_rule *from, upb_Arena *arena) {
    struct bytes prefix = bytes_of(from->rule.prefix, from->rule.prefix_len);
    phalanx_v1_ReadRule_set_prefix(to, rpc__view_of(prefix));
    phalanx_v1_ReadRule_set_mode(to, upb_StringView_FromString(read_rule_mode_text(&from->rule)));
    for (size_t i = 0; i < report->member_count; i++)
        if (from->readers >> i & 1)
            CHECK(phalanx_v1_ReadRule_add_readers(to, report->members[i].identity, arena));
    if (from->write_us != NODE_UNKNOWN)
        phalanx_v1_ReadRule_set_write_us(to, from->write_us);
}

static void fill_member(phalanx_v1_Reader *to, const struct node_member *from) {
    phalanx_v1_Reader_set_id(to, from->identity);
    phalanx_v1_Reader_set_name(to, upb_StringView_FromString(from->name));
    phalanx_v1_Reader_set_region(to, upb_StringView_FromString(from->digest.region));
}

grpc_slice rpc__read_rules_encode(const struct node_report *report) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_GetReadRulesResponse *response = phalanx_v1_GetReadRulesResponse_new(arena);
    size_t size = 0;
    CHECK(response != NULL);
    for (size_t i = 0; i < report->reads.count; i++) {
        phalanx_v1_ReadRule *rule = phalanx_v1_GetReadRulesResponse_add_rules(response, arena);
        CHECK(rule != NULL);
        fill_rule(rule, report, &report->reads.rules[i], arena);
    }
    for (size_t i = 0; i < report->member_count; i++) {
        phalanx_v1_Reader *member = phalanx_v1_GetReadRulesResponse_add_members(response, arena);
        CHECK(member != NULL);
        fill_member(member, &report->members[i]);
    }
    const char *data = phalanx_v1_GetReadRulesResponse_serialize(response, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

/* ---- In -------------------------------------------------------------------------------------- */

static bool take_member(const phalanx_v1_Reader *from, struct node_member *to) {
    *to = (struct node_member){.identity = phalanx_v1_Reader_id(from)};
    return rpc__take_text(phalanx_v1_Reader_name(from), to->name, sizeof to->name) &&
           rpc__take_text(phalanx_v1_Reader_region(from), to->digest.region,
                          sizeof to->digest.region);
}

static bool take_rule(const phalanx_v1_ReadRule *from, const struct node_report *report,
                      struct node_read_rule *to) {
    size_t count = 0;
    const uint64_t *readers = phalanx_v1_ReadRule_readers(from, &count);
    struct bytes prefix = rpc__bytes_of(phalanx_v1_ReadRule_prefix(from));
    *to = (struct node_read_rule){.rule.prefix_len = prefix.len,
                                  .write_us = phalanx_v1_ReadRule_has_write_us(from)
                                                  ? phalanx_v1_ReadRule_write_us(from)
                                                  : NODE_UNKNOWN};
    if (prefix.len > READ_PREFIX_BYTES_MAX)
        return false;
    if (prefix.len > 0)
        memcpy(to->rule.prefix, prefix.data, prefix.len);
    for (size_t i = 0; i < report->member_count; i++)
        for (size_t reader = 0; reader < count; reader++)
            if (readers[reader] == report->members[i].identity)
                to->readers |= (uint32_t)1 << i;
    return read_rule_set_mode(&to->rule, rpc__bytes_of(phalanx_v1_ReadRule_mode(from)));
}

static bool take_rules(const phalanx_v1_GetReadRulesResponse *from, struct node_report *to) {
    size_t count = 0, member_count = 0;
    const phalanx_v1_ReadRule *const *rules = phalanx_v1_GetReadRulesResponse_rules(from, &count);
    const phalanx_v1_Reader *const *members =
        phalanx_v1_GetReadRulesResponse_members(from, &member_count);
    bool is_ok = count <= READ_RULES_MAX && member_count <= MEMBERS_MAX + 1;
    for (size_t i = 0; is_ok && i < member_count; i++)
        is_ok = take_member(members[i], &to->members[i]);
    to->member_count = is_ok ? member_count : 0;
    for (size_t i = 0; is_ok && i < count; i++)
        is_ok = take_rule(rules[i], to, &to->reads.rules[i]);
    to->reads.count = is_ok ? count : 0;
    return is_ok;
}

enum status rpc__read_rules_decode(struct bytes body, struct node_report *ret_report) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_GetReadRulesResponse *response =
        RPC__PARSE(phalanx_v1_GetReadRulesResponse, body, arena);
    bool is_taken = response != NULL && take_rules(response, ret_report);
    upb_Arena_Free(arena);
    return is_taken ? STATUS_OK : STATUS_CORRUPT;
}
