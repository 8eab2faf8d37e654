/* edit: reads a key, runs the editor on a draft, checks the result, and saves it. The draft is
 * deleted only if it has nothing that the user could lose. */
#include "base/arena.h"
#include "os/clock.h"
#include "phalanx/commands.h"
#include "phalanx/keys/edit/draft.h"
#include "phalanx/keys/edit/editor.h"
#include "phalanx/keys/edit/json_syntax.h"
#include "phalanx/keys/edit/save.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/advice.h"
#include "phalanx/output/output.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* Between the reads that keep a token valid, and the timeout of each. The user may have to wait for
 * one when the editor exits. */
#define TOKEN_USE_MS 1000

/* An editor that exits sooner has probably left the file to a window in the background. */
#define HUMAN_MS_MIN 1000

struct edit {
    const struct cli_flags *flags;
    struct cli_caller *caller;
    const char *editor;
    struct cli_save save;
    struct arena memory;
    struct bytes old_value;
    struct bytes old_text; /* the value in the flags' encoding */
    bool is_json;
    struct cli_draft draft;
    uint64_t token_use_at_ms;
};

/* ---- Before the editor ----------------------------------------------------------------------- */

static struct bytes encode(struct edit *e, enum cli_encoding encoding, struct bytes value) {
    size_t len = cli_encoded_size(encoding, value.len);
    char *text = arena_take(&e->memory, len + 1);
    CHECK(text != NULL);
    cli_encode(encoding, value, text);
    return bytes_of(text, len);
}

/* etcd's API also reads the keys that are too long for ours. */
static enum cli_exit read_key(struct edit *e) {
    const struct kv_request request = {.operation = KV_RANGE, .range.span.key = e->save.key};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(e->caller, "edit", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    const struct kv_item item =
        response.result.item_count > 0 ? response.result.items[0] : (struct kv_item){0};
    e->save.mod_revision = item.mod_revision;
    e->save.read_revision = response.revision;
    e->old_value = encode(e, CLI_RAW, item.value);
    e->old_text = encode(e, e->flags->encoding, item.value);
    e->is_json = e->flags->encoding == CLI_RAW && cli_json_is_document(e->old_value);
    return CLI_EXIT_OK;
}

/* ---- During the editor ----------------------------------------------------------------------- */

static void attempt_read(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    const struct edit *e = context;
    const struct kv_request request = {.operation = KV_RANGE,
                                       .range = {.span.key = e->save.key, .is_count_only = true},
                                       .is_stale = true};
    struct kv_response response;
    rpc_client_etcd(client, &request, NULL, timeout_ms, &response, ret_outcome);
}

/* A token expires at each server unless it is used there. Failures are not printed, because the
 * screen belongs to the editor. */
static void keep_token_valid(void *context) {
    struct edit *e = context;
    struct rpc_outcome outcome;
    if (!cli_caller_has_only_token(e->caller) || clock_ms() < e->token_use_at_ms)
        return;
    cli_caller_set_timeout(e->caller, TOKEN_USE_MS);
    for (size_t i = 0; i < cli_caller_count(e->caller); i++)
        cli_caller_ask(e->caller, i, attempt_read, e, &outcome);
    e->token_use_at_ms = clock_ms() + TOKEN_USE_MS;
}

/* ---- After the editor ------------------------------------------------------------------------ */

static bool ends_with(struct bytes text, const char *end) {
    size_t len = strlen(end);
    return text.len >= len && memcmp(text.data + text.len - len, end, len) == 0;
}

/* Most editors end a file with a newline, in the style of its other lines. */
static struct bytes without_added_newline(struct bytes old, struct bytes text) {
    if (ends_with(old, "\n") || !ends_with(text, "\n"))
        return text;
    bool has_return = ends_with(text, "\r\n") && !ends_with(old, "\r");
    return bytes_of(text.data, text.len - (has_return ? 2 : 1));
}

/* With -hex or -base64. White space is ignored. */
static bool decode(struct edit *e, struct bytes text) {
    char *digits = arena_take_zeroed(&e->memory, text.len + 1, 1);
    uint8_t *value = arena_take(&e->memory, text.len + 1);
    CHECK(digits != NULL && value != NULL);
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++)
        if (!isspace(text.data[i]))
            digits[len++] = (char)text.data[i];
    e->save.value.data = value;
    return strlen(digits) == len &&
           cli_decode(e->flags->encoding, digits, value, &e->save.value.len);
}

/* Sets the value to save. False: the text is invalid. */
static bool take_text(struct edit *e, struct bytes text, struct failure *ret_failure) {
    size_t line = 0;
    if (e->flags->encoding != CLI_RAW)
        return decode(e, text) || FAILURE(ret_failure, false, "the text is not valid %s",
                                          e->flags->encoding == CLI_HEX ? "hex" : "base64");
    e->save.value = without_added_newline(e->old_value, text);
    if (e->is_json && !cli_json_is_valid(e->save.value, &line))
        return FAILURE(ret_failure, false, "the value is no longer valid JSON, in line %zu", line);
    return true;
}

