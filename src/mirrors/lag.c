#include "mirrors/mirrors.h"

#include "base/prefix.h"

/* The time that a mirror has to notice a change, which covers a failover. */
#define GRACE_MS 30000

/* Likewise while its -check and -exec are busy with an earlier change. */
#define PENDING_GRACE_MS 600000

struct kv_request mirror_content_request(struct bytes prefix, int64_t revision,
                                         uint8_t memory[static KEY_BYTES_MAX]) {
    return (struct kv_request){.operation = KV_RANGE,
                               .range = {kv_prefix_span(prefix, memory), revision, .limit = 1,
                                         .order = KV_SORT_DESCENDING, .target = KV_SORT_BY_MOD,
                                         .is_keys_only = true}};
}

struct mirror_content mirror_content_of(struct bytes prefix, int64_t revision,
                                        const struct kv_response *response) {
    const struct kv_result *result = &response->result;
    return (struct mirror_content){prefix, revision,
                                   result->item_count > 0 ? result->items->mod_revision : 0,
                                   result->count};
}

bool mirror_content_is_as_of(const struct mirror_content *content, int64_t target_revision,
                             int64_t key_count) {
    return content->mod_revision <= target_revision && content->key_count == key_count;
}

/* `content` holds the last result, and is read again only for another prefix. */
static bool compare(const struct mirror_judge *judge, struct mirror_content *content,
                    struct bytes prefix, int64_t revision, const struct mirror_position *position,
                    bool *ret_differs) {
    bool is_known = content->revision == revision && bytes_equal(content->prefix, prefix);
    if (!is_known && !judge->read_content(judge->context, prefix, revision, content))
        return false;
    *ret_differs =
        !mirror_content_is_as_of(content, position->target_revision, position->key_count);
    return true;
}

static bool find_revision(const struct mirror_judge *judge, uint64_t at_ms,
                          struct mirror_grace *grace) {
    const struct kv_request request = {.operation = KV_REVISION_AT, .wall_at_ms = at_ms};
    struct kv_moment moment;
    if (!judge->find_moment(judge->context, &request, &moment))
        return false;
    bool is_found = moment.kind == KV_MOMENT_FOUND || moment.kind == KV_MOMENT_AMBIGUOUS;
    grace->revision = is_found ? moment.revision : -1;
    return true;
}

/* Whether the report was already behind when the grace period began. If the history cannot tell,
 * the age of the report decides. */
static bool check_overdue(struct mirror_judge *judge, struct bytes prefix,
                          const struct mirror_position *position, bool *ret_is_overdue) {
    struct mirror_grace *grace = &judge->graces[position->is_pending];
    uint64_t began_at_ms = judge->now_ms - (position->is_pending ? PENDING_GRACE_MS : GRACE_MS);
    if (grace->revision == 0 && !find_revision(judge, began_at_ms, grace))
        return false;
    if (grace->revision < 0 || position->cluster_id != judge->cluster_id)
        *ret_is_overdue = position->verdict_at_ms < began_at_ms;
    else if (grace->revision <= position->target_revision)
        *ret_is_overdue = false;
    else
        return compare(judge, &grace->content, prefix, grace->revision, position, ret_is_overdue);
    return true;
}

bool mirror_judge_lag(struct mirror_judge *judge, struct bytes prefix,
                      const struct mirror_position *position, enum mirror_lag *ret_lag) {
    bool differs = false, is_overdue = false;
    if (!compare(judge, &judge->content, prefix, judge->revision, position, &differs))
        return false;
    differs |= position->cluster_id != judge->cluster_id;
    if (differs && !check_overdue(judge, prefix, position, &is_overdue))
        return false;
    if (!differs)
        *ret_lag = MIRROR_LAG_NONE;
    else if (is_overdue)
        *ret_lag = MIRROR_LAG_OVERDUE;
    else
        *ret_lag = position->is_pending ? MIRROR_LAG_BUSY : MIRROR_LAG_RECENT;
    return true;
}
