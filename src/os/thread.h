/* Starts threads that have a name, as `top -H`, debuggers and profilers show it. */
#ifndef PHALANX_THREAD_H
#define PHALANX_THREAD_H

#include "base/check.h"
#include "base/status.h"

#include <pthread.h>

/* Run `run(context)` on a new thread. The name has at most 15 characters.
 * STATUS_NO_MEMORY: it has no further thread. */
enum status thread_try_start(const char *name, void *(*run)(void *context), void *context,
                             pthread_t *ret_thread);

/* The same where the process cannot do without the thread. */
pthread_t thread_start(const char *name, void *(*run)(void *context), void *context);

#endif
