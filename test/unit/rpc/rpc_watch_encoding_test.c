/* Lists of watch events are made of events that are encoded once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/etcd/codec_watch.h"
#include "rpc/server/watch_encoding.h"
#include "support/chance.h"

#define EVENTS 200

static struct kv_event events[EVENTS];
static const struct watch_history history = {.events = events, .count = EVENTS};
static struct rpc__watch_encoding encoding;
static size_t encoded_count;

static grpc_slice encode(const struct kv_event *const *list, size_t count, bool has_previous) {
    encoded_count += count;
    return rpc__etcd_watch_encode_events(list, count, has_previous);
}

static int start(void **state) {
    static const uint8_t value[EVENTS];
    (void)state;
    for (size_t i = 0; i < EVENTS; i++)
        events[i].item = (struct kv_item){.key = bytes_of_text("k"), .value = bytes_of(value, i)};
    encoded_count = 0;
    return 0;
}

static int stop(void **state) {
    (void)state;
    rpc__watch_encoding_clear(&encoding);
    return 0;
}

/* Checks the piece of every `stride`-th event. Returns whether it took no new memory. */
static bool is_shared(size_t first, size_t end, size_t stride) {
    const struct kv_event *chosen[EVENTS];
    struct rpc__event_list list = {.history = &history, .events = chosen};
    grpc_slice piece;
    for (size_t i = first; i < end; i += stride)
        chosen[list.count++] = &events[i];
    bool was_there = rpc__watch_encoding_share(&encoding, &list, &piece);
    if (!was_there) {
        piece = rpc__watch_encoding_make(&encoding, &list, encode);
        rpc__watch_encoding_keep(&encoding, &list, piece);
    }
    grpc_slice expected = rpc__etcd_watch_encode_events(chosen, list.count, false);
    assert_true(grpc_slice_eq(piece, expected));
    grpc_slice_unref(expected);
    grpc_slice_unref(piece);
    return was_there;
}

static void any_lists_encode_each_event_once(void **state) {
    (void)state;
    struct chance chance = chance_new();
    for (int i = 0; i < 300; i++) {
        size_t first = chance_below(&chance, EVENTS);
        (void)is_shared(first, first + 1 + chance_below(&chance, EVENTS - first),
                        1 + chance_below(&chance, 3));
    }
    (void)is_shared(0, EVENTS, 1);
    assert_int_equal(encoded_count, EVENTS);
}

static void long_runs_share_memory_and_short_ones_do_not_hold_it(void **state) {
    (void)state;
    assert_false(is_shared(50, 60, 1));
    assert_false(is_shared(0, EVENTS, 1));
    assert_true(is_shared(0, EVENTS, 1));
    assert_true(is_shared(40, EVENTS - 10, 1));
    assert_false(is_shared(100, 102, 1));
    assert_true(is_shared(0, EVENTS, 1));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(any_lists_encode_each_event_once, start, stop),
        cmocka_unit_test_setup_teardown(long_runs_share_memory_and_short_ones_do_not_hold_it, start,
                                        stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
