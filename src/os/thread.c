#include "os/thread.h"

#include "base/check.h"

enum status thread_try_start(const char *name, void *(*run)(void *context), void *context,
                             pthread_t *ret_thread) {
    if (pthread_create(ret_thread, NULL, run, context) != 0)
        return STATUS_NO_MEMORY;
    (void)pthread_setname_np(*ret_thread, name); /* only for people */
    return STATUS_OK;
}

pthread_t thread_start(const char *name, void *(*run)(void *context), void *context) {
    pthread_t thread;
    CHECK(thread_try_start(name, run, context, &thread) == STATUS_OK);
    return thread;
}
