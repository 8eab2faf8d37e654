#include "phalanx/shared/context.h"

#include "base/secret.h"
#include "os/file_attributes.h"
#include "os/text_file.h"
#include "phalanx/client/tls.h"
#include "phalanx/commands.h"
#include "phalanx/line/variable_file.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/host.h"
#include "pki/pem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER "contexts/"
#define CURRENT "current"
#define NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"

enum { ADDR, USER, TLS_NAME, CLUSTER_KEY, TLS_CERT, TLS_KEY, TLS_CA, CLUSTER_KEY_FILE, COUNT };
enum { FIRST_PATH = TLS_CERT };

static const char *const variables[COUNT] = {
    "PHALANX_ADDR",     "PHALANX_USER",    "PHALANX_TLS_NAME", "PHALANX_CLUSTER_KEY",
    "PHALANX_TLS_CERT", "PHALANX_TLS_KEY", "PHALANX_TLS_CA",   "PHALANX_CLUSTER_KEY_FILE",
};

static bool is_applied;
static char applied_path[PATH_MAX];
static const char *applied_user; /* NULL: the user is not from a context */

/* ---- Files ----------------------------------------------------------------------------------- */

static const char *variable(const char *name) {
    const char *text = getenv(name);
    return text != NULL ? text : "";
}

static const char *path_of(const char *folder, const char *name, char path[static PATH_MAX]) {
    const char *config = variable("XDG_CONFIG_HOME");
    snprintf(path, PATH_MAX, "%s%s/phalanx/%s%s", *config ? config : variable("HOME"),
             *config ? "" : "/.config", folder, name);
    return path;
}

static bool is_name(const char *name) {
    size_t len = strspn(name, NAME_LETTERS);
    if (len > 0 && len < 64 && name[len] == '\0' && name[0] != '.' && strcmp(name, "none") != 0)
        return true;
    cli_error("context: a name has 1 to 63 characters of A-Z a-z 0-9 . _ -, and is not none");
    return false;
}

static enum cli_exit fail(const char *name, const char *path) {
    if (errno == ENOENT) {
        cli_error("context %s: no such context; `phalanx context list` shows them", name);
        return CLI_EXIT_NOT_FOUND;
    }
    cli_error("context %s: %s: %s", name, path, strerror(errno));
    return CLI_EXIT_ERROR;
}

/* Returns the name of the context selected by `context use`, or an empty string. */
static const char *current_name(char target[static PATH_MAX]) {
    char path[PATH_MAX];
    ssize_t len = readlink(path_of("", CURRENT, path), target, PATH_MAX - 1);
    target[len > 0 ? len : 0] = '\0';
    return len > 0 ? basename(target) : "";
}

static bool has_address(const struct cli_flags *flags) {
    return (flags->given & CLI_FLAG_BIT(CLI_FLAG_ADDR)) || *variable(variables[ADDR]);
}

/* The context that commands use. Empty: none. */
static const char *effective_name(const struct cli_flags *flags, char target[static PATH_MAX]) {
    const char *name =
        *flags->context || has_address(flags) ? flags->context : current_name(target);
    return strcmp(name, "none") == 0 ? "" : name;
}

static void warn_if_overridden(const struct cli_flags *flags) {
    char target[PATH_MAX], other[PATH_MAX];
    const char *chosen = current_name(target);
    const char *name = *flags->context ? "PHALANX_CONTEXT" : variables[ADDR];
    if (strcmp(chosen, effective_name(flags, other)) != 0)
        cli_error("warning: commands use %s=%s, which overrides `context use %s`; run `unset %s`",
                  name, variable(name), *chosen ? chosen : "none", name);
}

/* Errors are ignored here, and reported when the folders are used. */
static void make_folders(char *path) {
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
}

/* ---- Reading --------------------------------------------------------------------------------- */

static const char *without_spaces_at_commas(char *list) {
    char *to = list;
    for (const char *from = list; *from != '\0'; from++)
        if (*from != ' ' || !(from[strspn(from, " ")] == ',' || (to > list && to[-1] == ',')))
            *to++ = *from;
    *to = '\0';
    return list;
}

/* A password or a file's name may end in a space, and `context save` writes it without quotes. */
static const char *read_value(size_t index, char *text) {
    if (index == ADDR)
        return without_spaces_at_commas(cli_variable_unquote(text));
    text += strspn(text, " \t");
    bool is_literal = index == USER ? strchr(text, ':') && !strchr("\"'", text[0])
                                    : index >= FIRST_PATH && access(text, F_OK) == 0;
    return is_literal ? text : cli_variable_unquote(text);
}

