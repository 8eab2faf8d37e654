/* The messages about the leader's place: what comes out is what went in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "rpc/codec/codec_cluster.h"
#include "rpc/server/stream.h"

static void a_wish_comes_back_as_it_was(void **state) {
    (void)state;
    static const struct placement_wish wishes[] = {
        {.mode = PLACEMENT_AUTO},
        {.mode = PLACEMENT_PINNED, .places = "lhr"},
        {.mode = PLACEMENT_PINNED, .places = "lhr,fra,n-1"},
        {.mode = PLACEMENT_OFF},
    };
    for (size_t i = 0; i < sizeof wishes / sizeof wishes[0]; i++) {
        struct placement_wish back;
        grpc_slice slice = rpc__wish_encode(&wishes[i]);
        assert_null(rpc__wish_decode(rpc__slice_bytes(&slice), &back));
        assert_int_equal(back.mode, wishes[i].mode);
        assert_string_equal(back.places, wishes[i].places);
        grpc_slice_unref(slice);
    }
}

static void expect_refusal(const char *body, size_t len, const char *word) {
    struct placement_wish wish = {.mode = PLACEMENT_OFF};
    const char *problem = rpc__wish_decode(bytes_of(body, len), &wish);
    assert_non_null(problem);
    assert_non_null(strstr(problem, word));
    assert_int_equal(wish.mode, PLACEMENT_OFF);
}

/* Field 1 is the mode, a varint; field 2 a place. */
static void what_makes_no_sense_is_refused(void **state) {
    (void)state;
    expect_refusal("", 0, "mode");
    expect_refusal("\x08\x09", 2, "mode");
    expect_refusal("\x08\x02", 2, "places"); /* pinned to nowhere */
    expect_refusal("\x08\x01\x12\x01"
                   "a",
                   5, "places");                     /* auto, in a place */
    expect_refusal("\x08\x02\x12\x00", 4, "places"); /* without a name */
    expect_refusal("\x08\x02\x12\x03"
                   "a,b",
                   7, "places"); /* two names in one */
    expect_refusal("\x08\x02\x12\x03"
                   "a\0b",
                   7, "places"); /* a zero */
    expect_refusal("\x12\x7f", 2, "SetPlacementRequest");
    char long_name[3 + 2 + 256] = "\x08\x02\x12\x80\x02";
    memset(long_name + 5, 'a', 256);
    expect_refusal(long_name, 5 + 256, "places");
}

static struct node_report sample(void) {
    struct node_report report = {.member_count = 2};
    report.members[0] = (struct node_member){.identity = 0xa0,
                                             .name = "n0",
                                             .digest = {.region = "lhr", .leader = 0xa1}};
    report.members[1] =
        (struct node_member){.identity = 0xa1, .name = "n1", .digest = {.region = "sin"}};
    report.placement = (struct node_placement){
        .wish = {.mode = PLACEMENT_PINNED, .places = "lhr,fra"},
        .held = 0xa1,
        .better = 0xa0,
        .better_ms = 3,
        .moves_in_ms = NODE_UNKNOWN,
        .place_count = 2,
        .places = {{0xa0, 4, 5}, {0xa1, 6, NODE_UNKNOWN}},
    };
    return report;
}

static void a_placement_comes_back_as_it_was(void **state) {
    (void)state;
    static struct node_report report, back;
    report = sample();
    grpc_slice slice = rpc__placement_encode(&report);
    assert_int_equal(rpc__placement_decode(rpc__slice_bytes(&slice), &back), STATUS_OK);
    assert_int_equal(back.member_count, 2);
    assert_string_equal(back.members[0].name, "n0");
    assert_string_equal(back.members[1].digest.region, "sin");
    assert_int_equal(back.members[0].digest.role, NODE_FOLLOWER);
    assert_int_equal(back.members[1].digest.role, NODE_LEADER);
    assert_memory_equal(&back.placement, &report.placement, sizeof report.placement);
    for (size_t len = 1; len < GRPC_SLICE_LENGTH(slice); len++)
        (void)!rpc__placement_decode(bytes_of(GRPC_SLICE_START_PTR(slice), len), &back);
    grpc_slice_unref(slice);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wish_comes_back_as_it_was),
        cmocka_unit_test(what_makes_no_sense_is_refused),
        cmocka_unit_test(a_placement_comes_back_as_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
