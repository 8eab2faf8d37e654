#include "phalanx/shared/mirrors/turns.h"

#include "base/failure.h"
#include "base/mix.h"
#include "os/clock.h"
#include "phalanx/client/messages.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/mirrors/hosts.h"
#include "phalanx/shared/mirrors/turn_record.h"

#include <inttypes.h>
#include <poll.h>

/* A change waits this long for the next one, so that several commands in a row cause one restart.
 * Constant changes delay it by at most the second time. */
#define SETTLE_MS 1500
#define SETTLE_MS_MAX 10000

/* After a turn without a verdict. It doubles with each one. */
#define REST_MS_MIN 10000
#define REST_MS_MAX 3600000

#define LAG_PAUSE_MS 20 /* before the folders are read again, at a member that may lag */

#define KEY_SUFFIX_BYTES (sizeof "-ffffffff.")

static const char no_good_values[] =
    "waiting for a change that passes, because what the other hosts use is compacted, or hidden "
    "from this user";

_Static_assert(TURN_HOST_NAME_BYTES == MIRROR_HOST_NAME_BYTES, "reports quote the record");

static uint32_t own_number(const struct mirror_turns *t) {
    return (uint32_t)mix_bits(mix_fnv(MIX_FNV_BASIS, bytes_of_text(t->host_name)));
}

/* With a suffix, the result is the end of a span that includes the key. */
static void print_key(char ret_key[static KEY_BYTES_MAX + 1], const char *record, uint32_t number,
                      const char *suffix) {
    CHECK(strlen(record) + KEY_SUFFIX_BYTES <= KEY_BYTES_MAX + 1);
    (void)snprintf(stpcpy(ret_key, record), KEY_SUFFIX_BYTES, "-%08" PRIx32 "%s", number, suffix);
}

bool mirror_turns_init(struct mirror_turns *t, const char *command, const char *host_name,
                       const char *const *folders, size_t folder_count) {
    char name[64];
    CHECK(folder_count > 0 && folder_count <= MIRROR_TURNS_FOLDERS_MAX);
    *t = (struct mirror_turns){.host = {t->folders, folder_count, .group = MIX_FNV_BASIS},
                               .command = command,
                               .host_name = host_name};
    (void)snprintf(name, sizeof name, MIRROR_TURNS "%s", command);
    for (size_t i = 0; i < folder_count; i++) {
        struct mirror_turn_keys *keys = &t->keys[i];
        if (!mirror_report_key(folders[i], name, keys->record) ||
            strlen(keys->record) + KEY_SUFFIX_BYTES > KEY_BYTES_MAX) {
            cli_error("%s: the name of a folder is too long for its hosts to take turns", command);
            return false;
        }
        keys->folder = folders[i];
        print_key(keys->own, keys->record, own_number(t), "");
        t->host.group = mix_fnv(t->host.group, bytes_of_text(keys->record));
    }
    return true;
}

uint64_t mirror_turns_version(uint64_t cluster_id, int64_t newest_mod_revision, int64_t key_count) {
    return mix_bits(mix_bits(cluster_id + (uint64_t)newest_mod_revision) + (uint64_t)key_count) | 1;
}

/* ---- Reading --------------------------------------------------------------------------------- */

static struct kv_span lane_span(const struct mirror_turn_keys *keys) {
    return (struct kv_span){bytes_of_text(keys->lane_start), bytes_of_text(keys->lane_end)};
}

static enum cli_exit read_span(const struct mirror_turns *t, struct cli_caller *caller,
                               struct kv_span span, struct kv_response *ret_response) {
    const struct kv_request request = {.operation = KV_RANGE, .range.span = span};
    return cli_caller_etcd(caller, t->command, &request, NULL, true, ret_response);
}

static enum cli_exit read_record(struct mirror_turns *t, struct cli_caller *caller, size_t index,
                                 int64_t lease) {
    struct turn_folder *folder = &t->folders[index];
    struct mirror_turn_keys *keys = &t->keys[index];
    struct kv_response response;
    enum cli_exit end =
        read_span(t, caller, (struct kv_span){.key = bytes_of_text(keys->record)}, &response);
    if (end != CLI_EXIT_OK)
        return end;
    const struct kv_item *item = response.result.item_count > 0 ? response.result.items : NULL;
    folder->record = item ? turn_record_decode(item->value) : (struct turn_record){0};
    if (item && folder->record.state == TURN_TRYING && item->lease == 0) /* it would never end */
        folder->record.state = TURN_NOT_UNDERSTOOD;
    folder->owns_record = item && folder->record.state == TURN_TRYING && item->lease == lease;
    keys->record_revision = item ? item->mod_revision : 0;
    return CLI_EXIT_OK;
}

