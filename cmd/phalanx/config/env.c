/* env: replaces this process with a program whose variables are the keys of some folders. All
 * folders are read at one revision, and a later one wins. */
#include "phalanx/client/messages.h"
#include "phalanx/commands.h"
#include "phalanx/shared/variables/env_names.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/folder/folder.h"
#include "phalanx/shared/process/job.h"

#include <errno.h>
#include <search.h>
#include <stdlib.h>
#include <unistd.h>

/* Linux limits one NAME=value to 32 pages. */
#define VARIABLE_BYTES_MAX (128 * KIB - 1)

/* As in a shell. */
#define EXIT_CANNOT_RUN ((enum cli_exit)126)
#define EXIT_NO_COMMAND ((enum cli_exit)127)

struct env {
    const char *const *paths;
    size_t path_count;
    int64_t revision;
    void *by_name;    /* a tree of `variables`, for tsearch() */
    char **variables; /* each NAME=value; the last folder's come first */
    size_t count;
    size_t capacity;
    struct arena memory;
};

static int compare_names(const void *first, const void *second) {
    const char *a = first, *b = second;
    return bytes_compare(bytes_of(a, strcspn(a, "=")), bytes_of(b, strcspn(b, "=")));
}

static bool is_on_command_line(const struct env *e, struct bytes key) {
    for (size_t i = 0; i < e->path_count; i++)
        if (bytes_equal(key, bytes_of_text(e->paths[i])))
            return true;
    return false;
}

/* Why the key must not become this variable; NULL: it may. */
static const char *objection_to(const struct env *e, struct bytes key, const char *name,
                                struct bytes value) {
    if (value.len > 0 && memchr(value.data, '\0', value.len) != NULL)
        return "has a zero byte, which no variable can hold";
    if (strlen(name) + 1 + value.len > VARIABLE_BYTES_MAX)
        return "exceeds the 128 KiB of a variable; `phalanx mirror` writes it as a file";
    if (env_gives_control(name, value) && !is_on_command_line(e, key))
        return "would let its writer control this host; to accept that, also name this key before "
               "--";
    return NULL;
}

/* Does nothing if a later folder has set the name. */
static bool add_variable(struct env *e, struct bytes key, struct bytes name, struct bytes value) {
    char *variable = arena_take_zeroed(&e->memory, name.len + value.len + 2, 1);
    CHECK(variable != NULL);
    memcpy(variable, name.data, name.len);
    if (tfind(variable, &e->by_name, compare_names) != NULL)
        return true;
    const char *objection = objection_to(e, key, variable, value);
    if (objection != NULL) {
        cli_error("env: nothing was started: the key %s %s", cli_quote_key(key).text, objection);
        return false;
    }
    variable[name.len] = '=';
    if (value.len > 0)
        memcpy(variable + name.len + 1, value.data, value.len);
    if (e->count == e->capacity)
        e->variables = (char **)arena_grow(&e->memory, (void *)e->variables, sizeof *e->variables,
                                           &e->capacity);
    CHECK(e->variables != NULL && tsearch(variable, &e->by_name, compare_names) != NULL);
    e->variables[e->count++] = variable;
    return true;
}

/* A single key is named by its last part. */
static struct bytes name_of(const struct cli_folder *folder, const struct cli_folder_item *item) {
    const char *slash = strrchr(folder->place.path, '/');
    if (!folder->place.is_key)
        return item->name;
    return bytes_of_text(slash != NULL ? slash + 1 : folder->place.path);
}

/* Subfolders are no concern of `env`. Other keys that are left out may be misspelled variables. */
static enum cli_exit add_folder(struct env *e, struct cli_folder *folder) {
    size_t usable = 0, left_out = 0;
    struct bytes example = {0};
    for (size_t i = 0; i < folder->count; i++) {
        const struct bytes name = name_of(folder, &folder->items[i]);
        const struct bytes key =
            cli_place_key(&folder->place, folder->items[i].name, &folder->arena);
        if (env_is_name(name) && !add_variable(e, key, name, folder->items[i].value))
            return CLI_EXIT_ERROR;
        if (env_is_name(name))
            usable++;
        else if (name.len > 0 && memchr(name.data, '/', name.len) == NULL && left_out++ == 0)
            example = key;
    }
    if (usable == 0) {
        cli_error("env: nothing was started: %s has no key that is named like a variable, with "
                  "letters, digits and underscores",
                  cli_quote_key(cli_place_path(&folder->place)).text);
        return CLI_EXIT_NOT_FOUND;
    }
    if (left_out > 0)
        cli_error("env: left out %zu key%s not named like a variable, such as %s", left_out,
                  left_out == 1 ? " that is" : "s that are", cli_quote_key(example).text);
    return CLI_EXIT_OK;
}

static enum cli_exit read_variables(void *context, struct cli_caller *caller) {
    struct env *e = context;
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = e->path_count; end == CLI_EXIT_OK && i > 0; i--) {
        struct cli_folder folder = {.command = "env"};
        end = cli_folder_find(&folder, caller, bytes_of_text(e->paths[i - 1]), e->revision);
        e->revision = folder.revision;
        if (end == CLI_EXIT_OK)
            end = add_folder(e, &folder);
        arena_close(&folder.arena);
    }
    return end;
}

/* Returns only if it fails. As in env(1), the new PATH finds the program. */
static enum cli_exit start(const struct env *e, const char *const *words) {
    char **inherited = environ;
    environ = cli_environment_new(e->variables, e->count);
    execvp(words[0], (char *const *)words);
    int error = errno;
    free((void *)environ);
    environ = inherited;
    cli_error("env: %s: %s", words[0],
              error == E2BIG ? "the variables exceed the system's limit" : strerror(error));
    return error == ENOENT ? EXIT_NO_COMMAND : EXIT_CANNOT_RUN;
}

static void keep(void *node) {
    (void)node; /* it is in the arena */
}

enum cli_exit cli_run_env(const struct cli_invocation *invocation) {
    size_t dashes_at = invocation->flags->dashes_at; /* counts the word `env` too */
    if (dashes_at < 2 || dashes_at > invocation->argument_count)
        return CLI_USAGE("env: give keys or folders, then -- and a command");
    struct env e = {.paths = invocation->arguments, .path_count = dashes_at - 1};
    for (size_t i = 0; i < e.path_count; i++)
        if (e.paths[i][0] == '\0')
            return CLI_USAGE("env: the name of a key or folder is empty");
    enum cli_exit end = cli_caller_run(invocation->flags, read_variables, &e);
    if (end == CLI_EXIT_OK)
        end = start(&e, invocation->arguments + e.path_count);
    tdestroy(e.by_name, keep);
    arena_close(&e.memory);
    return end;
}
