#include "os/thread.h"

#include "os/logger.h"

#include <stdlib.h>
#include <unistd.h>

enum status thread_try_start(const char *name, void *(*run)(void *context), void *context,
                             pthread_t *ret_thread) {
    if (pthread_create(ret_thread, NULL, run, context) != 0)
        return STATUS_NO_MEMORY;
    (void)pthread_setname_np(*ret_thread, name); /* only for people */
    return STATUS_OK;
}

pthread_t thread_start(const char *name, void *(*run)(void *context), void *context) {
    pthread_t thread;
    if (thread_try_start(name, run, context, &thread) == STATUS_OK)
        return thread;
    log_error("cannot create a thread; raise the process limit (ulimit -u, --pids-limit)",
              log_text("thread", name));
    _exit(EXIT_FAILURE);
}
