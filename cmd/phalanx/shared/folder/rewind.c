#include "phalanx/shared/folder/rewind.h"

#include "phalanx/client/messages.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/inspect.h"

#include <inttypes.h>
#include <stdlib.h>

/* Its memory is the survey's. */
struct items {
    struct kv_item *all;
    size_t count;
    size_t capacity;
};

static void add(struct items *items, struct kv_item item, struct arena *arena) {
    if (items->count == items->capacity)
        items->all = arena_grow(arena, items->all, sizeof item, &items->capacity);
    item.key = arena_keep(arena, item.key);
    item.value = arena_keep(arena, item.value);
    CHECK(items->all != nullptr);
    items->all[items->count++] = item;
}

static int key_and_revision_order(const void *first, const void *second) {
    const struct kv_item *a = first, *b = second;
    int order = bytes_compare(a->key, b->key);
    return order != 0 ? order
                      : (a->mod_revision > b->mod_revision) - (a->mod_revision < b->mod_revision);
}

static void sort(struct items *items) {
    if (items->count > 0)
        qsort(items->all, items->count, sizeof *items->all, key_and_revision_order);
}

static enum cli_presence *presence_of(struct cli_survey *s, struct bytes key) {
    bool is_key = s->key != CLI_NOT_PROBED && key.len == s->place.len;
    return is_key ? &s->key : &s->folder;
}

static enum cli_exit add_unchanged(struct cli_survey *s, int64_t revision, struct items *old) {
    struct cli_folder now = {.command = s->command, .place = cli_survey_narrowed(s)};
    enum cli_exit end = cli_folder_read_surveyed(&now, s);
    for (const struct cli_folder_item *item = now.items; item < now.items + now.count; item++)
        if (item->mod_revision <= revision)
            add(old,
                (struct kv_item){.key = cli_place_key(&now.place, item->name, &now.arena),
                                 .value = item->value,
                                 .lease = item->lease,
                                 .create_revision = item->create_revision,
                                 .mod_revision = item->mod_revision},
                &s->arena);
    arena_close(&now.arena);
    return end;
}

/* Each change becomes an item without a value. A creation has the version 1. */
static enum cli_exit list_changes(struct cli_survey *s, int64_t revision, struct items *changes) {
    struct kv_inspection inspection = {.kind = KV_INSPECT_CHANGES,
                                       .prefix = cli_place_name_around(&s->place),
                                       .limit = KV_INSPECTION_LIMIT_MAX,
                                       .start.revision = s->current_revision,
                                       .after_revision = revision};
    for (struct kv_inspected page = {.has_more = true}; page.has_more;) {
        enum cli_exit end =
            cli_inspect_page(s->caller, s->command, &(struct cli_flags){}, &inspection, &page);
        if (end != CLI_EXIT_OK)
            return end;
        if (page.compacted_revision > revision) {
            cli_error("%s: revision %" PRId64 " has been compacted", s->command, revision);
            return CLI_EXIT_ERROR;
        }
        for (const struct kv_listed_change *c = page.changes; c < page.changes + page.change_count;
             c++)
            if (cli_place_has(&s->place, c->key) && *presence_of(s, c->key) != CLI_DENIED)
                add(changes,
                    (struct kv_item){.key = c->key,
                                     .mod_revision = c->revision,
                                     .version = c->kind == KV_CHANGE_CREATE},
                    &s->arena);
        inspection.start = page.next;
    }
    sort(changes);
    return CLI_EXIT_OK;
}

/* The latest revision with the old value is the one that a hiding most likely leaves readable. */
static enum cli_exit add_replaced(struct cli_survey *s, const struct kv_item *change,
                                  struct items *old, struct failure *ret_refusal) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = change->key,
                                                 .revision = change->mod_revision - 1}};
    struct kv_response response;
    cli_caller_expect(s->caller, RPC_OUT_OF_RANGE);
    enum cli_exit end = cli_caller_etcd(s->caller, s->command, &request, nullptr, true, &response);
    if (cli_caller_code(s->caller) == RPC_OUT_OF_RANGE)
        return FAILURE(ret_refusal, CLI_EXIT_ERROR,
                       "this needs an old value of %s, which is " CLI_HIDDEN_TEXT
                       "; root can do it",
                       cli_quote_key(change->key).text);
    if (end == CLI_EXIT_OK && response.result.item_count > 0)
        add(old, response.result.items[0], &s->arena);
    return end;
}

/* Turns a survey of the newest revision into one of an earlier revision. */
static enum cli_exit rewind_to(struct cli_survey *s, int64_t revision,
                               struct failure *ret_refusal) {
    struct items old = {}, changes = {};
    enum cli_exit end = add_unchanged(s, revision, &old);
    if (end == CLI_EXIT_OK)
        end = list_changes(s, revision, &changes);
    for (size_t i = 0; end == CLI_EXIT_OK && i < changes.count; i++) {
        bool is_first = i == 0 || !bytes_equal(changes.all[i].key, changes.all[i - 1].key);
        if (is_first && changes.all[i].version != 1)
            end = add_replaced(s, &changes.all[i], &old, ret_refusal);
    }
    sort(&old);
    s->key = s->key == CLI_PRESENT ? CLI_ABSENT : s->key;
    s->folder = s->folder == CLI_PRESENT ? CLI_ABSENT : s->folder;
    for (size_t i = 0; i < old.count; i++)
        *presence_of(s, old.all[i].key) = CLI_PRESENT;
    s->revision = s->current_revision = revision;
    s->page = (struct kv_result){.items = old.all, .item_count = old.count};
    s->has_page = true;
    return end;
}

enum cli_exit cli_surveys_run_or_rewind(struct cli_survey *surveys, size_t count,
                                        struct failure *ret_refusal) {
    struct cli_caller *caller = surveys->caller;
    int64_t revision = surveys->revision;
    surveys->expects_compaction = true;
    enum cli_exit end = cli_surveys_run(surveys, count);
    surveys->expects_compaction = false;
    if (cli_caller_code(caller) != RPC_OUT_OF_RANGE)
        return end;
    if (strstr(cli_caller_failure(caller), CLI_HIDDEN_TEXT) == nullptr) {
        cli_error("%s: %s", surveys->command, cli_caller_failure(caller));
        return end;
    }
    surveys->revision = 0;
    end = cli_surveys_run(surveys, count);
    return end == CLI_EXIT_OK ? rewind_to(surveys, revision, ret_refusal) : end;
}
