#include "os/temporary_directory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const char *temporary_directory(void) {
    const char *chosen = getenv("TMPDIR");
    return chosen && *chosen ? chosen : "/var/tmp";
}

void temporary_directory_explain(enum status status, struct failure *failure) {
    const char *path = temporary_directory();
    const char *cause = access(path, W_OK) == 0 ? status_text(status) : strerror(errno);
    failure_print(failure, "cannot use the temporary directory %s: %s; set TMPDIR to another one",
                  path, cause);
}
