/* Clients of the source remember its revisions: in watches, caches and fencing tokens. So a cluster
 * that is behind the source jumps ahead of it before the first key arrives. */
#include "kv/load.h"
#include "phalanx/migration/copy.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

static void attempt_raise(void *floor, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome) {
    rpc_client_raise_revision(client, floor, timeout_ms, ret_outcome);
}

/* Under a read rule, a read of one key may report an older revision than the import's last write.
 * A read of all keys cannot, but the server counts them, so it only confirms a lower revision. */
static enum cli_exit read_header(struct cli_copy *copy, struct cli_caller *caller,
                                 struct kv_response *ret_header) {
    const struct kv_request any = {.operation = KV_RANGE, .range.span.key = kv_smallest_key()};
    const struct kv_request all = {
        .operation = KV_RANGE,
        .range = {.span = {.key = kv_smallest_key(), .end = kv_smallest_key()}, .limit = 1},
    };
    enum cli_exit end = cli_caller_etcd(caller, copy->command, &any, NULL, true, ret_header);
    if (end == CLI_EXIT_OK && ret_header->cluster_id == copy->batch->cluster_id &&
        ret_header->revision < copy->batch->revision)
        end = cli_caller_etcd(caller, copy->command, &all, NULL, true, ret_header);
    return end == CLI_EXIT_OK ? cli_batch_check_cluster(copy->batch, ret_header) : end;
}

/* The two callers may be connected to different servers. */
enum cli_exit cli_copy_check_cluster(struct cli_copy *copy) {
    struct kv_response response;
    enum cli_exit end = read_header(copy, copy->batch->caller, &response);
    return end == CLI_EXIT_OK ? read_header(copy, copy->reader, &response) : end;
}

enum cli_exit cli_copy_pass_revision(struct cli_copy *copy, int64_t source_revision) {
    struct kv_response response;
    enum cli_exit end = read_header(copy, copy->reader, &response);
    if (end != CLI_EXIT_OK || response.revision >= source_revision || copy->keeps_revision)
        return end;
    /* A merge keeps the history of the cluster's own keys. */
    struct revision_floor floor = {.revision = source_revision + KV_REVISION_JUMP,
                                   .compacts = copy->mode != CLI_COPY_MERGE};
    cli_caller_expect(copy->reader, RPC_UNIMPLEMENTED);
    cli_caller_expect(copy->reader, RPC_PERMISSION_DENIED);
    end = cli_caller_read(copy->reader, copy->command, true, attempt_raise, &floor);
    if (end == CLI_EXIT_OK)
        copy->raised_revision = floor.revision;
    if (cli_caller_code(copy->reader) == RPC_PERMISSION_DENIED)
        cli_error("%s: the cluster's revision is below the source's %" PRId64
                  ", so fencing tokens would go back, and raising it needs the role root: import "
                  "as such a user, or give -no-bump and restart the clients that move here",
                  copy->command, source_revision);
    if (cli_caller_code(copy->reader) != RPC_UNIMPLEMENTED)
        return end;
    cli_error(
        "%s: warning: the cluster's revision is below the source's %" PRId64
        ", and neither etcd nor its gRPC proxy can raise it: restart the clients that move here",
        copy->command, source_revision);
    return CLI_EXIT_OK;
}
