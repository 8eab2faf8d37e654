/* Given what became of an attempt, whether there is another one, and how the program ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "phalanx/client/retry.h"

static struct rpc_outcome outcome_of(enum rpc_code code, bool is_not_applied) {
    return (struct rpc_outcome){.code = code, .is_not_applied = is_not_applied};
}

static bool next(struct cli_retry *retry, enum rpc_code code, bool is_not_applied) {
    struct rpc_outcome outcome = outcome_of(code, is_not_applied);
    return cli_retry_next(retry, &outcome);
}

static const enum rpc_code transient[] = {RPC_UNAVAILABLE, RPC_ABORTED, RPC_DEADLINE_EXCEEDED,
                                          RPC_RESOURCE_EXHAUSTED, RPC_CANCELLED};
static const enum rpc_code final[] = {RPC_INVALID_ARGUMENT, RPC_UNIMPLEMENTED, RPC_OUT_OF_RANGE,
                                      RPC_PERMISSION_DENIED, RPC_UNAUTHENTICATED};
static const enum rpc_code broken[] = {RPC_INTERNAL, RPC_UNKNOWN, RPC_DATA_LOSS, (enum rpc_code)99};

#define EACH(code, codes) \
    for (size_t i_ = 0, code = 0; \
         i_ < sizeof(codes) / sizeof(codes)[0] && (code = (codes)[i_], 1); i_++)

static void reads_are_repeated_whenever_it_may_help(void **state) {
    (void)state;
    EACH(code, transient) {
        struct cli_retry retry = {0};
        assert_true(next(&retry, (enum rpc_code)code, false));
        assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNAVAILABLE);
    }
}

static void what_is_answered_is_not_repeated(void **state) {
    (void)state;
    struct cli_retry retry = {.is_write = true, .has_request_id = true};
    assert_false(next(&retry, RPC_OK, false));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_OK);
    assert_false(next(&retry, RPC_FAILED_PRECONDITION, true));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_PRECONDITION);
}

static void what_is_refused_for_good_is_not_repeated(void **state) {
    (void)state;
    EACH(code, final) {
        struct cli_retry retry = {.is_write = true, .has_request_id = true};
        assert_false(next(&retry, (enum rpc_code)code, false));
        assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_ERROR);
    }
}

static void a_write_without_an_id_is_repeated_only_when_certainly_not_applied(void **state) {
    (void)state;
    EACH(code, transient) {
        struct cli_retry retry = {.is_write = true};
        assert_true(next(&retry, (enum rpc_code)code, true));
        assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNAVAILABLE);
        assert_false(next(&retry, (enum rpc_code)code, false));
        assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNKNOWN);
    }
}

static void a_write_with_an_id_is_repeated_even_when_its_fate_is_open(void **state) {
    (void)state;
    EACH(code, transient) {
        struct cli_retry retry = {.is_write = true, .has_request_id = true};
        assert_true(next(&retry, (enum rpc_code)code, false));
        assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNKNOWN);
    }
}

static void a_later_refusal_does_not_settle_an_earlier_attempt(void **state) {
    (void)state;
    struct cli_retry retry = {.is_write = true, .has_request_id = true};
    (void)next(&retry, RPC_DEADLINE_EXCEEDED, false);
    assert_true(next(&retry, RPC_UNAVAILABLE, true));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNKNOWN);
    assert_false(next(&retry, RPC_UNIMPLEMENTED, false));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNKNOWN);
}

static void a_later_answer_settles_an_earlier_attempt(void **state) {
    (void)state;
    struct cli_retry retry = {.is_write = true, .has_request_id = true};
    (void)next(&retry, RPC_UNAVAILABLE, false);
    assert_false(next(&retry, RPC_FAILED_PRECONDITION, true));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_PRECONDITION);
    (void)next(&retry, RPC_UNAVAILABLE, false);
    (void)next(&retry, RPC_OK, false);
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_OK);
}

static void what_broke_in_the_middle_is_not_repeated_and_may_have_been_applied(void **state) {
    (void)state;
    EACH(code, broken) {
        struct cli_retry write = {.is_write = true, .has_request_id = true};
        assert_false(next(&write, (enum rpc_code)code, false));
        assert_int_equal(cli_retry_exit(&write), CLI_EXIT_UNKNOWN);
        struct cli_retry read = {0};
        assert_false(next(&read, (enum rpc_code)code, false));
        assert_int_equal(cli_retry_exit(&read), CLI_EXIT_ERROR);
    }
    struct cli_retry marked = {.is_write = true};
    assert_false(next(&marked, RPC_INTERNAL, true));
    assert_int_equal(cli_retry_exit(&marked), CLI_EXIT_ERROR);
}

/* Changes of the cluster are writes without an id that can be refused for want of a node. */
static void what_names_nobody_is_told_apart(void **state) {
    (void)state;
    struct cli_retry retry = {.is_write = true};
    assert_true(next(&retry, RPC_UNAVAILABLE, true));
    assert_false(next(&retry, RPC_NOT_FOUND, true));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_NOT_FOUND);
}

