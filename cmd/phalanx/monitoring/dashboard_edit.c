#include "phalanx/monitoring/dashboard_edit.h"

#include "base/failure.h"
#include "base/json.h"
#include "phalanx/client/messages.h"
#include "phalanx/monitoring/dashboard_failure.h"
#include "phalanx/monitoring/dashboard_rollback.h"
#include "phalanx/monitoring/dashboard_rollouts.h"
#include "phalanx/monitoring/dashboard_writes.h"

#include <pthread.h>
#include <stdlib.h>

#define COMMAND "dashboard"

struct cli_dashboard_editor {
    pthread_mutex_t mutex; /* protects the other fields */
    struct cli_caller *caller;
    struct cli_rollouts rollouts;
    uint8_t body[LARGE_REQUEST_BYTES_MAX]; /* of the request in progress */
};

/* One request of the page. */
struct edit {
    struct cli_dashboard_editor *editor;
    struct http_exchange *exchange;
    int64_t revision; /* the parameter; 0: there is none */
};

/* ---- Responses ------------------------------------------------------------------------------- */

static void respond_with_line(const struct edit *edit, int code, const char *text) {
    struct failure line = {0};
    failure_print(&line, "%s\n", text);
    http_respond_text(edit->exchange, code, line.text);
}

/* A response of any size. It must stay at its address. */
struct body {
    char *text;
    size_t len;
    struct text_writer w;
};

static struct text_writer *body_open(struct body *body) {
    body->w = text_writer_to(open_memstream(&body->text, &body->len));
    CHECK(body->w.out != nullptr);
    return &body->w;
}

/* Closes the body. */
static void respond_with_json(const struct edit *edit, int code, struct body *body) {
    CHECK(fclose(body->w.out) == 0);
    http_respond(edit->exchange,
                 &(struct http_response){code, HTTP_JSON, .body = bytes_of(body->text, body->len)});
    free(body->text);
}

static void respond_with_revision(const struct edit *edit, int code, int64_t revision,
                                  bool is_in_doubt) {
    struct body body;
    struct json j = {.w = body_open(&body)};
    json_open(&j, nullptr, '{');
    json_i64(&j, "revision", revision);
    if (is_in_doubt)
        json_bool(&j, "is_in_doubt", true);
    json_close(&j, '}');
    respond_with_json(edit, code, &body);
}

static int http_code_of(enum cli_exit end, enum rpc_code code) {
    if (end == CLI_EXIT_UNKNOWN)
        return 504;
    if (end == CLI_EXIT_UNAVAILABLE)
        return 503;
    return code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED ? 403 : 422;
}

static void respond_with_failure(const struct edit *edit, enum cli_exit end) {
    const struct cli_caller *caller = edit->editor->caller;
    enum rpc_code code = cli_caller_code(caller);
    const char *text = cli_dashboard_failure(caller);
    if (code == RPC_OUT_OF_RANGE && strstr(text, CLI_HIDDEN_TEXT) != NULL)
        text = "that version is " CLI_HIDDEN_TEXT;
    else if (code == RPC_OUT_OF_RANGE)
        text = "that version is no longer in the history; `phalanx undo` can also read a backup";
    else if (code == RPC_NOT_FOUND)
        text = "the lease of that version has ended, so the key would have been deleted with it";
    else if (code == RPC_PERMISSION_DENIED)
        text = "this user lacks the permission for this change";
    respond_with_line(edit, http_code_of(end, code), text);
}

/* ---- Writes ---------------------------------------------------------------------------------- */

static enum cli_exit begin_rollout(const struct edit *edit, struct bytes name, bool is_key,
                                   int64_t readable_len) {
    struct cli_dashboard_editor *editor = edit->editor;
    if (readable_len == 0)
        return CLI_EXIT_OK;
    return cli_rollouts_begin(&editor->rollouts, editor->caller, COMMAND, name, is_key,
                              (size_t)readable_len);
}

static void commit_writes(const struct edit *edit, struct cli_page_writes *w) {
    struct cli_caller *caller = edit->editor->caller;
    struct cli_commit commit = {COMMAND, w->writes, .count = w->count};
    enum cli_exit end = cli_page_writes_copy_values(w, caller, COMMAND);
    for (size_t i = 0; end == CLI_EXIT_OK && i < w->count; i++)
        end = begin_rollout(edit, w->writes[i].key, true, w->readable_lens[i]);
    if (end == CLI_EXIT_OK)
        end = cli_commit_all(&commit, caller, nullptr, 0);
    cli_rollouts_end(&edit->editor->rollouts, w->writes, end == CLI_EXIT_OK ? w->count : 0,
                     commit.revision);
    if (end == CLI_EXIT_OK)
        respond_with_revision(edit, 200, commit.revision, false);
    else if (commit.has_conflict)
        respond_with_revision(edit, 409, cli_page_writes_revision(w, caller, COMMAND),
                              end == CLI_EXIT_UNKNOWN);
    else if (commit.is_too_large)
        respond_with_line(edit, 422,
                          "these changes exceed the servers' REQUEST_BYTES_MAX or TXN_OPS_MAX for "
                          "one revision");
    else if (w->problem != nullptr)
        respond_with_line(edit, 422, w->problem);
    else
        respond_with_failure(edit, end);
}

static void serve_commit(const struct edit *edit) {
    struct cli_page_writes writes = {};
    struct bytes body;
    if (!http_read_body(edit->exchange, edit->editor->body, sizeof edit->editor->body, &body))
        respond_with_line(edit, 400, "the changes are incomplete, or larger than 10 MiB");
    else if (!cli_page_writes_parse(&writes, body))
        respond_with_line(edit, 400, writes.problem);
    else
        commit_writes(edit, &writes);
    arena_close(&writes.arena);
}

