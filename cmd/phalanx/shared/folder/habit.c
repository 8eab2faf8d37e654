#include "phalanx/shared/folder/habit.h"

#include "phalanx/output/output.h"

#include <stdlib.h>

static struct bytes last_name(const char *path) {
    size_t end = strlen(path);
    while (end > 0 && path[end - 1] == '/')
        end--;
    const char *slash = memrchr(path, '/', end);
    const char *first = slash != NULL ? slash + 1 : path;
    return bytes_of(first, end - (size_t)(first - path));
}

const char *cli_habit_subfolder(const char *source_name, const char *target_name) {
    const struct bytes last = last_name(source_name);
    const char *name = (const char *)last.data;
    if (key_name_is_folder(bytes_of_text(source_name)) || strcmp(name, ".") == 0 ||
        strcmp(name, "..") == 0 || bytes_equal(last, last_name(target_name)))
        return NULL;
    return name;
}

static void print_spelling(const char *meaning, const char *source, const char *target) {
    (void)fprintf(stderr, " for %s, write:", meaning);
    cli_print_shell_word(stderr, bytes_of_text(source));
    cli_print_shell_word(stderr, bytes_of_text(target));
}

enum cli_exit cli_habit_refuse(const char *command, const char *source_name,
                               const char *target_name) {
    const char *subfolder = cli_habit_subfolder(source_name, target_name);
    const char *slash = key_name_is_folder(bytes_of_text(target_name)) ? "" : "/";
    char *inside = NULL, *content = NULL;
    CHECK(asprintf(&inside, "%s%s%s", target_name, slash, subfolder) > 0);
    CHECK(asprintf(&content, "%s/", source_name) > 0);
    (void)
        fprintf(stderr,
                "phalanx: %s: nothing was changed: as with Unix's cp, you may mean a subfolder of "
                "the target;",
                command);
    print_spelling("the subfolder", source_name, inside);
    (void)fputs(" ;", stderr);
    print_spelling("the target itself", content, target_name);
    (void)fputc('\n', stderr);
    free(inside);
    free(content);
    return CLI_EXIT_USAGE;
}

static bool is_in_doubt(const struct cli_habit *h) {
    return h->subfolder != NULL && h->source->count > 0 && !h->target->is_key;
}

void cli_habit_note(struct cli_habit *h, const struct cli_folder_item *item,
                    const struct kv_item *stored) {
    if (!is_in_doubt(h))
        return;
    const struct bytes subfolder = bytes_of_text(h->subfolder);
    struct bytes name = item ? item->name : cli_place_name(h->target, stored->key);
    if (cli_place_is_both(h->target) && name.len > 0)
        name = bytes_of(name.data + 1, name.len - 1); /* without the folder's slash */
    bool is_in_subfolder = name.len > subfolder.len && key_name_selects(subfolder, name);
    h->source_has_subfolder |= item && is_in_subfolder;
    h->target_has_subfolder |= stored && is_in_subfolder;
    bool is_top = name.len == 0 || memchr(name.data, '/', name.len) == NULL;
    h->source_has_top_keys |= item && is_top;
    h->target_has_keys |= stored != NULL;
    h->target_has_folders |= stored && !is_top;
    h->has_common_name |= item && stored;
}

/* Pipelines push unrelated files into one folder, and rename all of them, so a directory needs
 * stronger evidence. */
static bool looks_like_parent(const struct cli_habit *h) {
    if (h->target_has_subfolder && !h->source_has_subfolder)
        return true;
    if (h->has_common_name || !h->target_has_keys)
        return false;
    bool has_final_slash = key_name_is_folder(bytes_of_text(h->target_name));
    if (h->is_directory)
        return h->deletes && h->target_has_folders && (h->source_has_top_keys || has_final_slash);
    return h->target_has_folders || (h->deletes && has_final_slash);
}

enum cli_exit cli_habit_judge(const struct cli_habit *h) {
    if (!looks_like_parent(h))
        return CLI_EXIT_OK;
    return cli_habit_refuse(h->source->command, h->source_name, h->target_name);
}
