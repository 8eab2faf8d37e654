/* Any bytes as what a client sends before it is authenticated: the start of its connection, its
 * credentials, and a browser's headers. No input has a valid signature, so none may log in. */
#include "auth/auth.h"
#include "debug/origin.h"
#include "fuzz/input.h"
#include "rpc/transport/protocol.h"

#define JWT_KEY \
    "-----BEGIN PUBLIC KEY-----\n" \
    "MCowBQYDK2VwAyEANvUdhfgllnyZwL7VsBBEjpR7fBddK1m3OMEKJ/hlftU=\n" \
    "-----END PUBLIC KEY-----\n"

static struct auth *enabled_auth(void) {
    static struct auth *auth;
    if (auth)
        return auth;
    struct kv_auth_status status = {.is_enabled = true, .revision = 7};
    const char *problem;
    memset(status.token_key, 1, sizeof status.token_key);
    auth = auth_new();
    CHECK(auth_use_jwt(auth, JWT_KEY, &problem) == STATUS_OK);
    auth_set(auth, &status);
    return auth;
}

static void read_credentials(struct bytes input, const char *text) {
    struct auth_login login;
    struct auth_password password = {0};
    if (auth_basic_read(text, &login, &password) == STATUS_OK)
        CHECK(login.caller.user.len <= sizeof login.user &&
              strlen(password.password) <= AUTH_PASSWORD_BYTES_MAX);
    (void)auth_bearer_read(input, &input);
    CHECK(auth_token_read(enabled_auth(), input, &login) != STATUS_OK);
    CHECK(auth_caller_read(enabled_auth(), input, &login) != STATUS_OK);
}

static void read_browser_headers(const uint8_t *data, size_t len) {
    struct fuzz_lines split = fuzz_lines_of(data, len);
    const struct debug_origin origin = {split.lines[0], split.lines[1], split.lines[2],
                                        split.lines[3]};
    (void)debug__is_known_host(origin.host, "a.example,b.example");
    (void)debug__is_from_elsewhere(&origin);
    fuzz_lines_close(&split);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    const struct bytes input = bytes_of(data, len);
    char *text = fuzz_text(data, len);
    CHECK(rpc__protocol_of(input) != RPC__PROTOCOL_OPEN || len < RPC__FIRST_BYTES_MAX);
    CHECK(rpc__protocol_of_tls(input) != RPC__PROTOCOL_OPEN || len < RPC__FIRST_BYTES_MAX);
    CHECK(!rpc__protocol_is_hello_of_client(input) ||
          rpc__protocol_of_tls(input) != RPC__PROTOCOL_OPEN);
    read_credentials(input, text);
    read_browser_headers(data, len);
    free(text);
    return 0;
}
