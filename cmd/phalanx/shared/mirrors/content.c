#include "phalanx/shared/mirrors/content.h"

static enum cli_exit read_content(struct mirror_content *content, struct cli_caller *caller,
                                  const char *command, struct bytes prefix,
                                  struct kv_request newest) {
    const int64_t revision = newest.range.revision;
    struct kv_response response;
    if (revision == content->revision && bytes_equal(prefix, content->prefix))
        return CLI_EXIT_OK;
    cli_caller_expect(caller, RPC_OUT_OF_RANGE);
    enum cli_exit end = cli_caller_etcd(caller, command, &newest, NULL, true, &response);
    newest.range.revision = 0; /* in case of a compaction */
    if (cli_caller_code(caller) == RPC_OUT_OF_RANGE)
        end = cli_caller_etcd(caller, command, &newest, NULL, true, &response);
    if (end == CLI_EXIT_OK)
        *content = mirror_content_of(prefix, revision, &response);
    return end;
}

enum cli_exit mirror_content_read(struct mirror_content *content, struct cli_caller *caller,
                                  const char *command, struct bytes prefix, int64_t revision) {
    uint8_t span_end[KEY_BYTES_MAX];
    return read_content(content, caller, command, prefix,
                        mirror_content_request(prefix, revision, span_end));
}

enum cli_exit mirror_content_read_key(struct mirror_content *content, struct cli_caller *caller,
                                      const char *command, struct bytes key, int64_t revision) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = key,
                                                 .revision = revision,
                                                 .is_keys_only = true}};
    return read_content(content, caller, command, key, request);
}
