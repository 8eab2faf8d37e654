#include "phalanx/shared/spool.h"

#include "os/temporary_directory.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/new_file.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

static struct cli_new_file created; /* closed if the spool is that of an earlier run */
static char path[PATH_MAX];

const char *cli_spool_directory(void) {
    return temporary_directory();
}

static bool fail(const char *command) {
    cli_error("%s: cannot save the values in %s: %s; set TMPDIR to a directory with enough space",
              command, path, strerror(errno));
    return false;
}

FILE *cli_spool_create(const char *command) {
    (void)snprintf(path, sizeof path, "%s/phalanx-%s-spool", temporary_directory(), command);
    if (!cli_new_file_open(&created, path, 0600)) {
        (void)fail(command);
        return NULL;
    }
    cli_new_file_remove_on_signal(&created);
    memcpy(path, created.temporary, sizeof path);
    return created.stream;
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
    if (spool != created.stream) /* an earlier run has kept it */
        return true;
    if (name != NULL)
        (void)snprintf(kept, sizeof kept, "%s/%s", temporary_directory(), name);
    else /* the unique name, without its suffix */
        (void)snprintf(kept, sizeof kept, "%.*s", (int)(strrchr(path, '.') - path), path);
    if (!cli_new_file_publish(&created, kept))
        return fail(command);
    memcpy(path, kept, sizeof path);
    return true;
}

const char *cli_spool_path(void) {
    return path;
}

void cli_spool_close(FILE *spool, bool deletes) {
    if (spool == NULL)
        return;
    if (deletes)
        (void)unlink(path);
    if (spool == created.stream)
        cli_new_file_close(&created);
    else
        (void)fclose(spool); /* it was only read */
}
