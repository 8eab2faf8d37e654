#include "phalanx/shared/folder/folder.h"

#include "phalanx/output/output.h"

#include <stdlib.h>

/* Without values, even the first page can be long. */
#define FIRST_PAGE_NAMES 1000

/* ---- Reading --------------------------------------------------------------------------------- */

/* The first response tells the newest revision, but that is current only for one part. */
static enum cli_exit choose_revision(struct cli_place place, struct cli_caller *caller,
                                     const char *command, int64_t *revision) {
    struct cli_survey survey = {caller, command, .is_quick = true};
    if (*revision != 0 || !cli_place_is_both(&place))
        return CLI_EXIT_OK;
    enum cli_exit end = cli_place_narrow(&place, &survey);
    *revision = survey.current_revision;
    return end;
}

struct cli_folder_item *cli_folder_add(struct cli_folder *folder, struct bytes name) {
    if (folder->count == folder->capacity)
        folder->items =
            arena_grow(&folder->arena, folder->items, sizeof *folder->items, &folder->capacity);
    const struct bytes copy = arena_copy(&folder->arena, name);
    CHECK(folder->items != NULL && (copy.data != NULL || name.len == 0));
    folder->items[folder->count] = (struct cli_folder_item){.name = copy};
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
    CHECK(item->value.data != NULL || stored->value.len == 0);
    return CLI_EXIT_OK;
}

enum cli_exit cli_folder_read(struct cli_folder *folder, struct cli_caller *caller,
                              int64_t revision) {
    struct cli_place_pager memory;
    const struct kv_item *stored = NULL;
    folder->count = folder->bytes = 0;
    enum cli_exit end = choose_revision(folder->place, caller, folder->command, &revision);
    if (end != CLI_EXIT_OK)
        return end;
    struct cli_pager *pager =
        cli_place_pager_init(&memory, caller, folder->command, &folder->place, revision);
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

enum cli_exit cli_folder_find(struct cli_folder *folder, struct cli_caller *caller,
                              struct bytes name, int64_t revision) {
    struct cli_survey survey = {caller, folder->command, revision, .is_quick = true};
    enum cli_exit end = cli_place_of_name(&folder->place, folder->command, name, false);
    if (end == CLI_EXIT_OK)
        end = cli_place_narrow(&folder->place, &survey);
    return end == CLI_EXIT_OK ? cli_folder_read(folder, caller, survey.current_revision) : end;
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

enum cli_exit cli_folder_compare(struct cli_comparison *c, struct cli_caller *caller) {
    const struct cli_folder *folder = c->folder;
    const struct kv_item *stored = NULL;
    struct cli_place_pager memory;
    enum cli_exit end = choose_revision(*c->place, caller, folder->command, &c->revision);
    if (end != CLI_EXIT_OK)
        return end;
    struct cli_pager *pager =
        cli_place_pager_init(&memory, caller, folder->command, c->place, c->revision);
    if (c->is_keys_only) {
        pager->request.range.is_keys_only = true;
        pager->request.range.limit = FIRST_PAGE_NAMES;
    }
    end = cli_pager_next(pager, &stored);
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