static bool take_line(char *line) {
    char *text = NULL;
    const char *name = cli_variable_split(line, &text);
    if (name == NULL || name[0] == '\0')
        return name != NULL;
    for (size_t i = 0; i < COUNT; i++)
        if (strcmp(name, variables[i]) == 0)
            return setenv(name, read_value(i, text), true) == 0;
    return false;
}

static bool take_lines(FILE *file, const char *path) {
    char *line = NULL;
    size_t capacity = 0;
    size_t number = 1;
    bool is_valid = true;
    while (getline(&line, &capacity, file) >= 0 && (is_valid = take_line(line)))
        number++;
    free(line);
    is_valid = is_valid && !ferror(file);
    if (!is_valid)
        cli_error("%s, line %zu: must be like PHALANX_ADDR=host:port", path, number);
    return is_valid;
}

static void forget_credentials(void) {
    static const char *const others[] = {"PHALANX_TOKEN", "CLUSTER_KEY", "CLUSTER_KEY_FILE"};
    for (size_t i = 0; i < COUNT; i++)
        CHECK(unsetenv(variables[i]) == 0);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        CHECK(unsetenv(others[i]) == 0);
}

/* The cluster key is root access, so it stays out of a context with another identity. */
static bool is_of_application(bool has_tls, const char *user) {
    bool is_root = strcmp(user, "root") == 0 || strncmp(user, "root:", strlen("root:")) == 0;
    return has_tls || (user[0] != '\0' && !is_root);
}

static char *find_user(FILE *file) {
    char *line = NULL, *user = NULL;
    for (size_t capacity = 0; getline(&line, &capacity, file) >= 0;) {
        char *text = NULL;
        const char *name = cli_variable_split(line, &text);
        if (name == NULL || strcmp(name, variables[USER]) != 0)
            continue;
        free(user);
        user = strchr(text, ':') ? strdup(read_value(USER, text)) : NULL;
    }
    free(line);
    return user;
}

