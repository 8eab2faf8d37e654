#include "phalanx/shared/folder/folder.h"

#include "base/prefix.h"
#include "phalanx/client/listing.h"
#include "phalanx/client/pager.h"
#include "phalanx/output/output.h"

/* ---- Places ---------------------------------------------------------------------------------- */

bool cli_place_init(struct cli_place *place, struct bytes name, bool is_key) {
    bool needs_slash = !is_key && !cli_is_folder_name(name);
    if (name.len + needs_slash > KEY_BYTES_MAX)
        return false;
    *place = (struct cli_place){.len = name.len, .is_key = is_key};
    if (name.len > 0)
        memcpy(place->path, name.data, name.len);
    if (needs_slash)
        place->path[place->len++] = '/';
    return true;
}

struct kv_span cli_place_span(const struct cli_place *place, uint8_t memory[static KEY_BYTES_MAX]) {
    const struct bytes path = cli_place_path(place);
    return place->is_key ? (struct kv_span){.key = path} : kv_prefix_span(path, memory);
}

bool cli_place_contains(const struct cli_place *outer, const struct cli_place *inner) {
    if (outer->is_key)
        return inner->is_key && bytes_equal(cli_place_path(outer), cli_place_path(inner));
    return has_prefix(cli_place_path(inner), cli_place_path(outer));
}

struct bytes cli_place_key(const struct cli_place *place, struct bytes name, struct arena *arena) {
    uint8_t *key = arena_take(arena, place->len + name.len + 1);
    CHECK(key != NULL);
    memcpy(key, place->path, place->len);
    if (name.len > 0)
        memcpy(key + place->len, name.data, name.len);
    return bytes_of(key, place->len + name.len);
}

static struct bytes name_in(const struct cli_place *place, struct bytes key) {
    CHECK(key.len >= place->len);
    return bytes_of(key.data + place->len, key.len - place->len);
}

/* ---- Reading --------------------------------------------------------------------------------- */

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
    struct cli_folder_item *item = cli_folder_add(folder, name_in(&folder->place, stored->key));
    item->value = arena_copy(&folder->arena, stored->value);
    item->lease = stored->lease;
    item->mod_revision = stored->mod_revision;
    CHECK(item->value.data != NULL || stored->value.len == 0);
    return CLI_EXIT_OK;
}

enum cli_exit cli_folder_read(struct cli_folder *folder, struct cli_caller *caller,
                              int64_t revision) {
    uint8_t span_end[KEY_BYTES_MAX];
    const struct kv_span span = cli_place_span(&folder->place, span_end);
    struct cli_pager pager;
    const struct kv_item *stored = NULL;
    enum cli_exit end;
    folder->count = folder->bytes = 0;
    cli_pager_init(&pager, caller, folder->command, &span, revision);
    if (folder->is_probe) {
        pager.request.page_bytes = 0;
        pager.request.range.limit = 1;
        pager.request.range.is_keys_only = true;
    }
    do {
        end = cli_pager_next(&pager, &stored);
        if (end == CLI_EXIT_OK && stored != NULL)
            end = keep(folder, stored);
    } while (end == CLI_EXIT_OK && stored != NULL && !folder->is_probe);
    folder->revision = pager.request.range.revision;
    folder->cluster_id = pager.page.cluster_id;
    cli_pager_close(&pager);
    return end;
}

/* A denial is no failure here, and leaves the folder empty. */
static enum cli_exit read_if_permitted(struct cli_folder *folder, struct cli_caller *caller,
                                       int64_t revision, bool *ret_is_denied) {
    cli_caller_expect(caller, RPC_PERMISSION_DENIED);
    enum cli_exit end = cli_folder_read(folder, caller, revision);
    *ret_is_denied = folder->count == 0 && cli_caller_code(caller) == RPC_PERMISSION_DENIED;
    return *ret_is_denied ? CLI_EXIT_OK : end;
}

enum cli_exit cli_folder_find(struct cli_folder *folder, struct cli_caller *caller,
                              struct bytes name, int64_t revision) {
    struct cli_place as_key;
    if (!cli_place_init(&as_key, name, true))
        return CLI_USAGE("%s: a key or folder has at most %zu bytes", folder->command,
                         KEY_BYTES_MAX);
    bool can_be_folder = cli_place_init(&folder->place, name, false);
    if (!can_be_folder)
        folder->place = as_key;
    if (!can_be_folder || cli_is_folder_name(name))
        return cli_folder_read(folder, caller, revision);

    const struct cli_place as_folder = folder->place;
    bool is_folder_denied = false, is_key_denied = false;
    enum cli_exit end = read_if_permitted(folder, caller, revision, &is_folder_denied);
    if (end != CLI_EXIT_OK || folder->count > 0)
        return end;
    folder->place = as_key;
    end = read_if_permitted(folder, caller, folder->revision, &is_key_denied);
    if (end != CLI_EXIT_OK || folder->count > 0 || (is_folder_denied && !is_key_denied))
        return end;
    folder->place = as_folder;
    /* If both are denied, this read says which permission is missing. */
    return is_key_denied ? cli_folder_read(folder, caller, folder->revision) : CLI_EXIT_OK;
}

enum cli_exit cli_folder_newest_revision(struct cli_caller *caller, const char *command,
                                         const char *const *names, size_t count,
                                         int64_t *ret_revision) {
    enum cli_exit end = CLI_EXIT_OK;
    int64_t newest = 0;
    for (size_t i = 0; end == CLI_EXIT_OK && i < count; i++) {
        struct cli_folder probe = {command, .is_probe = true};
        end = cli_folder_find(&probe, caller, bytes_of_text(names[i]), 0);
        newest = probe.revision > newest ? probe.revision : newest;
        arena_close(&probe.arena);
    }
    if (end == CLI_EXIT_OK)
        *ret_revision = newest;
    return end;
}

/* ---- Comparing ------------------------------------------------------------------------------- */

enum cli_exit cli_folder_compare(struct cli_comparison *c, struct cli_caller *caller) {
    uint8_t span_end[KEY_BYTES_MAX];
    const struct kv_span span = cli_place_span(c->place, span_end);
    const struct cli_folder *folder = c->folder;
    const struct kv_item *stored = NULL;
    struct cli_pager pager;
    cli_pager_init(&pager, caller, folder->command, &span, c->revision);
    enum cli_exit end = cli_pager_next(&pager, &stored);
    c->revision = pager.request.range.revision;
    c->cluster_id = pager.page.cluster_id;
    for (size_t next = 0; end == CLI_EXIT_OK && (stored || next < folder->count);) {
        const struct cli_folder_item *item = next < folder->count ? &folder->items[next] : NULL;
        int order = stored ? 1 : -1;
        if (item && stored)
            order = bytes_compare(item->name, name_in(c->place, stored->key));
        end = c->visit(c->context, order <= 0 ? item : NULL, order >= 0 ? stored : NULL);
        if (order <= 0)
            next++;
        if (order >= 0 && end == CLI_EXIT_OK)
            end = cli_pager_next(&pager, &stored);
    }
    cli_pager_close(&pager);
    return end;
}
