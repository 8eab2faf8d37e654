/* What peers/relay.c tells the detours about a client's call, and the call about its way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "os/clock.h"
#include "peers/internal.h"
#include "rpc/server/call.h"

enum { SELF = 1, LEADER, RELAY };

static struct peers peers;

/* The leader has called its link to this node broken, and a relay reaches it. That is dated an hour
 * ahead, so that it does not expire on a loaded machine. */
static int given_a_route(void **) {
    static const struct raft_configuration members = {};
    uint64_t at_ms = clock_ms() + 3600 * 1000;
    peers = (struct peers){};
    peers.newest = &members;
    peers__detours_init(&peers);
    for (raft_id id = LEADER; id <= RELAY; id++) {
        struct handshake handshake = {};
        handshake.state = HANDSHAKE_OPEN;
        handshake.peer = id;
        detours_connected(&peers.detours, &handshake);
    }
    detours_probed(&peers.detours, LEADER, true, at_ms);
    detours_probe_answered(&peers.detours, LEADER, RELAY, 1000, at_ms);
    return 0;
}

static void a_clients_request_goes_to_the_relay_and_is_marked(void **) {
    for (int is_write = 0; is_write <= 1; is_write++) {
        struct rpc_call call = {};
        assert_int_equal(peers_next_hop(&peers, LEADER, &call, is_write), RELAY);
        assert_true(call.takes_detour);
    }
}

static void a_request_takes_no_second_detour(void **) {
    for (int is_write = 0; is_write <= 1; is_write++) {
        struct rpc_call call = {};
        call.is_on_detour = true;
        assert_int_equal(peers_next_hop(&peers, LEADER, &call, is_write), LEADER);
        assert_false(call.takes_detour);
    }
}

static void a_request_that_is_sent_again_loses_the_mark_with_the_route(void **) {
    struct rpc_call call = {};
    assert_int_equal(peers_next_hop(&peers, LEADER, &call, true), RELAY);
    assert_false(detours_disconnected(&peers.detours, RELAY, clock_ms()));
    assert_int_equal(peers_next_hop(&peers, LEADER, &call, true), LEADER);
    assert_false(call.takes_detour);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup(name, given_a_route)
    const struct CMUnitTest tests[] = {
        TEST(a_clients_request_goes_to_the_relay_and_is_marked),
        TEST(a_request_takes_no_second_detour),
        TEST(a_request_that_is_sent_again_loses_the_mark_with_the_route),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
