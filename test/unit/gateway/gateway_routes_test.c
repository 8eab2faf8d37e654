#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gateway/routes.h"
#include "gateway/splitter.h"
#include "rpc/server/codec_json.h"

#include <stdlib.h>
#include <string.h>

static void finds_the_method_behind_a_path(void **state) {
    (void)state;
    assert_string_equal(gateway__method_of("/v3/kv/range"), "/etcdserverpb.KV/Range");
    assert_string_equal(gateway__method_of("/v3beta/kv/range"), "/etcdserverpb.KV/Range");
    assert_string_equal(gateway__method_of("/v3/watch"), "/etcdserverpb.Watch/Watch");
    assert_null(gateway__method_of("/v3/kv/ranges"));
    assert_null(gateway__method_of("/v3/kv"));
    assert_null(gateway__method_of("/kv/range"));
    assert_null(gateway__method_of("/v3/"));
    assert_true(gateway__is_api("/v3/kv/ranges"));
    assert_false(gateway__is_api("/v3alpha/kv/range"));
}

static void has_a_status_for_each_code(void **state) {
    (void)state;
    assert_int_equal(gateway__http_status(RPC_OUT_OF_RANGE), 400);
    assert_int_equal(gateway__http_status(RPC_UNAVAILABLE), 503);
    assert_int_equal(gateway__http_status((enum rpc_code)99), 500);
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static struct rpc_json *json;
static struct rpc_json_method method;
static char problem[RPC_JSON_PROBLEM_BYTES_MAX];

static int make(void **state) {
    (void)state;
    json = rpc_json_new();
    return 0;
}

static int forget(void **state) {
    (void)state;
    rpc_json_free(json);
    return 0;
}

/* What the request says once it has been a message: the same type is written. */
static void expect_request(const char *path, const char *text, const char *right) {
    size_t len = 0;
    assert_true(rpc_json_find(json, path, &method));
    uint8_t *message = rpc_json_read(json, &method, bytes_of_text(text), &len, problem);
    assert_non_null(message);
    struct rpc_json_method same = {.response = method.request};
    struct bytes bytes = bytes_of(message, len);
    char *said = rpc_json_write(json, &same, bytes, "<", ">", &len);
    assert_int_equal(len, strlen(right));
    assert_memory_equal(said, right, len);
    free(said);
    free(message);
}

static void reads_and_writes_as_etcd_does(void **state) {
    (void)state;
    expect_request(
        "/etcdserverpb.KV/Range",
        "{\"key\":\"Zm9v\",\"rangeEnd\":\"Zm9w\",\"limit\":\"5\",\"unheard_of\":{\"a\":[1]}}",
        "<{\"key\":\"Zm9v\",\"range_end\":\"Zm9w\",\"limit\":\"5\"}>");
    expect_request("/etcdserverpb.KV/Range", "{\"key\":\"-_-_\",\"limit\":7,\"revision\":null}",
                   "<{\"key\":\"+/+/\",\"limit\":\"7\"}>");
    expect_request("/etcdserverpb.KV/Range", "", "<{}>");
    expect_request("/etcdserverpb.Lease/LeaseGrant", "{\"TTL\":100,\"ID\":\"9223372036854775807\"}",
                   "<{\"TTL\":\"100\",\"ID\":\"9223372036854775807\"}>");
}

static void says_what_is_wrong_with_json(void **state) {
    static const char *const texts[] = {"{",
                                        "[]",
                                        "7",
                                        "{\"key\":5}",
                                        "{\"key\":\"*\"}",
                                        "{\"limit\":\"many\"}",
                                        "{\"key\":\"Zm9v\"",
                                        "\"{}"};
    (void)state;
    size_t len = 0;
    assert_true(rpc_json_find(json, "/etcdserverpb.KV/Range", &method));
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        problem[0] = '\0';
        assert_null(rpc_json_read(json, &method, bytes_of_text(texts[i]), &len, problem));
        assert_true(problem[0] != '\0');
    }
}

/* As it arrives byte by byte. */
static size_t first_message(const char *text) {
    struct gateway__splitter splitter = {0};
    size_t len = 0;
    for (size_t arrived = 0; len == 0 && arrived <= strlen(text); arrived++)
        len = gateway__split(&splitter, bytes_of(text, arrived), arrived == strlen(text));
    return len;
}

static void finds_where_a_message_of_many_ends(void **state) {
    (void)state;
    assert_int_equal(first_message(" {\"a\":{}} \n{}"), 9);
    assert_int_equal(first_message("{\"a\":\"}\\\"}\"}{}"), 12);
    assert_int_equal(first_message(" \r\n"), 0);
    assert_int_equal(first_message(""), 0);
    assert_int_equal(first_message("{\"a\\"), 4);
    assert_int_equal(first_message("}{}"), 1);
}

static void knows_which_methods_are_streams(void **state) {
    (void)state;
    assert_true(rpc_json_find(json, "/etcdserverpb.Watch/Watch", &method));
    assert_true(method.sends_many && method.answers_many);
    assert_true(rpc_json_find(json, "/etcdserverpb.Maintenance/Snapshot", &method));
    assert_true(!method.sends_many && method.answers_many);
    assert_false(rpc_json_find(json, "/etcdserverpb.KV/Nothing", &method));
    assert_false(rpc_json_find(json, "/nobody.Nothing/Nothing", &method));
    assert_false(rpc_json_find(json, "", &method));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_the_method_behind_a_path),
        cmocka_unit_test(has_a_status_for_each_code),
        cmocka_unit_test(reads_and_writes_as_etcd_does),
        cmocka_unit_test(says_what_is_wrong_with_json),
        cmocka_unit_test(finds_where_a_message_of_many_ends),
        cmocka_unit_test(knows_which_methods_are_streams),
    };
    return cmocka_run_group_tests(tests, make, forget);
}
