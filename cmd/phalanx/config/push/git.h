/* What `push` learns from git about a directory. */
#ifndef PHALANX_CLI_PUSH_GIT_H
#define PHALANX_CLI_PUSH_GIT_H

#include "base/arena.h"
#include "base/check.h"
#include "base/failure.h"

/* Only a rule such as `*` matches this name. */
#define PUSH_ANY_NAME "any-name-at-all"

/* A git hook's variables name the hook's repository, which need not be that of the directory. Git
 * must also find the repository above a mount point. Call this before any thread starts. */
void push_git_forget_repository(void);

/* Whether the directory, or one above it, has an entry of this name. `path` is absolute. */
bool push_has_above(const char *path, const char *name);

/* Whether the directory is in a worktree or a submodule, whose repository lies elsewhere. */
bool push_git_is_linked(const char *path);

/* Lists what git ignores in the directory at the absolute `path`: relative names, each followed by
 * a zero byte; that of a directory ends with a slash. The list is empty outside of a repository,
 * and if git ignores the directory itself or its whole content. False: git is missing, has
 * failed, or cannot find the repository that `.git` stands for. */
MUST_USE bool push_git_list_ignored(const char *path, struct arena *arena, struct bytes *ret_names,
                                    struct failure *ret_failure);

#endif
