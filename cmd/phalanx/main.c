/* phalanx: the command line of a Phalanx cluster. */
#include "phalanx/commands.h"

#include <sys/prctl.h>

int main(int argc, char **argv) {
    /* No core dump gets keys and passwords. Commands that `lock` runs do not inherit this. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    return (int)cli_run(argc > 1 ? (size_t)argc - 1 : 0, (const char *const *)argv + 1);
}
