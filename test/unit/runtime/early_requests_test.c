/* Requests that wait for this node to belong to a cluster. */
#include "runtime/early_requests.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct replica_request requests[4];

static struct early_requests given_three_who_wait(void) {
    struct early_requests early_requests;
    const uint64_t deadlines_ms[] = {300, 100, 200};
    early_requests_init(&early_requests);
    for (size_t i = 0; i < 3; i++) {
        requests[i] = (struct replica_request){.deadline_ms = deadlines_ms[i]};
        early_requests_enter(&early_requests, &requests[i]);
    }
    return early_requests;
}

static const struct replica_request *taken(struct replica_events *events) {
    struct replica_event *event = STAILQ_FIRST(events);
    if (event)
        STAILQ_REMOVE_HEAD(events, link);
    return (const struct replica_request *)event;
}

static void nobody_is_due_where_nobody_is(void **state) {
    struct early_requests early_requests;
    struct replica_events events;
    (void)state;
    early_requests_init(&early_requests);
    assert_int_equal(early_requests_deadline_ms(&early_requests), UINT64_MAX);
    early_requests_take_expired(&early_requests, UINT64_MAX, &events);
    assert_null(taken(&events));
}

static void the_earliest_deadline_counts(void **state) {
    (void)state;
    struct early_requests early_requests = given_three_who_wait();
    assert_int_equal(early_requests_deadline_ms(&early_requests), 100);
}

static void each_waits_for_as_long_as_its_caller(void **state) {
    (void)state;
    struct early_requests early_requests = given_three_who_wait();
    struct replica_events events;
    early_requests_take_expired(&early_requests, 99, &events);
    assert_null(taken(&events));
    early_requests_take_expired(&early_requests, 200, &events);
    assert_ptr_equal(taken(&events), &requests[1]);
    assert_ptr_equal(taken(&events), &requests[2]);
    assert_null(taken(&events));
    assert_int_equal(early_requests_deadline_ms(&early_requests), 300);
}

static void all_go_when_the_server_stops(void **state) {
    (void)state;
    struct early_requests early_requests = given_three_who_wait();
    struct replica_events events;
    early_requests_take_expired(&early_requests, UINT64_MAX, &events);
    for (size_t i = 0; i < 3; i++)
        assert_ptr_equal(taken(&events), &requests[i]);
    assert_null(taken(&events));
    assert_int_equal(early_requests_deadline_ms(&early_requests), UINT64_MAX);
}

static void all_go_in_before_what_came_after_them(void **state) {
    (void)state;
    struct early_requests early_requests = given_three_who_wait();
    struct replica_events events = STAILQ_HEAD_INITIALIZER(events);
    STAILQ_INSERT_TAIL(&events, &requests[3].event, link);
    early_requests_leave(&early_requests, &events);
    for (size_t i = 0; i < 4; i++)
        assert_ptr_equal(taken(&events), &requests[i]);
    assert_null(taken(&events));
    struct replica_events more = STAILQ_HEAD_INITIALIZER(more);
    early_requests_leave(&early_requests, &more);
    assert_null(taken(&more));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_is_due_where_nobody_is),
        cmocka_unit_test(the_earliest_deadline_counts),
        cmocka_unit_test(each_waits_for_as_long_as_its_caller),
        cmocka_unit_test(all_go_when_the_server_stops),
        cmocka_unit_test(all_go_in_before_what_came_after_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
