/* Requests to a node whose cluster an automatic restore has replaced, or may have replaced. */
#include "replica/writes.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void requests_wait_for_the_check_and_a_seal_leaves_only_stale_reads(void **state) {
    (void)state;
    const struct kv_request old = {.operation = KV_GET,
                                   .key = bytes_of_text("k"),
                                   .is_stale = true};
    for (int is_sealed = 0; is_sealed < 2; is_sealed++) {
        struct world *w = world_new();
        world_boot(w);
        world_put(w, "k", "v");
        world_settle(w);
        replica_set_writes(w->replica, NODE_WRITES_CHECKING);
        const struct world_client *get = world_get(w, "k"), *put = world_put(w, "k", "w");
        world_settle(w);
        assert_false(get->is_answered || put->is_answered);

        replica_set_writes(w->replica, is_sealed ? NODE_WRITES_SEALED : NODE_WRITES_OPEN);
        const struct world_client *stale = world_ask(w, &old, 5000);
        world_settle(w);
        assert_true(get->is_answered && put->is_answered && stale->is_answered);
        assert_int_equal(get->response.status, is_sealed ? STATUS_UNAVAILABLE : STATUS_OK);
        assert_int_equal(put->response.status, get->response.status);
        assert_int_equal(stale->response.status, STATUS_OK);
        world_free(w);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_wait_for_the_check_and_a_seal_leaves_only_stale_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
