#include "phalanx/shared/folder/folder.h"

#include "phalanx/output/output.h"

#include <stdlib.h>

/* ---- Reading --------------------------------------------------------------------------------- */

/* Does not send it. */
static struct cli_survey survey_of(const struct cli_folder *folder, const struct cli_place *place,
                                   struct cli_caller *caller, int64_t revision) {
    return (struct cli_survey){.caller = caller,
                               .command = folder->command,
                               .revision = revision,
                               .depth = folder->is_probe ? CLI_FIRST_KEY : CLI_FIRST_VALUES,
                               .place = *place,
                               .current_revision = revision};
}

/* For a single part, the pager's first request does as well. */
static enum cli_exit run_if_needed(struct cli_survey *surveys, size_t count) {
    bool is_needed = count > 1 || cli_place_is_both(&surveys->place);
    return is_needed ? cli_surveys_run(surveys, count) : CLI_EXIT_OK;
}

struct cli_folder_item *cli_folder_add(struct cli_folder *folder, struct bytes name) {
    if (folder->count == folder->capacity)
        folder->items =
            arena_grow(&folder->arena, folder->items, sizeof *folder->items, &folder->capacity);
    CHECK(folder->items != NULL);
    folder->items[folder->count] =
        (struct cli_folder_item){.name = arena_keep(&folder->arena, name)};
    return &folder->items[folder->count++];
}

static enum cli_exit keep(struct cli_folder *folder, const struct kv_item *stored) {
    folder->bytes += sizeof *folder->items + stored->key.len + stored->value.len;
    if (folder->bytes > CLI_FOLDER_BYTES_MAX) {
        cli_error("%s: the keys under %s exceed the limit of %zu MiB; take one subfolder at a time",
                  folder->command, folder->place.path, CLI_FOLDER_BYTES_MAX / MIB);
        return CLI_EXIT_ERROR;
    }
    struct cli_folder_item *item =
        cli_folder_add(folder, cli_place_name(&folder->place, stored->key));
    item->value = arena_copy(&folder->arena, stored->value);
    item->lease = stored->lease;
    item->mod_revision = stored->mod_revision;
    item->create_revision = stored->create_revision;
    CHECK(item->value.data != NULL || stored->value.len == 0);
    return CLI_EXIT_OK;
}

enum cli_exit cli_folder_read_surveyed(struct cli_folder *folder, const struct cli_survey *survey) {
    struct cli_place_pager memory;
    struct cli_pager *pager = cli_place_pager_init(&memory, survey, &folder->place);
    const struct kv_item *stored = NULL;
    enum cli_exit end;
    folder->count = folder->bytes = 0;
    if (folder->is_probe) {
        pager->request.page_bytes = 0;
        pager->request.range.limit = 1;
        pager->request.range.is_keys_only = true;
    }
    do {
        end = cli_pager_next(pager, &stored);
        if (end == CLI_EXIT_OK && stored != NULL)
            end = keep(folder, stored);
    } while (end == CLI_EXIT_OK && stored != NULL && !folder->is_probe);
    folder->revision = pager->request.range.revision;
    folder->cluster_id = pager->page.cluster_id;
    cli_pager_close(pager);
    return end;
}

enum cli_exit cli_folder_read(struct cli_folder *folder, struct cli_caller *caller,
                              int64_t revision) {
    struct cli_survey survey = survey_of(folder, &folder->place, caller, revision);
    enum cli_exit end = run_if_needed(&survey, 1);
    if (end == CLI_EXIT_OK)
        end = cli_folder_read_surveyed(folder, &survey);
    arena_close(&survey.arena);
    return end;
}

enum cli_exit cli_folders_find(struct cli_folder *folders, size_t count, struct cli_caller *caller,
                               int64_t revision) {
    struct cli_survey *surveys = calloc(count, sizeof *surveys);
    CHECK(count > 0 && surveys != nullptr);
    for (size_t i = 0; i < count; i++)
        surveys[i] = survey_of(&folders[i], &folders[i].place, caller, revision);
    enum cli_exit end = run_if_needed(surveys, count);
    for (size_t i = 0; i < count; i++) {
        folders[i].place = cli_survey_narrowed(&surveys[i]);
        if (end == CLI_EXIT_OK)
            end = cli_folder_read_surveyed(&folders[i], &surveys[i]);
        arena_close(&surveys[i].arena);
    }
    free(surveys);
    return end;
}

enum cli_exit cli_folder_find(struct cli_folder *folder, struct cli_caller *caller,
                              struct bytes name, int64_t revision) {
    enum cli_exit end = cli_place_of_name(&folder->place, folder->command, name, false);
    return end == CLI_EXIT_OK ? cli_folders_find(folder, 1, caller, revision) : end;
}

static int find_name(const void *name, const void *item) {
    return bytes_compare(*(const struct bytes *)name, ((const struct cli_folder_item *)item)->name);
}

const struct cli_folder_item *cli_folder_item_named(const struct cli_folder *folder,
                                                    struct bytes name) {
    if (folder->count == 0)
        return NULL;
    return bsearch(&name, folder->items, folder->count, sizeof *folder->items, find_name);
}

/* ---- Comparing ------------------------------------------------------------------------------- */

static enum cli_exit compare_surveyed(struct cli_comparison *c, const struct cli_survey *survey) {
    const struct cli_folder *folder = c->folder;
    const struct kv_item *stored = NULL;
    struct cli_place_pager memory;
    struct cli_pager *pager = cli_place_pager_init(&memory, survey, c->place);
    enum cli_exit end = cli_pager_next(pager, &stored);
    c->revision = pager->request.range.revision;
    c->cluster_id = pager->page.cluster_id;
    for (size_t next = 0; end == CLI_EXIT_OK && (stored || next < folder->count);) {
        const struct cli_folder_item *item = next < folder->count ? &folder->items[next] : NULL;
        int order = stored ? 1 : -1;
        if (item && stored)
            order = bytes_compare(item->name, cli_place_name(c->place, stored->key));
        end = c->visit(c->context, order <= 0 ? item : NULL, order >= 0 ? stored : NULL);
        if (order <= 0)
            next++;
        if (order >= 0 && end == CLI_EXIT_OK)
            end = cli_pager_next(pager, &stored);
    }
    cli_pager_close(pager);
    return end;
}

enum cli_exit cli_folder_compare(struct cli_comparison *c, struct cli_caller *caller) {
    if (c->survey != nullptr)
        return compare_surveyed(c, c->survey);
    struct cli_survey survey = survey_of(c->folder, c->place, caller, c->revision);
    enum cli_exit end = run_if_needed(&survey, 1);
    if (end == CLI_EXIT_OK)
        end = compare_surveyed(c, &survey);
    arena_close(&survey.arena);
    return end;
}
