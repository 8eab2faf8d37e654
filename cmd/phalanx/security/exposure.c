#include "phalanx/security/exposure.h"

#include "phalanx/shared/inspect.h"
#include "phalanx/shared/mirrors/report.h"

static void name_key(struct cli_exposure *e, struct cli_current_keys *list, struct bytes key) {
    if (list->named_count < CLI_EXPOSURE_KEYS_MAX)
        list->keys[list->named_count++] = arena_keep(&e->memory, key);
}

/* Visits the changes, the newest first, until a visit returns false. */
static enum cli_exit visit_changes(struct cli_exposure *e, struct kv_inspection inspection,
                                   bool (*visit)(void *, const struct kv_listed_change *),
                                   void *context) {
    struct kv_inspected page = {.has_more = true, .next.revision = e->revision};
    inspection.kind = KV_INSPECT_CHANGES;
    for (size_t limit = 1; page.has_more; limit = least(10 * limit, KV_INSPECTION_CHANGES_MAX)) {
        inspection.start = page.next;
        inspection.limit = limit;
        enum cli_exit end = cli_inspect_page(e->caller, "hide", e->flags, &inspection, &page);
        if (end != CLI_EXIT_OK)
            return end;
        for (size_t i = 0; i < page.change_count; i++)
            if (!visit(context, &page.changes[i]))
                return CLI_EXIT_OK;
    }
    return CLI_EXIT_OK;
}

/* ---- The values ------------------------------------------------------------------------------ */

static enum cli_exit read_current_values(struct cli_exposure *e) {
    struct cli_place parts[CLI_PLACE_PARTS_MAX];
    size_t part_count = cli_place_parts(e->place, parts);
    for (size_t i = 0; i < part_count; i++) {
        uint8_t span_end[KEY_BYTES_MAX];
        const struct kv_request request = {.operation = KV_RANGE,
                                           .range = {.span = cli_place_span(&parts[i], span_end),
                                                     .revision = e->revision,
                                                     .limit = CLI_EXPOSURE_KEYS_MAX,
                                                     .order = KV_SORT_DESCENDING,
                                                     .target = KV_SORT_BY_MOD,
                                                     .is_keys_only = true}};
        struct kv_response response;
        enum cli_exit end = cli_caller_etcd(e->caller, "hide", &request, nullptr, true, &response);
        if (end != CLI_EXIT_OK)
            return end;
        e->values.count += (uint64_t)response.result.count;
        for (size_t k = 0; k < response.result.item_count; k++)
            name_key(e, &e->values, response.result.items[k].key);
    }
    return CLI_EXIT_OK;
}

struct value_search {
    struct cli_exposure *exposure;
    bool is_one_key; /* the place is one key that exists, and changes come with their values */
    bool has_current;
    struct bytes current; /* the value of that key */
};

/* An earlier copy of a key's current value is no old value, because it stays readable. */
static bool take_change(void *context, const struct kv_listed_change *change) {
    struct value_search *search = context;
    struct cli_exposure *e = search->exposure;
    if (e->changed_revision == 0)
        e->changed_revision = change->revision;
    bool is_that_key = search->is_one_key && bytes_equal(change->key, cli_place_path(e->place));
    if (is_that_key && !search->has_current)
        search->current = arena_keep(&e->memory, change->value);
    search->has_current |= is_that_key;
    if (change->kind == KV_CHANGE_CREATE ||
        (is_that_key && bytes_equal(change->previous_value, search->current)))
        return true;
    e->replaced_revision = change->revision;
    e->replaced_key = arena_keep(&e->memory, change->key);
    return false;
}

static enum cli_exit read_old_values(struct cli_exposure *e) {
    const struct bytes path = cli_place_path(e->place);
    struct value_search search = {.exposure = e,
                                  .is_one_key =
                                      e->values.count == 1 && bytes_equal(e->values.keys[0], path)};
    const struct kv_inspection inspection = {.prefix = path, .wants_values = search.is_one_key};
    return visit_changes(e, inspection, take_change, &search);
}

/* ---- The reports ----------------------------------------------------------------------------- */

static struct bytes mirrored_folder(struct bytes reports) {
    const size_t root_len = strlen(MIRROR_REPORTS);
    CHECK(reports.len >= root_len);
    return bytes_of(reports.data + root_len, reports.len - root_len);
}

/* The folder of a report, or of a key of its hosts' turns. */
static struct bytes folder_of(struct bytes key) {
    const uint8_t *turns = memmem(key.data, key.len, MIRROR_TURNS, strlen(MIRROR_TURNS));
    const uint8_t *slash = memrchr(key.data, '/', turns ? (size_t)(turns - key.data) : key.len);
    CHECK(slash != nullptr);
    return bytes_of(key.data, (size_t)(slash - key.data) + 1);
}

bool cli_reports_concern(struct bytes reports, struct bytes name) {
    if (!has_prefix(reports, bytes_of_text(MIRROR_REPORTS)) || !key_name_is_folder(reports))
        return false;
    const struct bytes folder = mirrored_folder(reports);
    return has_prefix(name, folder) || key_name_selects(name, folder);
}

/* A host that mirrors a parent folder has the keys too, so the widest folder of reports counts. */
static bool take_old_report(void *context, const struct kv_listed_change *change) {
    struct cli_exposure *e = context;
    const struct bytes name = cli_place_path(e->place);
    struct bytes folder = folder_of(change->key);
    if (change->kind == KV_CHANGE_CREATE || !cli_reports_concern(folder, name))
        return true;
    folder.len = least(folder.len, strlen(MIRROR_REPORTS) + name.len + !key_name_is_folder(name));
    if (folder.len <= KEY_BYTES_MAX && (e->old_reports.len == 0 || folder.len < e->old_reports.len))
        e->old_reports = arena_keep(&e->memory, folder);
    return true;
}

static void take_current_report(struct cli_exposure *e, const struct kv_item *item) {
    const struct bytes folder = folder_of(item->key);
    if (!cli_reports_concern(folder, cli_place_path(e->place)) ||
        mirror_report_decode(item->value).output.text[0] == '\0')
        return;
    e->reports.count++;
    name_key(e, &e->reports, item->key);
    if (item->mod_revision < e->replaced_revision && e->outdated_report.len == 0 &&
        has_prefix(e->replaced_key, mirrored_folder(folder)))
        e->outdated_report = arena_keep(&e->memory, item->key);
}

static enum cli_exit read_reports(struct cli_exposure *e) {
    const struct bytes root = bytes_of_text(MIRROR_REPORTS);
    uint8_t span_end[sizeof MIRROR_REPORTS];
    const struct kv_span span = kv_prefix_span(root, span_end);
    const struct kv_item *item;
    struct cli_pager pager;
    enum cli_exit end;
    cli_pager_init(&pager, e->caller, "hide", &span, e->revision);
    while ((end = cli_pager_next(&pager, &item)) == CLI_EXIT_OK && item != nullptr)
        take_current_report(e, item);
    cli_pager_close(&pager);
    return end == CLI_EXIT_OK
               ? visit_changes(e, (struct kv_inspection){.prefix = root}, take_old_report, e)
               : end;
}

enum cli_exit cli_exposure_read(struct cli_exposure *e) {
    enum cli_exit end = read_current_values(e);
    if (end == CLI_EXIT_OK)
        end = read_old_values(e);
    return end == CLI_EXIT_OK && e->replaced_revision > 0 ? read_reports(e) : end;
}

void cli_exposure_close(struct cli_exposure *e) {
    arena_close(&e->memory);
}
