#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/server/large_reply.h"

/* They have no sockets, so they count as receiving. */
enum { READER = 900, BYSTANDER };
#define NOW_MS 5000
#define UNTIL_MS (NOW_MS + 1000)

static bool yields(struct admission_reservation *unsent, admission_client client,
                   size_t running_count, uint64_t now_ms) {
    const struct rpc_large_reply reply = {.client = client,
                                          .memory = unsent,
                                          .yields_until_ms = UNTIL_MS};
    return rpc_large_reply_yields(&reply, running_count, now_ms);
}

static void a_read_yields_briefly_and_only_to_the_pages_of_its_own_client(void **state) {
    (void)state;
    struct admission *admission = admission_new(ADMISSION_PARTS * MIB, NULL);
    struct admission_reservation unsent;
    admission_reservation_init(&unsent, admission, ADMISSION_LISTS, READER);
    admission_resize(&unsent, 40 * MIB);
    assert_false(yields(&unsent, READER, 3, NOW_MS));
    admission_move(&unsent, ADMISSION_PAGES, 10 * MIB);
    assert_true(yields(&unsent, READER, 0, NOW_MS));
    assert_false(yields(&unsent, BYSTANDER, 0, NOW_MS));
    assert_false(yields(&unsent, READER, 0, UNTIL_MS));
    admission_shrink_by(&unsent, 4 * MIB);
    assert_false(yields(&unsent, READER, 0, NOW_MS));
    assert_true(yields(&unsent, READER, 1, NOW_MS));
    admission_release(&unsent);
    assert_int_equal(admission_used_total(admission), 0);
    admission_unref(admission);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_yields_briefly_and_only_to_the_pages_of_its_own_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
