#include "phalanx/push/rollout.h"

#include "base/prefix.h"
#include "os/clock.h"
#include "phalanx/client/wait.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <poll.h>

#define PAUSE_MS 50 /* between two reads, so that a burst of reports causes few */

/* A watch at a partitioned member stays silent, so the reports are also read at this interval. */
#define RECHECK_MS 5000

struct tally {
    size_t loaded;
    size_t failed;
    size_t pending;
    int64_t missing; /* to reach -hosts */
};

/* Mirrors of a parent folder get the pushed files too. So this reads the reports of the outermost
 * folder that the user has permission for. */
enum cli_exit push_rollout_begin(struct push_rollout *r, struct cli_caller *caller,
                                 const struct push_changes *pushed) {
    char own[KEY_BYTES_MAX + 1];
    r->pushed = pushed;
    r->caller = caller;
    if (!mirror_report_key(pushed->folder->prefix, "", own))
        return CLI_USAGE("push: PREFIX is too long to have reports, so -wait cannot work");
    for (const char *rest = own + strlen(MIRROR_REPORTS);;) {
        rest = strchr(rest, '/') + 1;
        (void)snprintf(r->scope, sizeof r->scope, "%.*s", (int)(rest - own), own);
        cli_caller_expect(caller, *rest != '\0' ? RPC_PERMISSION_DENIED : RPC_OK);
        enum cli_exit end =
            mirror_hosts_read(&r->all, caller, "push: nothing was changed", r->scope);
        if (*rest == '\0' || cli_caller_code(caller) != RPC_PERMISSION_DENIED)
            return end;
    }
}

/* ---- Whether a report is about the pushed content -------------------------------------------- */

static bool is_concerned(const struct push_rollout *r, const struct mirror_host *host) {
    const struct bytes pushed = bytes_of_text(r->pushed->folder->prefix);
    return has_prefix(host->prefix, pushed) || has_prefix(pushed, host->prefix);
}

/* Fails if the keys at this later revision no longer equal the folder. Other keys may change. */
static enum cli_exit verify_later(struct push_rollout *r, int64_t revision) {
    struct push_changes later = {r->pushed->flags, r->pushed->folder, .is_silent = true};
    if (revision == r->equal_revision)
        return CLI_EXIT_OK;
    cli_caller_expect(r->caller, RPC_OUT_OF_RANGE);
    enum cli_exit end = push_changes_find(&later, r->caller, revision);
    if (cli_caller_code(r->caller) == RPC_OUT_OF_RANGE)
        end = push_changes_find(&later, r->caller, 0);
    if (end == CLI_EXIT_OK && later.count > 0) {
        cli_error("push: another client has changed %s since this push, so the hosts get other "
                  "files; run one push at a time",
                  later.folder->prefix);
        end = CLI_EXIT_ERROR;
    }
    if (end == CLI_EXIT_OK)
        r->equal_revision = revision;
    arena_close(&later.arena);
    return end;
}

