#include "phalanx/shared/variables/variables.h"

#include "phalanx/client/messages.h"
#include "phalanx/output/advice.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/text.h"
#include "phalanx/shared/variables/env_names.h"

#include <search.h>
#include <stdlib.h>

/* Linux limits one NAME=value to 32 pages. */
#define VARIABLE_BYTES_MAX (128 * KIB - 1)

/* A refusal has room for this many keys of a usual length. */
constexpr size_t KEYS_SHOWN_MAX = 12;

static int compare_names(const void *first, const void *second) {
    const char *a = first, *b = second;
    return bytes_compare(bytes_of(a, strcspn(a, "=")), bytes_of(b, strcspn(b, "=")));
}

static bool is_argument(const struct cli_variables *v, struct bytes key) {
    for (size_t i = 0; i < v->name_count; i++)
        if (bytes_equal(key, bytes_of_text(v->names[i])))
            return true;
    return false;
}

/* Why no variable can hold the value; NULL: one can. */
static const char *objection_to(struct bytes name, struct bytes value) {
    if (value.len > 0 && memchr(value.data, '\0', value.len) != NULL)
        return "has a zero byte, which no variable can hold";
    if (name.len + 1 + value.len > VARIABLE_BYTES_MAX)
        return "exceeds the 128 KiB of a variable; `phalanx mirror` writes it as a file";
    return NULL;
}

static void begin_sentence(struct failure *refusal) {
    failure_print(refusal, "%s%s", refusal->text, refusal->text[0] != '\0' ? ". The" : "the");
}

static void note_controlling(struct cli_variables *v, struct bytes key) {
    if (v->controlling_count == v->controlling_capacity)
        v->controlling =
            arena_grow(&v->arena, v->controlling, sizeof *v->controlling, &v->controlling_capacity);
    CHECK(v->controlling != nullptr);
    v->controlling[v->controlling_count++] = key;
}

static void refuse_controlling(struct cli_variables *v) {
    struct failure *refusal = &v->refusal;
    const bool is_one = v->controlling_count == 1;
    begin_sentence(refusal);
    failure_print(refusal, "%s key%s", refusal->text, is_one ? "" : "s");
    for (size_t i = 0; i < v->controlling_count && i <= KEYS_SHOWN_MAX; i++)
        failure_print(refusal, "%s%s %s", refusal->text, i > 0 ? "," : "",
                      i < KEYS_SHOWN_MAX ? cli_quote_key(v->controlling[i]).text : "and more");
    failure_print(
        refusal, "%s would let %s writer control this host; to accept that, also name %s before --",
        refusal->text, is_one ? "its" : "their", is_one ? "this key" : "these keys");
}

/* Does nothing if a later argument has set the name. */
static void add_variable(struct cli_variables *v, struct bytes key, struct bytes name,
                         struct bytes value) {
    char *variable = arena_take_zeroed(&v->arena, name.len + value.len + 2, 1);
    CHECK(variable != NULL);
    memcpy(variable, name.data, name.len);
    if (tfind(variable, &v->by_name, compare_names) != NULL)
        return;
    const char *objection = objection_to(name, value);
    if (objection != NULL) {
        begin_sentence(&v->refusal);
        failure_print(&v->refusal, "%s key %s %s", v->refusal.text, cli_quote_key(key).text,
                      objection);
    } else if (env_gives_control(variable, value) && !is_argument(v, key)) {
        note_controlling(v, key);
    }
    variable[name.len] = '=';
    if (value.len > 0)
        memcpy(variable + name.len + 1, value.data, value.len);
    if (v->count == v->capacity)
        v->items = (char **)arena_grow(&v->arena, (void *)v->items, sizeof *v->items, &v->capacity);
    CHECK(v->items != NULL && tsearch(variable, &v->by_name, compare_names) != NULL);
    v->items[v->count++] = variable;
}

/* The key that an argument names is called by its last part. A key in a subfolder keeps a slash. */
struct bytes cli_variable_name(const struct cli_place *place, const struct cli_folder_item *item) {
    const char *slash = strrchr(place->path, '/');
    if (key_name_is_folder(cli_place_path(place)))
        return item->name;
    if (item->name.len > 0)
        return bytes_of(item->name.data + 1, item->name.len - 1);
    return bytes_of_text(slash != NULL ? slash + 1 : place->path);
}

