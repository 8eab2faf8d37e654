#include "phalanx/migration/source.h"

#include "base/plant.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

#define ADVICE \
    "the target keeps its keys. Check -source; to copy what it has now instead, run the import " \
    "again with -replace, or with -merge if you merge"

bool cli_source_init(struct cli_source *source, const struct cli_caller *target,
                     const struct cli_flags *flags) {
    struct cli_flags own = *flags;
    own.addresses = flags->source;
    own.user = flags->source_user;
    own.token = "";
    *source = (struct cli_source){.reader = cli_caller_new_beside(target, &own)};
    if (source->reader != NULL)
        source->asker = cli_caller_new_beside(target, &own);
    if (source->asker != NULL && flags->follows) {
        cli_caller_set_use(source->reader, RPC_USE_TRANSFERS);
        cli_caller_set_use(source->asker, RPC_USE_TRANSFERS);
    }
    return source->asker != NULL;
}

void cli_source_close(struct cli_source *source) {
    cli_pager_close(&source->pager);
    cli_caller_free(source->asker);
    cli_caller_free(source->reader);
}

/* ---- Whether it is the same ------------------------------------------------------------------ */

static bool accept_cluster(struct cli_source *source, const struct kv_response *response) {
    if (source->cluster_id != 0 && response->cluster_id != source->cluster_id &&
        !PLANTED(any_source_cluster)) {
        cli_error("import: the source has changed from cluster %016" PRIx64 " to %016" PRIx64
                  "; " ADVICE,
                  source->cluster_id, response->cluster_id);
        return false;
    }
    source->cluster_id = response->cluster_id;
    return true;
}

static bool accept_revision(struct cli_source *source, const struct kv_response *response) {
    if (response->revision < source->revision && !PLANTED(any_source_revision)) {
        cli_error("import: the source has gone back from revision %" PRId64 " to %" PRId64
                  ", as after a restore or the loss of its data; " ADVICE,
                  source->revision, response->revision);
        return false;
    }
    source->revision = response->revision;
    return true;
}

/* Under a read rule of Phalanx, a read of some keys may report an older revision. A read of all
 * keys cannot, but the server counts them. */
static struct kv_request read_of_all_keys(void) {
    return (struct kv_request){
        .operation = KV_RANGE,
        .range = {.span = {.key = kv_smallest_key(), .end = kv_smallest_key()},
                  .is_count_only = true},
    };
}

enum cli_exit cli_source_find_revision(struct cli_source *source) {
    const struct kv_request request = read_of_all_keys();
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(source->asker, "import", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    bool is_same = accept_cluster(source, &response) && accept_revision(source, &response);
    return is_same ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}

bool cli_source_check_server(struct cli_source *source, struct rpc_client *client,
                             uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    const struct kv_request request = read_of_all_keys();
    struct kv_response response;
    rpc_client_etcd(client, &request, NULL, timeout_ms, &response, ret_outcome);
    return ret_outcome->code != RPC_OK ||
           (accept_cluster(source, &response) && accept_revision(source, &response));
}

/* For a read of some keys, whose lower revision is only a suspicion. */
static enum cli_exit check_response(struct cli_source *source, const struct kv_response *response) {
    if (!accept_cluster(source, response))
        return CLI_EXIT_ERROR;
    if (response->revision < source->revision && !PLANTED(read_rule_is_rollback))
        return cli_source_find_revision(source);
    return accept_revision(source, response) ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}

enum cli_exit cli_source_check(struct cli_source *source) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = kv_smallest_key(),
                                                 .is_count_only = true}};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(source->asker, "import", &request, NULL, true, &response);
    return end == CLI_EXIT_OK ? check_response(source, &response) : end;
}

/* ---- Keys ------------------------------------------------------------------------------------ */

void cli_source_rewind(struct cli_source *source, int64_t revision) {
    const struct kv_span all = {.key = kv_smallest_key(), .end = kv_smallest_key()};
    cli_pager_close(&source->pager);
    cli_pager_init(&source->pager, source->reader, "import", &all, revision);
}

struct cli_copy_status cli_source_next(struct cli_source *source, const struct kv_item **ret_item) {
    struct cli_pager *pager = &source->pager;
    bool reads_page = pager->taken == pager->page.result.item_count && !pager->is_at_end;
    enum cli_exit end = cli_pager_next(pager, ret_item);
    if (end != CLI_EXIT_OK && cli_caller_code(source->reader) == RPC_OUT_OF_RANGE)
        return (struct cli_copy_status){end, CLI_SOURCE_SIDE};
    if (end == CLI_EXIT_OK && reads_page)
        end = check_response(source, &pager->page);
    return (struct cli_copy_status){.end = end};
}
