/* Datagrams on their way to the loop: what finds a place, and who does. */
#include "peers/packet_queue.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct packet_queue packet_queue;

static int set_up(void **state) {
    (void)state;
    return packet_queue_init(&packet_queue) == STATUS_OK ? 0 : -1;
}

static int tear_down(void **state) {
    (void)state;
    packet_queue_close(&packet_queue);
    return 0;
}

static struct packet arrival_of(uint16_t port, size_t len) {
    return (struct packet){.from = {.ip = {0xfd, 0xaa}, .port = port}, .len = len};
}

static bool put(uint16_t port, size_t len) {
    struct packet packet = arrival_of(port, len);
    return packet_queue_put(&packet_queue, &packet);
}

static void come_out_in_the_order_they_came_in(void **state) {
    struct packet taken;
    (void)state;
    for (size_t round = 0; round < 3; round++) { /* around the ring's end */
        for (size_t i = 0; i < PACKET_QUEUE_STRANGERS_MAX; i++)
            (void)put(1, i);
        for (size_t i = 0; i < PACKET_QUEUE_STRANGERS_MAX; i++) {
            assert_true(packet_queue_take(&packet_queue, &taken));
            assert_int_equal(taken.len, i);
        }
        assert_false(packet_queue_take(&packet_queue, &taken));
    }
    assert_int_equal(packet_queue_dropped_total(&packet_queue), 0);
}

static void the_taker_is_called_once(void **state) {
    struct packet taken;
    (void)state;
    assert_true(put(1, 1));
    assert_false(put(1, 2)); /* it is on the way */
    assert_true(packet_queue_take(&packet_queue, &taken));
    assert_true(packet_queue_leave(&packet_queue)); /* one is left */
    assert_false(put(1, 3));
    while (packet_queue_take(&packet_queue, &taken))
        continue;
    assert_false(packet_queue_leave(&packet_queue));
    assert_true(put(1, 4));
}

static void strangers_leave_room_for_the_known(void **state) {
    struct gossip_address known = arrival_of(7, 0).from;
    (void)state;
    packet_queue_set_known(&packet_queue, &known, 1);
    for (size_t i = 0; i < 2 * PACKET_QUEUE_MAX; i++)
        (void)put(1, 1);
    assert_int_equal(packet_queue.count, PACKET_QUEUE_STRANGERS_MAX);
    for (size_t i = 0; i < 2 * PACKET_QUEUE_MAX; i++)
        (void)put(7, 1);
    assert_int_equal(packet_queue.count, PACKET_QUEUE_MAX);
    assert_int_equal(packet_queue_dropped_total(&packet_queue), 3 * PACKET_QUEUE_MAX);
    packet_queue_drop(&packet_queue);
    assert_int_equal(packet_queue_dropped_total(&packet_queue), 3 * PACKET_QUEUE_MAX + 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(come_out_in_the_order_they_came_in),
        TEST(the_taker_is_called_once),
        TEST(strangers_leave_room_for_the_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
