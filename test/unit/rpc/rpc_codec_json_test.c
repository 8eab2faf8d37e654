/* Requests in JSON, as anybody may send them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rpc/server/codec_json.h"

static struct rpc_json *json;
static struct rpc_json_method put;

static int load(void **state) {
    (void)state;
    json = rpc_json_new();
    return rpc_json_find(json, "/etcdserverpb.KV/Put", &put) ? 0 : -1;
}

static int unload(void **state) {
    (void)state;
    rpc_json_free(json);
    return 0;
}

static bool is_taken(const char *text) {
    char problem[RPC_JSON_PROBLEM_BYTES_MAX] = "";
    size_t len = 0;
    uint8_t *message = rpc_json_read(json, &put, bytes_of_text(text), &len, problem);
    bool is_read = message != NULL;
    free(message);
    if (!is_read)
        assert_string_not_equal(problem, "");
    return is_read;
}

static void bytes_are_base64(void **state) {
    (void)state;
    assert_true(is_taken("{\"key\":\"Zm9v\",\"lease\":\"7\"}"));
    assert_false(is_taken("{\"key\":\"Zm9v!\"}"));
    assert_false(is_taken("{\"key\":\"Z\"}"));
}

/* In each place of a group, and in a group that ends early. */
static void letters_beyond_ascii_are_no_base64(void **state) {
    (void)state;
    static const char *const around[][2] = {{"", ""}, {"A", "AA"}, {"AAA", ""}, {"AAAAA", ""}};
    for (unsigned code = 0x80; code < 0x800; code++) {
        for (size_t i = 0; i < sizeof around / sizeof around[0]; i++) {
            char text[64];
            snprintf(text, sizeof text, "{\"key\":\"%s\\u%04x%s\"}", around[i][0], code,
                     around[i][1]);
            assert_false(is_taken(text));
        }
    }
}

/* The message that a lease of this number makes: a put of nothing else. */
static void expect_lease(const char *number, uint64_t lease) {
    char text[64], problem[RPC_JSON_PROBLEM_BYTES_MAX] = "";
    snprintf(text, sizeof text, "{\"lease\":%s}", number);
    size_t len = 0;
    uint8_t *data = rpc_json_read(json, &put, bytes_of_text(text), &len, problem);
    assert_non_null(data);
    assert_int_equal(data[0], 3 << 3);
    uint64_t value = 0;
    for (size_t i = 1; i < len; i++)
        value |= (uint64_t)(data[i] & 0x7F) << (7 * (i - 1));
    assert_true(value == lease);
    free(data);
}

static void whole_numbers_keep_every_digit(void **state) {
    (void)state;
    expect_lease("7", 7);
    expect_lease("3836471946224468577", 3836471946224468577);
    expect_lease("\"3836471946224468577\"", 3836471946224468577);
    expect_lease("-9223372036854775807", (uint64_t)-9223372036854775807);
    expect_lease("1234567890123456", 1234567890123456);
    assert_true(is_taken("{\"key\":\"1234567890123456\",\"ignore\":1.1234567890123456789}"));
    assert_false(is_taken("{\"lease\":99999999999999999999}"));
    assert_false(is_taken("{\"lease\":1234567890123456"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_are_base64),
        cmocka_unit_test(letters_beyond_ascii_are_no_base64),
        cmocka_unit_test(whole_numbers_keep_every_digit),
    };
    return cmocka_run_group_tests(tests, load, unload);
}
