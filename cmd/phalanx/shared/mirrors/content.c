#include "phalanx/shared/mirrors/content.h"

#include "base/prefix.h"

enum cli_exit mirror_content_read(struct mirror_content *content, struct cli_caller *caller,
                                  const char *command, struct bytes prefix, int64_t revision) {
    uint8_t span_end[KEY_BYTES_MAX];
    struct kv_response response;
    if (revision == content->revision && bytes_equal(prefix, content->prefix))
        return CLI_EXIT_OK;
    struct kv_request newest = {.operation = KV_RANGE,
                                .range = {kv_prefix_span(prefix, span_end), revision, .limit = 1,
                                          .order = KV_SORT_DESCENDING, .target = KV_SORT_BY_MOD,
                                          .is_keys_only = true}};
    cli_caller_expect(caller, RPC_OUT_OF_RANGE);
    enum cli_exit end = cli_caller_etcd(caller, command, &newest, NULL, true, &response);
    newest.range.revision = 0; /* in case of a compaction */
    if (cli_caller_code(caller) == RPC_OUT_OF_RANGE)
        end = cli_caller_etcd(caller, command, &newest, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    *content = (struct mirror_content){prefix, revision,
                                       .mod_revision = response.result.item_count > 0
                                                           ? response.result.items->mod_revision
                                                           : 0,
                                       .key_count = response.result.count};
    return CLI_EXIT_OK;
}

bool mirror_content_is_as_of(const struct mirror_content *content, int64_t target_revision,
                             int64_t key_count) {
    return content->mod_revision <= target_revision && content->key_count == key_count;
}
