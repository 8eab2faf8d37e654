/* Imports the newest keys of a snapshot or of stopped data directories, through a scratch state. */
#include "phalanx/migration/import.h"

#include "phalanx/migration/copy.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/sources.h"

#include <inttypes.h>
#include <stdio.h>

struct import {
    const struct cli_invocation *invocation;
    struct cli_sources sources;
    struct kv_machine *machine;
    struct kv_item item; /* the last item read */
    struct cli_copy copy;
    struct cli_lease_calls leases; /* read from the file, and not granted yet */
    enum cli_exit lease_end;       /* result of the last grants */
};

/* ---- The file -------------------------------------------------------------------------------- */

static enum cli_exit cannot_read(enum status status) {
    cli_error("import: cannot read the temporary copy: %s", status_text(status));
    return CLI_EXIT_ERROR;
}

static void rewind_file(void *context) {
    ((struct import *)context)->item = (struct kv_item){0};
}

static struct cli_copy_status next_in_file(void *context, const struct kv_item **ret_item) {
    struct import *import = context;
    enum status status = kv_load_next_item(import->machine, &import->item);
    *ret_item = status == STATUS_OK ? &import->item : NULL;
    bool is_read = status == STATUS_OK || status == STATUS_NOT_FOUND;
    return (struct cli_copy_status){.end = is_read ? CLI_EXIT_OK : cannot_read(status)};
}

static void print(struct import *import) {
    const struct recovery_result *file = &import->sources.result;
    const struct kv_meta *meta = kv_machine_meta(import->machine);
    char left_behind[160];
    int len = snprintf(left_behind, sizeof left_behind,
                       "%" PRIu64 " older versions; the keys' revisions, as each has a new one",
                       meta->version_count - meta->key_count);
    if (file->user_count + file->role_count > 0)
        (void)snprintf(left_behind + len, sizeof left_behind - (size_t)len,
                       "; %zu users and %zu roles", file->user_count, file->role_count);
    cli_copy_print(&import->copy, import->invocation->flags->is_json, meta->revision, left_behind);
}

/* ---- The import ------------------------------------------------------------------------------ */

static enum cli_exit grant_leases(struct import *import) {
    enum cli_exit end = cli_leases_hold(&import->copy.leases, &import->leases);
    import->leases.count = 0;
    return end;
}

static enum status add_lease(void *context, const struct kv_lease *lease) {
    struct import *import = context;
    import->leases.list[import->leases.count++] =
        (struct cli_lease_call){.id = lease->id, .ttl_s = lease->ttl_s};
    if (import->leases.count == CLI_LEASE_CALLS_MAX)
        import->lease_end = grant_leases(import);
    return import->lease_end == CLI_EXIT_OK ? STATUS_OK : STATUS_ABORTED;
}

static enum cli_exit hold_leases(struct import *import) {
    enum status status = kv_machine_leases(import->machine, add_lease, import);
    if (status == STATUS_ABORTED)
        return import->lease_end;
    return status == STATUS_OK ? grant_leases(import) : cannot_read(status);
}

static enum cli_exit copy_file(struct import *import) {
    const struct cli_copy_source source = {import, rewind_file, .next = next_in_file};
    struct cli_copy *copy = &import->copy;
    enum cli_exit end = cli_copy_check_cluster(copy);
    if (end == CLI_EXIT_OK)
        end = cli_copy_check(copy, &source).end;
    if (end == CLI_EXIT_OK)
        end = cli_copy_pass_revision(copy, kv_machine_meta(import->machine)->revision);
    if (end == CLI_EXIT_OK)
        end = hold_leases(import);
    if (end == CLI_EXIT_OK)
        end = cli_copy_run(copy, &source).end;
    return end == CLI_EXIT_OK ? cli_copy_compare(copy, &source).end : end;
}

static enum cli_exit import_file(void *context, struct cli_caller *caller) {
    struct import *import = context;
    enum cli_exit end = cli_copy_init(&import->copy, import->invocation->flags, caller, "import");
    if (end == CLI_EXIT_OK)
        end = copy_file(import);
    if (end == CLI_EXIT_OK)
        print(import);
    cli_copy_close(&import->copy);
    return end;
}

enum cli_exit cli_import_etcd_file(const struct cli_invocation *invocation) {
    struct import import = {.invocation = invocation};
    struct cli_sources *s = &import.sources;
    struct store_restore *scratch = NULL;
    cli_sources_init(s, invocation);
    s->sources.accepts_minority = true;
    s->sources.ignores_passwords = true;
    if (!cli_sources_finish(s, recovery_read(&s->sources, &scratch, &s->result, &s->failure)))
        return CLI_EXIT_ERROR;
    import.machine = store_restore_machine(scratch);
    enum cli_exit end = cli_caller_run(invocation->flags, import_file, &import);
    store_restore_free(scratch);
    return end;
}
