#include "phalanx/monitoring/dashboard_edit.h"

#include "base/failure.h"
#include "base/text.h"
#include "phalanx/client/messages.h"
#include "phalanx/monitoring/dashboard_rollback.h"
#include "phalanx/monitoring/dashboard_rollouts.h"
#include "phalanx/shared/folder/commit.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#define COMMAND "dashboard"

struct cli_dashboard_editor {
    pthread_mutex_t mutex; /* protects the other fields */
    struct cli_caller *caller;
    struct cli_rollouts rollouts;
    uint8_t value[LARGE_REQUEST_BYTES_MAX]; /* of the write in progress */
};

/* One request of the page. */
struct edit {
    struct cli_dashboard_editor *editor;
    struct http_exchange *exchange;
    struct bytes key;
    int64_t revision;
    int64_t readable_len; /* the parameter follow; 0: there is none */
};

/* ---- Responses ------------------------------------------------------------------------------- */

static void respond_with_revision(const struct edit *edit, int code, int64_t revision) {
    char body[64];
    (void)snprintf(body, sizeof body, "{\"revision\":%" PRId64 "}\n", revision); /* it fits */
    const struct http_response response = {.code = code,
                                           .type = HTTP_JSON,
                                           .body = bytes_of_text(body)};
    http_respond(edit->exchange, &response);
}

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
static void respond_with_json(const struct edit *edit, struct body *body) {
    CHECK(fclose(body->w.out) == 0);
    http_respond(edit->exchange,
                 &(struct http_response){200, HTTP_JSON, .body = bytes_of(body->text, body->len)});
    free(body->text);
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
    const char *text = cli_caller_failure(caller);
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

static enum cli_exit begin_rollout(const struct edit *edit, struct bytes name, bool is_key) {
    struct cli_dashboard_editor *editor = edit->editor;
    if (edit->readable_len == 0)
        return CLI_EXIT_OK;
    return cli_rollouts_begin(&editor->rollouts, editor->caller, COMMAND, name, is_key,
                              (size_t)edit->readable_len);
}

static void swap(const struct edit *edit, const struct cli_write *write) {
    struct cli_commit commit = {COMMAND, write, .count = 1};
    enum cli_exit end = begin_rollout(edit, edit->key, true);
    if (end == CLI_EXIT_OK)
        end = cli_commit_one(&commit, edit->editor->caller, false);
    bool is_written = end == CLI_EXIT_OK && !commit.has_conflict;
    cli_rollouts_end(&edit->editor->rollouts, write, is_written ? 1 : 0, commit.revision);
    if (end == CLI_EXIT_OK)
        respond_with_revision(edit, commit.has_conflict ? 409 : 200, commit.revision);
    else
        respond_with_failure(edit, end);
}

/* `lease` applies only if the key does not exist. */
static void swap_value(const struct edit *edit, struct bytes value, int64_t lease) {
    bool exists = edit->revision != 0;
    swap(edit, &(struct cli_write){edit->key, value, edit->revision, .lease = exists ? 0 : lease,
                                   .keeps_lease = exists});
}

static void serve_put(const struct edit *edit) {
    struct bytes value;
    int64_t lease = 0;
    if (!http_number(edit->exchange, "lease", 16, &lease))
        http_respond_text(edit->exchange, 400, "lease must be a hexadecimal ID\n");
    else if (!http_read_body(edit->exchange, edit->editor->value, VALUE_BYTES_MAX, &value))
        http_respond_text(edit->exchange, 400, "the value is incomplete, or larger than 1 MiB\n");
    else if (!text_is_utf8(value) || memchr(value.data, '\0', value.len) != NULL)
        http_respond_text(edit->exchange, 400, "the value is not text; use `phalanx put`\n");
    else
        swap_value(edit, value, lease);
}

static void serve_delete(const struct edit *edit) {
    swap(edit, &(struct cli_write){edit->key, .mod_revision = edit->revision, .is_delete = true});
}

/* The value does not pass through the browser, so its bytes are restored exactly. */
static void serve_restore(const struct edit *edit) {
    struct cli_dashboard_editor *editor = edit->editor;
    struct kv_request request = {.operation = KV_RANGE, .range.span.key = edit->key};
    struct kv_response response;
    if (!http_number(edit->exchange, "at", 10, &request.range.revision) ||
        request.range.revision == 0) {
        http_respond_text(edit->exchange, 400, "at must be a revision\n");
        return;
    }
    enum cli_exit end = cli_caller_etcd(editor->caller, COMMAND, &request, NULL, true, &response);
    if (end != CLI_EXIT_OK) {
        respond_with_failure(edit, end);
        return;
    }
    const struct kv_item *old = response.result.items;
    if (response.result.item_count == 0 || old->value.len > sizeof editor->value) {
        http_respond_text(edit->exchange, 422, "the key has no value to restore there\n");
        return;
    }
    if (old->value.len > 0) /* the response ends with the caller's next request */
        memcpy(editor->value, old->value.data, old->value.len);
    swap_value(edit, bytes_of(editor->value, old->value.len), old->lease);
}

/* ---- A folder's rollback --------------------------------------------------------------------- */

static void respond_with_rollback(const struct edit *edit, const struct cli_rollback *rollback) {
    struct body body;
    cli_rollback_print(rollback, body_open(&body));
    respond_with_json(edit, &body);
}

static enum cli_exit commit_rollback(const struct edit *edit, struct cli_rollback *rollback,
                                     uint64_t digest) {
    const struct cli_changes *changes = &rollback->changes;
    enum cli_exit end = begin_rollout(edit, cli_place_path(&changes->target), false);
    if (end == CLI_EXIT_OK)
        end = cli_rollback_commit(rollback, edit->editor->caller, digest);
    cli_rollouts_end(&edit->editor->rollouts, changes->writes,
                     end == CLI_EXIT_OK ? changes->count : 0, changes->revision);
    return end;
}

static void roll_back(const struct edit *edit, bool is_preview) {
    struct cli_caller *caller = edit->editor->caller;
    struct cli_rollback rollback;
    int64_t digest = 0;
    int64_t until = 0;
    if (edit->revision == 0 || !http_number(edit->exchange, "digest", 16, &digest) ||
        !http_number(edit->exchange, "until", 10, &until) ||
        !cli_rollback_init(&rollback, COMMAND, edit->key)) {
        http_respond_text(edit->exchange, 400, "a rollback needs a folder and a revision\n");
        return;
    }
    rollback.revision = edit->revision;
    rollback.until = until;
    enum cli_exit end = is_preview ? cli_rollback_preview(&rollback, caller)
                                   : commit_rollback(edit, &rollback, (uint64_t)digest);
    const char *message = rollback.changes.message.text;
    if (end == CLI_EXIT_OK)
        respond_with_rollback(edit, &rollback);
    else if (end == CLI_EXIT_PRECONDITION)
        respond_with_revision(edit, 409, rollback.changes.revision);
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
    respond_with_json(edit, &body);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static const struct route {
    const char *path;
    void (*serve)(const struct edit *edit);
} routes[] = {
    {"/edit/put", serve_put},           {"/edit/delete", serve_delete},
    {"/edit/restore", serve_restore},   {"/edit/preview", serve_preview},
    {"/edit/rollback", serve_rollback}, {"/edit/hosts", serve_hosts},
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
    char key[KEY_BYTES_MAX + 1], text[KV_MESSAGE_BYTES_MAX + 1];
    struct bytes message;
    struct edit edit = {.editor = editor, .exchange = exchange, .revision = -1};
    if (route == NULL) {
        http_respond_text(exchange, 405, "only GET and HEAD are allowed for this path\n");
        return;
    }
    if (!http_parameter(exchange, "key", key, sizeof key, &edit.key) || edit.key.len == 0 ||
        !http_number(exchange, "revision", 10, &edit.revision) || edit.revision < 0) {
        http_respond_text(exchange, 400, "a write needs a key of 1 to 480 bytes, and a revision\n");
        return;
    }
    if (!http_number(exchange, "follow", 10, &edit.readable_len)) {
        http_respond_text(exchange, 400, "follow must be a number\n");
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
