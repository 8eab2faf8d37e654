/* Lists the changes of a key or a folder, the newest revision first.
 *
 * Versions are stored by revision, and cursors only move forward. So the walk goes back in windows
 * of revisions: it scans a window to mark the revisions that matter, and then lists those. Its
 * memory does not depend on the length of the history. */
#include "kv/inspect_internal.h"

#include "base/key_name.h"
#include "kv/permission.h"
#include "kv/span_set.h"

#define CHANGES_DEFAULT 20

/* In revisions. The first window is small, because most callers want only the newest changes. */
#define WINDOW_FIRST ((int64_t)16)
#define WINDOW_MAX ((int64_t)1024)

/* After this many versions without a change, the key index is asked for the next one. */
#define QUIET_VERSIONS_MIN ((int64_t)1024)

/* Keys and values of one page, unless its first change is larger. */
#define PAGE_BYTES_MAX MIB

/* About a million small versions. After that a page ends, also if it is empty, so that the search
 * for a quiet folder in a busy store runs into no timeout. */
#define PAGE_WORK_MAX ((uint64_t)512 * MIB)

struct walk {
    struct kv_inspector *in;
    struct kv_span_set readable;
    size_t page_bytes;
    int64_t quiet_versions; /* scanned since the last change that was listed */
    int64_t window_first;
    bool is_marked[WINDOW_MAX]; /* by revision, from `window_first` */
};

typedef enum status change_visit(struct walk *walk, const struct kv_version *version);

static bool is_wanted(const struct walk *walk, struct bytes key) {
    return key_name_selects(walk->in->inspection->prefix, key) &&
           kv__span_set_covers(&walk->readable, &(struct kv_span){.key = key});
}

