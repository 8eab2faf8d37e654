#include "phalanx/shared/new_file.h"

#include "os/directory_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

static bool create(struct cli_new_file *file, mode_t mode) {
    int fd = openat(file->directory, file->temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return false;
    file->stream = fdopen(fd, "w+");
    CHECK(file->stream != NULL);
    return true;
}

bool cli_new_file_open(struct cli_new_file *file, const char *prefix, mode_t mode) {
    uint32_t number = 0;
    CHECK(getrandom(&number, sizeof number, 0) == sizeof number);
    *file = (struct cli_new_file){.directory = AT_FDCWD};
    int len = snprintf(file->temporary, PATH_MAX, "%s.%08" PRIx32 ".part", prefix, number);
    errno = ENAMETOOLONG;
    return len < PATH_MAX && create(file, mode);
}

bool cli_new_file_open_at(struct cli_new_file *file, int directory, mode_t mode) {
    *file = (struct cli_new_file){.directory = directory, .temporary = ".new"};
    (void)unlinkat(directory, file->temporary, 0); /* a crash may have left it */
    return create(file, mode);
}

/* A copy, which outlives the file. Once that is published, nothing has this name. */
static char unfinished[PATH_MAX];

static void end_by_signal(int number) {
    (void)unlink(unfinished);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

/* A signal that is ignored, as under nohup, stays so. */
void cli_new_file_remove_on_signal(const struct cli_new_file *file) {
    static const int endings[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGQUIT};
    CHECK(file->directory == AT_FDCWD);
    memcpy(unfinished, file->temporary, sizeof unfinished);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        struct sigaction old;
        if (sigaction(endings[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            (void)signal(endings[i], end_by_signal);
    }
}

bool cli_new_file_sync(struct cli_new_file *file) {
    return fflush(file->stream) == 0 && !ferror(file->stream) && fsync(fileno(file->stream)) == 0;
}

bool cli_new_file_publish(struct cli_new_file *file, const char *path) {
    file->is_published = cli_new_file_sync(file) &&
                         renameat(file->directory, file->temporary, file->directory, path) == 0;
    if (!file->is_published)
        return false;
    return file->directory == AT_FDCWD ? directory_sync_parent(path) == STATUS_OK
                                       : fsync(file->directory) == 0;
}

void cli_new_file_close(struct cli_new_file *file) {
    if (file->stream == NULL)
        return;
    int error = errno;
    (void)fclose(file->stream); /* a published file is synced already */
    if (!file->is_published)
        (void)unlinkat(file->directory, file->temporary, 0);
    file->stream = NULL;
    errno = error;
}
