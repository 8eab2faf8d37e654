#include "phalanx/monitoring/dashboard_rollback.h"

#include "base/json.h"
#include "base/mix.h"

/* Of the old and new values together. A browser needs seconds to draw a larger diff. */
#define PREVIEW_BYTES_MAX (8 * MIB)

bool cli_rollback_init(struct cli_rollback *rollback, const char *command, struct bytes folder) {
    *rollback = (struct cli_rollback){.source.command = command,
                                      .changes = {&rollback->source, .deletes = true}};
    return cli_place_init(&rollback->source.place, folder, false) &&
           cli_place_init(&rollback->changes.target, folder, false);
}

void cli_rollback_close(struct cli_rollback *rollback) {
    arena_close(&rollback->changes.arena);
    arena_close(&rollback->source.arena);
}

static enum cli_exit find(struct cli_rollback *rollback, struct cli_caller *caller,
                          int64_t revision) {
    enum cli_exit end = cli_folder_read(&rollback->source, caller, revision);
    return end == CLI_EXIT_OK ? cli_changes_find(&rollback->changes, caller, 0) : end;
}

/* A key and its revision determine the old value, and the rollback's revision the new one. */
static uint64_t digest_of(const struct cli_changes *changes) {
    uint64_t digest = MIX_FNV_BASIS;
    for (size_t i = 0; i < changes->count; i++) {
        const struct cli_write *write = &changes->writes[i];
        digest = mix_bits(mix_fnv(digest, write->key)) ^ (uint64_t)write->mod_revision;
    }
    return digest;
}

enum cli_exit cli_rollback_preview(struct cli_rollback *rollback, struct cli_caller *caller,
                                   int64_t revision) {
    struct cli_changes *changes = &rollback->changes;
    size_t bytes = 0;
    changes->wants_old_values = changes->is_dry_run = true;
    enum cli_exit end = find(rollback, caller, revision);
    if (end != CLI_EXIT_OK)
        return end;
    for (size_t i = 0; i < changes->count; i++)
        bytes += changes->writes[i].value.len + changes->writes[i].old_value.len;
    if (bytes > PREVIEW_BYTES_MAX)
        return FAILURE(&changes->message, CLI_EXIT_ERROR,
                       "the values that differ have more than %zu MiB, which is too much for a "
                       "browser; use `phalanx cp`",
                       PREVIEW_BYTES_MAX / MIB);
    return cli_changes_commit(changes, caller);
}

enum cli_exit cli_rollback_commit(struct cli_rollback *rollback, struct cli_caller *caller,
                                  int64_t revision, uint64_t digest) {
    enum cli_exit end = find(rollback, caller, revision);
    if (end != CLI_EXIT_OK)
        return end;
    if (digest_of(&rollback->changes) != digest)
        return CLI_EXIT_PRECONDITION;
    return cli_changes_commit(&rollback->changes, caller);
}

static void put_value(struct json *j, const char *name, bool exists, struct bytes value) {
    if (exists)
        json_bytes(j, name, value);
    else
        json_null(j, name);
}

void cli_rollback_print(const struct cli_rollback *rollback, struct text_writer *w) {
    const struct cli_changes *changes = &rollback->changes;
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_hex(&j, "digest", digest_of(changes));
    json_u64(&j, "kept_count", changes->kept_count);
    json_u64(&j, "skipped_count", changes->skipped_count);
    json_open(&j, "changes", '[');
    for (size_t i = 0; i < changes->count; i++) {
        const struct cli_write *write = &changes->writes[i];
        json_open(&j, NULL, '{');
        json_hex_bytes(&j, "key_hex", write->key);
        put_value(&j, "old", write->mod_revision != 0, write->old_value);
        put_value(&j, "new", !write->is_delete, write->value);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    text_put(w, "\n");
}
