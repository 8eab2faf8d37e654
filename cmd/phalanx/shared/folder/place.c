#include "phalanx/shared/folder/place.h"

#include "phalanx/output/output.h"

/* A page of names may turn out to be a single subfolder, so it is short. */
constexpr size_t NAMES_PAGE_BYTES = 64 * KIB;
constexpr int64_t NAMES_PAGE_ITEMS = 1000;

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

struct bytes cli_place_name_around(const struct cli_place *place) {
    struct bytes name = cli_place_path(place);
    while (place->is_prefix && !key_name_is_folder(name))
        name.len--;
    return name;
}

/* ---- What exists ----------------------------------------------------------------------------- */

/* A part of a surveyed place. */
struct part {
    struct cli_survey *survey;
    struct cli_place place;
    uint8_t span_end[KEY_BYTES_MAX];
};

/* It borrows the part. */
static struct kv_range range_of(struct part *part, enum cli_depth depth) {
    static const int64_t limits[] = {[CLI_FIRST_KEY] = 1,
                                     [CLI_FIRST_NAMES] = NAMES_PAGE_ITEMS,
                                     [CLI_FIRST_VALUES] = CLI_FIRST_PAGE_ITEMS};
    return (struct kv_range){.span = cli_place_span(&part->place, part->span_end),
                             .revision = part->survey->revision,
                             .limit = limits[depth],
                             .is_keys_only = depth != CLI_FIRST_VALUES};
}

/* `page` is nullptr after a refusal. In a transaction, Phalanx gives a negative count instead. */
static void note_presence(const struct part *part, const struct kv_result *page) {
    enum cli_presence *presence = part->place.is_key ? &part->survey->key : &part->survey->folder;
    if (page == nullptr || page->count < 0)
        *presence = CLI_DENIED;
    else
        *presence = page->item_count > 0 ? CLI_PRESENT : CLI_ABSENT;
}

static void append_page(struct cli_survey *s, const struct kv_result *page) {
    size_t count = s->page.item_count;
    struct kv_item *items =
        arena_take_zeroed(&s->arena, count + page->item_count + 1, sizeof *items);
    CHECK(items != nullptr);
    for (size_t i = 0; i < count; i++)
        items[i] = s->page.items[i];
    for (size_t i = 0; i < page->item_count; i++) {
        struct kv_item *item = &items[count++];
        *item = page->items[i];
        item->key = arena_keep(&s->arena, item->key);
        item->value = arena_keep(&s->arena, item->value);
    }
    s->page = (struct kv_result){.items = items, .item_count = count, .has_more = page->has_more};
    s->has_page = true;
}

static enum cli_exit ask(const struct cli_survey *s, const struct kv_request *request,
                         const struct kv_txn *txn, struct kv_response *ret_response) {
    cli_caller_expect(s->caller, RPC_PERMISSION_DENIED);
    if (s->expects_compaction)
        cli_caller_expect(s->caller, RPC_OUT_OF_RANGE);
    return cli_caller_etcd(s->caller, s->command, request, txn, true, ret_response);
}

static enum cli_exit read_together(struct part *parts, size_t count, struct arena *memory,
                                   int64_t *ret_revision) {
    static const size_t page_bytes[] = {[CLI_FIRST_KEY] = 1,
                                        [CLI_FIRST_NAMES] = NAMES_PAGE_BYTES,
                                        [CLI_FIRST_VALUES] = CLI_FIRST_PAGE_BYTES};
    const struct cli_survey *first = parts->survey;
    const struct kv_request request = {.operation = KV_TXN,
                                       .is_stale = first->is_stale,
                                       .page_bytes = page_bytes[first->depth]};
    struct kv_response response;
    struct kv_op *ops = arena_take_zeroed(memory, count, sizeof *ops);
    CHECK(ops != nullptr);
    for (size_t i = 0; i < count; i++)
        ops[i] = (struct kv_op){.kind = KV_OP_RANGE, .range = range_of(&parts[i], first->depth)};
    cli_caller_expect_too_large(first->caller);
    enum cli_exit end =
        ask(first, &request, &(struct kv_txn){.success = ops, .success_count = count}, &response);
    if (end != CLI_EXIT_OK)
        return end;
    if (response.result.result_count != count) {
        cli_error("%s: the server's response has the wrong number of results", first->command);
        return CLI_EXIT_ERROR;
    }
    for (size_t i = 0; i < count; i++) {
        note_presence(&parts[i], &response.result.results[i]);
        append_page(parts[i].survey, &response.result.results[i]);
        parts[i].survey->cluster_id = response.cluster_id;
    }
    *ret_revision = response.revision;
    return CLI_EXIT_OK;
}

