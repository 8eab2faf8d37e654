/* run: starts a program with the variables that `env` would give it, and restarts it when they
 * change. The loop reads the folders, asks turns.h for the next step, takes it, and waits. */
#include "os/clock.h"
#include "phalanx/client/wait.h"
#include "phalanx/commands.h"
#include "phalanx/config/run/program.h"
#include "phalanx/config/run/saved.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

#define RECHECK_MS 5000 /* while the program fails its check */

#define PARTS_MAX (CLI_PLACE_PARTS_MAX * MIRROR_TURNS_FOLDERS_MAX)

enum health { NOT_STARTED, HEALTHY, FAILING };

struct run {
    struct cli_caller *caller;
    struct run_program_options options;
    struct run_program *program;
    struct run_reading newest;
    struct run_values current; /* that the program runs with, or would start with */
    struct run_saved saved;
    enum health health;
    struct cli_tail failure; /* why it is FAILING */
    uint64_t recheck_at_ms;
    bool has_reported;
    struct mirror_turns turns;
    char report_keys[MIRROR_TURNS_FOLDERS_MAX][KEY_BYTES_MAX + 1];
    struct mirror_reporter *reporters[MIRROR_TURNS_FOLDERS_MAX];
};

/* ---- Reports --------------------------------------------------------------------------------- */

/* Each argument has a report, so that -wait finds this host whichever of them changes. */
static void report_folder(struct run *r, size_t index) {
    const struct run_folder *folder = &r->newest.folders[index];
    struct mirror_report report = {.state = r->health == HEALTHY   ? MIRROR_LOADED
                                            : r->health == FAILING ? MIRROR_RELOAD_FAILED
                                                                   : MIRROR_PENDING,
                                   .revision = r->current.last_changes[index],
                                   .target_revision = r->newest.values.last_changes[index],
                                   .key_count = folder->key_count,
                                   .cluster_id = r->newest.cluster_id,
                                   .group = r->turns.host.group};
    if (r->newest.values.versions[index] != r->current.versions[index])
        mirror_turns_describe(&r->turns, &report);
    else if (r->health == FAILING)
        report.output = r->failure;
    mirror_reporter_set(r->reporters[index], &report);
}

static void report(struct run *r) {
    for (size_t i = 0; i < r->newest.count; i++)
        report_folder(r, i);
    r->has_reported = true;
}

static void withdraw_reports(void *context) {
    struct run *r = context;
    for (size_t i = 0; i < r->newest.count; i++)
        mirror_reporter_withdraw(r->reporters[i]);
}

/* ---- The program ----------------------------------------------------------------------------- */

static int64_t last_change(const struct run_values *values) {
    int64_t revision = 0;
    for (size_t i = 0; i < MIRROR_TURNS_FOLDERS_MAX; i++)
        revision = values->last_changes[i] > revision ? values->last_changes[i] : revision;
    return revision;
}

static void set_health(struct run *r, bool is_healthy) {
    r->health = is_healthy ? HEALTHY : FAILING;
    r->recheck_at_ms = clock_ms() + RECHECK_MS;
    if (is_healthy)
        run_saved_store(&r->saved, &r->current);
}

static void start_current(struct run *r) {
    run_program_start(r->program, &r->current);
    set_health(r, run_program_await(r->program, &r->failure));
}

/* A host that fails its check before the change cannot judge the change. */
static void try_newest(struct run *r) {
    struct cli_tail failure = {0};
    bool was_failing = r->health != NOT_STARTED && !run_program_passes_check(r->program);
    int64_t revision = last_change(&r->newest.values);
    if (r->health != NOT_STARTED)
        cli_error("run: restarting %s with revision %" PRId64, r->options.words[0], revision);
    if (run_program_try(r->program, &r->newest.values, &failure)) {
        run_values_copy(&r->current, &r->newest.values);
        set_health(r, true);
        mirror_turns_finish(&r->turns, NULL, true);
        return;
    }
    cli_error("run: revision %" PRId64 " has failed; returning to revision %" PRId64, revision,
              last_change(&r->current));
    if (was_failing) {
        run_program_start(r->program, &r->current);
        r->failure = failure;
        set_health(r, false);
    } else {
        start_current(r);
    }
    mirror_turns_finish(&r->turns, &failure, r->health == HEALTHY);
}

