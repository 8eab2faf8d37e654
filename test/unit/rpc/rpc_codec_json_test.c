/* Requests in JSON, as anybody may send them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/wire.h"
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

#define TEXT_BYTES ((size_t)4 << 20)

static void append(void *context, struct bytes text) {
    wire_put(context, text.data, text.len);
}

/* `before`, 5,000 times `item`, and `after` are the JSON of a response; `more` is encoded. */
static void expect_same_in_parts(const char *path, const char *before, const char *item,
                                 const char *after, struct bytes more) {
    static char memory[TEXT_BYTES];
    char problem[RPC_JSON_PROBLEM_BYTES_MAX];
    struct rpc_json_method method;
    assert_true(rpc_json_find(json, path, &method));
    method.request = method.response;
    struct wire_writer text = wire_writer_of(memory, sizeof memory);
    append(&text, bytes_of_text(before));
    for (int i = 0; i < 5000; i++) {
        append(&text, bytes_of_text(i > 0 ? "," : ""));
        append(&text, bytes_of_text(item));
    }
    append(&text, bytes_of_text(after));
    size_t len = 0, whole_len = 0, steps = 0;
    uint8_t *data = rpc_json_read(json, &method, bytes_of(memory, text.len), &len, problem);
    assert_non_null(data);
    data = realloc(data, len + more.len);
    memcpy(data + len, more.data, more.len);
    const struct bytes message = bytes_of(data, len + more.len);

    char *whole = rpc_json_write(json, &method, message, "", "", &whole_len);
    text = wire_writer_of(memory, sizeof memory);
    struct rpc_json_printer *printer =
        rpc_json_printer_new(json, &method, message, (struct rpc_json_sink){&text, append});
    for (size_t printed = 0; rpc_json_printer_step(printer) == STATUS_BUSY; printed = text.len)
        steps += text.len - printed > 1000;
    assert_true(steps >= 3);
    assert_int_equal(text.len, whole_len);
    assert_memory_equal(memory, whole, whole_len);
    rpc_json_printer_free(printer);
    free(whole);
    free(data);
}

static void a_response_prints_the_same_in_parts(void **state) {
    (void)state;
    const char *item = "{\"key\":\"Zm9vYmFy\",\"version\":7}";
    const struct bytes nothing = bytes_of_text("");
    const struct bytes second_header_and_item = bytes_of_text("\x0a\x02\x20\x09\x12\x02\x20\x01");
    expect_same_in_parts("/etcdserverpb.KV/Range", "{\"header\":{\"revision\":3},\"kvs\":[", item,
                         "],\"count\":5000}", second_header_and_item);
    expect_same_in_parts("/etcdserverpb.KV/Txn",
                         "{\"succeeded\":true,\"responses\":[{\"response_put\":{}},"
                         "{\"response_txn\":{\"responses\":[{\"response_range\":{\"kvs\":[",
                         item, "],\"more\":true}}]}},{}]}", nothing);
    expect_same_in_parts("/etcdserverpb.Lease/LeaseTimeToLive", "{\"ID\":1,\"keys\":[",
                         "\"Zm9vYmFyYmF6\"", ",\"\"]}", nothing);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_are_base64),
        cmocka_unit_test(letters_beyond_ascii_are_no_base64),
        cmocka_unit_test(whole_numbers_keep_every_digit),
        cmocka_unit_test(a_response_prints_the_same_in_parts),
    };
    return cmocka_run_group_tests(tests, load, unload);
}
