#include "cli/served.h"

#include "kv/inspect.h"
#include "kv/pin.h"
#include "os/clock.h"
#include "phalanx/commands.h"
#include "rpc/server/server.h"
#include "rpc/services.h"
#include "support/assertions.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define INHERITED "@(PATH|LD_LIBRARY_PATH|SHARED_CLOCK_FD|@(A|L|T|UB)SAN_OPTIONS)=*"
#define PATIENCE_US (60 * 1000000ULL)

struct served served;

static struct backed_up *const cluster = &backup.clusters[0];
static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER; /* the test holds it unless it waits */
static struct rpc_server *server;
static int input, output; /* pipes to and from the CLI; -1: closed */
static uint64_t started_at_us;

/* ---- Watches --------------------------------------------------------------------------------- */

struct watch_client {
    struct rpc_watch *rpc;
    struct watch_stream *stream;
};

static struct watch_engine *engine;
static struct rpc_watch_writer *writer;
static struct watch_read reads[WATCH_READERS];
static bool is_reading[WATCH_READERS];

static void start_read(void *context, enum watch_reader reader, const struct watch_read *read) {
    (void)context;
    reads[reader] = *read;
    is_reading[reader] = true;
}

static void finish_read(enum watch_reader reader) {
    const struct kv_meta *meta = applier_meta(cluster->applier);
    const struct watch_read *read = &reads[reader];
    struct watch_history history = {.unread = read->positions,
                                    .revision = meta->revision,
                                    .compact_revision = meta->compact_revision};
    if (!is_reading[reader] || read->from > meta->revision)
        return;
    if (read->positions.end > 0)
        history.status =
            kv_machine_history_part(cluster->applier->machine, read->from, &history.unread,
                                    read->wants_previous, &history.events, &history.count);
    else if (read->from > 0)
        history.status = kv_machine_history(cluster->applier->machine, read->from, read->bytes_max,
                                            read->wants_previous, &history.events, &history.count,
                                            &history.next);
    is_reading[reader] = false;
    watch_engine_take(engine, reader, &history);
    rpc_watch_writer_clear(writer);
}

static enum status send_answer(void *context, void *watch, const struct watch_answer *answer) {
    (void)context;
    return rpc_watch_send(writer, watch, answer);
}

static void note_handled(void *context, void *watch) {
    (void)context;
    rpc_watch_handled(watch);
}

static struct watch_client *on_open(void *context, struct rpc_watch *watch) {
    struct watch_client *client = malloc(sizeof *client);
    (void)context;
    pthread_mutex_lock(&turn);
    *client = (struct watch_client){watch, watch_stream_open(engine, watch)};
    pthread_mutex_unlock(&turn);
    return client;
}

static void on_create(struct watch_client *client, const struct watch_wish *wish) {
    pthread_mutex_lock(&turn);
    served.watch_count++;
    watch_stream_create(client->stream, wish);
    pthread_mutex_unlock(&turn);
}

static void on_ask_progress(struct watch_client *client) {
    pthread_mutex_lock(&turn);
    watch_stream_ask_progress(client->stream);
    pthread_mutex_unlock(&turn);
}

static void on_room(struct watch_client *client) {
    pthread_mutex_lock(&turn);
    watch_stream_unblock(client->stream);
    pthread_mutex_unlock(&turn);
}