static enum cli_exit read_lane(struct mirror_turns *t, struct cli_caller *caller, size_t index,
                               int64_t lease) {
    struct turn_folder *folder = &t->folders[index];
    struct mirror_turn_keys *keys = &t->keys[index];
    const struct turn_lane lane = turn_lane(folder, own_number(t));
    struct kv_response response;
    print_key(keys->lane_start, keys->record, lane.first, "");
    print_key(keys->lane_end, keys->record, lane.last, ".");
    enum cli_exit end = read_span(t, caller, lane_span(keys), &response);
    folder->has_key = folder->is_lane_busy = false;
    for (size_t i = 0; end == CLI_EXIT_OK && i < response.result.item_count; i++) {
        bool is_own = lease != 0 && response.result.items[i].lease == lease;
        if (is_own)
            keys->own_revision = response.result.items[i].mod_revision;
        folder->has_key |= is_own;
        folder->is_lane_busy |= !is_own;
    }
    return end;
}

/* ---- Writing --------------------------------------------------------------------------------- */

static size_t count_group(const struct mirror_hosts *all, struct bytes prefix, uint64_t group) {
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++)
        count += all->hosts[i]->report.group == group && bytes_equal(all->hosts[i]->prefix, prefix);
    return count;
}

/* Services that share a folder also share its lanes, so the smallest one decides. This is the only
 * read of all reports in a rollout. */
static enum cli_exit count_lanes(const struct mirror_turns *t, struct cli_caller *caller,
                                 const char *folder, uint64_t *ret_count) {
    char scope[KEY_BYTES_MAX + 1];
    struct mirror_hosts all = {0};
    CHECK(mirror_report_key(folder, "", scope));
    const struct bytes prefix = bytes_of_text(scope + strlen(MIRROR_REPORTS));
    enum cli_exit end = mirror_hosts_read(&all, caller, t->command, scope);
    *ret_count = turn_lane_count(count_group(&all, prefix, t->host.group));
    uint64_t counted = t->host.group;
    for (size_t i = 0; i<all.count && * ret_count> 1; i++) {
        uint64_t group = all.hosts[i]->report.group;
        if (group == 0 || group == counted || !bytes_equal(all.hosts[i]->prefix, prefix))
            continue;
        counted = group;
        *ret_count = least(*ret_count, turn_lane_count(count_group(&all, prefix, group)));
    }
    arena_close(&all.arena);
    return end;
}

struct plan {
    int64_t lease;
    struct kv_compare compares[2 * MIRROR_TURNS_FOLDERS_MAX];
    struct kv_op operations[2 * MIRROR_TURNS_FOLDERS_MAX];
    char records[MIRROR_TURNS_FOLDERS_MAX][TURN_RECORD_BYTES_MAX];
    struct kv_txn txn;
};

static void require(struct plan *plan, struct kv_span span, int64_t mod_revision) {
    plan->compares[plan->txn.compare_count++] =
        (struct kv_compare){span, KV_COMPARE_MOD, KV_EQUAL, .number = mod_revision};
}

static void add_put(struct plan *plan, const char *key, struct bytes value, int64_t lease) {
    plan->operations[plan->txn.success_count++] =
        (struct kv_op){KV_OP_PUT,
                       .put = {.key = bytes_of_text(key), .value = value, .lease = lease}};
}

static void add_delete(struct plan *plan, const char *key) {
    plan->operations[plan->txn.success_count++] =
        (struct kv_op){KV_OP_DELETE, .delete.span.key = bytes_of_text(key)};
}

static enum cli_exit add_folder(struct plan *plan, const struct mirror_turns *t,
                                struct cli_caller *caller, size_t index) {
    const struct turn_folder *folder = &t->folders[index];
    const struct mirror_turn_keys *keys = &t->keys[index];
    require(plan, (struct kv_span){.key = bytes_of_text(keys->record)}, keys->record_revision);
    if (folder->wants_key && !folder->has_key) {
        require(plan, lane_span(keys), 0);
        add_put(plan, keys->own, bytes_of_text(t->host_name), plan->lease);
    } else if (folder->has_key && !folder->wants_key) {
        require(plan, (struct kv_span){.key = bytes_of_text(keys->own)}, keys->own_revision);
        add_delete(plan, keys->own);
    }
    if (folder->write == TURN_DELETE)
        add_delete(plan, keys->record);
    if (folder->write == TURN_DELETE || folder->write == TURN_KEEP)
        return CLI_EXIT_OK;
    struct turn_record record = turn_new_record(&t->host, folder);
    (void)snprintf(record.host, sizeof record.host, "%s", t->host_name);
    record.good_revision = t->running_revision;
    enum cli_exit end = folder->write == TURN_PASS
                            ? count_lanes(t, caller, keys->folder, &record.lane_count)
                            : CLI_EXIT_OK;
    add_put(plan, keys->record, turn_record_encode(&record, plan->records[index]),
            folder->write == TURN_CLAIM ? plan->lease : 0);
    return end;
}

