#include "phalanx/keys/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Processes per call. SIGKILL is repeated, and so reaches any others. */
#define DESCENDANTS_MAX 32768

/* Returns 0 if the process is gone. */
static pid_t parent_of(pid_t pid) {
    char path[32], line[128] = "";
    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    const char *name_end = read(fd, line, sizeof line - 1) > 0 ? strrchr(line, ')') : NULL;
    (void)close(fd);
    return name_end ? (pid_t)strtol(name_end + strlen(") S "), NULL, 10) : 0;
}

static bool descends_from(pid_t pid, pid_t ancestor) {
    while (pid > 0)
        if ((pid = parent_of(pid)) == ancestor)
            return true;
    return false;
}

static size_t find_descendants(pid_t *ret_pids) {
    _Alignas(struct dirent64) char entries[8192];
    char link[16] = "";
    size_t count = 0;
    pid_t self = getpid();
    if (readlink("/proc/self", link, sizeof link - 1) < 0 || strtol(link, NULL, 10) != self)
        return 0; /* /proc is missing, or belongs to another PID namespace */
    int proc = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (ssize_t len; (len = getdents64(proc, entries, sizeof entries)) > 0;)
        for (ssize_t at = 0; at < len && count < DESCENDANTS_MAX;) {
            const struct dirent64 *entry = (const void *)&entries[at];
            ret_pids[count] = (pid_t)strtol(entry->d_name, NULL, 10);
            count += descends_from(ret_pids[count], self);
            at += entry->d_reclen;
        }
    (void)close(proc);
    return count;
}

/* The list is complete before the first signal, which spares what a signal handler starts. */
void cli_descendants_signal(pid_t child, int number) {
    pid_t pids[DESCENDANTS_MAX];
    size_t count = find_descendants(pids);
    if (child != 0)
        (void)kill(child, number); /* here and below: the process may have exited */
    for (size_t i = 0; i < count; i++)
        if (pids[i] != child)
            (void)kill(pids[i], number);
}