static void on_over(struct watch_client *client) {
    pthread_mutex_lock(&turn);
    watch_stream_close(client->stream);
    pthread_mutex_unlock(&turn);
    rpc_watch_release(client->rpc);
    free(client);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static struct kv_response respond(struct kv_request request) {
    struct kv_response response = {STATUS_PRECONDITION, KV_PROBLEM_PERMISSION_DENIED,
                                   .is_not_applied = true};
    served.counts[request.operation]++;
    if (served.is_unavailable)
        return (struct kv_response){STATUS_UNAVAILABLE, .is_not_applied = true};
    if (served.denies[request.operation] ||
        (served.denies_prefixes && request.range.span.end.len > 0))
        return response;
    if (request.operation == KV_LEASE_GRANT)
        request.lease = (int64_t)served.counts[KV_LEASE_GRANT];
    if (request.operation < KV_GET)
        return backed_up_write(cluster, request);
    kv_machine_read(cluster->applier->machine, &request, &response);
    if (response.granted_ttl_s > 0)
        response.ttl_s = response.granted_ttl_s;
    return response;
}

static enum status go_on(void *context) {
    (void)context;
    return STATUS_OK;
}

static void reply_to_inspection(struct rpc_call *call, const struct kv_request *request) {
    struct kv_pin *pin;
    struct kv_response response;
    CHECK(kv_pin_new(cluster->applier->machine, request, &pin) == STATUS_OK);
    kv_pin_inspect(pin, go_on, NULL, &response);
    rpc_reply(call, &response);
    kv_pin_free(cluster->applier->machine, pin);
}

static enum status on_request(void *context, struct rpc_call *call,
                              const struct kv_request *request, uint64_t wait_ms) {
    (void)context, (void)wait_ms;
    pthread_mutex_lock(&turn);
    if (request->operation == KV_INSPECT) {
        reply_to_inspection(call, request);
    } else {
        const struct kv_response response = respond(*request);
        rpc_reply(call, &response);
    }
    pthread_mutex_unlock(&turn);
    return STATUS_OK;
}

/* It names no compaction, as a status that is out of date. */
static void on_status(void *context, struct node_status *ret_status) {
    (void)context;
    *ret_status = (struct node_status){.cluster_id = cluster->id, .leader = 1, .is_ready = true};
}

static enum status on_page(void *context, struct rpc_call *call, struct bytes request,
                           const char *authorization, const struct node_viewer *viewer) {
    char page[2 * BACKUP_URL_BYTES_MAX];
    (void)context, (void)request, (void)authorization, (void)viewer;
    snprintf(page, sizeof page, "HTTP/1.1 200 OK\r\n\r\n{\"backup\":{\"url\":\"%s\"}}",
             served.backup_url);
    rpc_reply_page(call, bytes_of_text(page));
    return STATUS_OK;
}

int served_setup(void **state) {
    const struct rpc_server_config config = {
        .listeners = {{.address = "127.0.0.1:0", .services = rpc_all_services}},
        .threads = 1,
        .handlers = {.on_request = on_request,
                     .on_status = on_status,
                     .on_page = on_page,
                     .watches = {.on_open = on_open,
                                 .on_create = on_create,
                                 .on_ask_progress = on_ask_progress,
                                 .on_room = on_room,
                                 .on_over = on_over}},
    };
    backup_setup(state);
    served = (struct served){.backup_url = ""};
    input = output = -1;
    memset(is_reading, 0, sizeof is_reading);
    engine = watch_engine_new(&(struct watch_config){{.send = send_answer, .handled = note_handled},
                                                     {.read = start_read},
                                                     1000});
    writer = rpc_watch_writer_new();
    pthread_mutex_lock(&turn);
    rpc_init();
    assert_ok(rpc_server_new(&config, &server));
    char address[ADDRESS_BYTES_MAX];
    snprintf(address, sizeof address, "127.0.0.1:%d", rpc_server_port(server));
    rpc_server_set_leader(server, address);
    rpc_server_start(server);
    return 0;
}

static void close_pipe(int *fd) {
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

int served_teardown(void **state) {
    if (served.cli != 0 && kill(-served.cli, SIGKILL) == 0)
        waitpid(served.cli, NULL, 0);
    close_pipe(&input);
    close_pipe(&output);
    pthread_mutex_unlock(&turn);
    rpc_watch_writer_free(writer);
    rpc_server_free(server);
    watch_engine_free(engine);
    rpc_shutdown();
    return backup_teardown(state);
}

const char *served_keys(void) {
    static char text[4096];
    const struct kv_response all = applier_scan(cluster->applier, "", "", 0);
    size_t len = 0;
    memset(text, 0, sizeof text);
    for (size_t i = 0; i < all.item_count && len < sizeof text; i++) {
        const struct kv_item *item = &all.items[i];
        len += snprintf(text + len, sizeof text - len, " %.*s=%.*s", (int)item->key.len,
                        item->key.data, (int)item->value.len, item->value.data);
    }
    return text + 1;
}

/* ---- The CLI --------------------------------------------------------------------------------- */

void served_main(int argc, char **argv) {
    if (strcmp(argv[0], "phalanx") == 0)
        exit((int)cli_run((size_t)argc - 1, (const char *const *)argv + 1));
}

/* The CLI gets none of the user's settings, and its own process group. */
static void spawn(const char *const *words, int stdin_fd, int stdout_fd) {
    char address[64], folder[2 * TEMPORARY_PATH_BYTES];
    char *environment[16] = {address, folder};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    snprintf(address, sizeof address, "PHALANX_ADDR=127.0.0.1:%d", rpc_server_port(server));
    snprintf(folder, sizeof folder, "TMPDIR=%s", backup.folder->path);
    for (char **from = environ, **to = environment + 2; *from; from++)
        if (fnmatch(INHERITED, *from, FNM_EXTMATCH) == 0)
            *to++ = *from;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, stdin_fd, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, stdout_fd, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, stdout_fd, STDERR_FILENO);
    assert_int_equal(posix_spawn(&served.cli, "/proc/self/exe", &actions, &attributes,
                                 (char *const *)words, environment),
                     0);
    posix_spawn_file_actions_destroy(&actions);
}

void served_start(const char *command, const char *script) {
    const char *words[32] = {"phalanx"}, *const shell[] = {"--", "sh", "-c", script};
    char line[2 * BACKUP_URL_BYTES_MAX];
    size_t count = 1;
    int to[2], from[2];
    snprintf(line, sizeof line, "%s", command);
    for (char *rest = line; rest;)
        words[count++] = strsep(&rest, " ");
    if (script)
        memcpy(words + count, shell, sizeof shell);
    assert_int_equal(pipe2(to, O_CLOEXEC) | pipe2(from, O_CLOEXEC), 0);
    spawn(words, to[0], from[1]);
    close(to[0]);
    close(from[1]);
    input = to[1];
    output = from[0];
    started_at_us = clock_us();
    memset(served.output, 0, sizeof served.output);
}

void served_type(const char *text) {
    assert_int_equal(write(input, text, strlen(text)), strlen(text));
}

void served_poll(const char *awaited) {
    size_t len = strlen(served.output);
    if (output < 0 || clock_us() > started_at_us + PATIENCE_US)
        fail_msg("the CLI %s while the test waits for: %s\nIts output:\n%s",
                 output < 0 ? "has exited" : "hangs", awaited, served.output);
    for (enum watch_reader reader = 0; reader < WATCH_READERS; reader++)
        finish_read(reader);
    pthread_mutex_unlock(&turn);
    int ready = poll(&(struct pollfd){.fd = output, .events = POLLIN}, 1, 5);
    pthread_mutex_lock(&turn);
    if (ready > 0 && read(output, served.output + len, sizeof served.output - len - 1) <= 0)
        close_pipe(&output);
}

bool served_has_printed(const char *text) {
    return strstr(served.output, text) != NULL;
}

int served_finish(void) {
    int status;
    while (output >= 0)
        served_poll("its exit");
    assert_int_equal(waitpid(served.cli, &status, 0), served.cli);
    served.cli = 0;
    close_pipe(&input);
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

int served_run(const char *command) {
    served_start(command, NULL);
    close_pipe(&input);
    return served_finish();
}
