#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "debug/origin.h"

static void knows_addresses_and_names_that_no_stranger_can_own(void **state) {
    static const char *const known[] = {"127.0.0.1",
                                        "127.0.0.1:8080",
                                        "[::1]:8080",
                                        "[fdaa::3]",
                                        "localhost:8080",
                                        "LOCALHOST",
                                        "localhost.",
                                        "node-0:8080",
                                        "a.localhost",
                                        "db.local:80",
                                        "phalanx.default.svc.cluster.local",
                                        "ord.phalanx.internal:8080"};
    (void)state;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        assert_true(debug__is_known_host(known[i], ""));
    assert_true(debug__is_known_host(NULL, ""));
}

static void knows_no_name_that_a_stranger_may_own(void **state) {
    static const char *const unknown[] = {"evil.example",
                                          "evil.example:8080",
                                          "127.0.0.1.evil.example",
                                          "localhost.evil.example",
                                          "xinternal.example",
                                          ".example",
                                          "evil.example.",
                                          "",
                                          ":8080",
                                          "[",
                                          "local.example"};
    (void)state;
    for (size_t i = 0; i < sizeof unknown / sizeof unknown[0]; i++)
        assert_false(debug__is_known_host(unknown[i], "db.example.com"));
}

static void knows_the_names_it_is_told(void **state) {
    const char *names = "db.example.com,,db1.example.com";
    (void)state;
    assert_true(debug__is_known_host("db.example.com", names));
    assert_true(debug__is_known_host("DB1.example.com.:8080", names));
    assert_false(debug__is_known_host("b1.example.com", names));
    assert_false(debug__is_known_host("db1.example.co", names));
    assert_false(debug__is_known_host("x.db.example.com", names));
}

static void pages_of_other_sites_may_link_here_and_no_more(void **state) {
    (void)state;
    assert_false(debug__is_from_elsewhere(&(struct debug_origin){.host = "n:80"}));
    assert_false(debug__is_from_elsewhere(&(struct debug_origin){.host = "n:80",
                                                                 .origin = "http://n:80",
                                                                 .fetch_site = "same-origin"}));
    assert_false(debug__is_from_elsewhere(&(struct debug_origin){.host = "n:80",
                                                                 .fetch_site = "cross-site",
                                                                 .fetch_mode = "navigate"}));
    assert_true(debug__is_from_elsewhere(&(
        struct debug_origin){.host = "n:80", .fetch_site = "cross-site", .fetch_mode = "no-cors"}));
    assert_true(debug__is_from_elsewhere(
        &(struct debug_origin){.host = "n:80", .fetch_site = "same-site", .fetch_mode = "cors"}));
    assert_true(debug__is_from_elsewhere(&(struct debug_origin){.host = "n:80", .origin = "null"}));
    assert_true(debug__is_from_elsewhere(
        &(struct debug_origin){.host = "n:80", .origin = "http://evil.example"}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knows_addresses_and_names_that_no_stranger_can_own),
        cmocka_unit_test(knows_no_name_that_a_stranger_may_own),
        cmocka_unit_test(knows_the_names_it_is_told),
        cmocka_unit_test(pages_of_other_sites_may_link_here_and_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