/* Keys that cannot be variables need no restart to be rejected. */
static void refuse_newest(struct run *r) {
    struct cli_tail failure = {0};
    if (r->current.block == NULL) {
        cli_error("run: nothing was started: %s", r->newest.refusal.text);
        run_program_give_up(r->program, r->newest.exit_code);
    }
    cli_error("run: the last good values stay: %s", r->newest.refusal.text);
    cli_tail_add_line(&failure, r->newest.refusal.text);
    mirror_turns_finish(&r->turns, &failure, true);
}

static void take_turn(struct run *r) {
    if (r->newest.values.block == NULL) {
        refuse_newest(r);
    } else if (r->current.block == NULL) {
        run_values_copy(&r->current, &r->newest.values);
        start_current(r);
    } else {
        try_newest(r);
    }
}

/* ---- Starting beside a change that is rejected, or that another host is trying --------------- */

struct good_reading {
    struct run_reading reading;
    struct cli_caller *caller;
};

static enum cli_exit read_good(void *context, int64_t revision, size_t folder,
                               uint64_t *ret_version) {
    struct good_reading *good = context;
    enum cli_exit end = run_read(&good->reading, good->caller, revision);
    *ret_version = good->reading.values.versions[folder];
    return end;
}

static enum cli_exit take_good_values(struct run *r) {
    const struct turn_folder *obstacle = r->turns.host.obstacle;
    struct good_reading good = {{r->newest.names, .count = r->newest.count}, r->caller};
    if (obstacle == NULL || obstacle->record.good_revision <= r->current.revision)
        return CLI_EXIT_OK;
    enum cli_exit end =
        mirror_turns_read_good(&r->turns, r->caller, r->newest.values.revision, read_good, &good);
    if (end == CLI_EXIT_OK && good.reading.values.block != NULL)
        run_values_copy(&r->current, &good.reading.values);
    free(good.reading.values.block);
    return end == CLI_EXIT_NOT_FOUND ? CLI_EXIT_OK : end;
}

static enum cli_exit start_without_turn(struct run *r) {
    enum cli_exit end = take_good_values(r);
    if (end != CLI_EXIT_OK || r->current.block == NULL)
        return end;
    if (r->turns.step != TURN_DONE)
        cli_error("run: starting with revision %" PRId64 ", and not yet with %" PRId64,
                  last_change(&r->current), last_change(&r->newest.values));
    start_current(r);
    return CLI_EXIT_OK;
}

/* ---- The loop -------------------------------------------------------------------------------- */

/* New revisions of the same values, as after a rollback, need no restart. */
static enum cli_exit choose_step(struct run *r) {
    enum cli_exit end = run_read(&r->newest, r->caller, 0);
    if (end != CLI_EXIT_OK)
        return end;
    if (run_values_are_equal(&r->current, &r->newest.values))
        run_values_copy(&r->current, &r->newest.values);
    for (size_t i = 0; i < r->newest.count; i++) {
        r->turns.folders[i].newest = r->newest.values.versions[i];
        r->turns.folders[i].running = r->current.versions[i];
    }
    r->turns.running_revision = r->current.revision;
    r->turns.host.condition = r->health != NOT_STARTED   ? TURN_HOST_UP
                              : r->current.block != NULL ? TURN_HOST_DOWN
                                                         : TURN_HOST_NEW;
    if (!r->has_reported)
        report(r);
    return mirror_turns_advance(&r->turns, r->caller, r->newest.values.revision);
}

static bool is_recheck_due(const struct run *r) {
    return r->health == FAILING && clock_ms() >= r->recheck_at_ms;
}

static bool is_due(void *context) {
    const struct run *r = context;
    return mirror_turns_is_due(&r->turns) || is_recheck_due(r);
}

static enum cli_exit wait_for_change(struct run *r) {
    struct cli_place parts[PARTS_MAX];
    uint8_t ends[PARTS_MAX][KEY_BYTES_MAX];
    struct kv_span spans[PARTS_MAX + MIRROR_TURNS_SPANS_PER_FOLDER * MIRROR_TURNS_FOLDERS_MAX];
    size_t part_count = 0, count = mirror_turns_spans(&r->turns, spans);
    for (size_t i = 0; i < r->newest.count; i++)
        part_count += cli_place_parts(&r->newest.folders[i].place, &parts[part_count]);
    for (size_t i = 1; i < part_count; i++)
        spans[count++] = cli_place_span(&parts[i], ends[i]);
    CHECK(part_count > 0);
    struct cli_wait wait = {{cli_place_path(parts), !parts->is_key, r->newest.values.revision + 1,
                             .extra_spans = spans, .extra_count = count},
                            is_due,
                            .context = r};
    return cli_wait_for(r->caller, "run", &wait);
}

