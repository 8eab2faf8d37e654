#include "phalanx/shared/context.h"

#include "base/variable.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/context_file.h"
#include "phalanx/shared/dotenv/dotenv.h"
#include "phalanx/shared/host.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static bool is_applied;
static char applied_path[PATH_MAX];
static const char *applied_user; /* NULL: the user is not from a context */

static bool set_variable(const char *file_name, const struct cli_dotenv_variable *variable) {
    size_t index = cli_context_index_of(variable->name);
    if (index == CONTEXT_COUNT) {
        cli_error("%s, line %zu: must be like PHALANX_ADDR=host:port", file_name, variable->line);
        return false;
    }
    char *value = strdup(variable->value);
    CHECK(value != NULL);
    if (index == CONTEXT_ADDR)
        variable_tidy(value, false);
    CHECK(setenv(variable->name, value, true) == 0);
    free(value);
    return true;
}

static void forget_credentials(void) {
    static const char *const others[] = {"PHALANX_TOKEN", "CLUSTER_KEY", "CLUSTER_KEY_FILE"};
    for (size_t i = 0; i < CONTEXT_COUNT; i++)
        CHECK(unsetenv(cli_context_variables[i]) == 0);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        CHECK(unsetenv(others[i]) == 0);
}

/* A copy of the flags may have another user, such as that of -source-user. */
static char *reread_user(const char *user) {
    int fd = user == applied_user ? open(applied_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    if (fd < 0)
        return NULL;
    struct cli_dotenv file = {.is_lenient = true, .is_verbatim = cli_context_is_verbatim};
    const char *found = cli_dotenv_read(&file, fd)
                            ? cli_dotenv_find(&file, cli_context_variables[CONTEXT_USER])
                            : NULL;
    char *copy = found != NULL && strchr(found, ':') != NULL ? strdup(found) : NULL;
    cli_dotenv_close(&file);
    (void)close(fd); /* read-only, so an error is harmless */
    return copy;
}

bool cli_context_read(int fd, const char *name, struct cli_flags *flags) {
    struct cli_dotenv file = {.is_lenient = true, .is_verbatim = cli_context_is_verbatim};
    forget_credentials();
    bool is_read = cli_dotenv_read(&file, fd);
    for (const struct cli_dotenv_variable *v = file.variables; is_read && v != NULL; v = v->next)
        is_read = set_variable(name, v);
    if (file.refusal_count > 0) /* the first one shows that this is another kind of file */
        cli_error("%s, %s", name, file.refusals[0]);
    cli_dotenv_close(&file);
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
