/* The event queue: one step at a time, by the loop or by who borrows it, and nothing is left
 * lying. */
#include "runtime/event_queue.h"

#include "runtime/callback.h"
#include "support/await.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

/* Only a broken queue reaches this. */
#define PATIENCE_MS 60000

static struct event_queue event_queue;

/* ---- The loop, on a thread of its own -------------------------------------------------------- */

static struct {
    pthread_t thread;
    atomic_bool is_stopping;
    atomic_uint steps;
    atomic_size_t taken;
    atomic_bool is_in_step; /* anybody's */
    atomic_bool has_met;    /* two were in one */
    uint64_t deadline_ms;   /* how long it sleeps; 0: for ever */
} loop;

static size_t take_all(struct replica_events *events) {
    size_t count = 0;
    while (!STAILQ_EMPTY(events)) {
        STAILQ_REMOVE_HEAD(events, link);
        count++;
    }
    return count;
}

static void replica(struct replica_events *events, uint64_t stays_ms) {
    if (atomic_exchange(&loop.is_in_step, true))
        atomic_store(&loop.has_met, true);
    atomic_fetch_add(&loop.taken, take_all(events));
    if (stays_ms > 0)
        usleep((useconds_t)stays_ms * 1000);
    atomic_store(&loop.is_in_step, false);
}

static void *run_loop(void *unused) {
    while (!atomic_load(&loop.is_stopping)) {
        struct replica_events events;
        uint64_t deadline_ms = loop.deadline_ms == 0 ? UINT64_MAX : clock_ms() + loop.deadline_ms;
        event_queue_take(&event_queue, deadline_ms, &events);
        atomic_fetch_add(&loop.steps, 1);
        replica(&events, 0);
    }
    return unused;
}

static enum event_queue_loop loop_state(void) {
    assert_int_equal(pthread_mutex_lock(&event_queue.mutex), 0);
    enum event_queue_loop state = event_queue.loop;
    assert_int_equal(pthread_mutex_unlock(&event_queue.mutex), 0);
    return state;
}

static void wait_until_asleep(void) {
    AWAIT(loop_state() == EVENT_QUEUE_ASLEEP);
}

static void wait_until_taken(size_t count) {
    uint64_t end_ms = clock_ms() + PATIENCE_MS;
    while (atomic_load(&loop.taken) < count && clock_ms() < end_ms)
        usleep(100);
    assert_int_equal(atomic_load(&loop.taken), count);
}

/* ---- The borrower ---------------------------------------------------------------------------- */

static struct {
    atomic_uint steps;
    uint64_t deadline_ms;            /* what the loop is told */
    struct replica_event *left_over; /* comes in during the step */
    uint64_t stays_ms;
} borrower;

static uint64_t run_borrowed(void *context, struct replica_events *events) {
    assert_ptr_equal(context, &borrower);
    atomic_fetch_add(&borrower.steps, 1);
    replica(events, borrower.stays_ms);
    if (borrower.left_over)
        event_queue_post(&event_queue, borrower.left_over);
    borrower.left_over = NULL;
    return borrower.deadline_ms;
}

static int set_up(void **state) {
    (void)state;
    memset(&borrower, 0, sizeof borrower);
    memset(&loop, 0, sizeof loop);
    borrower.deadline_ms = UINT64_MAX;
    event_queue_init(&event_queue);
    event_queue_lend(&event_queue, run_borrowed, &borrower);
    return 0;
}

static void start(void) {
    assert_int_equal(pthread_create(&loop.thread, NULL, run_loop, NULL), 0);
    if (loop.deadline_ms == 0)
        wait_until_asleep();
}

static void stop(void) {
    struct replica_event last = {.kind = REPLICA_STOP};
    atomic_store(&loop.is_stopping, true);
    event_queue_post(&event_queue, &last);
    assert_int_equal(pthread_join(loop.thread, NULL), 0);
    assert_false(atomic_load(&loop.has_met));
}

