/* What a client makes of the end of a call. */
#include "rpc/client/client_internal.h"
#include "support/assertions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct rpc_outcome outcome_of(grpc_status_code code, const char *detail) {
    struct rpc_outcome outcome;
    const struct rpc__call_end end = {.code = code,
                                      .detail = grpc_slice_from_static_string(detail)};
    rpc__outcome_fill(&end, &outcome);
    return outcome;
}

static void a_call_that_no_connection_took_was_not_applied(void **state) {
    (void)state;
    struct rpc_outcome outcome =
        outcome_of(GRPC_STATUS_UNAVAILABLE,
                   "failed to connect to all addresses; last error: reset by peer");
    assert_true(outcome.is_not_applied);
}

static void a_broken_connection_leaves_it_open(void **state) {
    (void)state;
    assert_false(outcome_of(GRPC_STATUS_UNAVAILABLE, "recvmsg: reset by peer").is_not_applied);
    assert_true(outcome_of(GRPC_STATUS_UNAVAILABLE, "recvmsg: reset by peer").is_cut_off);
    assert_string_equal(outcome_of(GRPC_STATUS_UNAVAILABLE, "Socket closed").detail,
                        "the connection was lost before the response arrived");
    assert_false(outcome_of(GRPC_STATUS_UNAVAILABLE, "the server is stopping").is_cut_off);
    assert_false(outcome_of(GRPC_STATUS_UNAVAILABLE, "").is_not_applied);
    assert_false(
        outcome_of(GRPC_STATUS_INTERNAL, "failed to connect to all addresses").is_not_applied);
}

static void a_refusal_has_one_text_in_every_release_of_grpc(void **state) {
    (void)state;
#define FAILED "failed to connect to all addresses; last error: UNAVAILABLE: ipv4:127.0.0.1:9000: "
    const char *const texts[] = {
        FAILED "Socket closed",
        FAILED "Secure read failed (Socket closed)",
        FAILED "Handshake read failed (recvmsg:Connection reset by peer)",
        FAILED "sendmsg: Broken pipe",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct rpc_outcome outcome = outcome_of(GRPC_STATUS_UNAVAILABLE, texts[i]);
        assert_string_equal(outcome.detail, "failed to connect to all addresses: Socket closed");
        assert_true(outcome.is_not_applied);
    }
    assert_string_equal(outcome_of(GRPC_STATUS_UNAVAILABLE, FAILED "Connection refused").detail,
                        FAILED "Connection refused");
}

static bool is_refusal(const char *detail, char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    const struct rpc__call_end end = {.code = GRPC_STATUS_UNAVAILABLE,
                                      .detail = grpc_slice_from_static_string(detail)};
    return rpc__connect_problem(&end, true, ret_problem);
}

static void only_a_peer_that_responds_is_said_to_refuse(void **state) {
    (void)state;
    char problem[RPC_PROBLEM_BYTES_MAX];
    assert_false(is_refusal(FAILED "Handshake read failed", problem));
    assert_contains(problem, "no response");
    assert_false(
        is_refusal(FAILED "Handshake read failed (FD Shutdown (endpoint shutdown))", problem));
    assert_false(is_refusal(FAILED "Failed to connect to remote host: Host is down", problem));
    assert_contains(problem, "Host is down");
    assert_true(is_refusal(FAILED "Handshake read failed (Socket closed)", problem));
    assert_contains(problem, "TLS");
}

/* gRPC 1.51 and 1.83 gave these texts for the same listener, whose packets were dropped. */
static void dropped_packets_have_one_explanation(void **state) {
    (void)state;
#define CONNECT FAILED "Failed to connect to remote host: "
    const char *const texts[] = {
        FAILED "tcp handshaker shutdown",
        CONNECT "connect() timed out",
        CONNECT "Timeout occurred: FD Shutdown (connect() timed out)",
        CONNECT "FD Shutdown",
        FAILED "Handshake write failed",
        FAILED "Handshake write failed (FD Shutdown (endpoint shutdown))",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char problem[RPC_PROBLEM_BYTES_MAX];
        assert_false(is_refusal(texts[i], problem));
        assert_contains(problem, "a firewall drops the packets");
    }
}

/* That listener also gave these, and so did one that resets each connection. */
static void an_early_reset_names_both_causes(void **state) {
    (void)state;
    const char *const texts[] = {
        CONNECT "Connection reset by peer",
        CONNECT "getsockopt(SO_ERROR): Connection reset by peer (104)",
        FAILED "Handshake write failed (sendmsg: Connection reset by peer (104))",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char problem[RPC_PROBLEM_BYTES_MAX];
        assert_false(is_refusal(texts[i], problem));
        assert_contains(problem, "timed out or was reset");
    }
}

static void a_port_without_http2_is_a_refusal(void **state) {
    (void)state;
    char problem[RPC_PROBLEM_BYTES_MAX];
    assert_true(is_refusal(FAILED "Cannot check peer: missing selected ALPN property.", problem));
    assert_contains(problem, "without HTTP/2");
}

static void a_refused_certificate_is_blamed_on_tls(void **state) {
    (void)state;
    const char *const texts[] = {
        FAILED "Secure read failed (Socket closed)",
        FAILED "Secure read failed (Unwrap failed (TSI_DATA_CORRUPTED))",
        FAILED "Connection reset by peer",
        FAILED "Endpoint read failed",
        FAILED "Ssl handshake failed: SSL_ERROR_SSL: tlsv1 alert unknown ca",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char problem[RPC_PROBLEM_BYTES_MAX];
        assert_true(is_refusal(texts[i], problem));
        assert_contains(problem, "may refuse this node's TLS certificate");
    }
}

static void an_unknown_error_is_quoted_and_not_blamed_on_tls(void **state) {
    (void)state;
    char problem[RPC_PROBLEM_BYTES_MAX];
    assert_false(is_refusal(FAILED "socket: Too many open files", problem));
    assert_contains(problem, "Too many open files");
}

static void details_fit_one_line(void **state) {
    (void)state;
    assert_string_equal(outcome_of(GRPC_STATUS_INTERNAL, "a\nb\x1b").detail, "a b ");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_that_no_connection_took_was_not_applied),
        cmocka_unit_test(a_broken_connection_leaves_it_open),
        cmocka_unit_test(a_refusal_has_one_text_in_every_release_of_grpc),
        cmocka_unit_test(only_a_peer_that_responds_is_said_to_refuse),
        cmocka_unit_test(dropped_packets_have_one_explanation),
        cmocka_unit_test(an_early_reset_names_both_causes),
        cmocka_unit_test(a_port_without_http2_is_a_refusal),
        cmocka_unit_test(a_refused_certificate_is_blamed_on_tls),
        cmocka_unit_test(an_unknown_error_is_quoted_and_not_blamed_on_tls),
        cmocka_unit_test(details_fit_one_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
