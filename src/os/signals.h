/* Signals, for as long as the process lives: one thread takes them all.
 *
 *     TERM INT QUIT PWR XCPU  the server stops, and a leader transfers leadership first; a second
 *                             signal ends the process at once
 *     HUP                     the server reads files that may have been renewed
 *
 * Every other signal that would end the process and reports no fault of its own is ignored. */
#ifndef PHALANX_SIGNALS_H
#define PHALANX_SIGNALS_H

struct signals_handlers {
    void (*on_stop)(void *context); /* once, on the signals' thread; must not wait */
    void (*on_reload)(void *context);
    void *context;
};

/* Before the first thread is made, since threads inherit what is blocked. */
void signals_start(void);

/* Call these handlers from now on. If a stop was requested before, on_stop is called at once. */
void signals_attach(const struct signals_handlers *handlers);

/* Once it has returned, no handler is called any more. */
void signals_detach(void);

/* Stop the server as a first SIGTERM does, from any thread. It does not count as a request to
 * stop, so the process may start again. */
void signals_stop(void);

#endif
