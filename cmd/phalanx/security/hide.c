/* hide, unhide: keep the old values of a key or folder from all users but root. */
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/output.h"
#include "phalanx/security/hidings.h"
#include "phalanx/shared/folder/place.h"
#include "phalanx/shared/inspect.h"

#include <inttypes.h>
#include <stdlib.h>

struct order {
    const struct cli_invocation *invocation;
    struct cli_place place;
    struct cli_hidings hidings;
    enum cli_exit (*carry_out)(struct order *order);
};

static void print_hiding(const struct cli_flags *flags, struct hiding hiding) {
    if (flags->is_json) {
        struct json json = cli_json_begin();
        cli_json_bytes(&json, "key", hiding.path, flags->encoding);
        cli_json_bytes(&json, "user", hiding.user, CLI_RAW);
        json_i64(&json, "revision", hiding.revision);
        cli_json_end(&json);
        return;
    }
    cli_print_line_bytes(stdout, hiding.path, flags->encoding);
    printf("\tvalues replaced or deleted up to revision %" PRId64 " are hidden from ",
           hiding.revision);
    cli_print_escaped(stdout,
                      hiding.user.len > 0 ? hiding.user : bytes_of_text("all users but root"));
    putchar('\n');
}

/* ---- The list -------------------------------------------------------------------------------- */

static int compare_hidings(const void *first, const void *second) {
    const struct hiding *a = first, *b = second;
    int by_user = bytes_compare(a->user, b->user);
    return by_user != 0 ? by_user : bytes_compare(a->path, b->path);
}

static enum cli_exit list(struct order *order) {
    const struct cli_flags *flags = order->invocation->flags;
    const struct hidings *hidings = &order->hidings.list;
    if (hidings->count > 0)
        qsort(hidings->all, hidings->count, sizeof *hidings->all, compare_hidings);
    else if (!flags->is_json)
        puts("no old values are hidden");
    for (size_t i = 0; i < hidings->count; i++)
        print_hiding(flags, hidings->all[i]);
    return CLI_EXIT_OK;
}

/* ---- Hiding and lifting ---------------------------------------------------------------------- */

/* A mistyped name must not pass for a hidden secret. */
static enum cli_exit require_known_name(const struct order *order) {
    struct cli_caller *caller = order->hidings.caller;
    struct cli_place existing = order->place;
    struct cli_survey survey = {.caller = caller, .command = "hide"};
    enum cli_exit end = cli_place_narrow(&existing, &survey);
    if (end != CLI_EXIT_OK || survey.key == CLI_PRESENT || survey.folder == CLI_PRESENT)
        return end;
    struct kv_inspection changes = {KV_INSPECT_CHANGES, cli_place_path(&order->place), .limit = 1};
    struct kv_inspected page = {0};
    do {
        changes.start = page.next;
        end = cli_inspect_page(caller, "hide", order->invocation->flags, &changes, &page);
    } while (end == CLI_EXIT_OK && page.change_count == 0 && page.has_more);
    if (end != CLI_EXIT_OK || page.change_count > 0)
        return end;
    cli_error("hide: nothing was hidden: the history has no key or folder of this name; "
              "`phalanx log` lists the names that have changed");
    return CLI_EXIT_NOT_FOUND;
}

static enum cli_exit hide(struct order *order) {
    const struct hiding hiding = {.path = cli_place_path(&order->place),
                                  .revision = order->hidings.list.revision};
    enum cli_exit end = require_known_name(order);
    if (end == CLI_EXIT_OK)
        end = cli_hidings_store(&order->hidings, hiding);
    if (end == CLI_EXIT_OK)
        print_hiding(order->invocation->flags, hiding);
    return end;
}

static enum cli_exit unhide(struct order *order) {
    const struct cli_invocation *invocation = order->invocation;
    const struct hiding lifted = {bytes_of_text(invocation->argument_count > 1
                                                    ? invocation->arguments[1]
                                                    : ""),
                                  .path = cli_place_path(&order->place)};
    for (size_t i = 0; i < order->hidings.list.count; i++)
        if (compare_hidings(&order->hidings.list.all[i], &lifted) == 0)
            return cli_hidings_lift(&order->hidings, lifted);
    cli_error("unhide: nothing is hidden under exactly this name from %s; `phalanx hide` lists "
              "what is hidden",
              lifted.user.len > 0 ? "this user" : "all users");
    return CLI_EXIT_NOT_FOUND;
}

/* ---- The commands ---------------------------------------------------------------------------- */

static enum cli_exit run_body(void *context, struct cli_caller *caller) {
    struct order *order = context;
    order->hidings = (struct cli_hidings){caller, .command = order->invocation->command->name};
    enum cli_exit end = cli_hidings_read(&order->hidings);
    if (end == CLI_EXIT_OK)
        end = order->carry_out(order);
    cli_hidings_close(&order->hidings);
    return end;
}

static enum cli_exit run_with_name(struct order order) {
    const struct cli_invocation *invocation = order.invocation;
    struct cli_argument name = {0};
    if (!cli_argument_read(invocation, "X", invocation->arguments[0], &name))
        return CLI_EXIT_USAGE;
    enum cli_exit end =
        name.bytes.len > 0
            ? cli_place_of_name(&order.place, invocation->command->name, name.bytes, false)
            : CLI_USAGE("%s: X must be a key or a folder, and not empty",
                        invocation->command->name);
    cli_argument_free(&name);
    return end == CLI_EXIT_OK ? cli_caller_run(invocation->flags, run_body, &order) : end;
}

enum cli_exit cli_run_hide(const struct cli_invocation *invocation) {
    if (invocation->argument_count > 0)
        return run_with_name((struct order){invocation, .carry_out = hide});
    return cli_caller_run(invocation->flags, run_body,
                          &(struct order){invocation, .carry_out = list});
}

enum cli_exit cli_run_unhide(const struct cli_invocation *invocation) {
    return run_with_name((struct order){invocation, .carry_out = unhide});
}
