#include "phalanx/shared/spool.h"

#include "os/temporary_directory.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char path[PATH_MAX];
static volatile sig_atomic_t is_temporary;

static void end_by_signal(int number) {
    if (is_temporary)
        (void)unlink(path);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

const char *cli_spool_directory(void) {
    return temporary_directory();
}

static bool fail(const char *command) {
    cli_error("%s: cannot save the values in %s: %s; set TMPDIR to a directory with enough space",
              command, path, strerror(errno));
    return false;
}

FILE *cli_spool_create(const char *command) {
    const int endings[] = {SIGINT, SIGTERM, SIGHUP};
    (void)snprintf(path, sizeof path, "%s/phalanx-%s-XXXXXX", temporary_directory(), command);
    int fd = mkostemp(path, O_CLOEXEC);
    is_temporary = fd >= 0 || fail(command);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++)
        if (signal(endings[i], end_by_signal) == SIG_IGN)
            (void)signal(endings[i], SIG_IGN);
    return fd >= 0 ? fdopen(fd, "w+") : NULL;
}

/* Opens only this user's files, so that others who share the directory cannot inject values. */
FILE *cli_spool_open(const char *name) {
    struct stat info;
    (void)snprintf(path, sizeof path, "%s/%s", temporary_directory(), name);
    bool is_own = lstat(path, &info) == 0 && S_ISREG(info.st_mode) && info.st_uid == geteuid();
    return is_own ? fopen(path, "re") : NULL;
}

bool cli_spool_rewind(FILE *spool, const char *command) {
    return (fseek(spool, 0, SEEK_SET) == 0 && !ferror(spool)) || fail(command);
}

bool cli_spool_keep(FILE *spool, const char *command, const char *name) {
    char kept[PATH_MAX];
    (void)snprintf(kept, sizeof kept, "%s/%s", temporary_directory(),
                   name ? name : strrchr(path, '/') + 1);
    if (fsync(fileno(spool)) != 0 || rename(path, kept) != 0)
        return fail(command);
    is_temporary = false;
    memcpy(path, kept, sizeof path);
    return true;
}

const char *cli_spool_path(void) {
    return path;
}

void cli_spool_close(FILE *spool, bool deletes) {
    if (spool && (deletes || is_temporary))
        (void)unlink(path);
    if (spool)
        (void)fclose(spool); /* cli_spool_keep() has already synced a kept file */
}