static void the_text_tells_errors_with_one_code_apart(void **state) {
    (void)state;
    static const struct {
        struct rpc_outcome outcome;
        enum cli_remedy remedy;
    } cases[] = {
        {{RPC_INVALID_ARGUMENT,
          .detail = "code = Unauthenticated desc = etcdserver: invalid auth token"},
         CLI_LOG_IN},
        {{RPC_INVALID_ARGUMENT, .detail = "code = Unavailable desc = etcdserver: no leader"},
         CLI_ANOTHER_SERVER},
        {{RPC_INVALID_ARGUMENT, .detail = "etcdserver: authentication failed"}, CLI_BACK_OFF},
        {{RPC_UNAVAILABLE, .detail = "cannot connect: Socket closed after the TLS handshake"},
         CLI_BACK_OFF},
        {{RPC_UNAVAILABLE, .detail = "cannot connect: the certificate there has expired"},
         CLI_BACK_OFF},
        {{RPC_UNAVAILABLE, .detail = "cannot connect: Socket closed"}, CLI_ANOTHER_SERVER},
        {{RPC_FAILED_PRECONDITION, .detail = "etcdserver: lease already exists"}, CLI_FINAL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(cli_remedy_of(&cases[i].outcome), cases[i].remedy);
}

static void any_write_goes_on_after_a_learner_has_refused_it(void **state) {
    (void)state;
    const struct rpc_outcome refusal = {RPC_FAILED_PRECONDITION,
                                        .detail = "etcdserver: rpc not supported for learner"};
    struct cli_retry retry = {.is_write = true};
    assert_true(cli_retry_next(&retry, &refusal));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNAVAILABLE);
    retry.is_open = true;
    assert_false(cli_retry_next(&retry, &refusal));
    assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_UNKNOWN);
}

static void a_request_that_is_too_large_fails_at_once_but_an_overload_is_retried(void **state) {
    (void)state;
    const struct rpc_outcome too_large[] = {
        {RPC_RESOURCE_EXHAUSTED, .detail = "Received message larger than max (9 vs. 2)"},
        {RPC_RESOURCE_EXHAUSTED, .detail = "grpc: received message larger than max (9 vs. 2)"},
    };
    struct cli_retry retry = {.is_write = true, .has_request_id = true};
    for (size_t i = 0; i < sizeof too_large / sizeof too_large[0]; i++) {
        assert_false(cli_retry_next(&retry, &too_large[i]));
        assert_int_equal(cli_retry_exit(&retry), CLI_EXIT_ERROR);
    }
    assert_true(next(&retry, RPC_RESOURCE_EXHAUSTED, true));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_are_repeated_whenever_it_may_help),
        cmocka_unit_test(what_is_answered_is_not_repeated),
        cmocka_unit_test(what_is_refused_for_good_is_not_repeated),
        cmocka_unit_test(a_write_without_an_id_is_repeated_only_when_certainly_not_applied),
        cmocka_unit_test(a_write_with_an_id_is_repeated_even_when_its_fate_is_open),
        cmocka_unit_test(a_later_refusal_does_not_settle_an_earlier_attempt),
        cmocka_unit_test(a_later_answer_settles_an_earlier_attempt),
        cmocka_unit_test(what_broke_in_the_middle_is_not_repeated_and_may_have_been_applied),
        cmocka_unit_test(what_names_nobody_is_told_apart),
        cmocka_unit_test(the_text_tells_errors_with_one_code_apart),
        cmocka_unit_test(any_write_goes_on_after_a_learner_has_refused_it),
        cmocka_unit_test(a_request_that_is_too_large_fails_at_once_but_an_overload_is_retried),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
