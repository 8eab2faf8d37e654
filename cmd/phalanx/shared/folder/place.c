#include "phalanx/shared/folder/place.h"

#include "phalanx/output/output.h"

/* Neighbors such as X-eu/ sort between the key X and the folder X/. */
#define GLANCE_ENTRIES 100

enum cli_exit cli_place_of_name(struct cli_place *place, const char *command, struct bytes name,
                                bool is_prefix) {
    if (!cli_place_init(place, name, true))
        return CLI_USAGE("%s: a key or folder has at most %zu bytes", command, KEY_BYTES_MAX);
    bool has_space_for_slash = name.len < KEY_BYTES_MAX;
    place->is_prefix = is_prefix && !key_name_is_folder(name);
    place->is_key = !is_prefix && !key_name_is_folder(name) && !has_space_for_slash;
    return CLI_EXIT_OK;
}

bool cli_place_init(struct cli_place *place, struct bytes name, bool is_key) {
    bool needs_slash = !is_key && !key_name_is_folder(name);
    if (name.len + needs_slash > KEY_BYTES_MAX)
        return false;
    struct cli_place made = {.len = name.len, .is_key = is_key}; /* `name` may lie in `place` */
    if (name.len > 0)
        memcpy(made.path, name.data, name.len);
    if (needs_slash)
        made.path[made.len++] = '/';
    *place = made;
    return true;
}

bool cli_place_is_both(const struct cli_place *place) {
    return !place->is_key && !place->is_prefix && !key_name_is_folder(cli_place_path(place));
}

size_t cli_place_parts(const struct cli_place *place,
                       struct cli_place ret_parts[static CLI_PLACE_PARTS_MAX]) {
    ret_parts[0] = *place;
    if (!cli_place_is_both(place))
        return 1;
    ret_parts[0].is_key = true;
    CHECK(cli_place_init(&ret_parts[1], cli_place_path(place), false));
    return 2;
}

struct kv_span cli_place_span(const struct cli_place *part, uint8_t memory[static KEY_BYTES_MAX]) {
    const struct bytes path = cli_place_path(part);
    CHECK(!cli_place_is_both(part));
    return part->is_key ? (struct kv_span){.key = path} : kv_prefix_span(path, memory);
}

bool cli_place_has(const struct cli_place *place, struct bytes key) {
    const struct bytes path = cli_place_path(place);
    if (place->is_key)
        return bytes_equal(key, path);
    return place->is_prefix ? has_prefix(key, path) : key_name_selects(path, key);
}

bool cli_place_contains(const struct cli_place *outer, const struct cli_place *inner) {
    if (!cli_place_has(outer, cli_place_path(inner)))
        return false;
    if (outer->is_key)
        return inner->is_key;
    return outer->is_prefix || !inner->is_prefix || inner->len > outer->len;
}

struct bytes cli_place_key(const struct cli_place *place, struct bytes name, struct arena *arena) {
    uint8_t *key = arena_take(arena, place->len + name.len + 1);
    CHECK(key != NULL);
    memcpy(key, place->path, place->len);
    if (name.len > 0)
        memcpy(key + place->len, name.data, name.len);
    return bytes_of(key, place->len + name.len);
}

struct bytes cli_place_name(const struct cli_place *place, struct bytes key) {
    CHECK(key.len >= place->len);
    return bytes_of(key.data + place->len, key.len - place->len);
}

/* ---- What exists ----------------------------------------------------------------------------- */

static enum cli_sight sight_of(struct bytes name, const struct kv_response *page) {
    bool has_key = page->item_count > 0 && bytes_equal(page->items[0].key, name);
    bool has_folder =
        page->folder_count > 0 && key_name_selects(name, page->folders[page->folder_count - 1]);
    if (page->next.len > 0 || (has_key && has_folder))
        return CLI_UNCLEAR;
    if (has_key)
        return CLI_SEES_ONLY_KEY;
    return has_folder ? CLI_SEES_ONLY_FOLDER : CLI_SEES_NOTHING;
}

