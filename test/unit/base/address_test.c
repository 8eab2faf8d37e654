/* Addresses as text, taken apart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/address.h"

static void assert_split(const char *text, const char *host, uint16_t port) {
    struct address address;
    assert_true(address_split(text, &address));
    assert_string_equal(address.host, host);
    assert_int_equal(address.port, port);
}

static void takes_hosts_and_ports_apart(void **state) {
    (void)state;
    assert_split("node-0.example:9000", "node-0.example", 9000);
    assert_split("10.0.0.1:0", "10.0.0.1", 0);
    assert_split("[fdaa::3]:65535", "fdaa::3", 65535);
    assert_split("[::]:8080", "::", 8080);
    assert_split(":9000", "", 9000);
}

static void refuses_what_is_no_address(void **state) {
    static const char *const wrong[] = {"",        "host",     "host:",  "host:x",  "host:65536",
                                        "h:-1",    "h:123456", "::1:80", "[::1:80", "::1]:80",
                                        "[::1]80", "h: 80",    "a:b:80"};
    struct address address;
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_false(address_split(wrong[i], &address));
}

static void refuses_a_host_that_is_too_long(void **state) {
    char text[ADDRESS_BYTES_MAX + 4] = "";
    struct address address;
    (void)state;
    for (size_t i = 0; i < ADDRESS_BYTES_MAX; i++)
        text[i] = 'a';
    text[ADDRESS_BYTES_MAX] = ':';
    text[ADDRESS_BYTES_MAX + 1] = '1';
    assert_false(address_split(text, &address));
}

static void knows_all_addresses_of_the_host(void **state) {
    static const char *const all[] = {":1", "[::]:1", "0.0.0.0:1"};
    struct address address;
    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        assert_true(address_split(all[i], &address) && address_is_wildcard(&address));
    assert_true(address_split("[::1]:1", &address) && !address_is_wildcard(&address));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takes_hosts_and_ports_apart),
        cmocka_unit_test(refuses_what_is_no_address),
        cmocka_unit_test(refuses_a_host_that_is_too_long),
        cmocka_unit_test(knows_all_addresses_of_the_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
