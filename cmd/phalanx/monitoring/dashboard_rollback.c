#include "phalanx/monitoring/dashboard_rollback.h"

#include "base/json.h"
#include "base/mix.h"
#include "phalanx/shared/folder/rewind.h"

/* Of the old and new values together. A browser needs seconds to draw a larger diff. */
#define PREVIEW_BYTES_MAX (8 * MIB)

bool cli_rollback_init(struct cli_rollback *rollback, const char *command, struct bytes folder) {
    *rollback = (struct cli_rollback){.source.command = command,
                                      .changes = {.source = &rollback->source,
                                                  .deletes = true,
                                                  .may_empty = true,
                                                  .is_rollback = true}};
    return cli_place_init(&rollback->source.place, folder, false) &&
           cli_place_init(&rollback->changes.target, folder, false);
}

void cli_rollback_close(struct cli_rollback *rollback) {
    arena_close(&rollback->changes.arena);
    arena_close(&rollback->source.arena);
}

/* Keeps the writes whose keys are as they were found. A key that has its old value needs none. */
static void spare_overwritten(struct cli_rollback *rollback, const struct cli_folder *now) {
    struct cli_changes *changes = &rollback->changes;
    size_t count = 0;
    rollback->overwritten = arena_take(&changes->arena, changes->count * sizeof(struct bytes));
    CHECK(rollback->overwritten != NULL);
    for (size_t i = 0; i < changes->count; i++) {
        const struct cli_write *write = &changes->writes[i];
        const struct bytes name =
            bytes_of(write->key.data + now->place.len, write->key.len - now->place.len);
        const struct cli_folder_item *item = cli_folder_item_named(now, name);
        bool is_reverted =
            write->is_delete ? item == NULL : item && bytes_equal(item->value, write->value);
        if (write->mod_revision == (item ? item->mod_revision : 0))
            changes->writes[count++] = *write;
        else if (!is_reverted)
            rollback->overwritten[rollback->overwritten_count++] = write->key;
    }
    changes->count = count;
    changes->revision = now->revision;
}

/* The caller closes the survey's arena, also after a failure. */
static enum cli_exit survey_at(struct cli_rollback *rollback, struct cli_caller *caller,
                               int64_t revision, struct cli_survey *survey) {
    *survey = (struct cli_survey){.caller = caller,
                                  .command = rollback->source.command,
                                  .revision = revision,
                                  .depth = CLI_FIRST_VALUES,
                                  .place = rollback->source.place};
    return cli_surveys_run_or_rewind(survey, 1, &rollback->changes.message);
}

static enum cli_exit read_source(struct cli_rollback *rollback, struct cli_caller *caller) {
    struct cli_survey survey;
    enum cli_exit end = survey_at(rollback, caller, rollback->revision, &survey);
    if (end == CLI_EXIT_OK)
        end = cli_folder_read_surveyed(&rollback->source, &survey);
    arena_close(&survey.arena);
    return end;
}

/* An undo compares with the past too, and a value of that time may be hidden. */
static enum cli_exit compare(struct cli_rollback *rollback, struct cli_caller *caller) {
    struct cli_changes *changes = &rollback->changes;
    struct cli_survey survey;
    if (rollback->until == 0)
        return cli_changes_find(changes, caller, 0);
    enum cli_exit end = survey_at(rollback, caller, rollback->until, &survey);
    changes->survey = &survey;
    if (end == CLI_EXIT_OK)
        end = cli_changes_find(changes, caller, 0);
    changes->survey = nullptr;
    arena_close(&survey.arena);
    return end;
}

static enum cli_exit find(struct cli_rollback *rollback, struct cli_caller *caller) {
    struct cli_folder now = {rollback->source.command, .place = rollback->source.place};
    enum cli_exit end = read_source(rollback, caller);
    if (end == CLI_EXIT_OK)
        end = compare(rollback, caller);
    if (end != CLI_EXIT_OK || rollback->until == 0 || rollback->changes.count == 0)
        return end;
    end = cli_folder_read(&now, caller, 0);
    if (end == CLI_EXIT_OK)
        spare_overwritten(rollback, &now);
    arena_close(&now.arena);
    return end;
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

enum cli_exit cli_rollback_preview(struct cli_rollback *rollback, struct cli_caller *caller) {
    struct cli_changes *changes = &rollback->changes;
    size_t bytes = 0;
    changes->wants_old_values = changes->is_dry_run = true;
    enum cli_exit end = find(rollback, caller);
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
                                  uint64_t digest) {
    enum cli_exit end = find(rollback, caller);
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

static void put_changes(struct json *j, const struct cli_changes *changes, bool is_bare) {
    json_hex(j, "digest", digest_of(changes));
    json_bool(j, "is_emptying", changes->skipped_count == changes->source->count);
    json_open(j, "changes", '[');
    for (size_t i = 0; i < changes->count; i++) {
        const struct cli_write *write = &changes->writes[i];
        json_open(j, NULL, '{');
        json_hex_bytes(j, "key_hex", write->key);
        json_i64(j, "revision", write->mod_revision);
        put_value(j, "old", write->mod_revision != 0,
                  is_bare ? (struct bytes){} : write->old_value);
        put_value(j, "new", !write->is_delete, is_bare ? (struct bytes){} : write->value);
        json_u64(j, "old_bytes", write->old_value.len);
        json_u64(j, "new_bytes", write->value.len);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_differing(struct json *j, const struct bytes *keys, size_t count,
                          const char *reason) {
    for (size_t i = 0; i < count; i++) {
        json_open(j, NULL, '{');
        json_hex_bytes(j, "key_hex", keys[i]);
        json_text(j, "reason", reason);
        json_close(j, '}');
    }
}

void cli_rollback_print(const struct cli_rollback *rollback, bool is_bare, struct text_writer *w) {
    const struct cli_changes *changes = &rollback->changes;
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_i64(&j, "revision", changes->revision);
    if (changes->is_dry_run)
        put_changes(&j, changes, is_bare);
    json_open(&j, "differing", '[');
    put_differing(&j, changes->differing, changes->differing_count, "lease");
    put_differing(&j, rollback->overwritten, rollback->overwritten_count, "changed");
    json_close(&j, ']');
    json_close(&j, '}');
    text_put(w, "\n");
}
