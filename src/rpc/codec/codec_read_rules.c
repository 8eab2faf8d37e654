/* Encodes and decodes the messages for read rules, which say which members serve reads. */
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

/* ---- SetReadRule ----------------------------------------------------------------------------- */

grpc_slice rpc__read_rule_encode(struct bytes prefix, struct bytes mode) {
    struct rpc__map m;
    phalanx_v1_SetReadRuleRequest *message = RPC__MAP_NEW(&m, SetReadRuleRequest);
    RPC__SET(SetReadRuleRequest, prefix, rpc__view_of(prefix));
    RPC__SET(SetReadRuleRequest, mode, rpc__view_of(mode));
    return rpc__map_encode(&m);
}

const char *rpc__read_rule_decode(struct bytes body, struct bytes *ret_prefix,
                                  struct bytes *ret_mode) {
    struct rpc__map m;
    const phalanx_v1_SetReadRuleRequest *message = RPC__MAP_PARSE(&m, SetReadRuleRequest, body);
    *ret_prefix = rpc__view_in_body(body, RPC__GET(SetReadRuleRequest, prefix));
    *ret_mode = rpc__view_in_body(body, RPC__GET(SetReadRuleRequest, mode));
    return rpc__map_finish(&m) != NULL ? m.problem : read_rule_check(*ret_prefix, *ret_mode);
}

/* ---- The rules ------------------------------------------------------------------------------- */

static void fill_rule(struct rpc__map *m, phalanx_v1_ReadRule *message,
                      const struct node_report *report, const struct node_read_rule *from) {
    RPC__SET(ReadRule, prefix, rpc__view_of(bytes_of(from->rule.prefix, from->rule.prefix_len)));
    RPC__SET(ReadRule, mode, upb_StringView_FromString(read_rule_mode_text(&from->rule)));
    for (size_t i = 0; i < report->member_count; i++)
        if (from->readers >> i & 1)
            CHECK(phalanx_v1_ReadRule_add_readers(message, report->members[i].identity, m->arena));
}

static bool take_rule(const phalanx_v1_ReadRule *message, const struct node_report *report,
                      struct node_read_rule *to) {
    size_t count = 0;
    const uint64_t *readers = phalanx_v1_ReadRule_readers(message, &count);
    struct bytes prefix = rpc__bytes_of(RPC__GET(ReadRule, prefix));
    if (prefix.len > READ_PREFIX_BYTES_MAX)
        return false;
    to->rule.prefix_len = prefix.len;
    if (prefix.len > 0)
        memcpy(to->rule.prefix, prefix.data, prefix.len);
    for (size_t i = 0; i < report->member_count; i++)
        for (size_t reader = 0; reader < count; reader++)
            if (readers[reader] == report->members[i].identity)
                to->readers |= (uint32_t)1 << i;
    return read_rule_set_mode(&to->rule, rpc__bytes_of(RPC__GET(ReadRule, mode)));
}

static void map_rule(struct rpc__map *m, phalanx_v1_ReadRule *message,
                     const struct node_report *report, struct node_read_rule *rule) {
    RPC__MAP_KNOWN(ReadRule, write_us, rule->write_us);
    if (m->is_decoding)
        rpc__map_require(m, take_rule(message, report, rule), "a rule is invalid");
    else
        fill_rule(m, message, report, rule);
}

static void map_member(struct rpc__map *m, phalanx_v1_Reader *message, struct node_member *member) {
    RPC__MAP(Reader, id, member->identity);
    RPC__MAP_TEXT(Reader, name, member->name);
    RPC__MAP_TEXT(Reader, region, member->digest.region);
}

static void map_rules(struct rpc__map *m, phalanx_v1_GetReadRulesResponse *message,
                      struct node_report *report) {
    RPC__MAP_COUNT(GetReadRulesResponse, members, report->member_count, MEMBERS_MAX + 1);
    for (size_t i = 0; i < report->member_count; i++)
        map_member(m, RPC__MAP_ITEM(GetReadRulesResponse, members, i), &report->members[i]);
    RPC__MAP_COUNT(GetReadRulesResponse, rules, report->reads.count, READ_RULES_MAX);
    for (size_t i = 0; i < report->reads.count; i++)
        map_rule(m, RPC__MAP_ITEM(GetReadRulesResponse, rules, i), report, &report->reads.rules[i]);
}

grpc_slice rpc__read_rules_encode(const struct node_report *report) {
    struct rpc__map m;
    map_rules(&m, RPC__MAP_NEW(&m, GetReadRulesResponse), (struct node_report *)report);
    return rpc__map_encode(&m);
}

enum status rpc__read_rules_decode(struct bytes body, struct node_report *ret_report) {
    struct rpc__map m;
    *ret_report = (struct node_report){0};
    map_rules(&m, RPC__MAP_PARSE(&m, GetReadRulesResponse, body), ret_report);
    return rpc__map_finish(&m) == NULL ? STATUS_OK : STATUS_CORRUPT;
}
