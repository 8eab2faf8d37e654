#include "phalanx/shared/context.h"

#include "base/variable.h"
#include "os/text_file.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/context_file.h"
#include "phalanx/shared/host.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* Holds a large bundle of CA certificates as text. */
#define LINE_BYTES_MAX (1024 * 1024)

static bool is_applied;
static char applied_path[PATH_MAX];
static const char *applied_user; /* NULL: the user is not from a context */

/* A password or a file's name may end in a space, and `context save` writes it without quotes. */
static const char *read_value(size_t index, char *text) {
    if (index == CONTEXT_ADDR) {
        variable_tidy(text, false);
        return text;
    }
    text += strspn(text, " \t");
    bool is_literal = index == CONTEXT_USER
                          ? strchr(text, ':') && !strchr("\"'", text[0])
                          : index >= CONTEXT_FIRST_PATH && access(text, F_OK) == 0;
    return is_literal ? text : variable_unquote(text);
}

static bool take_line(char *line) {
    char *text = NULL;
    const char *name = variable_split_line(line, &text);
    if (name == NULL || name[0] == '\0')
        return name != NULL;
    for (size_t i = 0; i < CONTEXT_COUNT; i++)
        if (strcmp(name, cli_context_variables[i]) == 0)
            return setenv(name, read_value(i, text), true) == 0;
    return false;
}

static bool take_lines(FILE *file, const char *path) {
    char *line = malloc(LINE_BYTES_MAX);
    size_t number = 1;
    bool is_valid = true;
    CHECK(line != NULL);
    while (fgets(line, LINE_BYTES_MAX, file) != NULL &&
           (is_valid = (strchr(line, '\n') != NULL || feof(file)) && take_line(line)))
        number++;
    free(line);
    is_valid = is_valid && !ferror(file);
    if (!is_valid)
        cli_error("%s, line %zu: must be like PHALANX_ADDR=host:port", path, number);
    return is_valid;
}

static void forget_credentials(void) {
    static const char *const others[] = {"PHALANX_TOKEN", "CLUSTER_KEY", "CLUSTER_KEY_FILE"};
    for (size_t i = 0; i < CONTEXT_COUNT; i++)
        CHECK(unsetenv(cli_context_variables[i]) == 0);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        CHECK(unsetenv(others[i]) == 0);
}

static char *find_user(FILE *file) {
    char *line = NULL, *user = NULL;
    for (size_t capacity = 0; getline(&line, &capacity, file) >= 0;) {
        char *text = NULL;
        const char *name = variable_split_line(line, &text);
        if (name == NULL || strcmp(name, cli_context_variables[CONTEXT_USER]) != 0)
            continue;
        free(user);
        user = strchr(text, ':') ? strdup(read_value(CONTEXT_USER, text)) : NULL;
    }
    free(line);
    return user;
}

/* A copy of the flags may have another user, such as that of -source-user. */
static char *reread_user(const char *user) {
    int fd = user == applied_user ? open(applied_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    if (fd < 0)
        return NULL;
    FILE *file = text_file_open(fd);
    char *found = find_user(file);
    (void)fclose(file); /* read-only, so errors from either close are harmless */
    (void)close(fd);
    return found;
}

bool cli_context_read(int fd, const char *name, struct cli_flags *flags) {
    FILE *file = text_file_open(fd);
    forget_credentials();
    bool is_read = take_lines(file, name);
    (void)fclose(file); /* read-only, so an error is harmless */
    cli_flags_read_variables(flags);
    return is_read;
}

bool cli_context_has_own_address(void) {
    return !is_applied && *cli_context_variable(cli_context_variables[CONTEXT_ADDR]) != '\0';
}

bool cli_context_apply(struct cli_flags *flags) {
    char target[PATH_MAX], *path = applied_path;
    const char *name = cli_context_effective_name(flags, target);
    if (name[0] == '\0' && flags->context[0] == '\0')
        cli_host_apply(flags, cli_context_has_address(flags));
    if (name[0] == '\0')
        return true;
    if (!cli_context_is_name(name))
        return false;
    int fd = open(cli_context_path(CONTEXT_FOLDER, name, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        cli_context_fail(name, path);
        return false;
    }
    bool is_read = cli_context_read(fd, path, flags);
    (void)close(fd); /* read-only, so an error is harmless */
    applied_user = flags->user == getenv(cli_context_variables[CONTEXT_USER]) ? flags->user : NULL;
    flags->reread_user = reread_user;
    is_applied = setenv("PHALANX_CONTEXT", name, true) == 0;
    return is_read;
}

bool cli_context_owns_secret(const char *entry) {
    static const char *const secrets[] = {"PHALANX_USER=", "PHALANX_CLUSTER_KEY=",
                                          "PHALANX_TLS_KEY="};
    for (size_t i = 0; i < sizeof secrets / sizeof secrets[0] && is_applied; i++)
        if (strncmp(entry, secrets[i], strlen(secrets[i])) == 0)
            return true;
    return cli_host_owns(entry);
}
