/* Given a transaction as people write it, what is asked of the servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "phalanx/keys/txn_parser.h"
#include "phalanx/line/flags.h"

static bool parse(const char *text, enum cli_encoding encoding, struct cli_txn *txn, char *error) {
    return cli_txn_parse(bytes_of(text, strlen(text)), encoding, txn, error, 128);
}

static void assert_text(struct bytes bytes, const char *text) {
    assert_int_equal(bytes.len, strlen(text));
    assert_memory_equal(bytes.data, text, bytes.len);
}

static void empty_lines_end_the_parts(void **state) {
    (void)state;
    struct cli_txn txn;
    char error[128];
    assert_true(parse("mod(\"k 1\") > \"7\"\nval(b)!=x\n\nput k \"a\\tb\\\"\"\n\nget k --prefix\n"
                      "del z\n\n",
                      CLI_RAW, &txn, error));
    assert_int_equal(txn.txn.compare_count, 2);
    assert_int_equal(txn.compares[0].target, KV_COMPARE_MOD);
    assert_int_equal(txn.compares[0].relation, KV_GREATER);
    assert_int_equal(txn.compares[0].number, 7);
    assert_text(txn.compares[0].span.key, "k 1");
    assert_int_equal(txn.compares[1].relation, KV_NOT_EQUAL);
    assert_text(txn.compares[1].value, "x");
    assert_int_equal(txn.txn.success_count, 1);
    assert_text(txn.success[0].put.value, "a\tb\"");
    assert_int_equal(txn.txn.failure_count, 2);
    assert_text(txn.failure[0].range.span.end, "l");
    assert_int_equal(txn.failure[1].kind, KV_OP_DELETE);
    cli_txn_free(&txn);
}

static void then_and_else_begin_parts_as_well(void **state) {
    (void)state;
    struct cli_txn txn;
    char error[128];
    assert_true(parse("then\nput 6b 76 -lease=1f\nelse\nget 6b", CLI_HEX, &txn, error));
    assert_int_equal(txn.txn.compare_count, 0);
    assert_text(txn.success[0].put.key, "k");
    assert_text(txn.success[0].put.value, "v");
    assert_int_equal(txn.success[0].put.lease, 0x1f);
    assert_text(txn.failure[0].range.span.key, "k");
    cli_txn_free(&txn);
}

static void what_is_wrong_is_named_with_its_line(void **state) {
    (void)state;
    static const char *const wrong[] = {
        "\nput",
        "\nput k",
        "\nput k v w",
        "\nbut k v",
        "\nput \"k v",
        "\nput \"\\q\" v",
        "then\nget \"",
        "\n\n\n\nmore",
        "then\nput k \"\\",
        "\nput k v -lease=y",
        "mod k = 1",
        "mod(k = 1",
        "mod(k)",
        "mod(k) = ",
        "mod(k) ~ 1",
        "mod(k) = 1x",
        "nod(k) = 1",
        "mod(",
        "(",
        "value(k) = \"",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct cli_txn txn;
        char error[128] = "";
        assert_false(parse(wrong[i], CLI_RAW, &txn, error));
        assert_memory_equal(error, "line ", 5);
        cli_txn_free(&txn);
    }
}

static void times_are_whole_seconds(void **state) {
    (void)state;
    int64_t ttl_s = 0;
    assert_true(cli_parse_ttl("30", &ttl_s) && ttl_s == 30);
    assert_true(cli_parse_ttl("1.5m", &ttl_s) && ttl_s == 90);
    assert_true(cli_parse_ttl("200ms", &ttl_s) && ttl_s == 1);
    assert_false(cli_parse_ttl("0s", &ttl_s) || cli_parse_ttl("", &ttl_s) ||
                 cli_parse_ttl("5x", &ttl_s) || cli_parse_ttl("-5", &ttl_s));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(empty_lines_end_the_parts),
        cmocka_unit_test(then_and_else_begin_parts_as_well),
        cmocka_unit_test(what_is_wrong_is_named_with_its_line),
        cmocka_unit_test(times_are_whole_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