/* A key that is left out may be a misspelled variable, unless it is in a subfolder. */
enum cli_exit cli_variables_add(struct cli_variables *v, const struct cli_folder *folder) {
    CHECK(v->added_count < v->name_count);
    size_t usable = 0, left_out = 0;
    struct bytes example = {0};
    for (size_t i = 0; i < folder->count; i++) {
        const struct cli_folder_item *item = &folder->items[i];
        const struct bytes name = cli_variable_name(&folder->place, item);
        const struct bytes key = cli_place_key(&folder->place, item->name, &v->arena);
        if (env_is_name(name)) {
            add_variable(v, key, name, cli_text_bare_line(item->value));
            usable++;
        } else if (name.len > 0 && memchr(name.data, '/', name.len) == NULL && left_out++ == 0) {
            example = key;
        }
    }
    if (usable == 0)
        return FAILURE(&v->refusal, CLI_EXIT_NOT_FOUND,
                       "%s has no key that is named like a variable, with letters, digits and "
                       "underscores",
                       cli_quote_key(cli_place_path(&folder->place)).text);
    if (left_out > 0)
        cli_error("%s: left out %zu key%s not named like a variable, such as %s", v->command,
                  left_out, left_out == 1 ? " that is" : "s that are", cli_quote_key(example).text);
    if (++v->added_count < v->name_count)
        return CLI_EXIT_OK;
    if (v->controlling_count > 0)
        refuse_controlling(v);
    return v->refusal.text[0] == '\0' ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}

static void print_command(FILE *out, const struct cli_variables *v, const struct cli_flags *flags,
                          const char *const *program) {
    (void)fputs(": phalanx env", out);
    for (size_t i = 0; i < v->name_count; i++)
        cli_print_shell_word(out, bytes_of_text(v->names[i]));
    for (size_t i = 0; i < v->controlling_count; i++)
        cli_print_shell_word(out, v->controlling[i]);
    cli_print_connection_flags(out, flags);
    (void)fputs(" --", out);
    for (const char *const *word = program; *word != nullptr; word++)
        cli_print_shell_word(out, bytes_of_text(*word));
}

void cli_variables_explain(const struct cli_variables *v, const char *outcome,
                           const struct cli_flags *flags, const char *const *program) {
    char *command = nullptr;
    size_t len = 0;
    FILE *out = open_memstream(&command, &len);
    CHECK(out != nullptr && v->refusal.text[0] != '\0');
    if (v->controlling_count > 0 && v->added_count == v->name_count)
        print_command(out, v, flags, program);
    CHECK(fclose(out) == 0);
    cli_error("%s: %s: %s%s", v->command, outcome, v->refusal.text, command);
    free(command);
}

enum cli_exit cli_variables_find(struct cli_variables *v, struct cli_caller *caller,
                                 struct cli_folder *folders) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; end == CLI_EXIT_OK && i < v->name_count; i++) {
        folders[i].command = v->command;
        end = cli_place_of_name(&folders[i].place, v->command, bytes_of_text(v->names[i]), false);
    }
    if (end != CLI_EXIT_OK)
        return end;
    cli_caller_expect(caller, v->expects_compaction ? RPC_OUT_OF_RANGE : RPC_OK);
    return cli_folders_find(folders, v->name_count, caller, v->revision);
}

enum cli_exit cli_variables_read(struct cli_variables *v, struct cli_caller *caller) {
    struct cli_folder *folders = arena_take_zeroed(&v->arena, v->name_count, sizeof *folders);
    CHECK(folders != NULL);
    enum cli_exit end = cli_variables_find(v, caller, folders);
    for (size_t i = v->name_count; i > 0; i--) {
        if (end == CLI_EXIT_OK)
            end = cli_variables_add(v, &folders[i - 1]);
        arena_close(&folders[i - 1].arena);
    }
    return end;
}

static void keep(void *node) {
    (void)node; /* it is in the arena */
}

void cli_variables_close(struct cli_variables *v) {
    tdestroy(v->by_name, keep);
    arena_close(&v->arena);
}
