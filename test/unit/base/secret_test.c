/* Secrets in messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/secret.h"

static void becomes(const char *text, size_t capacity, const char *wanted) {
    char line[256];
    memcpy(line, text, strlen(text) + 1);
    secret_hide(line, capacity);
    assert_string_equal(line, wanted);
}

static void hides_each_kind_and_keeps_the_explanation(void **state) {
    (void)state;
    static const char *const cases[][2] = {
        {"-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----: bad", "(hidden): bad"},
        {"A=\"-----BEGIN EC PRIVATE KEY-----\\nMC4C\": bad", "A=\"(hidden)\": bad"},
        {"A=\"none,00112233445566778899aabbccddeeff00\": bad", "A=\"none,(hidden)\": bad"},
        {"q3Zr8/vT1mXa0LwYb7Kc+N2dHs9EuGf4RjPo6iVn5Ak: bad", "(hidden): bad"},
        {"A=\"/////////////////////////////////////////w8=\"", "A=\"(hidden)=\""},
        {"s3://id:a/b@c@bucket/x: bad", "s3://(hidden)@bucket/x: bad"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        becomes(cases[i][0], 256, cases[i][1]);
}

static void keeps_paths_names_and_addresses(void **state) {
    (void)state;
    static const char *const texts[] = {
        "/var/lib/docker/volumes/00112233445566778899aabbccddeeff00112233/_data",
        "/Users/Ann/Projects/MyService/Certificates/NodeKey",
        "PEERS=\"my-release-etcd-0-of-the-second-cluster=https://[fdaa::3]:9000\"",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        becomes(texts[i], 256, texts[i]);
}

static void stays_within_the_line(void **state) {
    (void)state;
    becomes("a:b@host", 12, "(hidden)@ho");
    becomes("x a:b@h", 8, "x ");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hides_each_kind_and_keeps_the_explanation),
        cmocka_unit_test(keeps_paths_names_and_addresses),
        cmocka_unit_test(stays_within_the_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