/* etcd refuses the whole transaction if one part is denied, and any server if it has too many. */
static enum cli_exit probe_each(struct part *parts, size_t count, int64_t *newest_revision) {
    const struct cli_survey *first = parts->survey;
    for (size_t i = 0; i < count; i++) {
        const struct kv_request request = {.operation = KV_RANGE,
                                           .is_stale = first->is_stale,
                                           .range = range_of(&parts[i], CLI_FIRST_KEY)};
        struct kv_response response;
        enum cli_exit end = ask(first, &request, nullptr, &response);
        if (end != CLI_EXIT_OK && cli_caller_code(first->caller) != RPC_PERMISSION_DENIED)
            return end;
        note_presence(&parts[i], end == CLI_EXIT_OK ? &response.result : nullptr);
        if (end == CLI_EXIT_OK && response.revision > *newest_revision)
            *newest_revision = response.revision;
    }
    return CLI_EXIT_OK;
}

static size_t list_parts(struct cli_survey *surveys, size_t count, struct part *ret_parts) {
    size_t part_count = 0;
    for (struct cli_survey *s = surveys; s < surveys + count; s++) {
        struct cli_place places[CLI_PLACE_PARTS_MAX];
        size_t place_count = cli_place_parts(&s->place, places);
        for (size_t i = 0; i < place_count; i++)
            ret_parts[part_count++] = (struct part){.survey = s, .place = places[i]};
    }
    return part_count;
}

enum cli_exit cli_surveys_run(struct cli_survey *surveys, size_t count) {
    struct cli_caller *caller = surveys->caller;
    struct arena memory = {};
    struct part *parts = arena_take_zeroed(&memory, count * CLI_PLACE_PARTS_MAX, sizeof *parts);
    CHECK(parts != nullptr && count > 0 && !surveys->has_page);
    size_t part_count = list_parts(surveys, count, parts);
    int64_t revision = 0;
    enum cli_exit end = read_together(parts, part_count, &memory, &revision);
    if (cli_caller_code(caller) == RPC_PERMISSION_DENIED || cli_caller_was_too_large(caller))
        end = probe_each(parts, part_count, &revision);
    for (struct cli_survey *s = surveys; s < surveys + count; s++)
        s->current_revision = s->revision != 0 ? s->revision : revision;
    arena_close(&memory);
    return end;
}

struct cli_place cli_survey_narrowed(const struct cli_survey *s) {
    struct cli_place parts[CLI_PLACE_PARTS_MAX];
    if (cli_place_parts(&s->place, parts) == 1 ||
        (s->key == CLI_PRESENT && s->folder == CLI_PRESENT))
        return s->place;
    bool is_key = s->key == CLI_PRESENT || (s->key == CLI_ABSENT && s->folder == CLI_DENIED);
    return parts[is_key ? 0 : 1];
}

enum cli_exit cli_place_narrow(struct cli_place *place, struct cli_survey *survey) {
    struct cli_survey s = {.caller = survey->caller,
                           .command = survey->command,
                           .revision = survey->revision,
                           .place = *place};
    enum cli_exit end = cli_surveys_run(&s, 1);
    *place = cli_survey_narrowed(&s);
    survey->key = s.key;
    survey->folder = s.folder;
    survey->current_revision = s.current_revision;
    arena_close(&s.arena);
    return end;
}

/* ---- Reading --------------------------------------------------------------------------------- */

/* False: the survey's page does not have the beginning of this place. A denied part is requested
 * again, so that the server refuses it. */
static bool find_first_page(const struct cli_survey *s, const struct cli_place *place,
                            struct kv_result *ret_page) {
    bool has_key = s->key != CLI_NOT_PROBED && cli_place_has(place, cli_place_path(&s->place));
    bool is_only_key = has_key && place->is_key;
    if (!s->has_page || !cli_place_contains(&s->place, place) ||
        (has_key && s->key == CLI_DENIED) || (!is_only_key && s->folder == CLI_DENIED))
        return false;
    const struct kv_item *first = s->page.items, *end = first + s->page.item_count;
    while (first < end && !cli_place_has(place, first->key))
        first++;
    size_t count = 0;
    while (first + count < end && cli_place_has(place, first[count].key))
        count++;
    *ret_page = (struct kv_result){.items = first,
                                   .item_count = count,
                                   .has_more = s->page.has_more && !place->is_key};
    return count > 0 || is_only_key || !s->page.has_more;
}

struct cli_pager *cli_place_pager_init(struct cli_place_pager *memory, const struct cli_survey *s,
                                       const struct cli_place *place) {
    struct cli_pager *pager = &memory->pager;
    struct kv_result page;
    size_t count = cli_place_parts(place, memory->parts);
    const struct kv_span last = cli_place_span(&memory->parts[count - 1], memory->span_end);
    cli_pager_init(pager, s->caller, s->command, &last, s->current_revision);
    if (find_first_page(s, place, &page)) {
        cli_pager_begin_with(pager, &page, s->cluster_id);
    } else if (count > 1) {
        pager->next_span = last;
        pager->request.range.span = (struct kv_span){.key = cli_place_path(&memory->parts[0])};
    }
    return pager;
}
