/* phalanx: the command line of a Phalanx cluster. */
#include "phalanx/commands.h"
#include "phalanx/init.h"
#include "phalanx/line/secrets.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

int main(int argc, char **argv) {
    /* No core dump gets keys and passwords. Commands that `lock` runs do not inherit this. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    size_t count = argc > 1 ? (size_t)argc - 1 : 0;
    const char *const *words = cli_secrets_hide(count, argv + 1); /* also for the init process */
    if (getpid() == 1 && !cli_init_fork()) {
        cli_error("cannot fork, which the first process of a container must: %s", strerror(errno));
        return CLI_EXIT_ERROR;
    }
    return (int)cli_run(count, words);
}
