#include "phalanx/keys/hook.h"

#include "phalanx/context.h"
#include "phalanx/keys/origin.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <inttypes.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

extern char **environ;

/* "NAME=" and the key as text; to be freed. */
static char *key_variable(const struct kv_event *event, enum cli_encoding encoding) {
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out != NULL);
    fputs("PHALANX_WATCH_KEY=", out);
    cli_print_line_bytes(out, event->item.key, encoding);
    CHECK(fclose(out) == 0);
    return text;
}

static char *origin_variable(const struct kv_origin *origin) {
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out != NULL);
    fputs("PHALANX_WATCH_ORIGIN=", out);
    cli_origin_print(out, origin);
    CHECK(fclose(out) == 0);
    return text;
}

/* Of two equal names a shell takes the last, which would be the token of an enclosing lock. */
static bool is_replaced(const char *inherited, char *const *variables, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (strncmp(inherited, variables[i], strcspn(variables[i], "=") + 1) == 0)
            return true;
    return false;
}

char **cli_environment_new(char *const *variables, size_t variable_count) {
    size_t count = 0;
    while (environ[count] != NULL)
        count++;
    char **all = calloc(variable_count + count + 1, sizeof *all);
    CHECK(all != NULL);
    memcpy(all, variables, variable_count * sizeof *all);
    for (size_t i = 0, next = variable_count; i < count; i++)
        if (!cli_context_owns_secret(environ[i]) &&
            !is_replaced(environ[i], variables, variable_count))
            all[next++] = environ[i];
    return all;
}

/* A file in memory, so that a command may read it or not. -1: errno says why. */
static int open_value(struct bytes value) {
    int fd = memfd_create("value", MFD_CLOEXEC);
    if (fd < 0)
        return -1;
    while (value.len > 0) {
        ssize_t written = write(fd, value.data, value.len);
        if (written <= 0) {
            close(fd);
            return -1;
        }
        value = bytes_of(value.data + written, value.len - (size_t)written);
    }
    (void)lseek(fd, 0, SEEK_SET); /* a file in memory can */
    return fd;
}

/* 0, or an errno. */
static int spawn(const char *command, int input, char *const *environment, pid_t *ret_pid) {
    char *const words[] = {(char *)"sh", (char *)"-c", (char *)command, NULL};
    posix_spawn_file_actions_t actions;
    CHECK(posix_spawn_file_actions_init(&actions) == 0);
    CHECK(posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO) == 0);
    int error = posix_spawn(ret_pid, "/bin/sh", &actions, NULL, words, environment);
    CHECK(posix_spawn_file_actions_destroy(&actions) == 0);
    return error;
}

static bool wait_for(const char *name, const char *command, pid_t pid) {
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    if (WIFSIGNALED(status))
        cli_error("%s: %s: killed by signal %d", name, command, WTERMSIG(status));
    else if (WEXITSTATUS(status) != 0)
        cli_error("%s: %s: exit status %d", name, command, WEXITSTATUS(status));
    return status == 0;
}

bool cli_shell_run(const char *name, const char *command, struct bytes value,
                   char *const *environment) {
    pid_t pid = 0;
    int input = open_value(value);
    int error = input < 0 ? errno : spawn(command, input, environment, &pid);
    if (error != 0)
        cli_error("%s: %s: %s", name, command, strerror(error));
    if (input >= 0)
        close(input);
    return error == 0 && wait_for(name, command, pid);
}

void cli_hook_run(const char *command, const struct kv_event *event, const struct kv_origin *origin,
                  enum cli_encoding encoding) {
    char revision[64];
    char kind[] = "PHALANX_WATCH_EVENT=delete";
    snprintf(revision, sizeof revision, "PHALANX_WATCH_REVISION=%" PRId64,
             event->item.mod_revision);
    if (!event->is_delete)
        snprintf(kind, sizeof kind, "PHALANX_WATCH_EVENT=put");
    char *key = key_variable(event, encoding);
    char *from = origin != NULL ? origin_variable(origin) : NULL;
    char **environment =
        cli_environment_new((char *const[]){revision, kind, key, from}, from != NULL ? 4 : 3);
    (void)cli_shell_run("watch", command, event->item.value, environment); /* the watch goes on */
    free(environment);
    free(from);
    free(key);
}
