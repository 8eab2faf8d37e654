#include "os/process.h"

#include "base/excess.h"
#include "os/busy_poll.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

/* A file of /proc as text, cut off at the capacity; false: it cannot be read. */
static bool read_file(const char *path, char *text, size_t capacity) {
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return false;
    ssize_t len;
    do /* one call brings all of such a file, or a signal */
        len = read(file, text, capacity - 1);
    while (len < 0 && errno == EINTR);
    (void)close(file); /* it was only read */
    text[len > 0 ? len : 0] = '\0';
    return len > 0;
}

static void read_memory(uint64_t *ret_mapped, uint64_t *ret_resident) {
    char text[128];
    uint64_t mapped = 0;
    uint64_t resident = 0;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    if (read_file("/proc/self/statm", text, sizeof text) &&
        sscanf(text, "%" SCNu64 " %" SCNu64, &mapped, &resident) != 2)
        mapped = resident = 0;
    *ret_mapped = mapped * page;
    *ret_resident = resident * page;
}

uint64_t process_memory_bytes(void) {
    uint64_t mapped;
    uint64_t resident;
    read_memory(&mapped, &resident);
    return resident;
}

static uint64_t milliseconds(clockid_t clock) {
    struct timespec now = {0};
    (void)clock_gettime(clock, &now); /* on failure the zeros show */
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

uint64_t process_cpu_ms(void) {
    return milliseconds(CLOCK_PROCESS_CPUTIME_ID);
}

/* A poll is subtracted only when it ends, which must not make the result go back. */
uint64_t process_work_cpu_ms(void) {
    static _Atomic uint64_t highest_ms;
    uint64_t used_ms = excess(process_cpu_ms(), busy_poll_cpu_us() / 1000);
    uint64_t known_ms = atomic_load(&highest_ms);
    while (used_ms > known_ms && !atomic_compare_exchange_weak(&highest_ms, &known_ms, used_ms))
        continue;
    return used_ms > known_ms ? used_ms : known_ms;
}

static uint64_t count_files(void) {
    uint64_t count = 0;
    DIR *directory = opendir("/proc/self/fd");
    if (!directory)
        return 0;
    for (struct dirent *entry = readdir(directory); entry; entry = readdir(directory))
        count += entry->d_name[0] != '.';
    (void)closedir(directory);        /* it was only read */
    return count > 0 ? count - 1 : 0; /* but for the directory itself */
}

/* The 22nd field of stat(5): ticks from the machine's start to this process's. Its second field is
 * a name in parentheses that may contain anything. */
static uint64_t start_unix_ms(void) {
    char text[1024];
    uint64_t ticks = 0;
    if (!read_file("/proc/self/stat", text, sizeof text))
        return 0;
    const char *at = strrchr(text, ')');
    for (int field = 2; at && field < 22; field++)
        at = strchr(at + 1, ' ');
    if (!at || sscanf(at, " %" SCNu64, &ticks) != 1)
        return 0;
    uint64_t up_ms = milliseconds(CLOCK_BOOTTIME) - ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
    return milliseconds(CLOCK_REALTIME) - up_ms;
}

void process_read(struct process_use *ret_use) {
    struct process_use use = {.cpu_ms = process_cpu_ms(),
                              .polling_cpu_ms = busy_poll_cpu_us() / 1000};
    struct rlimit files = {0};
    read_memory(&use.virtual_bytes, &use.memory_bytes);
    use.open_files = count_files();
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        use.open_files_max = (uint64_t)files.rlim_cur;
    use.start_unix_ms = start_unix_ms();
    *ret_use = use;
}

uint64_t process_raise_files(uint64_t count) {
    struct rlimit files = {0};
    if (getrlimit(RLIMIT_NOFILE, &files) != 0)
        return 0;
    struct rlimit raised = files;
    raised.rlim_cur = files.rlim_max < count ? files.rlim_max : (rlim_t)count;
    if (raised.rlim_cur <= files.rlim_cur || setrlimit(RLIMIT_NOFILE, &raised) != 0)
        return files.rlim_cur;
    return raised.rlim_cur;
}

/* A core_pattern that names a program ignores the limit, but not the filter. */
void process_forbid_core_dumps(void) {
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0}); /* lowering it cannot fail */
    FILE *filter = fopen("/proc/self/coredump_filter", "we");
    if (filter) {
        (void)fputs("0", filter); /* on failure the limit remains */
        (void)fclose(filter);
    }
}

/* ---- Starting again ------------------------------------------------------------------------ */

/* A longer command line is remembered as one that cannot be started again. */
#define ARGUMENTS_MAX 256

static char *remembered[ARGUMENTS_MAX + 1];
static atomic_bool stays_ended;

/* Set in the environment of each process, for a new start in its place; a signal handler could not
 * do that. */
#define STARTED_AGAIN "PHALANX_STARTED_AGAIN"

static bool is_started_again;

bool process_is_started_again(void) {
    return is_started_again;
}

/* Copies the arguments, because the server blanks secrets in the originals. */
void process_remember(char **arguments) {
    is_started_again = getenv(STARTED_AGAIN) != NULL;
    bool is_whole = setenv(STARTED_AGAIN, "1", 1) == 0;
    size_t count = 0;
    for (; is_whole && count < ARGUMENTS_MAX && arguments[count]; count++) {
        remembered[count] = strdup(arguments[count]);
        is_whole = remembered[count] != NULL;
    }
    remembered[is_whole && count < ARGUMENTS_MAX ? count : 0] = NULL;
}

/* The signal being handled is blocked, and would stay blocked in the new program. Unblock it. All
 * others stay as they are: the new program receives those that arrive in between. */
static void unblock_faults(void) {
    sigset_t faults;
    (void)sigemptyset(&faults);
    (void)sigaddset(&faults, SIGBUS);
    (void)sigaddset(&faults, SIGSEGV);
    (void)sigaddset(&faults, SIGABRT);
    (void)sigprocmask(SIG_UNBLOCK, &faults, NULL); /* cannot fail */
}

void process_stay_ended(void) {
    atomic_store(&stays_ended, true);
}

void process_start_again(void) {
    if (atomic_load(&stays_ended))
        _exit(EXIT_SUCCESS);
    unblock_faults();
    /* The new program must not inherit open files. An older kernel relies on each file's own
     * close-on-exec flag instead. */
    (void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
    /* A launcher (cmd/launcher) runs the loader as the executable, and names itself in argv[0]. */
    bool is_launched = getauxval(AT_BASE) == 0;
    if (remembered[0]) /* execv returns only when it failed */
        (void)execv(is_launched ? remembered[0] : "/proc/self/exe", remembered);
    _exit(EXIT_FAILURE);
}