/* Visits the wanted versions in their stored order, from `first` through the revision `last`. */
static enum status scan(struct walk *walk, struct kv_place first, int64_t last,
                        change_visit *visit) {
    struct kv_internal_key key;
    struct kv_cursor cursor;
    kv__version_key(first, &key);
    enum status status =
        kv__cursor_seek_in_table(&cursor, &walk->in->m->view, kv__internal_key(&key));
    while (status == STATUS_OK && kv__key_place(cursor.key).revision <= last) {
        struct kv_version version;
        walk->quiet_versions++;
        status = kv__version_decode(cursor.key, cursor.record, &version);
        if (status == STATUS_OK && is_wanted(walk, version.key))
            status = visit(walk, &version);
        if (status == STATUS_OK)
            status = kv__inspect_check(walk->in);
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- One page -------------------------------------------------------------------------------- */

/* Returns STATUS_STALE, which ends the walk. */
static enum status end_page(struct walk *walk, struct kv_place next) {
    walk->in->result->has_more = true;
    walk->in->result->next = (struct kv_history_place){next.revision, next.sub};
    return STATUS_STALE;
}

/* The compaction keeps the version that was in force at its revision, so every listed change still
 * has its predecessor. */
static enum status read_values(struct walk *walk, const struct kv_version *version,
                               struct kv_listed_change *change) {
    struct kv_version previous;
    int64_t hidden_until;
    enum status status = kv__permission_hidden_until(walk->in->m, walk->in->pin->request,
                                                     version->key, &hidden_until);
    change->is_hidden = change->revision <= hidden_until;
    if (status != STATUS_OK || change->is_hidden)
        return status;
    change->value = version->value;
    if (change->kind == KV_CHANGE_CREATE)
        return STATUS_OK;
    status = kv__version_get(walk->in->m, version->previous, &previous);
    if (status == STATUS_OK)
        change->previous_value = previous.value;
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

const char *kv_change_kind_text(enum kv_change_kind kind) {
    static const char *const texts[] = {[KV_CHANGE_UPDATE] = "update",
                                        [KV_CHANGE_CREATE] = "create",
                                        [KV_CHANGE_DELETE] = "delete"};
    return texts[kind];
}

static enum kv_change_kind kind_of(const struct kv_version *version) {
    if (version->is_tombstone)
        return KV_CHANGE_DELETE;
    return version->version == 1 ? KV_CHANGE_CREATE : KV_CHANGE_UPDATE;
}

static enum status list(struct walk *walk, const struct kv_version *version) {
    struct kv_inspector *in = walk->in;
    struct kv_inspected *result = in->result;
    struct kv_listed_change change = {.revision = version->place.revision,
                                      .kind = kind_of(version),
                                      .key = version->key};
    enum status status =
        in->inspection->wants_values ? read_values(walk, version, &change) : STATUS_OK;
    if (status == STATUS_OK)
        status = kv_machine_origin(in->m, change.revision, &change.origin);
    if (status != STATUS_OK)
        return status;
    walk->page_bytes += change.key.len + change.value.len + change.previous_value.len;
    if (result->change_count == kv__inspect_limit(in, CHANGES_DEFAULT) ||
        (result->change_count > 0 && walk->page_bytes > PAGE_BYTES_MAX))
        return end_page(walk, version->place);
    result->changes[result->change_count++] = change;
    return STATUS_OK;
}

/* ---- Windows --------------------------------------------------------------------------------- */

static enum status mark(struct walk *walk, const struct kv_version *version) {
    walk->is_marked[version->place.revision - walk->window_first] = true;
    return STATUS_OK;
}

static enum status list_window(struct walk *walk, int64_t first, int64_t last) {
    CHECK(first <= last && last - first < WINDOW_MAX);
    walk->window_first = first;
    memset(walk->is_marked, 0, sizeof walk->is_marked);
    enum status status = scan(walk, (struct kv_place){.revision = first}, last, mark);
    for (int64_t revision = last; status == STATUS_OK && revision >= first; revision--)
        if (walk->is_marked[revision - first])
            status = scan(walk, (struct kv_place){.revision = revision}, revision, list);
    return status;
}

/* A raised revision can leave billions of revisions without any version. Moves `*last` back over
 * such a hole, to within one window of its beginning, but not before `oldest`. */
static enum status skip_hole(struct walk *walk, int64_t oldest, int64_t *last) {
    for (int64_t stride = (*last - oldest) / 2; stride >= WINDOW_MAX; stride /= 2) {
        struct kv_version version;
        const struct kv_place first = {.revision = *last - stride + 1};
        enum status status = kv__version_seek(walk->in->m, first, &version);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND)
            return status;
        if (status == STATUS_NOT_FOUND || version.place.revision > *last)
            *last -= stride;
    }
    return STATUS_OK;
}

struct search {
    struct walk *walk;
    int64_t until;
    int64_t keys_left;
    int64_t newest; /* change of the path up to `until`; 0: none so far */
};

/* Returns STATUS_STALE if the path has too many keys. */
static enum status note_newest(void *context, struct bytes name, size_t key_bytes,
                               const struct kv_entry *entry) {
    (void)key_bytes;
    struct search *search = context;
    struct kv_inspector *in = search->walk->in;
    struct kv_version version = {.place = entry->place};
    if (search->keys_left-- == 0)
        return STATUS_STALE;
    if (!key_name_selects(in->inspection->prefix, name))
        return STATUS_OK;
    enum status status = entry->place.revision > search->until
                             ? kv__version_until(in->m, entry->place, search->until, &version)
                             : STATUS_OK;
    if (status == STATUS_OK && version.place.revision > search->newest)
        search->newest = version.place.revision;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* Moves `*last` back to the path's previous change, which the key index knows. So a quiet folder
 * costs no more in a long history of other keys. It gives up after `keys_max` keys. */
static enum status skip_quiet(struct walk *walk, int64_t keys_max, int64_t *last) {
    struct search search = {walk, .until = *last, .keys_left = keys_max};
    enum status status =
        kv__inspect_index(walk->in, &walk->in->pin->request->range.span, note_newest, &search);
    if (status == STATUS_OK)
        *last = search.newest;
    return status == STATUS_STALE ? STATUS_OK : status;
}

/* The index is tried each time that the run of versions without a change has doubled, for as many
 * keys as the run has versions. So a large folder spends at most as much there as in its scan. */
static enum status list_windows(struct walk *walk, int64_t oldest, int64_t last) {
    const struct kv_view *view = &walk->in->m->view;
    const uint64_t end_at_work = view->work + PAGE_WORK_MAX;
    int64_t next_try = QUIET_VERSIONS_MIN;
    enum status status = STATUS_OK;
    for (int64_t width = WINDOW_FIRST; status == STATUS_OK && last >= oldest;) {
        if (view->work > end_at_work)
            return end_page(walk, (struct kv_place){.revision = last});
        int64_t first = last - oldest < width ? oldest : last - width + 1;
        size_t count_before = walk->in->result->change_count;
        status = list_window(walk, first, last);
        last = first - 1;
        if (walk->in->result->change_count > count_before) {
            walk->quiet_versions = 0;
            next_try = QUIET_VERSIONS_MIN;
        } else if (status == STATUS_OK && walk->quiet_versions >= next_try) {
            status = skip_quiet(walk, walk->quiet_versions, &last);
            next_try = 2 * walk->quiet_versions;
        }
        if (width < WINDOW_MAX)
            width *= 2;
        else if (status == STATUS_OK)
            status = skip_hole(walk, oldest, &last);
    }
    return status;
}

/* A page may begin within a revision. */
static enum status list_page(struct walk *walk) {
    const struct kv_inspection *inspection = walk->in->inspection;
    const struct kv_meta *meta = &walk->in->m->meta;
    struct kv_place start = {inspection->start.revision, inspection->start.position};
    int64_t after = inspection->after_revision > meta->compact_revision ? inspection->after_revision
                                                                        : meta->compact_revision;
    if (start.revision <= 0 || start.revision > meta->revision)
        start = (struct kv_place){.revision = meta->revision};
    if (start.revision <= after)
        return STATUS_OK;
    enum status status = scan(walk, start, start.revision, list);
    return status == STATUS_OK ? list_windows(walk, after + 1, start.revision - 1) : status;
}

static enum status count(struct walk *walk, const struct kv_version *version) {
    (void)version;
    walk->in->result->rest_count++;
    return STATUS_OK;
}

static enum status count_rest(struct walk *walk) {
    const struct kv_inspected *result = walk->in->result;
    const struct kv_place next = {result->next.revision, result->next.position};
    if (!walk->in->inspection->counts_rest || result->change_count == 0 ||
        result->changes[result->change_count - 1].revision != next.revision)
        return STATUS_OK;
    return scan(walk, next, next.revision, count);
}

enum status kv__inspect_changes(struct kv_inspector *in) {
    struct walk walk = {.in = in};
    const struct kv_span *readable = NULL;
    in->result->compacted_revision = in->m->meta.compact_revision;
    in->result->changes = arena_take_zeroed(&in->m->results, kv__inspect_limit(in, CHANGES_DEFAULT),
                                            sizeof *in->result->changes);
    if (!in->result->changes)
        return STATUS_NO_MEMORY;
    enum status status =
        kv__permission_readable(in->m, in->pin->request, &readable, &walk.readable.count);
    walk.readable.spans = (struct kv_span *)readable; /* only read */
    if (status == STATUS_OK)
        status = list_page(&walk);
    return status == STATUS_STALE ? count_rest(&walk) : status;
}