static enum cli_exit look_up_content(struct push_rollout *r, struct bytes prefix) {
    uint8_t span_end[KEY_BYTES_MAX];
    struct kv_response response;
    if (bytes_equal(prefix, r->content.prefix))
        return CLI_EXIT_OK;
    struct kv_request newest = {.operation = KV_RANGE,
                                .range = {kv_prefix_span(prefix, span_end), r->pushed->revision,
                                          .limit = 1, .order = KV_SORT_DESCENDING,
                                          .target = KV_SORT_BY_MOD, .is_keys_only = true}};
    cli_caller_expect(r->caller, RPC_OUT_OF_RANGE);
    enum cli_exit end = cli_caller_etcd(r->caller, "push", &newest, NULL, true, &response);
    newest.range.revision = 0; /* in case of a compaction */
    if (cli_caller_code(r->caller) == RPC_OUT_OF_RANGE)
        end = cli_caller_etcd(r->caller, "push", &newest, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    r->content.prefix = prefix;
    r->content.mod_revision =
        response.result.item_count > 0 ? response.result.items->mod_revision : 0;
    r->content.key_count = response.result.count;
    return CLI_EXIT_OK;
}

/* A report on an earlier revision counts if no key was put or deleted between it and the push. */
static enum cli_exit judge(struct push_rollout *r, const struct mirror_host *host,
                           enum mirror_state *ret_verdict) {
    const struct mirror_report *report = &host->report;
    enum cli_exit end = CLI_EXIT_OK;
    bool counts = true;
    if (report->state == MIRROR_UNKNOWN || report->state == MIRROR_DUPLICATE ||
        report->state == MIRROR_VANISHED) {
        *ret_verdict = report->state;
        return CLI_EXIT_OK;
    }
    if (report->cluster_id != r->pushed->cluster_id || host->key.len > KEY_BYTES_MAX) {
        counts = false;
    } else if (report->target_revision > r->pushed->revision) {
        end = verify_later(r, report->target_revision);
    } else if (report->target_revision < r->pushed->revision) {
        struct bytes prefix = host->prefix;
        int64_t key_count = report->key_count;
        if (report->lacks_slash && prefix.len > strlen(r->pushed->folder->prefix)) {
            prefix.len--; /* a mirror of c/web- gets the file web-1 from a push to c/ */
            key_count += report->neighbor_count;
        }
        end = look_up_content(r, prefix);
        counts =
            r->content.mod_revision <= report->target_revision && r->content.key_count == key_count;
    }
    *ret_verdict = counts ? report->state : MIRROR_PENDING;
    return end;
}

/* ---- Waiting --------------------------------------------------------------------------------- */

static void print_verdict(const struct push_rollout *r, const struct mirror_host *host) {
    bool is_late = host->verdict == MIRROR_PENDING;
    if (r->pushed->flags->is_json) {
        struct mirror_host shown = *host;
        struct json json = cli_json_begin();
        shown.report.state = host->verdict;
        mirror_host_put_fields(&shown, &json);
        cli_json_end(&json);
        return;
    }
    cli_print_escaped(stdout, host->name);
    if (!bytes_equal(host->prefix, bytes_of_text(r->pushed->folder->prefix))) {
        printf(" (");
        cli_print_escaped(stdout, host->prefix);
        putchar(')');
    }
    printf(": %s", is_late ? "no verdict in time; its last report: " : "");
    mirror_report_print(&host->report);
}

/* A host that mirrors several of the folders counts once toward -hosts. */
static bool is_first_of_name(const struct push_rollout *r, size_t index) {
    struct mirror_host *const *hosts = r->all.hosts;
    for (size_t i = 0; i < index; i++)
        if (bytes_equal(hosts[i]->name, hosts[index]->name) && is_concerned(r, hosts[i]))
            return false;
    return true;
}

static int64_t hosts_min(const struct push_rollout *r) {
    return r->pushed->flags->hosts_min > 0 ? r->pushed->flags->hosts_min : 1;
}

static struct tally count_verdicts(const struct push_rollout *r) {
    struct tally tally = {.missing = hosts_min(r)};
    for (size_t i = 0; i < r->all.count; i++) {
        enum mirror_state verdict = r->all.hosts[i]->verdict;
        if (!is_concerned(r, r->all.hosts[i]))
            continue;
        if (verdict == MIRROR_LOADED)
            tally.loaded++;
        else if (verdict == MIRROR_PENDING || verdict == MIRROR_UNKNOWN)
            tally.pending++;
        else
            tally.failed++;
        if (tally.missing > 0 && is_first_of_name(r, i))
            tally.missing--;
    }
    return tally;
}

static enum cli_exit update_verdicts(struct push_rollout *r) {
    enum cli_exit end = mirror_hosts_read(&r->all, r->caller, "push", r->scope);
    if (end == CLI_EXIT_OK && r->all.cluster_id != r->pushed->cluster_id) {
        cli_error("push: the cluster was restored or replaced after this push; push again");
        return CLI_EXIT_ERROR;
    }
    for (size_t i = 0; end == CLI_EXIT_OK && i < r->all.count; i++) {
        struct mirror_host *host = r->all.hosts[i];
        enum mirror_state verdict = host->verdict;
        if (is_concerned(r, host))
            end = judge(r, host, &verdict);
        if (end != CLI_EXIT_OK || verdict == host->verdict)
            continue;
        host->verdict = verdict;
        if (verdict != MIRROR_PENDING)
            print_verdict(r, host);
    }
    (void)cli_output_flush(); /* cli_run() reports a failure */
    return end;
}

static enum cli_exit conclude(const struct push_rollout *r, struct tally tally) {
    const char *prefix = r->pushed->folder->prefix;
    size_t total = tally.loaded + tally.failed + tally.pending;
    if (tally.loaded == total && tally.missing == 0) {
        if (!r->pushed->flags->is_json)
            printf("%zu of %zu hosts loaded the files\n", total, total);
        return CLI_EXIT_OK;
    }
    for (size_t i = 0; i < r->all.count; i++)
        if (r->all.hosts[i]->verdict == MIRROR_PENDING && is_concerned(r, r->all.hosts[i]))
            print_verdict(r, r->all.hosts[i]);
    (void)cli_output_flush();
    if (total == 0)
        cli_error("push: the keys are stored, but no host reports for %s; run the mirrors with "
                  "-report, and check their logs",
                  prefix);
    else if (tally.loaded < total)
        cli_error("push: the keys are stored, but %zu of %zu hosts have not loaded the files",
                  total - tally.loaded, total);
    else
        cli_error("push: the keys are stored, but only %" PRId64 " of the %" PRId64
                  " required hosts report for %s",
                  hosts_min(r) - tally.missing, hosts_min(r), prefix);
    return tally.failed > 0 ? CLI_EXIT_ERROR : CLI_EXIT_GAVE_UP;
}

enum cli_exit push_rollout_wait(struct push_rollout *r) {
    uint64_t give_up_at_ms = clock_ms() + r->pushed->flags->wait_ms;
    struct tally tally = count_verdicts(r);
    (void)cli_output_flush();
    if (tally.missing > 0)
        cli_error("push: waiting for hosts that run `phalanx mirror -report`: %" PRId64
                  " of %" PRId64 " so far",
                  hosts_min(r) - tally.missing, hosts_min(r));
    for (;;) {
        enum cli_exit end = update_verdicts(r);
        if (end != CLI_EXIT_OK && end != CLI_EXIT_UNAVAILABLE &&
            cli_caller_code(r->caller) != RPC_OUT_OF_RANGE)
            return end;
        tally = count_verdicts(r);
        bool is_settled = tally.pending == 0 && (tally.missing == 0 || tally.failed > 0);
        if ((end == CLI_EXIT_OK && is_settled) || clock_ms() >= give_up_at_ms)
            return conclude(r, tally);
        const struct rpc_watch_request changes = {bytes_of_text(r->scope), true,
                                                  .from = r->all.revision + 1};
        if (end == CLI_EXIT_OK) /* after a failure, the next read fails too */
            (void)cli_wait_for_change(r->caller, "push", changes,
                                      least(give_up_at_ms, clock_ms() + RECHECK_MS));
        (void)poll(NULL, 0, PAUSE_MS);
    }
}
