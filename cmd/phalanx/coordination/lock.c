/* lock, elect: a queue of keys, NAME/ and a lease in hexadecimal digits. The client whose key was
 * created first has the lock or leads, until that key is gone. etcd's clients queue in the same
 * way, and so with ours. */
#include "os/clock.h"
#include "phalanx/client/wait.h"
#include "phalanx/commands.h"
#include "phalanx/coordination/keeper.h"
#include "phalanx/coordination/locks.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* Our place in a queue. */
struct place {
    const struct cli_invocation *invocation;
    struct cli_caller *caller;
    struct cli_keeper *keeper;
    sigset_t signals;           /* for CMD: those held back when we began */
    const char *const *command; /* ends with NULL; NULL: none */
    struct bytes prefix;        /* NAME and the slash */
    struct bytes value;
    int64_t lease;
    char key[KEY_BYTES_MAX + 1];
    int64_t revision;       /* that created the key */
    uint64_t give_up_at_ms; /* UINT64_MAX: never */
};

/* Returns once something may have changed after `revision`, or it is time to give up. */
static enum cli_exit wait_for_change(const struct place *place, struct bytes key, bool is_prefix,
                                     int64_t revision) {
    return cli_wait_for_change(place->caller, place->invocation->command->name,
                               (struct rpc_watch_request){key, is_prefix, .from = revision + 1},
                               place->give_up_at_ms);
}

/* ---- The queue ----------------------------------------------------------------------------- */

/* The first of the queue by its order; up to the place of `newest`, 0: all of it. */
static enum cli_exit read_queue(const struct place *place, enum kv_sort_order order, int64_t limit,
                                int64_t newest, struct kv_response *ret_response) {
    uint8_t memory[KEY_BYTES_MAX];
    const struct kv_request request = {
        .operation = KV_RANGE,
        .range = {.span = kv_prefix_span(place->prefix, memory),
                  .order = order,
                  .target = KV_SORT_BY_CREATE,
                  .limit = limit,
                  .max_create_revision = newest},
    };
    return cli_caller_etcd(place->caller, place->invocation->command->name, &request, NULL, true,
                           ret_response);
}

