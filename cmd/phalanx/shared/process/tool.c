#include "phalanx/shared/process/tool.h"

#include "phalanx/shared/process/job.h"

#include <errno.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

/* The program's stdin, stdout, stderr and second input. */
#define STREAM_COUNT 4

static bool open_stream(struct bytes content, int *ret_fd) {
    *ret_fd = memfd_create("phalanx", MFD_CLOEXEC);
    return *ret_fd >= 0 && (content.len == 0 ||
                            pwrite(*ret_fd, content.data, content.len, 0) == (ssize_t)content.len);
}

static bool read_stream(int fd, struct arena *arena, struct bytes *ret_content) {
    off_t len = lseek(fd, 0, SEEK_END);
    uint8_t *data = len >= 0 ? arena_take(arena, (size_t)len + 1) : NULL;
    if (data == NULL || pread(fd, data, (size_t)len, 0) != len)
        return false;
    *ret_content = bytes_of(data, (size_t)len);
    return true;
}

static bool spawn_and_wait(struct cli_tool *tool, const int streams[static STREAM_COUNT]) {
    static char locale[] = "LC_ALL=C";
    char **environment = cli_environment_new((char *const[]){locale}, 1);
    posix_spawn_file_actions_t actions;
    pid_t child = 0;
    int status = 0;
    CHECK(posix_spawn_file_actions_init(&actions) == 0);
    for (int i = 0; i < STREAM_COUNT; i++)
        CHECK(posix_spawn_file_actions_adddup2(&actions, streams[i], i) == 0);
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard the exit status */
    int error = posix_spawnp(&child, tool->words[0], &actions, NULL, (char *const *)tool->words,
                             environment);
    CHECK(posix_spawn_file_actions_destroy(&actions) == 0);
    free((void *)environment);
    errno = error;
    if (error != 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
        return false;
    tool->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    return true;
}

bool cli_tool_run(struct cli_tool *tool, struct arena *arena) {
    const struct bytes contents[STREAM_COUNT] = {[0] = tool->input, [3] = tool->second_input};
    int streams[STREAM_COUNT] = {-1, -1, -1, -1};
    bool has_run = true;
    for (size_t i = 0; has_run && i < STREAM_COUNT; i++)
        has_run = open_stream(contents[i], &streams[i]);
    has_run = has_run && spawn_and_wait(tool, streams) &&
              read_stream(streams[STDOUT_FILENO], arena, &tool->output) &&
              read_stream(streams[STDERR_FILENO], arena, &tool->error);
    const uint8_t *line_end = has_run ? memchr(tool->error.data, '\n', tool->error.len) : NULL;
    if (line_end != NULL)
        tool->error.len = (size_t)(line_end - tool->error.data);
    for (size_t i = 0; i < STREAM_COUNT && streams[i] >= 0; i++)
        (void)close(streams[i]); /* they are only memory */
    return has_run;
}
