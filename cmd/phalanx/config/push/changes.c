#include "phalanx/config/push/changes.h"

#include "phalanx/client/pager.h"
#include "phalanx/output/output.h"

/* `file` is NULL for a delete, and `item` for a new key. */
static void add_change(struct push_changes *c, const struct push_file *file,
                       const struct kv_item *item) {
    const struct bytes key = file ? file->key : arena_copy(&c->arena, item->key);
    if (c->count == c->capacity)
        c->changes = arena_grow(&c->arena, c->changes, sizeof *c->changes, &c->capacity);
    CHECK(key.data != NULL && c->changes != NULL);
    c->changes[c->count++] =
        (struct push_change){key, file ? file->content : (struct bytes){0}, .is_delete = !file,
                             .mod_revision = item ? item->mod_revision : 0};
}

static void explain_kept(const struct push_changes *c, struct bytes key, const char *reason) {
    if (!c->is_silent)
        cli_error("push: kept the key %.*s: %s", (int)key.len, (const char *)key.data, reason);
}

/* A key with a lease belongs to a running program, such as a registration or a held lock. Those of
 * a submodule may come from its own pipeline. */
static void compare_without_file(struct push_changes *c, const struct kv_item *item) {
    const struct push_file *above = push_folder_find_above(c->folder, item->key);
    bool is_skipped = above && above->is_skipped;
    if (c->flags->deletes && item->lease == 0 && !is_skipped) {
        add_change(c, NULL, item);
        return;
    }
    c->kept_count++;
    if (is_skipped && item->lease == 0) {
        c->stale_count += !above->is_submodule;
        explain_kept(c, item->key, "its file was skipped, so the hosts keep the old content");
    } else if (!is_skipped && (above || push_folder_has_below(c->folder, item->key))) {
        c->stale_count++;
        explain_kept(c, item->key, "a host cannot have a file and a folder of the same name");
    } else if (c->flags->deletes) {
        explain_kept(c, item->key, "it has a lease");
    }
}

static void compare_key(struct push_changes *c, const struct push_file *file,
                        const struct kv_item *item) {
    if (file && !file->is_skipped) {
        if (!item || item->lease != 0 || !bytes_equal(item->value, file->content))
            add_change(c, file, item);
    } else if (item) {
        compare_without_file(c, item);
    }
}

/* Walks the files and the keys together, as both are sorted. */
enum cli_exit push_changes_find(struct push_changes *c, struct cli_caller *caller,
                                int64_t revision) {
    uint8_t span_end[KEY_BYTES_MAX];
    const struct kv_span span = kv_prefix_span(bytes_of_text(c->folder->prefix), span_end);
    struct cli_pager pager;
    const struct kv_item *item = NULL;
    c->count = c->kept_count = c->stale_count = 0;
    cli_pager_init(&pager, caller, "push", &span, revision);
    enum cli_exit end = cli_pager_next(&pager, &item);
    for (size_t next = 0; end == CLI_EXIT_OK && (item || next < c->folder->count);) {
        const struct push_file *file = next < c->folder->count ? &c->folder->files[next] : NULL;
        int order = !item ? -1 : !file ? 1 : bytes_compare(file->key, item->key);
        compare_key(c, order <= 0 ? file : NULL, order >= 0 ? item : NULL);
        if (order <= 0)
            next++;
        if (order >= 0)
            end = cli_pager_next(&pager, &item);
    }
    c->revision = pager.request.range.revision;
    c->cluster_id = pager.page.cluster_id;
    cli_pager_close(&pager);
    return end;
}