static int tear_down(void **state) {
    (void)state;
    event_queue_close(&event_queue);
    return 0;
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void what_was_put_is_run_at_once_while_the_loop_sleeps(void **state) {
    (void)state;
    struct replica_event events[] = {{.kind = REPLICA_REQUEST}, {.kind = REPLICA_MESSAGE}};
    start();
    event_queue_put(&event_queue, &events[0]);
    assert_int_equal(event_queue_put_request(&event_queue, &events[1]), STATUS_OK);
    event_queue_run_or_wake(&event_queue);
    assert_int_equal(atomic_load(&borrower.steps), 1);
    assert_int_equal(atomic_load(&loop.taken), 2);
    assert_int_equal(atomic_load(&loop.steps), 0);
    stop();
}

static void nothing_put_is_nothing_to_run(void **state) {
    (void)state;
    start();
    event_queue_run_or_wake(&event_queue);
    assert_int_equal(atomic_load(&borrower.steps), 0);
    assert_int_equal(atomic_load(&loop.steps), 0);
    stop();
}

static void what_is_the_loops_is_left_to_it_with_all_that_came_along(void **state) {
    (void)state;
    struct replica_event mine = {.kind = REPLICA_REQUEST};
    struct callback its = {0};
    start();
    event_queue_put(&event_queue, &mine);
    event_queue_put(&event_queue, callback_of(&its, NULL));
    event_queue_run_or_wake(&event_queue);
    wait_until_taken(2);
    assert_int_equal(atomic_load(&borrower.steps), 0);
    stop();
}

static void a_post_wakes_the_loop(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    start();
    event_queue_post(&event_queue, &event);
    wait_until_taken(1);
    assert_int_equal(atomic_load(&borrower.steps), 0);
    stop();
}

static void the_loop_is_woken_for_a_deadline_that_the_step_brought_nearer(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    start();
    borrower.deadline_ms = clock_ms() + 5;
    event_queue_put(&event_queue, &event);
    event_queue_run_or_wake(&event_queue);
    uint64_t end_ms = clock_ms() + PATIENCE_MS;
    while (atomic_load(&loop.steps) == 0 && clock_ms() < end_ms)
        usleep(100);
    assert_int_not_equal(atomic_load(&loop.steps), 0);
    stop();
}

static void a_nearer_deadline_alone_does_not_wake_the_loop(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    start();
    borrower.deadline_ms = clock_ms() + 3600 * 1000;
    event_queue_put(&event_queue, &event);
    event_queue_run_or_wake(&event_queue);
    assert_int_equal(atomic_load(&borrower.steps), 1);
    assert_int_equal(loop_state(), EVENT_QUEUE_ASLEEP);
    assert_int_equal(atomic_load(&loop.steps), 0);
    stop();
}

static void the_loop_takes_what_came_while_its_step_was_lent(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    struct replica_event later = {.kind = REPLICA_REQUEST};
    start();
    borrower.left_over = &later;
    event_queue_put(&event_queue, &event);
    event_queue_run_or_wake(&event_queue);
    assert_int_equal(atomic_load(&borrower.steps), 1);
    wait_until_taken(2);
    stop();
}

/* Its sleep is over while somebody else is in a step: it waits for him. */
static void the_loop_waits_for_a_step_that_is_lent(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    loop.deadline_ms = 20;
    borrower.stays_ms = 60;
    start();
    wait_until_asleep();
    for (size_t i = 0; i < 5; i++) {
        event_queue_put(&event_queue, &event);
        event_queue_run_or_wake(&event_queue);
        wait_until_taken(i + 1);
    }
    stop(); /* nobody met anybody */
}

static void a_step_that_is_not_lent_is_the_loops(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    event_queue_lend(&event_queue, NULL, NULL);
    start();
    event_queue_put(&event_queue, &event);
    event_queue_run_or_wake(&event_queue);
    wait_until_taken(1);
    assert_int_equal(atomic_load(&borrower.steps), 0);
    stop();
}

static void a_request_after_the_refusal_is_not_taken(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    event_queue_refuse(&event_queue);
    assert_int_equal(event_queue_put_request(&event_queue, &event), STATUS_UNAVAILABLE);
    assert_int_equal(event_queue_post_request(&event_queue, &event), STATUS_UNAVAILABLE);
    event_queue_run_or_wake(&event_queue);
    assert_int_equal(atomic_load(&borrower.steps), 0);
}

/* ---- All at once ----------------------------------------------------------------------------- */

#define POSTERS 3
#define POSTS 20000

static void *post_many(void *argument) {
    struct replica_event *events = argument;
    for (size_t i = 0; i < POSTS; i++) {
        events[i].kind = i % 64 == 0 ? REPLICA_ROOM : REPLICA_REQUEST;
        if (i % 7 == 0) {
            event_queue_post(&event_queue, &events[i]);
        } else {
            event_queue_put(&event_queue, &events[i]);
            if (i % 3 != 0)
                event_queue_run_or_wake(&event_queue);
        }
    }
    event_queue_run_or_wake(&event_queue);
    return NULL;
}

static void all_of_it_is_taken_once_and_in_one_step_at_a_time(void **state) {
    (void)state;
    pthread_t threads[POSTERS];
    struct replica_event *events = calloc((size_t)POSTERS * POSTS, sizeof *events);
    assert_non_null(events);
    loop.deadline_ms = 1;
    start();
    for (size_t i = 0; i < POSTERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, post_many, events + i * POSTS), 0);
    for (size_t i = 0; i < POSTERS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    wait_until_taken((size_t)POSTERS * POSTS);
    stop();
    free(events);
}

static void a_step_that_waits_is_busy_time_but_not_cpu_time(void **state) {
    (void)state;
    struct replica_event event = {.kind = REPLICA_REQUEST};
    borrower.stays_ms = 50;
    start();
    event_queue_put(&event_queue, &event);
    event_queue_run_or_wake(&event_queue);
    stop();
    struct event_queue_busy busy = event_queue_busy(&event_queue);
    assert_true(busy.wall_ns >= borrower.stays_ms * 1000000);
    assert_true(busy.cpu_ns > 0 && busy.cpu_ns < busy.wall_ns);
}

#define QUEUE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        QUEUE_TEST(what_was_put_is_run_at_once_while_the_loop_sleeps),
        QUEUE_TEST(nothing_put_is_nothing_to_run),
        QUEUE_TEST(what_is_the_loops_is_left_to_it_with_all_that_came_along),
        QUEUE_TEST(a_post_wakes_the_loop),
        QUEUE_TEST(the_loop_is_woken_for_a_deadline_that_the_step_brought_nearer),
        QUEUE_TEST(a_nearer_deadline_alone_does_not_wake_the_loop),
        QUEUE_TEST(the_loop_takes_what_came_while_its_step_was_lent),
        QUEUE_TEST(the_loop_waits_for_a_step_that_is_lent),
        QUEUE_TEST(a_step_that_is_not_lent_is_the_loops),
        QUEUE_TEST(a_request_after_the_refusal_is_not_taken),
        QUEUE_TEST(all_of_it_is_taken_once_and_in_one_step_at_a_time),
        QUEUE_TEST(a_step_that_waits_is_busy_time_but_not_cpu_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