/* Put the key, unless an earlier attempt did. */
static enum cli_exit take_place(struct place *place) {
    const struct bytes key = bytes_of(place->key, strlen(place->key));
    const struct kv_compare is_absent = {.span.key = key, .target = KV_COMPARE_CREATE};
    const struct kv_op put = {.kind = KV_OP_PUT,
                              .put = {.key = key, .value = place->value, .lease = place->lease}};
    const struct kv_op get = {.kind = KV_OP_RANGE, .range.span.key = key};
    const struct kv_txn txn = {&is_absent, 1, &put, 1, &get, 1};
    const struct kv_request request = {.operation = KV_TXN};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(place->caller, place->invocation->command->name, &request,
                                        &txn, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    const struct kv_result *result = &response.result;
    bool was_there =
        !result->is_success && result->result_count == 1 && result->results[0].item_count == 1;
    place->revision = was_there ? result->results[0].items[0].create_revision : response.revision;
    return CLI_EXIT_OK;
}

/* Names the holder on stderr. False: there is nobody before us any more. */
static bool report_holder(const struct place *place, const char *action) {
    struct kv_response response;
    if (read_queue(place, KV_SORT_ASCENDING, 1, 0, &response) != CLI_EXIT_OK)
        return true;
    const struct kv_item *holder = response.result.items;
    if (response.result.item_count == 0 || holder->create_revision >= place->revision)
        return false;
    cli_lock_report(place->caller, place->invocation, action, place->prefix, holder);
    return true;
}

/* Wait until no key in the queue is older than ours. A failure that lasts longer than the lease
 * ends the process: the keeper does that. */
static enum cli_exit wait_in_queue(struct place *place) {
    for (int64_t reported = 0;;) {
        struct kv_response response;
        enum cli_exit end = read_queue(place, KV_SORT_DESCENDING, 2, place->revision, &response);
        bool is_late = clock_ms() >= place->give_up_at_ms;
        if (cli_exit_is_outage(end) && !is_late)
            continue;
        if (end != CLI_EXIT_OK)
            return end;
        const struct kv_result *queue = &response.result;
        if (queue->item_count == 0 || queue->items[0].create_revision != place->revision) {
            cli_error("%s: %s was deleted", place->invocation->command->name, place->key);
            return CLI_EXIT_ERROR;
        }
        if (queue->item_count == 1)
            return CLI_EXIT_OK;
        uint8_t key[KEY_BYTES_MAX];
        size_t len = queue->items[1].key.len < sizeof key ? queue->items[1].key.len : sizeof key;
        memcpy(key, queue->items[1].key.data, len);
        /* A job whose stderr is mailed or checked stays silent, unless it has -wait. */
        bool reports = place->give_up_at_ms != UINT64_MAX || isatty(STDERR_FILENO);
        reports &= is_late || reported != queue->items[1].create_revision;
        reported = queue->items[1].create_revision;
        if (reports && !report_holder(place, is_late ? "giving up" : "waiting"))
            continue;
        if (is_late)
            return CLI_EXIT_GAVE_UP;
        end = wait_for_change(place, bytes_of(key, len), false, response.revision);
        if (end != CLI_EXIT_OK && !cli_exit_is_outage(end))
            return end;
    }
}

/* ---- Holding ------------------------------------------------------------------------------- */

static void start_command(struct place *place) {
    char key[sizeof place->key + 32];
    char revision[64];
    (void)snprintf(key, sizeof key, "PHALANX_LOCK_KEY=%s", place->key);
    (void)snprintf(revision, sizeof revision, "PHALANX_LOCK_REVISION=%" PRId64, place->revision);
    char **environment = cli_environment_new((char *const[]){key, revision}, 2);
    cli_keeper_start(place->keeper, place->caller,
                     (struct cli_job_options){place->command, environment,
                                              .blocked = place->signals});
    free(environment);
}

static void print_place(const struct place *place) {
    if (place->invocation->flags->is_json) {
        struct json json = cli_json_begin();
        json_text(&json, "key", place->key);
        json_i64(&json, "revision", place->revision);
        cli_json_end(&json);
    } else {
        printf("%s\t%" PRId64 "\n", place->key, place->revision);
    }
}

/* Returns once the key is gone. The keeper deals with outages, and reports them. */
static void wait_for_loss(struct place *place) {
    const struct bytes key = bytes_of_text(place->key);
    const struct kv_request request = {.operation = KV_RANGE, .range.span.key = key};
    place->give_up_at_ms = UINT64_MAX;
    for (;;) {
        struct kv_response response;
        cli_caller_expect(place->caller, RPC_UNAVAILABLE);
        enum cli_exit end = cli_caller_etcd(place->caller, place->invocation->command->name,
                                            &request, NULL, true, &response);
        if (end == CLI_EXIT_OK && (response.result.item_count == 0 ||
                                   response.result.items->create_revision != place->revision))
            return;
        cli_caller_expect(place->caller, RPC_UNAVAILABLE);
        if (end != CLI_EXIT_OK ||
            wait_for_change(place, key, false, response.revision) != CLI_EXIT_OK)
            cli_caller_back_off(place->caller);
    }
}

/* Returns only after a failure. Otherwise the keeper ends the process. */
static enum cli_exit queue_and_hold(struct place *place) {
    enum cli_exit end = take_place(place);
    if (end == CLI_EXIT_OK)
        end = wait_in_queue(place);
    if (end != CLI_EXIT_OK)
        return end;
    if (place->command != NULL)
        start_command(place);
    else
        print_place(place);
    if (!cli_output_flush())
        return CLI_EXIT_ERROR;
    wait_for_loss(place);
    cli_keeper_lose(place->keeper, "the lease has expired, or the key was deleted");
    for (;;)
        pause();
}

static enum cli_exit run_place(void *context, struct cli_caller *caller) {
    struct place *place = context;
    place->caller = caller;
    cli_caller_set_use(caller, RPC_USE_WATCHES);
    place->keeper = cli_keeper_new(place->invocation, caller, true);
    enum cli_exit end = cli_keeper_lease(place->keeper, caller, &place->lease);
    (void)snprintf(place->key, sizeof place->key, "%.*s%" PRIx64, (int)place->prefix.len,
                   (const char *)place->prefix.data, (uint64_t)place->lease); /* it was checked */
    cli_keeper_exit(place->keeper, caller, end == CLI_EXIT_OK ? queue_and_hold(place) : end);
}

/* ---- Watching an election ------------------------------------------------------------------ */

static void print_leader(const struct cli_flags *flags, const struct kv_item *leader) {
    if (flags->is_json) {
        struct json json = cli_json_begin();
        cli_json_bytes(&json, "key", leader->key, CLI_RAW);
        cli_json_bytes(&json, "value", leader->value, CLI_RAW);
        json_i64(&json, "revision", leader->create_revision);
        json_close(&json, '}');
    } else {
        cli_print_escaped(stdout, leader->value);
    }
    putchar('\n');
}

static enum cli_exit observe(void *context, struct cli_caller *caller) {
    struct place *place = context;
    int64_t printed = 0; /* the revision of what was printed last */
    place->caller = caller;
    cli_caller_set_use(caller, RPC_USE_WATCHES);
    for (bool is_first = true;; is_first = false) {
        struct kv_response response;
        enum cli_exit end = read_queue(place, KV_SORT_ASCENDING, 1, 0, &response);
        if (cli_exit_is_outage(end) && !is_first)
            continue;
        if (end != CLI_EXIT_OK)
            return end;
        const struct kv_result *queue = &response.result;
        if (queue->item_count > 0 && queue->items[0].mod_revision != printed) {
            print_leader(place->invocation->flags, &queue->items[0]);
            printed = queue->items[0].mod_revision;
        }
        if (!cli_output_flush())
            return CLI_EXIT_ERROR;
        end = wait_for_change(place, place->prefix, true, response.revision);
        if (end != CLI_EXIT_OK && !cli_exit_is_outage(end))
            return end;
    }
}

/* ---- Commands ------------------------------------------------------------------------------ */

/* With room for the lease's digits. */
#define NAME_LENGTH_MAX (KEY_BYTES_MAX - 17)

/* `value` may be NULL: then the command only watches. */
static enum cli_exit run(const struct cli_invocation *invocation, const char *value, size_t taken) {
    const char *name = invocation->arguments[0];
    size_t len = strlen(name);
    if (len == 0 || len > NAME_LENGTH_MAX)
        return CLI_USAGE("%s: NAME: 1 to %zu bytes", invocation->command->name, NAME_LENGTH_MAX);
    char prefix[KEY_BYTES_MAX];
    memcpy(prefix, name, len);
    prefix[len] = '/';
    struct place place = {.invocation = invocation, .prefix = bytes_of(prefix, len + 1)};
    bool has_wait = invocation->flags->given & CLI_FLAG_BIT(CLI_FLAG_WAIT);
    place.give_up_at_ms = has_wait ? clock_ms() + invocation->flags->wait_ms : UINT64_MAX;
    if (value == NULL && has_wait)
        return CLI_USAGE("elect: -wait is for candidates: give a VALUE");
    if (value == NULL)
        return cli_caller_run(invocation->flags, observe, &place);
    place.value = bytes_of(value, strlen(value));
    place.command = invocation->argument_count > taken ? invocation->arguments + taken : NULL;
    place.signals = cli_signals_hold();
    return cli_caller_run(invocation->flags, run_place, &place);
}

enum cli_exit cli_run_lock(const struct cli_invocation *invocation) {
    return run(invocation, "", 1);
}

enum cli_exit cli_run_elect(const struct cli_invocation *invocation) {
    return run(invocation, invocation->argument_count > 1 ? invocation->arguments[1] : NULL, 2);
}
