/* Watches of users whose rights change, on a real server. The state machine's part is played
 * here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "auth/auth.h"
#include "rpc/server/server.h"
#include "rpc/services.h"
#include "support/await.h"
#include "support/raw_call.h"

#include <pthread.h>
#include <stdlib.h>

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    uint64_t rights;       /* of the user, as a number */
    bool is_holding;       /* keep the next question whether a key may be read */
    struct rpc_call *held; /* NULL: none yet */
    struct rpc_watch *first;
    size_t cancelled; /* watchers; and how many there were at the last of them */
    size_t watchers_then;
    size_t overs;
    size_t watchers;    /* were permitted so far */
    size_t comparisons; /* questions which rights the user has now */
} state = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void permit(struct rpc_call *call, uint64_t rights) {
    rpc_reply(call, &(struct kv_response){.auth.rights = rights});
}

static enum status on_request(void *context, struct rpc_call *call,
                              const struct kv_request *request, uint64_t wait_ms) {
    (void)context, (void)wait_ms;
    assert_int_equal(request->operation, KV_PERMIT);
    pthread_mutex_lock(&state.lock);
    uint64_t rights = state.rights;
    bool is_held = state.is_holding && request->auth.right == KV_RIGHT_READ;
    if (is_held)
        state.held = call;
    if (request->auth.right == KV_RIGHT_LOGIN)
        state.comparisons++;
    pthread_cond_broadcast(&state.changed);
    pthread_mutex_unlock(&state.lock);
    if (!is_held)
        permit(call, rights);
    return STATUS_OK;
}

static struct watch_client *on_open(void *context, struct rpc_watch *watch) {
    (void)context;
    pthread_mutex_lock(&state.lock);
    if (state.first == NULL)
        state.first = watch;
    pthread_mutex_unlock(&state.lock);
    return (struct watch_client *)watch;
}

static void on_create(struct watch_client *client, const struct watch_wish *wish) {
    (void)client, (void)wish;
    pthread_mutex_lock(&state.lock);
    state.watchers++;
    pthread_cond_broadcast(&state.changed);
    pthread_mutex_unlock(&state.lock);
}

static void on_cancel(struct watch_client *client, int64_t id) {
    (void)client, (void)id;
    pthread_mutex_lock(&state.lock);
    state.cancelled++;
    state.watchers_then = state.watchers;
    pthread_cond_broadcast(&state.changed);
    pthread_mutex_unlock(&state.lock);
}

static void on_over(struct watch_client *client) {
    pthread_mutex_lock(&state.lock);
    state.overs++;
    pthread_cond_broadcast(&state.changed);
    pthread_mutex_unlock(&state.lock);
    rpc_watch_release((struct rpc_watch *)client);
}

static void wait_until(const size_t *counter, size_t value) {
    pthread_mutex_lock(&state.lock);
    AWAIT_LOCKED(*counter >= value, &state.changed, &state.lock);
    pthread_mutex_unlock(&state.lock);
}

static void create(struct raw_stream *stream) {
    raw_stream_write(stream, bytes_of_text("\x0a\x03\x0a\x01k")); /* create_request {key: "k"} */
}

static struct raw_stream *watch(struct raw_client *client) {
    struct raw_stream *stream = raw_stream_open(client, "/etcdserverpb.Watch/Watch");
    create(stream);
    return stream;
}

static void hold_next(void) {
    pthread_mutex_lock(&state.lock);
    state.is_holding = true;
    pthread_mutex_unlock(&state.lock);
}

static struct rpc_call *wait_for_held(void) {
    pthread_mutex_lock(&state.lock);
    AWAIT_LOCKED(state.held != NULL, &state.changed, &state.lock);
    struct rpc_call *held = state.held;
    pthread_mutex_unlock(&state.lock);
    return held;
}

