/* Connects the streams of watches, which rpc has, with the thread that serves them. */
#include "server/internal.h"

/* ---- From clients ---------------------------------------------------------------------------- */

static struct watch_client *on_open(void *context, struct rpc_watch *watch) {
    struct server *s = context;
    return watch_client_open(s->watch_runner, watch);
}

struct rpc_watch_handlers server__watch_handlers(struct server *s) {
    return (struct rpc_watch_handlers){.context = s,
                                       .on_open = on_open,
                                       .on_create = watch_client_create,
                                       .on_cancel = watch_client_cancel,
                                       .on_ask_progress = watch_client_ask_progress,
                                       .on_room = watch_client_unblock,
                                       .on_over = watch_client_close};
}

/* ---- To clients ------------------------------------------------------------------------------ */

static enum status send(void *context, void *watch, const struct watch_answer *answer) {
    struct server *s = context;
    return rpc_watch_send(s->watch_writer, watch, answer);
}

static bool repeat(void *context, void *watch, int64_t id) {
    struct server *s = context;
    return rpc_watch_repeat(s->watch_writer, watch, id);
}

static void delivered(void *context) {
    struct server *s = context;
    rpc_watch_writer_clear(s->watch_writer);
}

static void handled(void *context, void *watch) {
    (void)context;
    rpc_watch_handled(watch);
}

static void freed(void *context, void *watch, size_t bytes) {
    (void)context;
    rpc_watch_freed(watch, bytes);
}

static void fail(void *context, void *watch, enum status status) {
    (void)context;
    rpc_watch_fail(watch, status);
}

static void release(void *context, void *watch) {
    (void)context;
    rpc_watch_release(watch);
}

void server__start_watches(struct server *s) {
    s->watch_writer = rpc_watch_writer_new();
    s->watch_runner = watch_runner_new(&(struct watch_runner_config){
        .event_queue = &s->event_queue,
        .ports = {.context = s,
                  .send = send,
                  .repeat = repeat,
                  .delivered = delivered,
                  .handled = handled,
                  .freed = freed,
                  .fail = fail},
        .release = release,
        .progress_ms = s->settings->watch_progress_ms,
    });
}

void server__free_watches(struct server *s) {
    watch_runner_free(s->watch_runner);
    rpc_watch_writer_free(s->watch_writer);
}