enum cli_exit cli_place_glance(struct cli_caller *caller, const char *command, struct bytes name,
                               bool is_stale, enum cli_sight *ret_sight, int64_t *ret_revision) {
    struct cli_place folder;
    uint8_t span_end[KEY_BYTES_MAX];
    CHECK(!key_name_is_folder(name) && cli_place_init(&folder, name, false));
    const struct kv_request request = {.operation = KV_SCAN,
                                       .prefix = name,
                                       .end = cli_place_span(&folder, span_end).end,
                                       .delimiter = bytes_of_text("/"),
                                       .is_keys_only = true,
                                       .limit = GLANCE_ENTRIES,
                                       .is_stale = is_stale};
    struct kv_response page = {0};
    cli_caller_expect(caller, RPC_PERMISSION_DENIED);
    cli_caller_expect(caller, RPC_UNIMPLEMENTED); /* by etcd, or by its proxy */
    enum cli_exit end = cli_caller_kv(caller, command, &request, &page);
    enum rpc_code code = cli_caller_code(caller);
    if (end != CLI_EXIT_OK && code != RPC_PERMISSION_DENIED && code != RPC_UNIMPLEMENTED)
        return end;
    *ret_sight = end == CLI_EXIT_OK ? sight_of(name, &page) : CLI_UNCLEAR;
    *ret_revision = end == CLI_EXIT_OK ? page.revision : 0;
    return CLI_EXIT_OK;
}

static void note_revision(struct cli_survey *s, int64_t revision) {
    if (s->revision == 0 && revision > s->current_revision)
        s->current_revision = revision;
}

static enum cli_exit probe(const struct cli_place *part, struct cli_survey *s) {
    uint8_t span_end[KEY_BYTES_MAX];
    enum cli_presence *presence = part->is_key ? &s->key : &s->folder;
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span = cli_place_span(part, span_end),
                                                 .revision = s->revision,
                                                 .limit = 1,
                                                 .is_keys_only = true}};
    struct kv_response response;
    cli_caller_expect(s->caller, RPC_PERMISSION_DENIED);
    enum cli_exit end = cli_caller_etcd(s->caller, s->command, &request, NULL, true, &response);
    if (end != CLI_EXIT_OK) {
        *presence = CLI_DENIED;
        return cli_caller_code(s->caller) == RPC_PERMISSION_DENIED ? CLI_EXIT_OK : end;
    }
    *presence = response.result.item_count > 0 ? CLI_PRESENT : CLI_ABSENT;
    note_revision(s, response.revision);
    return CLI_EXIT_OK;
}

/* A glance cannot look at the past, or tell a missing part from a denied one. */
static enum cli_exit probe_both(const struct cli_place *key, const struct cli_place *folder,
                                struct cli_survey *s) {
    enum cli_sight sight = CLI_UNCLEAR;
    enum cli_exit end = CLI_EXIT_OK;
    int64_t revision = 0;
    if (s->is_quick && s->revision == 0)
        end =
            cli_place_glance(s->caller, s->command, cli_place_path(key), false, &sight, &revision);
    if (end != CLI_EXIT_OK)
        return end;
    note_revision(s, revision);
    if (sight == CLI_SEES_ONLY_KEY || sight == CLI_SEES_ONLY_FOLDER) {
        *(sight == CLI_SEES_ONLY_KEY ? &s->key : &s->folder) = CLI_PRESENT;
        return CLI_EXIT_OK;
    }
    end = probe(folder, s);
    bool needs_key = sight == CLI_UNCLEAR || s->folder == CLI_DENIED;
    return end == CLI_EXIT_OK && needs_key ? probe(key, s) : end;
}

enum cli_exit cli_place_narrow(struct cli_place *place, struct cli_survey *s) {
    struct cli_place parts[CLI_PLACE_PARTS_MAX];
    s->key = s->folder = CLI_NOT_PROBED;
    if (s->revision != 0)
        s->current_revision = s->revision;
    if (cli_place_parts(place, parts) == 1)
        return s->is_quick && !s->is_joint && !place->is_key ? CLI_EXIT_OK : probe(place, s);
    enum cli_exit end = probe_both(&parts[0], &parts[1], s);
    if (s->key == CLI_PRESENT && s->folder == CLI_PRESENT)
        return end;
    bool is_key = s->key == CLI_PRESENT || (s->key == CLI_ABSENT && s->folder == CLI_DENIED);
    *place = parts[is_key ? 0 : 1];
    return end;
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct cli_pager *cli_place_pager_init(struct cli_place_pager *memory, struct cli_caller *caller,
                                       const char *command, const struct cli_place *place,
                                       int64_t revision) {
    size_t count = cli_place_parts(place, memory->parts);
    const struct kv_span first = cli_place_span(&memory->parts[0], memory->span_end);
    cli_pager_init(&memory->pager, caller, command, &first, revision);
    if (count > 1) /* the span of the key has left `span_end` unused */
        memory->pager.next_span = cli_place_span(&memory->parts[1], memory->span_end);
    return &memory->pager;
}
