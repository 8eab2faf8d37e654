/* Which addresses a list of networks has. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/networks.h"

#include <stdio.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static bool has(const char *list, const char *address) {
    struct networks networks;
    const struct ip ip = ip_parse(address);
    assert_true(ip.len > 0 && networks_parse(list, &networks));
    return networks_have(&networks, &ip);
}

static void private_ends_where_the_internet_begins(void **state) {
    static const char *const edges[][2] = {
        {"10.255.255.255", "11.0.0.0"},
        {"127.0.0.0", "126.255.255.255"},
        {"172.16.0.0", "172.15.255.255"},
        {"172.31.255.255", "172.32.0.0"},
        {"192.168.255.255", "192.169.0.0"},
        {"169.254.0.0", "169.253.255.255"},
        {"100.64.0.0", "100.63.255.255"},
        {"100.127.255.255", "100.128.0.0"},
        {"198.19.255.255", "198.20.0.0"},
        {"240.0.0.0", "239.255.255.255"},
        {"fc00::", "fbff::"},
        {"fdaa::3", "fe00::"},
        {"fe80::1", "2001:db8::1"},
        {"::1", "::2"},
        {"::ffff:10.0.0.1", "::ffff:192.0.2.1"},
        {"10.0.0.1", "a00:1::"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(edges); i++)
        assert_true(has("private", edges[i][0]) && !has("private", edges[i][1]));
}

static void a_list_replaces_the_private_ranges_but_not_loopback(void **state) {
    static const char list[] = "192.0.2.128/25,198.51.100.7,2001:db8::/33";
    (void)state;
    assert_true(has(list, "192.0.2.128") && !has(list, "192.0.2.127"));
    assert_true(has(list, "::ffff:198.51.100.7") && !has(list, "198.51.100.6"));
    assert_true(has(list, "2001:db8:7fff::") && !has(list, "2001:db8:8000::"));
    assert_true(has(list, "127.0.0.1") && has(list, "::1") && !has(list, "10.0.0.1"));
    assert_true(has("::ffff:192.0.2.0/120", "192.0.2.9") && !has("loopback", "10.0.0.1"));
    assert_true(has("0.0.0.0/0", "192.0.2.1") && !has("0.0.0.0/0", "2001:db8::1"));
    assert_true(has("all", "192.0.2.1") && has("all", "2001:db8::1"));
}

static void refuses_a_malformed_list(void **state) {
    static const char *const wrong[] = {
        "",
        ",",
        "private,",
        "public",
        "10/8",
        "10.0.0.0/",
        "10.0.0.0/33",
        "10.0.0.0/-1",
        "10.0.0.0/8/8",
        "10.0.0.0/ 8",
        "::/129",
        "[::1]",
        "10.0.0.1:80",
        "host.example",
        "::ffff:10.0.0.0/8",
        "10.0.0.0/8 10.1.0.0/16",
        "10.0.0.0/4294967304",
        "10.0.0.0/99999999999999999999999",
    };
    char text[NETWORKS_MAX * 16] = "private";
    (void)state;
    for (size_t i = 0; i < COUNT(wrong); i++)
        assert_false(networks_are_valid(wrong[i]));
    for (size_t i = 0; i <= NETWORKS_MAX; i++) {
        assert_true(networks_are_valid(text));
        snprintf(text + strlen(text), sizeof text - strlen(text), ",192.0.2.%zu", i);
    }
    assert_false(networks_are_valid(text));
}

static void finds_the_address_in_an_authority(void **state) {
    static const char *const pairs[][2] = {
        {"192.0.2.1:9000", "192.0.2.1"},
        {"192.0.2.1", "192.0.2.1"},
        {"[2001:db8::1]:9000", "2001:db8::1"},
        {"%5B2001:db8::1%5D:9000", "2001:db8::1"},
        {"[::ffff:192.0.2.1]", "192.0.2.1"},
        {"[fe80::1%25eth0]:80", "fe80::1"},
        {"0.0.0.0:9000", ""},
        {"[::]:9000", ""},
        {"node.example:9000", ""},
        {"", ""},
    };
    char text[IP_TEXT_BYTES];
    (void)state;
    for (size_t i = 0; i < COUNT(pairs); i++) {
        const struct ip ip = ip_of_authority(bytes_of_text(pairs[i][0]));
        assert_string_equal(ip_text(&ip, text), pairs[i][1]);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(private_ends_where_the_internet_begins),
        cmocka_unit_test(a_list_replaces_the_private_ranges_but_not_loopback),
        cmocka_unit_test(refuses_a_malformed_list),
        cmocka_unit_test(finds_the_address_in_an_authority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
