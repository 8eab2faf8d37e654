#include "os/temporary_directory.h"

#include <stdlib.h>

const char *temporary_directory(void) {
    const char *chosen = getenv("TMPDIR");
    return chosen && *chosen ? chosen : "/var/tmp";
}