/* The next read shows whether the plan has applied, also after a lost response. */
static enum cli_exit write_plan(const struct mirror_turns *t, struct cli_caller *caller,
                                int64_t lease) {
    struct plan plan = {lease, .txn = {plan.compares, .success = plan.operations}};
    struct kv_response response;
    enum cli_exit end = lease != 0 ? CLI_EXIT_OK : CLI_EXIT_UNAVAILABLE; /* the reporter says why */
    for (size_t i = 0; end == CLI_EXIT_OK && i < t->host.folder_count; i++)
        end = add_folder(&plan, t, caller, i);
    if (end != CLI_EXIT_OK)
        return end;
    cli_caller_expect(caller, RPC_NOT_FOUND); /* the reporter is about to replace its lease */
    end = cli_caller_etcd(caller, t->command, &(struct kv_request){.operation = KV_TXN}, &plan.txn,
                          true, &response);
    return end == CLI_EXIT_NOT_FOUND ? CLI_EXIT_UNAVAILABLE : end;
}

/* ---- Steps ----------------------------------------------------------------------------------- */

static void read_clock(struct mirror_turns *t) {
    uint64_t now_ms = clock_ms(), combination = turn_combination(&t->host);
    if (combination != t->seen) {
        if (now_ms >= t->settled_at_ms)
            t->unsettled_at_ms = now_ms;
        t->settled_at_ms = least(now_ms + SETTLE_MS, t->unsettled_at_ms + SETTLE_MS_MAX);
        t->rest_ms = t->rested_at_ms = 0;
        t->failure.text[0] = '\0';
    }
    t->seen = combination;
    t->host.is_settled = now_ms >= t->settled_at_ms;
    t->host.is_resting = now_ms < t->rested_at_ms;
}

bool mirror_turns_is_due(const struct mirror_turns *t) {
    if (t->step == TURN_GO) /* the turn is over, and the others wait for its verdict */
        return t->host.condition != TURN_HOST_NEW;
    return t->step == TURN_WAIT && ((!t->host.is_settled && clock_ms() >= t->settled_at_ms) ||
                                    (t->host.is_resting && clock_ms() >= t->rested_at_ms));
}

static const struct mirror_turn_keys *keys_of_obstacle(const struct mirror_turns *t) {
    return &t->keys[t->host.obstacle - t->folders];
}

/* A new write gives the folder a new version, which any user of the folder can do. */
static void explain_skip(const struct mirror_turns *t) {
    cli_error("%s: %s has rejected the last change of %s. Correct it or roll it back. To try the "
              "same values again, put one of its keys again",
              t->command, t->host.obstacle->record.host,
              cli_quote_key(bytes_of_text(keys_of_obstacle(t)->folder)).text);
}

enum cli_exit mirror_turns_advance(struct mirror_turns *t, struct cli_caller *caller,
                                   int64_t revision) {
    int64_t lease = mirror_reporter_lease(t->reporter);
    bool was_skipped = t->step == TURN_SKIP && t->seen == turn_combination(&t->host);
    read_clock(t);
    t->step = TURN_WRITE;
    for (size_t i = 0; i < t->host.folder_count; i++) {
        enum cli_exit end = read_record(t, caller, i, lease);
        if (end == CLI_EXIT_OK && t->keys[i].record_revision > revision) {
            (void)poll(NULL, 0, LAG_PAUSE_MS);
            return CLI_EXIT_OK;
        }
        if (end == CLI_EXIT_OK)
            end = read_lane(t, caller, i, lease);
        if (end != CLI_EXIT_OK)
            return end;
    }
    t->step = turn_choose(&t->host);
    t->may_hold_keys = t->step != TURN_DONE && t->step != TURN_SKIP;
    if (t->step == TURN_WRITE)
        return write_plan(t, caller, lease);
    if (t->step == TURN_SKIP && !was_skipped)
        explain_skip(t);
    return CLI_EXIT_OK;
}

/* The folder that a user has just written need not be the cause. */
static void name_changed_folders(struct mirror_turns *t) {
    struct failure names = {"it has tried the changes of these together:"};
    size_t count = 0;
    for (size_t i = 0; i < t->host.folder_count; i++) {
        if (t->folders[i].newest == t->folders[i].running)
            continue;
        failure_print(&names, "%s %s", names.text,
                      cli_quote_key(bytes_of_text(t->keys[i].folder)).text);
        count++;
    }
    if (count > 1)
        cli_tail_add_line(&t->failure, names.text);
}