static enum cli_exit take_step(struct run *r) {
    if (r->turns.step == TURN_WRITE)
        return CLI_EXIT_OK;
    if (r->health == HEALTHY || is_recheck_due(r))
        set_health(r, r->health == HEALTHY || run_program_passes_check(r->program));
    report(r);
    if (r->turns.step == TURN_GO) {
        take_turn(r);
        return CLI_EXIT_OK;
    }
    if (r->health != NOT_STARTED)
        return wait_for_change(r);
    enum cli_exit end = start_without_turn(r);
    if (end != CLI_EXIT_OK || r->health != NOT_STARTED)
        return end;
    report(r);
    return wait_for_change(r);
}

/* A running program outlasts every failure. Whoever has lost the access gets no new start. */
static void survive(struct run *r, enum cli_exit end) {
    bool is_refused = cli_caller_is_refused(r->caller);
    bool may_pass = cli_exit_is_outage(end) || cli_caller_code(r->caller) == RPC_OUT_OF_RANGE;
    if (r->health == NOT_STARTED && (is_refused || (!may_pass && r->current.block == NULL))) {
        if (cli_caller_code(r->caller) == RPC_PERMISSION_DENIED)
            cli_error(
                "run: nothing was started; `phalanx invite NAME -run X` grants what it needs");
        run_program_give_up(r->program, is_refused ? CLI_EXIT_ERROR : end);
    }
    if (!may_pass)
        mirror_turns_abandon(&r->turns);
    if (r->health != NOT_STARTED || r->current.block == NULL) {
        cli_caller_back_off(r->caller);
        return;
    }
    cli_error("run: starting with the last good values, of revision %" PRId64,
              last_change(&r->current));
    start_current(r);
}

static _Noreturn enum cli_exit follow(void *context, struct cli_caller *caller) {
    struct run *r = context;
    r->caller = caller;
    cli_caller_hurry(caller); /* an outage delays the program's start by one request */
    cli_caller_set_use(caller, RPC_USE_WATCHES);
    for (size_t i = 0; i < r->newest.count; i++)
        r->reporters[i] = mirror_reporter_new(caller, "run", r->options.flags, r->report_keys[i]);
    r->turns.reporter = r->reporters[0];
    r->program = run_program_new(&r->options);
    for (;;) { /* the program's end is that of this process */
        enum cli_exit end = choose_step(r);
        if (end == CLI_EXIT_OK)
            end = take_step(r);
        if (end != CLI_EXIT_OK)
            survive(r, end);
    }
}

/* ---- The command ----------------------------------------------------------------------------- */

static enum cli_exit choose_keys(struct run *r) {
    const char *const *names = r->newest.names;
    for (size_t i = 0; i < r->newest.count; i++) {
        if (names[i][0] == '\0')
            return CLI_USAGE("run: the name of a key or folder is empty");
        if (!mirror_reporter_choose_key("run", r->options.flags, names[i], r->report_keys[i]))
            return CLI_EXIT_USAGE;
        for (size_t earlier = 0; earlier < i; earlier++)
            if (strcmp(r->report_keys[earlier], r->report_keys[i]) == 0)
                return CLI_USAGE("run: %s is named twice", names[i]);
    }
    return mirror_turns_init(&r->turns, "run", basename(r->report_keys[0]), names, r->newest.count)
               ? CLI_EXIT_OK
               : CLI_EXIT_USAGE;
}

enum cli_exit cli_run_run(const struct cli_invocation *invocation) {
    static struct run r;                             /* large */
    size_t dashes_at = invocation->flags->dashes_at; /* counts the word `run` too */
    if (dashes_at < 2 || dashes_at > invocation->argument_count)
        return CLI_USAGE("run: give keys or folders, then -- and a command");
    if (dashes_at - 1 > MIRROR_TURNS_FOLDERS_MAX)
        return CLI_USAGE("run: give at most %d keys or folders", MIRROR_TURNS_FOLDERS_MAX);
    r.newest = (struct run_reading){invocation->arguments, .count = dashes_at - 1};
    r.options =
        (struct run_program_options){invocation->arguments + r.newest.count, invocation->flags,
                                     .before_exit = withdraw_reports, .context = &r};
    enum cli_exit end = choose_keys(&r);
    if (end != CLI_EXIT_OK)
        return end;
    if (!run_saved_init(&r.saved, invocation->flags, r.newest.names, r.newest.count))
        return CLI_EXIT_ERROR;
    run_saved_load(&r.saved, &r.current);
    r.options.blocked = cli_signals_hold();
    return cli_caller_run(invocation->flags, follow, &r);
}
