/* context save, use, list and delete. */
#include "base/secret.h"
#include "os/file_attributes.h"
#include "phalanx/client/tls.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/context.h"
#include "phalanx/shared/context_file.h"
#include "phalanx/shared/new_file.h"
#include "pki/pem.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static void warn_if_overridden(const struct cli_flags *flags) {
    char target[PATH_MAX], other[PATH_MAX];
    const char *chosen = cli_context_current_name(target);
    const char *name = *flags->context ? "PHALANX_CONTEXT" : cli_context_variables[CONTEXT_ADDR];
    if (strcmp(chosen, cli_context_effective_name(flags, other)) != 0)
        cli_error("warning: commands use %s=%s, which overrides `context use %s`; run `unset %s`",
                  name, cli_context_variable(name), *chosen ? chosen : "none", name);
}

/* Errors are ignored here, and reported when the folders are used. */
static void make_folders(char *path) {
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
}

/* A path becomes absolute. */
static bool write_variable(FILE *file, size_t index, const char *value) {
    char path[PATH_MAX];
    if (value[0] == '\0')
        return true;
    if (index >= CONTEXT_FIRST_PATH && !pem_is_text(value)) {
        if (realpath(value, path) == NULL) {
            cli_error_hiding_secrets("context save: %s: %s", secret_path_shown(value),
                                     strerror(errno));
            return false;
        }
        value = path;
    }
    return cli_context_print_variable(file, index, value);
}

/* The cluster key is root access, so it stays out of a context with another identity. */
static bool is_of_application(bool has_tls, const char *user) {
    bool is_root = strcmp(user, "root") == 0 || strncmp(user, "root:", strlen("root:")) == 0;
    return has_tls || (user[0] != '\0' && !is_root);
}

static bool write_variables(FILE *file, const struct cli_flags *flags) {
    /* As when connecting, fall back to the server's variables if the CLI's are unset. */
    bool has_own_key = *cli_context_variable(cli_context_variables[CONTEXT_CLUSTER_KEY]) ||
                       *cli_context_variable(cli_context_variables[CONTEXT_CLUSTER_KEY_FILE]);
    const char *key = cli_context_variable(has_own_key ? cli_context_variables[CONTEXT_CLUSTER_KEY]
                                                       : "CLUSTER_KEY");
    const char *key_file = cli_context_variable(
        has_own_key ? cli_context_variables[CONTEXT_CLUSTER_KEY_FILE] : "CLUSTER_KEY_FILE");
    if (is_of_application(cli_tls_has_flags(flags), flags->user)) {
        if ((*key || *key_file) && !cli_tls_has_flags(flags))
            cli_error("context save: the cluster key is not saved for another user than root; use "
                      "a certificate from `phalanx cert`");
        key = key_file = "";
    }
    const char *const values[CONTEXT_COUNT] = {
        flags->addresses, flags->user,    flags->tls_name, key,
        flags->tls_cert,  flags->tls_key, flags->tls_ca,   key_file,
    };
    for (size_t i = 0; i < CONTEXT_COUNT; i++)
        if (!write_variable(file, i, values[i]))
            return false;
    return true;
}

/* Without FILE, stdin is read if nothing else says what to save. A script's stdin may be a pipe
 * that never ends, so a pipe also yields to PHALANX_ADDR. */
static const char *source_of(const struct cli_invocation *invocation) {
    struct stat input;
    if (invocation->argument_count > 1)
        return invocation->arguments[1];
    if ((invocation->flags->given & CLI_CONNECTION_FLAGS) != 0 || fstat(STDIN_FILENO, &input) != 0)
        return NULL;
    bool is_piped = S_ISFIFO(input.st_mode) && !cli_context_has_own_address();
    return is_piped || (S_ISREG(input.st_mode) && input.st_size > 0) ? "-" : NULL;
}

static bool read_source(const char *source, struct cli_flags *flags) {
    bool is_stdin = strcmp(source, "-") == 0;
    const char *shown = is_stdin ? "stdin" : secret_path_shown(source);
    int fd = is_stdin ? STDIN_FILENO : open(source, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        cli_error_hiding_secrets("context save: %s: %s", shown, strerror(errno));
        return false;
    }
    bool is_read = cli_context_read(fd, shown, flags);
    (void)close(fd); /* it was only read */
    if (is_read && !cli_context_has_address(flags))
        cli_error("context save: %s has no PHALANX_ADDR; give the output of `phalanx invite`, or "
                  "-addr",
                  shown);
    return is_read && cli_context_has_address(flags);
}

enum cli_exit cli_run_context_save(const struct cli_invocation *invocation) {
    const char *name = invocation->arguments[0], *source = source_of(invocation);
    struct cli_flags flags = *invocation->flags;
    char path[PATH_MAX], draft[PATH_MAX];
    if (!cli_context_is_name(name))
        return CLI_EXIT_USAGE;
    if (source != NULL && !read_source(source, &flags))
        return CLI_EXIT_ERROR;
    struct cli_new_file file;
    cli_context_path(CONTEXT_FOLDER, name, path);
    make_folders(path);
    /* `context list` skips a name that begins with a dot. */
    bool is_open = cli_new_file_open(&file, cli_context_path(CONTEXT_FOLDER, "", draft), 0600) &&
                   file_attributes_keep(fileno(file.stream), AT_FDCWD, path);
    bool is_valid = !is_open || write_variables(file.stream, &flags);
    bool is_saved = is_open && is_valid && cli_new_file_publish(&file, path);
    if (is_valid && !is_saved)
        cli_error("context save: %s: %s", path, strerror(errno));
    cli_new_file_close(&file);
    return is_saved ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}

enum cli_exit cli_run_context_use(const struct cli_invocation *invocation) {
    const char *name = invocation->arguments[0];
    bool is_none = strcmp(name, "none") == 0;
    char path[PATH_MAX], target[PATH_MAX];
    if (!is_none && !cli_context_is_name(name))
        return CLI_EXIT_USAGE;
    if (!is_none && access(cli_context_path(CONTEXT_FOLDER, name, path), R_OK) != 0)
        return cli_context_fail(name, path);
    snprintf(target, sizeof target, CONTEXT_FOLDER "%s", name);
    if ((unlink(cli_context_path("", CONTEXT_CURRENT, path)) != 0 && errno != ENOENT) ||
        (!is_none && symlink(target, path) != 0))
        return cli_context_fail(name, path);
    warn_if_overridden(invocation->flags);
    return CLI_EXIT_OK;
}

static void print_name(void *current, const char *name) {
    printf("%c %s\n", strcmp(name, current) == 0 ? '*' : ' ', name);
}

enum cli_exit cli_run_context_list(const struct cli_invocation *invocation) {
    char path[PATH_MAX], target[PATH_MAX];
    if (!cli_context_each(print_name,
                          (void *)cli_context_effective_name(invocation->flags, target)))
        return cli_context_fail("list", cli_context_path(CONTEXT_FOLDER, "", path));
    if (*cli_context_current_name(target))
        warn_if_overridden(invocation->flags);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_context_delete(const struct cli_invocation *invocation) {
    const char *name = invocation->arguments[0];
    char path[PATH_MAX], target[PATH_MAX];
    if (!cli_context_is_name(name))
        return CLI_EXIT_USAGE;
    if (unlink(cli_context_path(CONTEXT_FOLDER, name, path)) != 0 ||
        (strcmp(name, cli_context_current_name(target)) == 0 &&
         unlink(cli_context_path("", CONTEXT_CURRENT, path)) != 0))
        return cli_context_fail(name, path);
    return CLI_EXIT_OK;
}