/* ---- A folder's rollback --------------------------------------------------------------------- */

static void respond_with_rollback(const struct edit *edit, const struct cli_rollback *rollback,
                                  bool is_bare) {
    struct body body;
    cli_rollback_print(rollback, is_bare, body_open(&body));
    respond_with_json(edit, 200, &body);
}

static enum cli_exit commit_rollback(const struct edit *edit, struct cli_rollback *rollback,
                                     uint64_t digest, int64_t readable_len) {
    const struct cli_changes *changes = &rollback->changes;
    enum cli_exit end = begin_rollout(edit, cli_place_path(&changes->target), false, readable_len);
    if (end == CLI_EXIT_OK)
        end = cli_rollback_commit(rollback, edit->editor->caller, digest);
    cli_rollouts_end(&edit->editor->rollouts, changes->writes,
                     end == CLI_EXIT_OK ? changes->count : 0, changes->revision);
    return end;
}

static void roll_back(const struct edit *edit, bool is_preview) {
    struct cli_caller *caller = edit->editor->caller;
    struct cli_rollback rollback;
    char name[KEY_BYTES_MAX + 1];
    struct bytes folder;
    int64_t digest = 0, until = 0, readable_len = 0, bare = 0;
    if (edit->revision == 0 || !http_number(edit->exchange, "digest", 16, &digest) ||
        !http_number(edit->exchange, "until", 10, &until) ||
        !http_number(edit->exchange, "follow", 10, &readable_len) ||
        !http_number(edit->exchange, "bare", 10, &bare) ||
        !http_parameter(edit->exchange, "key", name, sizeof name, &folder) || folder.len == 0 ||
        !cli_rollback_init(&rollback, COMMAND, folder)) {
        http_respond_text(edit->exchange, 400, "a rollback needs a folder and a revision\n");
        return;
    }
    rollback.revision = edit->revision;
    rollback.until = until;
    enum cli_exit end = is_preview
                            ? cli_rollback_preview(&rollback, caller)
                            : commit_rollback(edit, &rollback, (uint64_t)digest, readable_len);
    const char *message = rollback.changes.message.text;
    if (end == CLI_EXIT_OK)
        respond_with_rollback(edit, &rollback, bare != 0);
    else if (end == CLI_EXIT_PRECONDITION)
        respond_with_revision(edit, 409, rollback.changes.revision, false);
    else if (message[0] != '\0')
        respond_with_line(edit, http_code_of(end, RPC_OK), message);
    else
        respond_with_failure(edit, end);
    cli_rollback_close(&rollback);
}

static void serve_preview(const struct edit *edit) {
    roll_back(edit, true);
}

static void serve_rollback(const struct edit *edit) {
    roll_back(edit, false);
}

/* ---- After a write --------------------------------------------------------------------------- */

static void serve_hosts(const struct edit *edit) {
    struct body body;
    cli_rollouts_print(&edit->editor->rollouts, edit->revision, body_open(&body));
    respond_with_json(edit, 200, &body);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static const struct route {
    const char *path;
    void (*serve)(const struct edit *edit);
} routes[] = {
    {"/edit/commit", serve_commit},
    {"/edit/preview", serve_preview},
    {"/edit/rollback", serve_rollback},
    {"/edit/hosts", serve_hosts},
};

static const struct route *find_route(const char *path) {
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
        if (strcmp(path, routes[i].path) == 0)
            return &routes[i];
    return NULL;
}

void cli_dashboard_editor_serve(struct cli_dashboard_editor *editor, struct http_exchange *exchange,
                                const char *path) {
    const struct route *route = find_route(path);
    char text[KV_MESSAGE_BYTES_MAX + 1];
    struct bytes message;
    struct edit edit = {.editor = editor, .exchange = exchange};
    if (route == NULL) {
        http_respond_text(
            exchange, 405,
            "the node that served this page runs another release than `phalanx dashboard`; use the "
            "CLI of that release, or upgrade the node and reload the page\n");
        return;
    }
    if (!http_number(exchange, "revision", 10, &edit.revision)) {
        http_respond_text(exchange, 400, "revision must be a number\n");
        return;
    }
    if (!http_parameter(exchange, "message", text, sizeof text, &message)) {
        http_respond_text(exchange, 400, "a message has at most 200 bytes\n");
        return;
    }
    CHECK(pthread_mutex_lock(&editor->mutex) == 0);
    cli_caller_set_message(editor->caller, message);
    route->serve(&edit);
    cli_caller_set_message(editor->caller, (struct bytes){0});
    CHECK(pthread_mutex_unlock(&editor->mutex) == 0);
}

struct cli_dashboard_editor *cli_dashboard_editor_new(const struct cli_caller *first,
                                                      const struct cli_flags *flags) {
    struct cli_dashboard_editor *editor = calloc(1, sizeof *editor);
    CHECK(editor != NULL);
    CHECK(pthread_mutex_init(&editor->mutex, NULL) == 0);
    editor->caller = cli_caller_new_beside(first, flags);
    CHECK(editor->caller != NULL); /* `first` has the same addresses */
    return editor;
}

void cli_dashboard_editor_free(struct cli_dashboard_editor *editor) {
    if (editor == NULL)
        return;
    cli_rollouts_close(&editor->rollouts);
    cli_caller_free(editor->caller);
    CHECK(pthread_mutex_destroy(&editor->mutex) == 0);
    free(editor);
}