void mirror_turns_finish(struct mirror_turns *t, const struct cli_tail *failure,
                         bool has_recovered) {
    CHECK(t->step == TURN_GO);
    t->host.tried = t->seen;
    t->host.verdict = failure == NULL ? TURN_GOOD : has_recovered ? TURN_BAD : TURN_NO_VERDICT;
    t->failure = failure != NULL ? *failure : (struct cli_tail){0};
    if (t->host.verdict == TURN_BAD)
        name_changed_folders(t);
    if (t->host.verdict != TURN_NO_VERDICT) {
        t->rest_ms = 0;
        return;
    }
    t->rest_ms = t->rest_ms != 0 ? least(2 * t->rest_ms, REST_MS_MAX) : REST_MS_MIN;
    t->rested_at_ms = clock_ms() + t->rest_ms;
    cli_tail_add_line(&t->failure, "this host also fails without the change, so the others go on");
    cli_error("%s: this host also fails without the change, so the others go on. It tries again "
              "in %" PRIu64 " s",
              t->command, t->rest_ms / 1000);
}

void mirror_turns_abandon(struct mirror_turns *t) {
    if (t->may_hold_keys)
        mirror_reporter_drop_lease(t->reporter);
    t->may_hold_keys = false;
    t->step = TURN_DONE;
}

static void describe_skip(const struct mirror_turns *t, struct mirror_report *report) {
    const char *judge = t->host.obstacle->record.host;
    report->state = MIRROR_REJECTED;
    if (t->failure.text[0] != '\0')
        report->output = t->failure;
    else if (strcmp(judge, t->host_name) == 0)
        cli_tail_add_line(&report->output, "this host has rejected it before");
    else
        memcpy(report->rejected_by, judge, sizeof report->rejected_by);
}

static void describe_wait(const struct mirror_turns *t, struct mirror_report *report) {
    struct failure reason = {"waiting for its turn"};
    if (t->host.obstacle != NULL && t->host.obstacle->record.state == TURN_NOT_UNDERSTOOD)
        failure_print(&reason, "waiting, because this version does not understand the key %s",
                      cli_quote_key(bytes_of_text(keys_of_obstacle(t)->record)).text);
    cli_tail_add_line(&report->output, reason.text);
}

void mirror_turns_describe(const struct mirror_turns *t, struct mirror_report *report) {
    report->state = MIRROR_PENDING;
    if (t->step == TURN_SKIP) {
        describe_skip(t, report);
    } else if (t->rest_ms != 0) {
        report->state = MIRROR_RELOAD_FAILED;
        report->output = t->failure;
    } else if (t->step == TURN_WAIT) {
        describe_wait(t, report);
    }
    if (t->lacks_good_values && t->host.condition == TURN_HOST_NEW && t->host.obstacle != NULL)
        cli_tail_add_line(&report->output, no_good_values);
}

/* An idle host watches too, because a request that has timed out may still give it a key. */
size_t mirror_turns_spans(const struct mirror_turns *t, struct kv_span *ret_spans) {
    if (t->keys[t->host.folder_count - 1].lane_start[0] == '\0') /* nothing was read yet */
        return 0;
    for (size_t i = 0; i < t->host.folder_count; i++) {
        *ret_spans++ = (struct kv_span){.key = bytes_of_text(t->keys[i].record)};
        *ret_spans++ = lane_span(&t->keys[i]);
    }
    return MIRROR_TURNS_SPANS_PER_FOLDER * t->host.folder_count;
}

/* ---- What the other hosts run ---------------------------------------------------------------- */

/* The history may begin after the recorded revision, and still before the change. So this searches
 * for the oldest revision that can be read. */
enum cli_exit mirror_turns_read_good(struct mirror_turns *t, struct cli_caller *caller,
                                     int64_t newest, mirror_turns_reader *read, void *context) {
    const struct turn_record *record = &t->host.obstacle->record;
    int64_t low = record->good_revision, high = newest - 1;
    for (int64_t revision = low; low > 0 && low <= high; revision = low + (high - low) / 2) {
        uint64_t version = 0;
        enum cli_exit end =
            read(context, revision, (size_t)(t->host.obstacle - t->folders), &version);
        if (end != CLI_EXIT_OK && cli_caller_code(caller) == RPC_OUT_OF_RANGE)
            low = revision + 1;
        else if (end != CLI_EXIT_OK || version == record->good_version)
            return end;
        else
            high = revision - 1;
    }
    if (t->host.condition == TURN_HOST_NEW && !t->lacks_good_values)
        cli_error("%s: %s", t->command, no_good_values);
    t->lacks_good_values = true;
    return CLI_EXIT_NOT_FOUND;
}
