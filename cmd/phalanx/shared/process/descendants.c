#include "phalanx/shared/process/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Processes per call. SIGKILL is repeated, and so reaches any others. */
#define DESCENDANTS_MAX 32768

/* Fields of /proc/PID/stat, numbered as in proc(5). */
enum { FIELD_NAME = 2, FIELD_PARENT = 4, FIELD_START = 22, FIELD_IGNORED = 33, FIELD_CAUGHT = 34 };

struct process {
    pid_t parent; /* 0: none, or the process is gone */
    long long start_ticks;
    long long ignored, caught; /* the bit 0 stands for the signal 1 */
};

static long long field_of(const char *line, int number) {
    const char *at = strrchr(line, ')');
    for (int i = FIELD_NAME; at && i < number; i++)
        at = strchr(at + 1, ' ');
    return at ? strtoll(at, NULL, 10) : 0;
}

static struct process process_of(pid_t pid) {
    char path[32], line[1024] = "";
    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = read(fd, line, sizeof line - 1);
    (void)close(fd);
    if (len <= 0)
        return (struct process){0};
    return (struct process){(pid_t)field_of(line, FIELD_PARENT), field_of(line, FIELD_START),
                            field_of(line, FIELD_IGNORED), field_of(line, FIELD_CAUGHT)};
}

/* The search delays SIGKILL, so it stops at a process that is older than the ancestor. */
static bool descends_from(pid_t pid, pid_t ancestor, long long start_ticks) {
    struct process p = process_of(pid);
    while (p.parent > 0 && p.parent != ancestor && p.start_ticks >= start_ticks)
        p = process_of(p.parent);
    return p.parent == ancestor;
}

static size_t find_descendants(pid_t *ret_pids) {
    _Alignas(struct dirent64) char entries[8192];
    char link[16] = "";
    size_t count = 0;
    pid_t self = getpid();
    if (readlink("/proc/self", link, sizeof link - 1) < 0 || strtol(link, NULL, 10) != self)
        return 0; /* /proc is missing, or belongs to another PID namespace */
    long long start_ticks = process_of(self).start_ticks;
    int proc = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (ssize_t len; (len = getdents64(proc, entries, sizeof entries)) > 0;)
        for (ssize_t at = 0; at < len && count < DESCENDANTS_MAX;) {
            const struct dirent64 *entry = (const void *)&entries[at];
            ret_pids[count] = (pid_t)strtol(entry->d_name, NULL, 10);
            count += descends_from(ret_pids[count], self, start_ticks);
            at += entry->d_reclen;
        }
    (void)close(proc);
    return count;
}

bool cli_descendants_are_daemons(pid_t session) {
    pid_t pids[DESCENDANTS_MAX];
    size_t count = find_descendants(pids);
    for (size_t i = 0; i < count; i++)
        if (getsid(pids[i]) == session)
            return false;
    return count > 0;
}

bool cli_process_ignores(pid_t pid, int number) {
    const struct process p = process_of(pid);
    const long long bit = 1LL << (number - 1);
    return p.ignored & bit || (number == SIGWINCH && !(p.caught & bit));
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
