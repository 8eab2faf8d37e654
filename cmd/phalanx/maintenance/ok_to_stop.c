/* ok-to-stop: asks a node's /ok-to-stop through the client port, and waits for a yes. */
#include "os/clock.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <poll.h>
#include <stdlib.h>

#define POLL_MS 500

struct question {
    const struct cli_flags *flags;
    char request[64 + 3 * NAME_BYTES_MAX];
    long code;         /* HTTP status code */
    char answer[2048]; /* the body's first line */
};

static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    struct question *q = context;
    struct bytes response;
    char text[4096];
    rpc_client_page(client, bytes_of_text(q->request), timeout_ms, &response, ret_outcome);
    if (ret_outcome->code != RPC_OK)
        return;
    (void)snprintf(text, sizeof text, "%.*s", (int)response.len, (const char *)response.data);
    const char *body = strstr(text, "\r\n\r\n");
    q->code = body ? strtol(text + strcspn(text, " "), NULL, 10) : 0;
    body = body ? body + 4 : "the response is malformed";
    (void)snprintf(q->answer, sizeof q->answer, "%.*s", (int)strcspn(body, "\n"), body);
}

static enum cli_exit print(const struct question *q) {
    if (q->flags->is_json) {
        struct json json = cli_json_begin();
        json_bool(&json, "ok_to_stop", q->code == 200);
        json_text(&json, "reason", q->answer);
        cli_json_end(&json);
    } else if (q->code == 200) {
        puts(q->answer);
    } else {
        cli_error("ok-to-stop: %s", q->answer);
    }
    switch (q->code) {
    case 200: return CLI_EXIT_OK;
    case 404: return CLI_EXIT_NOT_FOUND;
    case 409: return CLI_EXIT_PRECONDITION;
    case 503: return CLI_EXIT_GAVE_UP;
    default: return CLI_EXIT_ERROR;
    }
}

static enum cli_exit ask(void *context, struct cli_caller *caller) {
    struct question *q = context;
    uint64_t give_up_at_ms = clock_ms() + q->flags->wait_ms;
    cli_caller_hurry(caller);
    for (bool is_first = true;; is_first = false) {
        enum cli_exit end = cli_caller_read(caller, "ok-to-stop", true, attempt, q);
        if (end != CLI_EXIT_OK)
            return end;
        if (q->code != 503 || clock_ms() >= give_up_at_ms)
            return print(q);
        if (is_first)
            cli_error("ok-to-stop: waiting, because %s", q->answer);
        poll(NULL, 0, POLL_MS);
    }
}

enum cli_exit cli_run_ok_to_stop(const struct cli_invocation *invocation) {
    struct question q = {.flags = invocation->flags};
    const char *name = invocation->argument_count > 0 ? invocation->arguments[0] : NULL;
    if (name ? !*name || strlen(name) >= NAME_BYTES_MAX : strchr(q.flags->addresses, ',') != NULL)
        return CLI_USAGE(
            "ok-to-stop: give a member's NODE_ID, or the address of that member alone");
    char *at = stpcpy(q.request, name ? "GET /ok-to-stop?node=" : "GET /ok-to-stop");
    for (; name && *name; name++)
        at += snprintf(at, 4, "%%%02x", (unsigned char)*name);
    stpcpy(at, " HTTP/1.1\r\n\r\n");
    return cli_caller_run(q.flags, ask, &q);
}