static struct rpc_server *server_new(struct auth *auth) {
    const struct rpc_server_config config = {.listeners = {{.address = "127.0.0.1:0",
                                                            .services = rpc_all_services}},
                                             .threads = 1,
                                             .auth = auth,
                                             .handlers = {.on_request = on_request,
                                                          .watches = {.on_open = on_open,
                                                                      .on_create = on_create,
                                                                      .on_cancel = on_cancel,
                                                                      .on_over = on_over}}};
    struct rpc_server *server;
    auth_set(auth, &(struct kv_auth_status){.is_enabled = true, .revision = 7});
    state.rights = 1;
    state.is_holding = false;
    state.held = NULL;
    state.first = NULL;
    state.watchers = state.comparisons = state.overs = 0;
    assert_int_equal(rpc_server_new(&config, &server), STATUS_OK);
    rpc_server_start(server);
    return server;
}

/* Else a watcher could be cancelled before it is there, and stay. As many requests are under way as
 * may be, when one of them is done. */
static void a_request_waits_for_the_permission_of_the_one_before(void **unused) {
    (void)unused;
    struct auth *auth = auth_new();
    struct rpc_server *server = server_new(auth);
    struct raw_outcome outcome;
    struct raw_client *client = raw_client_new(rpc_server_port(server));
    struct raw_stream *stream = watch(client);
    for (size_t i = 1; i < 15; i++)
        create(stream);
    wait_until(&state.watchers, 15);
    hold_next();
    create(stream);
    struct rpc_call *held = wait_for_held();
    rpc_watch_handled(state.first);
    raw_stream_write(stream, bytes_of_text("\x12\x02\x08\x01")); /* cancel_request {watch_id: 1} */
    for (int i = 0; i < 100; i++) /* the cancellation would come in between */
        raw_call(client, "/nowhere", bytes_of_text(""), &outcome);
    permit(held, 1);
    wait_until(&state.cancelled, 1);
    assert_int_equal(state.watchers_then, 16);
    raw_stream_cancel(stream);
    raw_stream_finish(stream, &outcome);
    raw_client_free(client);
    rpc_server_free(server);
    auth_free(auth);
}

/* The second stream's permission is older than the change, and arrives after the news of it. The
 * first stream shows when the news has come to all. */
static void a_permission_that_was_withdrawn_on_its_way_ends_the_watch(void **unused) {
    (void)unused;
    struct auth *auth = auth_new();
    struct rpc_server *server = server_new(auth);
    struct raw_outcome outcome;
    struct raw_client *client = raw_client_new(rpc_server_port(server));
    struct raw_stream *first = watch(client);
    wait_until(&state.watchers, 1);

    hold_next();
    struct raw_stream *second = watch(client);
    struct rpc_call *held = wait_for_held();
    pthread_mutex_lock(&state.lock);
    state.rights = 2;
    pthread_mutex_unlock(&state.lock);
    rpc_server_users_changed(server);
    wait_until(&state.comparisons, 1);
    permit(held, 1);
    wait_until(&state.comparisons, 2);

    raw_stream_finish(first, &outcome);
    assert_string_equal(outcome.detail,
                        "the user's permissions have changed: open the watch again");
    raw_stream_finish(second, &outcome);
    assert_string_equal(outcome.detail,
                        "the user's permissions have changed: open the watch again");
    raw_client_free(client);
    rpc_server_free(server);
    auth_free(auth);
}

static void a_permission_that_outlives_its_stream_creates_no_watcher(void **unused) {
    (void)unused;
    struct auth *auth = auth_new();
    struct rpc_server *server = server_new(auth);
    struct raw_outcome outcome;
    struct raw_client *client = raw_client_new(rpc_server_port(server));
    hold_next();
    struct raw_stream *stream = watch(client);
    struct rpc_call *held = wait_for_held();
    raw_stream_cancel(stream);
    raw_stream_finish(stream, &outcome);
    wait_until(&state.overs, 1);
    permit(held, 1);
    raw_client_free(client);
    rpc_server_free(server);
    assert_int_equal(state.watchers, 0);
    auth_free(auth);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_permission_that_outlives_its_stream_creates_no_watcher),
        cmocka_unit_test(a_request_waits_for_the_permission_of_the_one_before),
        cmocka_unit_test(a_permission_that_was_withdrawn_on_its_way_ends_the_watch),
    };
    rpc_init();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rpc_shutdown();
    return failed;
}
