#include "phalanx/config/push/git.h"

#include "base/prefix.h"
#include "phalanx/shared/process/tool.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A repository's own settings must not start a program. */
#define GIT "git", "-c", "core.fsmonitor=false"

void push_git_forget_repository(void) {
    const char *const names[] = {"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        CHECK(unsetenv(names[i]) == 0);
}

static bool has_entry(const char *path, size_t len, const char *name) {
    char entry[PATH_MAX + NAME_MAX + 2];
    (void)snprintf(entry, sizeof entry, "%.*s/%s", (int)len, path, name);
    return access(entry, F_OK) == 0;
}

bool push_has_above(const char *path, const char *name) {
    for (const char *end = strchr(path, '\0'); end; end = memrchr(path, '/', (size_t)(end - path)))
        if (has_entry(path, (size_t)(end - path), name))
            return true;
    return false;
}

static bool is_ignored(const char *directory, const char *name, struct arena *arena) {
    struct cli_tool git = {.words = (const char *const[]){GIT, "-C", directory, "check-ignore",
                                                          "--no-index", "-q", name, NULL}};
    return cli_tool_run(&git, arena) && git.status == 0;
}

/* The root of a repository is never ignored, whatever an outer repository says. */
static bool is_ignored_itself(const char *path, struct arena *arena) {
    char parent[PATH_MAX + 4], name[NAME_MAX + 3];
    (void)snprintf(parent, sizeof parent, "%s/..", path);
    (void)snprintf(name, sizeof name, "./%s", basename(path));
    return !has_entry(path, strlen(path), ".git") && is_ignored(parent, name, arena);
}

/* Whether a rule such as `*` covers any name, and git sees only the files that keep an empty
 * directory in a repository. With other exceptions, the rules still tell secrets from the rest. */
static bool is_all_content_ignored(const char *path, struct arena *arena) {
    struct cli_tool git = {.words = (const char *const[]){GIT, "-C", path, "ls-files", "--cached",
                                                          "--others", "--exclude-standard",
                                                          ":!.gitignore", ":!.gitkeep", ":!.keep",
                                                          NULL}};
    return is_ignored(path, "any-name-at-all", arena) && cli_tool_run(&git, arena) &&
           git.status == 0 && git.output.len == 0;
}

bool push_git_list_ignored(const char *path, struct arena *arena, struct bytes *ret_names,
                           struct failure *ret_failure) {
    struct cli_tool git = {.words =
                               (const char *const[]){GIT, "-C", path, "ls-files", "-z", "--others",
                                                     "--ignored", "--exclude-standard", NULL}};
    *ret_names = (struct bytes){0};
    if (!push_has_above(path, ".git") || is_ignored_itself(path, arena))
        return true;
    if (!cli_tool_run(&git, arena))
        return FAILURE(ret_failure, false, "cannot run git: %s", strerror(errno));
    if (git.status != 0 && !has_prefix(git.error, bytes_of_text("fatal: not a git repository")))
        return FAILURE(ret_failure, false, "%.*s", (int)git.error.len,
                       (const char *)git.error.data);
    if (git.output.len > 0 && !is_all_content_ignored(path, arena))
        *ret_names = git.output;
    return true;
}
