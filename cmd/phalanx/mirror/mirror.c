/* mirror: keeps the keys of a prefix as files. Each update reads the whole prefix at one revision,
 * and a watch only tells when. So a failover, a compaction or a restore needs no special case. */
#include "os/clock.h"
#include "phalanx/client/pager.h"
#include "phalanx/client/wait.h"
#include "phalanx/commands.h"
#include "phalanx/keys/hook.h"
#include "phalanx/mirror/tree.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A watch at a partitioned member stays silent, so the keys are also read at this interval. Each
 * key and each KiB adds a millisecond, which bounds the load of an idle mirror. */
#define RECHECK_MS 5000

#define PAUSE_MS 50 /* between updates, so that a burst of writes causes few reloads */
#define RETRY_MS 1000

struct mirror {
    const struct cli_flags *flags;
    struct bytes prefix;
    struct kv_span span;
    struct mirror_tree tree;
    int64_t revision; /* of the last update */
    uint64_t recheck_ms;
};

static enum cli_exit stage_keys(struct mirror *m, struct cli_caller *caller) {
    struct cli_pager pager;
    const struct kv_item *item = NULL;
    enum cli_exit end;
    m->recheck_ms = RECHECK_MS;
    cli_pager_init(&pager, caller, "mirror", &m->span, 0);
    while ((end = cli_pager_next(&pager, &item)) == CLI_EXIT_OK && item) {
        const struct bytes name =
            bytes_of(item->key.data + m->prefix.len, item->key.len - m->prefix.len);
        m->recheck_ms += 1 + item->value.len / KIB;
        if (!mirror_tree_stage(&m->tree, name, item->value)) {
            end = CLI_EXIT_ERROR;
            break;
        }
    }
    m->revision = pager.request.range.revision;
    cli_pager_close(&pager);
    return end;
}

static enum cli_exit update(struct mirror *m, struct cli_caller *caller) {
    enum cli_exit end = stage_keys(m, caller);
    if (end == CLI_EXIT_OK && m->revision <= 1 && m->tree.owned.count > 0) {
        cli_error("mirror: the cluster is new and empty: the files stay until its first write");
        end = CLI_EXIT_UNAVAILABLE;
    }
    if (end == CLI_EXIT_OK && !mirror_tree_commit(&m->tree))
        end = CLI_EXIT_ERROR;
    mirror_tree_discard(&m->tree);
    return end;
}

/* Unlike the job of a lock, the command may leave a daemon running. */
static enum cli_exit reload(struct mirror *m) {
    char revision[64];
    if (m->flags->exec == NULL || !m->tree.needs_reload)
        return CLI_EXIT_OK;
    (void)snprintf(revision, sizeof revision, "PHALANX_MIRROR_REVISION=%" PRId64, m->revision);
    char **environment = cli_environment_new((char *const[]){revision}, 1);
    if (cli_shell_run("mirror", m->flags->exec, (struct bytes){0}, environment))
        mirror_tree_acknowledge(&m->tree);
    free(environment);
    return m->tree.needs_reload ? CLI_EXIT_ERROR : CLI_EXIT_OK;
}

/* Starts over if somebody has moved or deleted the directory. */
static bool keep_open(struct mirror_tree *tree) {
    struct stat named, root, state;
    if (stat(tree->path, &named) == 0 && fstat(tree->root, &root) == 0 &&
        named.st_ino == root.st_ino && named.st_dev == root.st_dev &&
        fstat(tree->state, &state) == 0 && state.st_nlink > 0)
        return true;
    mirror_tree_close(tree);
    return mirror_tree_open(tree, tree->path, tree->prefix);
}

/* An error other than an outage is fatal only in the first update, where it shows a wrong setup. */
static enum cli_exit follow(void *context, struct cli_caller *caller) {
    struct mirror *m = context;
    for (bool is_first = true; keep_open(&m->tree);) {
        enum cli_exit end = update(m, caller);
        if (end != CLI_EXIT_OK && cli_caller_code(caller) == RPC_OUT_OF_RANGE)
            continue; /* a compaction overtook the read */
        if (m->flags->is_once || (is_first && end != CLI_EXIT_OK && end != CLI_EXIT_UNAVAILABLE))
            return end == CLI_EXIT_OK ? reload(m) : end;
        if (end == CLI_EXIT_OK) {
            const struct rpc_watch_request changes = {m->prefix, true, .from = m->revision + 1};
            is_first = false;
            (void)reload(m); /* after a failure, the next update runs it again */
            end = cli_wait_for_change(caller, "mirror", changes, clock_ms() + m->recheck_ms);
        }
        (void)poll(NULL, 0, end == CLI_EXIT_OK ? PAUSE_MS : RETRY_MS);
    }
    return CLI_EXIT_ERROR;
}

enum cli_exit cli_run_mirror(const struct cli_invocation *invocation) {
    const char *prefix = invocation->arguments[0], *directory = invocation->arguments[1];
    struct mirror m = {.flags = invocation->flags, .prefix = bytes_of_text(prefix)};
    uint8_t span_end[KEY_BYTES_MAX];
    if (m.prefix.len > KEY_BYTES_MAX || directory[0] == '\0')
        return CLI_USAGE("mirror: give a PREFIX of at most %zu bytes, and a DIR", KEY_BYTES_MAX);
    m.span = kv_prefix_span(m.prefix, span_end);
    enum cli_exit end = mirror_tree_open(&m.tree, directory, prefix)
                            ? cli_caller_run(m.flags, follow, &m)
                            : CLI_EXIT_ERROR;
    mirror_tree_close(&m.tree);
    return end;
}
