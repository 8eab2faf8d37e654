/* push: compares a folder with the keys of a prefix, writes the difference, and waits for hosts. */
#include "phalanx/commands.h"
#include "phalanx/config/push/rollout.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

struct push {
    bool waits;
    struct push_folder folder;
    struct push_changes changes;
    struct push_rollout rollout;
};

static const char *action_of(const struct push_change *change) {
    if (change->is_delete)
        return "delete";
    return change->mod_revision == 0 ? "create" : "update";
}

static bool was_split(const struct push_changes *c) {
    return c->first_revision != 0 && c->first_revision != c->revision;
}

static void print_json(const struct push_changes *c) {
    struct json json = cli_json_begin();
    json_open(&json, "changes", '[');
    for (size_t i = 0; i < c->count; i++) {
        json_open(&json, NULL, '{');
        json_text(&json, "action", action_of(&c->changes[i]));
        cli_json_bytes(&json, "key", c->changes[i].key, CLI_RAW);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_u64(&json, "kept_keys", c->kept_count);
    json_u64(&json, "skipped_files", c->folder->skipped_count);
    json_bool(&json, "dry_run", c->flags->is_dry_run);
    if (was_split(c))
        json_i64(&json, "first_revision", c->first_revision);
    json_i64(&json, "revision", c->revision);
    cli_json_end(&json);
}

static void print_text(const struct push_changes *c) {
    for (size_t i = 0; i < c->count; i++) {
        printf("%s\t", action_of(&c->changes[i]));
        cli_print_escaped(stdout, c->changes[i].key);
        putchar('\n');
    }
    if (c->kept_count > 0 && !c->flags->deletes)
        printf("%zu keys have no file, and stay without -delete\n", c->kept_count);
    if (was_split(c))
        printf("split into revisions %" PRId64 "-%" PRId64 "\n", c->first_revision, c->revision);
    if (c->count == 0)
        puts("no changes");
    else if (c->flags->is_dry_run)
        printf("would change %zu keys\n", c->count);
    else
        printf("revision %" PRId64 "\n", c->revision);
}

static bool may_push(const struct push *p) {
    if (p->changes.flags->deletes && p->folder.count == p->folder.skipped_count) {
        cli_error("push: nothing was changed: %s has no files, so -delete would remove every key "
                  "under %s",
                  p->folder.path, p->folder.prefix);
        return false;
    }
    if (p->waits && p->folder.skipped_count > 0) {
        cli_error("push: nothing was changed: -wait confirms the whole folder, but the hosts "
                  "cannot get the skipped files; correct or remove them");
        return false;
    }
    return true;
}

static enum cli_exit push(void *context, struct cli_caller *caller) {
    struct push *p = context;
    if (!push_folder_read(&p->folder) || !may_push(p))
        return CLI_EXIT_ERROR;
    if (p->waits)
        cli_caller_set_use(caller, RPC_USE_TRANSFERS);
    enum cli_exit end =
        p->waits ? push_rollout_begin(&p->rollout, caller, &p->changes) : CLI_EXIT_OK;
    if (end == CLI_EXIT_OK)
        end = push_changes_find(&p->changes, caller, 0);
    if (end == CLI_EXIT_OK)
        end = push_changes_commit(&p->changes, caller);
    if (end != CLI_EXIT_OK)
        return end;
    if (p->changes.flags->is_json)
        print_json(&p->changes);
    else
        print_text(&p->changes);
    if (p->changes.stale_count > 0) {
        (void)cli_output_flush(); /* cli_run() reports a failure */
        cli_error("push: the hosts get %zu of the kept keys in place of the folder's files; "
                  "correct those files, or remove each key with `phalanx delete KEY`",
                  p->changes.stale_count);
        return CLI_EXIT_ERROR;
    }
    return p->waits ? push_rollout_wait(&p->rollout) : CLI_EXIT_OK;
}

enum cli_exit cli_run_push(const struct cli_invocation *invocation) {
    const char *directory = invocation->arguments[0], *given = invocation->arguments[1];
    const struct cli_flags *flags = invocation->flags;
    char prefix[KEY_BYTES_MAX + 1];
    struct push p = {.waits = flags->given & CLI_FLAG_BIT(CLI_FLAG_WAIT),
                     .folder = {.path = directory, .prefix = prefix},
                     .changes = {.flags = flags, .folder = &p.folder}};
    if (directory[0] == '\0' || given[0] == '\0' || strlen(given) >= KEY_BYTES_MAX)
        return CLI_USAGE("push: give a DIR, and a PREFIX of 1 to %zu bytes", KEY_BYTES_MAX - 1);
    if ((flags->given & CLI_FLAG_BIT(CLI_FLAG_HOSTS)) && (!p.waits || flags->hosts_min == 0))
        return CLI_USAGE("push: -hosts needs -wait, and must be at least 1");
    if (p.waits && flags->is_dry_run)
        return CLI_USAGE("push: give either -wait or -dry-run; `phalanx mirrors` lists the hosts");
    /* Without the slash, the prefix app would include its neighbor app2/. */
    (void)snprintf(prefix, sizeof prefix, "%s%s", given, mirror_missing_slash(given));
    enum cli_exit end = cli_caller_run(flags, push, &p);
    arena_close(&p.rollout.all.arena);
    arena_close(&p.changes.arena);
    arena_close(&p.folder.arena);
    return end;
}
