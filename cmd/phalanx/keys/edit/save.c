#include "phalanx/keys/edit/save.h"

#include "base/container.h"
#include "base/date.h"
#include "phalanx/shared/folder/commit.h"
#include "phalanx/shared/past/past.h"

#include <inttypes.h>

/* The changes of the key since it was read. */
struct changes {
    struct cli_past past;
    struct cli_save *save;
    size_t count;
    int64_t own_revision; /* of the first change, if that has written our value; else 0 */
};

static void describe(const struct cli_change *change, struct failure *ret_text) {
    char time[DATE_TEXT_BYTES], client[256] = "";
    struct text_writer w = text_writer_of(client, sizeof client - 1);
    (void)text_put_escaped(&w, bytes_of_text(change->client), sizeof client - 1); /* may be cut */
    const struct kv_event *event = change->event;
    const char *verb = event->is_delete           ? "deleted"
                       : event->item.version == 1 ? "created"
                                                  : "changed";
    if (change->is_of_lease)
        failure_print(ret_text, "the key was deleted meanwhile, because its lease %s",
                      change->origin->cause == KV_CAUSE_LEASE_EXPIRED ? "expired" : "was revoked");
    else
        failure_print(ret_text, "the key was %s meanwhile by %s", verb, client);
    failure_print(ret_text, "%s (revision %" PRId64 "%s%s)", ret_text->text, change->revision,
                  change->at_ms != 0 ? ", " : "",
                  change->at_ms != 0 ? date_print_ms(time, change->at_ms) : "");
}

static bool note(struct cli_past *past, const struct cli_change *change) {
    struct changes *changes = CONTAINER_OF(past, struct changes, past);
    const struct kv_event *event = change->event;
    if (changes->count++ == 0 && !event->is_delete &&
        bytes_equal(event->item.value, changes->save->value))
        changes->own_revision = change->revision;
    describe(change, &changes->save->conflict);
    return true;
}

static void restart(struct cli_past *past) {
    struct changes *changes = CONTAINER_OF(past, struct changes, past);
    changes->count = 0;
    changes->own_revision = 0;
}

/* An attempt whose response was lost may have been applied, and then makes its own retry fail. Only
 * the first change after the read can be that attempt. */
static enum cli_exit explain_conflict(struct cli_save *save, struct cli_caller *caller) {
    bool was_retried = cli_caller_was_retried(caller);
    struct changes changes = {
        .past = {"edit", save->flags, caller, save->key, .is_one_key = true, .wants_puts = true,
                 .ignores_previous = true, .visit = note, .restart = restart},
        .save = save,
    };
    if (cli_past_begin(&changes.past) == CLI_EXIT_OK)
        (void)cli_past_live(&changes.past, save->read_revision + 1); /* it prints its errors */
    cli_past_close(&changes.past);
    if (was_retried && changes.own_revision != 0) {
        save->revision = changes.own_revision;
        return CLI_EXIT_OK;
    }
    if (changes.count > 0)
        return CLI_EXIT_PRECONDITION;
    failure_print(&save->conflict, "the key was changed meanwhile, and its history is unavailable");
    return was_retried ? CLI_EXIT_UNKNOWN : CLI_EXIT_PRECONDITION;
}

enum cli_exit cli_save(struct cli_save *save, struct cli_caller *caller) {
    const struct cli_write write = {save->key, save->value, save->mod_revision,
                                    .keeps_lease = save->mod_revision != 0};
    struct cli_commit commit = {"edit", &write, .count = 1};
    enum cli_exit end = cli_commit_one(&commit, caller, true);
    if (end != CLI_EXIT_OK)
        return end;
    if (commit.has_conflict)
        return explain_conflict(save, caller);
    save->revision = commit.revision;
    return CLI_EXIT_OK;
}
