/* A file of its own, because json-c's names clash with those of base/json.h. */
#include "phalanx/shared/past/backup_url.h"

#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>

static void copy_text(json_object *object, const char *name, char *ret_text, size_t size) {
    const char *text = json_object_get_string(json_object_object_get(object, name));
    (void)snprintf(ret_text, size, "%s", text != NULL ? text : "");
}

/* A missing field and null are 0. */
static uint64_t number_of(json_object *object, const char *name) {
    return json_object_get_uint64(json_object_object_get(object, name));
}

static void read_page(json_object *page, struct cli_backup_state *ret_state) {
    json_object *backup = json_object_object_get(page, "backup");
    *ret_state = (struct cli_backup_state){
        .as_of_ms = number_of(page, "as_of_ms"),
        .from_ms = number_of(backup, "from_ms"),
        .until_ms = number_of(backup, "until_ms"),
        .lag_ms = number_of(backup, "lag_ms"),
        .verified_at_ms = number_of(backup, "verified_at_ms"),
    };
    copy_text(backup, "url", ret_state->url, sizeof ret_state->url);
    copy_text(backup, "problem", ret_state->problem, sizeof ret_state->problem);
}

static void ask(struct cli_backup_state *state, struct rpc_client *client, uint64_t timeout_ms,
                struct rpc_outcome *ret_outcome) {
    struct bytes response;
    rpc_client_page(client, bytes_of_text("GET /debug/status HTTP/1.1\r\n\r\n"), timeout_ms,
                    &response, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        return;
    char *text = strndup((const char *)response.data, response.len);
    const char *body = text != NULL ? strstr(text, "\r\n\r\n") : NULL;
    json_object *page = body != NULL ? json_tokener_parse(body) : NULL;
    read_page(page, state);
    json_object_put(page);
    free(text);
}

/* An error page, or that of a node that has only just started, must not pass for "no backup". */
void cli_backup_state_ask(void *context, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome) {
    struct cli_backup_state *state = context;
    ask(state, client, timeout_ms, ret_outcome);
    if (ret_outcome->code == RPC_OK && state->as_of_ms == 0)
        *ret_outcome = (struct rpc_outcome){.code = RPC_UNAVAILABLE,
                                            .is_not_applied = true,
                                            .detail = "the server's status page is not available"};
}

void cli_backup_url_ask(void *url, struct rpc_client *client, uint64_t timeout_ms,
                        struct rpc_outcome *ret_outcome) {
    struct cli_backup_state state = {0};
    ask(&state, client, timeout_ms, ret_outcome);
    memcpy(url, state.url, sizeof state.url);
}