/* `problem` is empty if it has been printed already. */
static enum cli_exit keep_draft(const struct edit *e, enum cli_exit end, const char *problem) {
    cli_error("edit: %s%s%s; your text is in %s", problem, *problem ? "; " : "",
              end == CLI_EXIT_UNKNOWN ? "check whether the key has your value"
                                      : "nothing was written",
              e->draft.path);
    return end;
}

static enum cli_exit succeed(const struct edit *e, bool is_changed) {
    int64_t revision = is_changed ? e->save.revision : e->save.mod_revision;
    cli_draft_delete(&e->draft);
    if (e->flags->is_json) {
        struct json json = cli_json_begin();
        json_bool(&json, "changed", is_changed);
        json_i64(&json, "revision", revision);
        cli_json_end(&json);
    } else if (is_changed) {
        printf("revision %" PRId64 "\n", revision);
    } else {
        puts("unchanged");
    }
    return CLI_EXIT_OK;
}

/* The write gets a new connection and a new login, as the old ones may have been idle for hours. */
static enum cli_exit save(struct edit *e) {
    static char last_words[sizeof e->draft.path + 128];
    (void)snprintf(last_words, sizeof last_words,
                   "phalanx: edit: interrupted; check whether the key has your value; your text is "
                   "in %s\n",
                   e->draft.path);
    cli_editor_set_last_words(last_words);
    struct cli_caller *caller = cli_caller_new(e->flags);
    enum cli_exit end = caller != NULL ? cli_save(&e->save, caller) : CLI_EXIT_ERROR;
    cli_caller_free(caller);
    if (end != CLI_EXIT_OK)
        return keep_draft(e, end, e->save.conflict.text);
    cli_editor_set_last_words("");
    return succeed(e, true);
}

/* `text` is NULL if the draft cannot be read. */
static enum cli_exit give_up(const struct edit *e, const struct bytes *text, const char *problem) {
    if (text != NULL && !bytes_equal(*text, e->old_text))
        return keep_draft(e, CLI_EXIT_ERROR, problem);
    if (text == NULL || cli_draft_has_other_files(&e->draft)) {
        cli_error("edit: %s; nothing was written; the editor's files are in %s", problem,
                  e->draft.directory);
        return CLI_EXIT_ERROR;
    }
    cli_draft_delete(&e->draft);
    cli_error("edit: %s; nothing was written", problem);
    return CLI_EXIT_ERROR;
}

static enum cli_exit edit_draft(struct edit *e) {
    const struct cli_editor editor = {e->editor, e->draft.path, keep_token_valid, e};
    struct failure failure = {0};
    uint64_t begun_at_ms = e->token_use_at_ms = clock_ms();
    bool has_succeeded = cli_editor_run(&editor, &failure);
    size_t len = 0;
    char *memory = cli_draft_read(&e->draft, &len);
    const struct bytes text = bytes_of(memory, len);
    if (memory == NULL && has_succeeded)
        failure_print(&failure, "cannot read the edited file: %s", strerror(errno));

    enum cli_exit end;
    if (memory == NULL || !has_succeeded || !take_text(e, text, &failure)) {
        end = give_up(e, memory != NULL ? &text : NULL, failure.text);
    } else if (!bytes_equal(e->save.value, e->old_value)) {
        end = save(e);
    } else {
        if (cli_shows_hints(e->flags) && clock_ms() - begun_at_ms < HUMAN_MS_MIN)
            cli_error("edit: the editor exited at once; one that opens a window must be told to "
                      "wait, as in VISUAL='code --wait'");
        end = succeed(e, false);
    }
    free(memory);
    return end;
}

static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct edit *e = context;
    e->caller = caller;
    enum cli_exit end = read_key(e);
    if (end != CLI_EXIT_OK)
        return end;
    if (!cli_draft_create(&e->draft, e->save.key, e->is_json ? ".json" : "", e->old_text))
        return CLI_EXIT_ERROR;
    return edit_draft(e);
}

enum cli_exit cli_run_edit(const struct cli_invocation *invocation) {
    struct cli_argument key = {0};
    if (!cli_argument_read(invocation, "KEY", invocation->arguments[0], &key))
        return CLI_EXIT_USAGE;
    struct edit e = {.flags = invocation->flags, .save = {invocation->flags, key.bytes}};
    enum cli_exit end = CLI_EXIT_USAGE;
    if (key.bytes.len == 0)
        cli_error("edit: KEY must not be empty");
    else if ((e.editor = cli_editor_find()) != NULL)
        end = cli_caller_run(e.flags, run, &e);
    arena_close(&e.memory);
    cli_argument_free(&key);
    return end;
}
