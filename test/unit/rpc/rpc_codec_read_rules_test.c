/* The messages about who answers reads: what comes out is what went in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "rpc/codec/codec_cluster.h"
#include "rpc/server/stream.h"

static bool lies_in(struct bytes part, struct bytes body) {
    return part.len == 0 || (uintptr_t)part.data - (uintptr_t)body.data < body.len;
}

static void expect_rule(const char *prefix, const char *mode, const char *word) {
    struct bytes back_prefix, back_mode;
    grpc_slice slice = rpc__read_rule_encode(bytes_of_text(prefix), bytes_of_text(mode));
    const char *problem = rpc__read_rule_decode(rpc__slice_bytes(&slice), &back_prefix, &back_mode);
    if (word) {
        assert_non_null(problem);
        assert_non_null(strstr(problem, word));
    } else {
        assert_null(problem);
        assert_true(lies_in(back_prefix, rpc__slice_bytes(&slice)));
        assert_true(lies_in(back_mode, rpc__slice_bytes(&slice)));
        assert_true(bytes_equal(back_prefix, bytes_of_text(prefix)));
        assert_true(bytes_equal(back_mode, bytes_of_text(mode)));
    }
    grpc_slice_unref(slice);
}

static void a_rule_comes_back_as_it_was_or_is_refused(void **state) {
    (void)state;
    expect_rule("config/", "everywhere", NULL);
    expect_rule("a\xff", "lhr,fra", NULL);
    expect_rule("", "near", NULL);
    expect_rule("config/", "", NULL);
    expect_rule("config/", "lhr,,fra", "mode");
    expect_rule("0123456789012345678901234567890123456789012345678901234567890123+", "near",
                "prefix");
    struct bytes ignored;
    assert_non_null(rpc__read_rule_decode(bytes_of("\x0a\x7f", 2), &ignored, &ignored));
}

static struct node_report sample(void) {
    struct node_report report = {.member_count = 2};
    report.members[0] = (struct node_member){.identity = 0xa0, .name = "n0"};
    report.members[1] =
        (struct node_member){.identity = 0xa1, .name = "n1", .digest = {.region = "sin"}};
    report.reads = (struct node_reads){
        .count = 2,
        .rules =
            {{.rule.mode = READ_NEAR, .readers = 1, .write_us = 98000},
             {.rule = {.prefix = "a\xff", .prefix_len = 2, .mode = READ_PLACES, .places = "sin"},
              .readers = 3,
              .write_us = NODE_UNKNOWN}},
    };
    return report;
}

static void the_rules_come_back_as_they_were(void **state) {
    (void)state;
    static struct node_report report, back;
    report = sample();
    grpc_slice slice = rpc__read_rules_encode(&report);
    assert_int_equal(rpc__read_rules_decode(rpc__slice_bytes(&slice), &back), STATUS_OK);
    assert_int_equal(back.member_count, 2);
    assert_string_equal(back.members[0].name, "n0");
    assert_string_equal(back.members[1].digest.region, "sin");
    assert_memory_equal(&back.reads, &report.reads, sizeof report.reads);
    for (size_t len = 1; len < GRPC_SLICE_LENGTH(slice); len++)
        (void)!rpc__read_rules_decode(bytes_of(GRPC_SLICE_START_PTR(slice), len), &back);
    grpc_slice_unref(slice);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rule_comes_back_as_it_was_or_is_refused),
        cmocka_unit_test(the_rules_come_back_as_they_were),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
