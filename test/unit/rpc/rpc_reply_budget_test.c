/* When a large read yields to the earlier responses of its client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "os/clock.h"
#include "rpc/server/reply_budget.h"

#define CLIENT 5
#define OTHER_CLIENT 6

/* No response stalls here, so the budget never uses the call. */
static struct rpc__grant *given_a_response(struct rpc__budget *budget, size_t bytes) {
    static char call;
    struct rpc__grant *grant = rpc__grant_new(budget, CLIENT);
    assert_int_equal(rpc__grant_grow(grant, bytes, false), STATUS_OK);
    rpc__grant_watch_call(grant, (grpc_call *)&call);
    return grant;
}

static void send_part(struct rpc__grant *grant, size_t bytes) {
    rpc__grant_ref(grant);
    rpc__grant_unref(grant, bytes);
}

static void a_client_is_busy_only_while_it_receives_a_backlog(void **state) {
    (void)state;
    struct admission *admission = admission_new(512 * MIB);
    struct rpc__budget *budget = rpc__budget_new(admission, 512 * MIB);
    struct rpc__grant *page = given_a_response(budget, 5 * MIB);
    struct rpc__grant *sent = given_a_response(budget, 7 * MIB);
    struct rpc__grant *list = given_a_response(budget, 50 * MIB);
    struct rpc__grant *next = rpc__grant_new(budget, CLIENT);
    struct rpc__grant *other = rpc__grant_new(budget, OTHER_CLIENT);
    uint64_t now_ms = clock_ms();
    assert_false(rpc__grant_client_is_busy(next, now_ms));

    send_part(sent, 2 * MIB);
    assert_true(rpc__grant_client_is_busy(next, now_ms));
    assert_false(rpc__grant_client_is_busy(other, now_ms));
    assert_false(rpc__grant_client_is_busy(next, clock_ms() + 100));

    send_part(sent, 2 * MIB);
    assert_false(rpc__grant_client_is_busy(next, now_ms));

    rpc__grant_unref(page, 0);
    rpc__grant_unref(sent, 0);
    rpc__grant_unref(list, 0);
    rpc__grant_unref(next, 0);
    rpc__grant_unref(other, 0);
    rpc__budget_free(budget);
    admission_unref(admission);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_is_busy_only_while_it_receives_a_backlog),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