char *cli_context_reread_user(const char *user) {
    int fd = user == applied_user ? open(applied_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    if (fd < 0)
        return NULL;
    FILE *file = text_file_open(fd);
    char *found = find_user(file);
    (void)fclose(file); /* read-only, so errors from either close are harmless */
    (void)close(fd);
    return found;
}

bool cli_context_apply(struct cli_flags *flags) {
    char target[PATH_MAX], *path = applied_path;
    const char *name = effective_name(flags, target);
    if (name[0] == '\0' && flags->context[0] == '\0')
        cli_host_apply(flags, has_address(flags));
    if (name[0] == '\0')
        return true;
    if (!is_name(name))
        return false;
    int fd = open(path_of(FOLDER, name, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        fail(name, path);
        return false;
    }
    FILE *file = text_file_open(fd);
    forget_credentials();
    bool is_read = take_lines(file, path);
    (void)fclose(file); /* read-only, so errors from either close are harmless */
    (void)close(fd);
    cli_flags_read_variables(flags);
    applied_user = flags->user == getenv(variables[USER]) ? flags->user : NULL;
    is_applied = setenv("PHALANX_CONTEXT", name, true) == 0;
    if ((*variable(variables[CLUSTER_KEY]) || *variable(variables[CLUSTER_KEY_FILE])) &&
        is_of_application(*variable(variables[TLS_CERT]), variable(variables[USER])))
        cli_error("warning: context %s gives the cluster key to an application: save it again",
                  name);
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

/* ---- Commands -------------------------------------------------------------------------------- */

/* A path becomes absolute. A line feed, as in PEM text, becomes the two characters \n. */
static bool write_variable(FILE *file, size_t index, const char *value) {
    char path[PATH_MAX];
    if (value[0] == '\0')
        return true;
    if (index >= FIRST_PATH && !pem_is_text(value)) {
        if (realpath(value, path) == NULL) {
            cli_error_hiding_secrets("context save: %s: %s", secret_path_shown(value),
                                     strerror(errno));
            return false;
        }
        value = path;
    }
    fprintf(file, "%s=", variables[index]);
    for (; *value != '\0'; value++)
        if (*value == '\n')
            fputs("\\n", file);
        else
            fputc(*value, file);
    fputc('\n', file);
    return true;
}

static bool write_variables(FILE *file, const struct cli_flags *flags) {
    /* As when connecting, fall back to the server's variables if the CLI's are unset. */
    bool has_own_key = *variable(variables[CLUSTER_KEY]) || *variable(variables[CLUSTER_KEY_FILE]);
    const char *key = variable(has_own_key ? variables[CLUSTER_KEY] : "CLUSTER_KEY");
    const char *key_file = variable(has_own_key ? variables[CLUSTER_KEY_FILE] : "CLUSTER_KEY_FILE");
    if (is_of_application(cli_tls_has_flags(flags), flags->user)) {
        if ((*key || *key_file) && !cli_tls_has_flags(flags))
            cli_error("context save: the cluster key is not saved for another user than root; use "
                      "a certificate from `phalanx cert`");
        key = key_file = "";
    }
    const char *const values[COUNT] = {
        flags->addresses, flags->user,    flags->tls_name, key,
        flags->tls_cert,  flags->tls_key, flags->tls_ca,   key_file,
    };
    for (size_t i = 0; i < COUNT; i++)
        if (!write_variable(file, i, values[i]))
            return false;
    return true;
}

enum cli_exit cli_run_context_save(const struct cli_invocation *invocation) {
    const char *name = invocation->arguments[0];
    char path[PATH_MAX], draft[PATH_MAX];
    if (!is_name(name))
        return CLI_EXIT_USAGE;
    path_of(FOLDER, ".XXXXXX", draft);
    make_folders(draft);
    int fd = mkostemp(draft, O_CLOEXEC); /* only its owner can read it */
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    bool is_valid = file == NULL || write_variables(file, invocation->flags);
    bool is_synced = file != NULL && fflush(file) == 0 &&
                     file_attributes_keep(fd, AT_FDCWD, path_of(FOLDER, name, path)) &&
                     fsync(fd) == 0;
    bool is_written = file != NULL && fclose(file) == 0 && is_synced;
    if (is_valid && is_written && rename(draft, path) == 0)
        return CLI_EXIT_OK;
    if (is_valid)
        cli_error("context save: %s: %s", draft, strerror(errno));
    (void)unlink(draft); /* it may not exist */
    return CLI_EXIT_ERROR;
}

enum cli_exit cli_run_context_use(const struct cli_invocation *invocation) {
    const char *name = invocation->arguments[0];
    bool is_none = strcmp(name, "none") == 0;
    char path[PATH_MAX], target[PATH_MAX];
    if (!is_none && !is_name(name))
        return CLI_EXIT_USAGE;
    if (!is_none && access(path_of(FOLDER, name, path), R_OK) != 0)
        return fail(name, path);
    snprintf(target, sizeof target, FOLDER "%s", name);
    if ((unlink(path_of("", CURRENT, path)) != 0 && errno != ENOENT) ||
        (!is_none && symlink(target, path) != 0))
        return fail(name, path);
    warn_if_overridden(invocation->flags);
    return CLI_EXIT_OK;
}

bool cli_context_each(void (*visit)(void *context, const char *name), void *context) {
    char path[PATH_MAX];
    struct dirent **entries = NULL;
    int count = scandir(path_of(FOLDER, "", path), &entries, NULL, alphasort);
    if (count < 0)
        return errno == ENOENT;
    for (int i = 0; i < count; i++) {
        if (entries[i]->d_name[0] != '.')
            visit(context, entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
    return true;
}

static void print_name(void *current, const char *name) {
    printf("%c %s\n", strcmp(name, current) == 0 ? '*' : ' ', name);
}

enum cli_exit cli_run_context_list(const struct cli_invocation *invocation) {
    char path[PATH_MAX], target[PATH_MAX];
    if (!cli_context_each(print_name, (void *)effective_name(invocation->flags, target)))
        return fail("list", path_of(FOLDER, "", path));
    if (*current_name(target))
        warn_if_overridden(invocation->flags);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_context_delete(const struct cli_invocation *invocation) {
    const char *name = invocation->arguments[0];
    char path[PATH_MAX], target[PATH_MAX];
    if (!is_name(name))
        return CLI_EXIT_USAGE;
    if (unlink(path_of(FOLDER, name, path)) != 0 ||
        (strcmp(name, current_name(target)) == 0 && unlink(path_of("", CURRENT, path)) != 0))
        return fail(name, path);
    return CLI_EXIT_OK;
}
