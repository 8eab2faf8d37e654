#include "phalanx/client/readable.h"

#include "phalanx/output/output.h"

#include <stdlib.h>

#define USER_BEGINS "(user \""

/* The copy is followed by a zero byte. */
static struct bytes keep(struct cli_readable *readable, struct bytes bytes) {
    uint8_t *copy = arena_take_zeroed(&readable->memory, bytes.len + 1, 1);
    CHECK(copy != NULL);
    if (bytes.len > 0)
        memcpy(copy, bytes.data, bytes.len);
    return bytes_of(copy, bytes.len);
}

static bool read_user(struct cli_readable *readable, const char *denial) {
    const char *name = strstr(denial, USER_BEGINS);
    const char *end = name != NULL ? strstr(name + strlen(USER_BEGINS), "\")") : NULL;
    if (end == NULL)
        return false;
    name += strlen(USER_BEGINS);
    struct bytes *user = &readable->user;
    *user = keep(readable, bytes_of(name, (size_t)(end - name)));
    return cli_unescape(*user, (uint8_t *)user->data, &user->len);
}

static void add_span(struct cli_readable *readable, const struct kv_span *granted) {
    struct kv_span span = {.key = keep(readable, granted->key)};
    if (granted->end.len == 0)
        span.end = bytes_of(span.key.data, span.key.len + 1);
    else if (!kv_span_is_open(granted))
        span.end = keep(readable, granted->end);
    if (readable->count == readable->capacity)
        readable->spans =
            arena_grow(&readable->memory, readable->spans, sizeof span, &readable->capacity);
    CHECK(readable->spans != NULL);
    readable->spans[readable->count++] = span;
}

static enum cli_exit add_role(struct cli_readable *readable, struct cli_caller *caller,
                              const char *command, struct bytes role) {
    const struct kv_request request = {.operation = KV_AUTH_READ,
                                       .auth = {.read = KV_AUTH_ROLE, .role = role}};
    struct kv_response response;
    enum cli_exit end = cli_caller_auth(caller, command, &request, &response);
    for (size_t i = 0; end == CLI_EXIT_OK && i < response.auth.permission_count; i++)
        if (response.auth.permissions[i].kind != KV_WRITE)
            add_span(readable, &response.auth.permissions[i].span);
    return end;
}

static int compare_spans(const void *left, const void *right) {
    const struct kv_span *a = left, *b = right;
    return bytes_compare(a->key, b->key);
}

enum cli_exit cli_readable_find(struct cli_readable *readable, struct cli_caller *caller,
                                const char *command, const char *denial) {
    if (!read_user(readable, denial)) {
        cli_error("%s: %s", command, denial);
        return CLI_EXIT_ERROR;
    }
    const struct kv_request request = {.operation = KV_AUTH_READ,
                                       .auth = {.read = KV_AUTH_USER, .user = readable->user}};
    struct kv_response response;
    cli_caller_expect(caller, RPC_PERMISSION_DENIED); /* a certificate names no existing user */
    enum cli_exit end = cli_caller_auth(caller, command, &request, &response);
    if (end != CLI_EXIT_OK)
        return cli_caller_code(caller) == RPC_PERMISSION_DENIED ? CLI_EXIT_OK : end;

    size_t role_count = response.auth.name_count;
    struct bytes *roles = arena_take_zeroed(&readable->memory, role_count + 1, sizeof *roles);
    CHECK(roles != NULL);
    for (size_t i = 0; i < role_count; i++) /* the next request replaces the response */
        roles[i] = keep(readable, response.auth.names[i]);
    for (size_t i = 0; i < role_count && end == CLI_EXIT_OK; i++)
        end = add_role(readable, caller, command, roles[i]);
    if (readable->count > 0)
        qsort(readable->spans, readable->count, sizeof *readable->spans, compare_spans);
    return end;
}

void cli_readable_close(struct cli_readable *readable) {
    arena_close(&readable->memory);
}
