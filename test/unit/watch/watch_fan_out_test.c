/* What many watchers of one revision cost: events that are read, and lists that are made. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "support/watch_fixture.h"

#define WATCHERS 300
#define EVENTS 1000
#define PART_EVENTS 100

struct client {
    struct watch_stream *stream;
    bool is_stalled;
    size_t events;
};

static struct fixture *f;
static struct client clients[WATCHERS];
static uint64_t content;
static size_t lists;

static enum status hear(void *context, void *user, const struct watch_answer *answer) {
    struct client *client = user;
    (void)context;
    if (client->is_stalled && client->events > 0)
        return STATUS_OVERLOAD;
    client->events += answer->count;
    lists += answer->kind == WATCH_EVENTS && answer->content != content;
    content = answer->content;
    return STATUS_OK;
}

static bool hear_again(void *context, void *user, int64_t id) {
    (void)context;
    (void)id;
    ((struct client *)user)->events += EVENTS;
    return true;
}

static int start(void **state) {
    (void)state;
    f = fixture_new(&(struct watch_ports){.send = hear, .repeat = hear_again}, 1000);
    f->part_events = PART_EVENTS;
    lists = 0;
    for (size_t i = 0; i < WATCHERS; i++)
        clients[i] = (struct client){.stream = watch_stream_open(f->engine, &clients[i])};
    return 0;
}

static int stop(void **state) {
    (void)state;
    for (size_t i = 0; i < WATCHERS; i++)
        watch_stream_close(clients[i].stream);
    fixture_free(f);
    return 0;
}

static const char *key_of(size_t number) {
    static char key[FIXTURE_KEY_BYTES_MAX];
    (void)snprintf(key, sizeof key, "%04u", (unsigned)number % EVENTS);
    return key;
}

static void watch_from(struct client *client, size_t first) {
    const struct watch_wish wish = {.span = {bytes_of_text(key_of(first)), kv_smallest_key()}};
    watch_stream_create(client->stream, &wish);
}

static void change_all_keys(void) {
    fixture_settle(f);
    fixture_put(f, key_of(0));
    for (size_t i = 1; i < EVENTS; i++)
        fixture_put_more(f, key_of(i));
    fixture_settle(f);
}

static void a_large_revision_is_scanned_once_and_read_once(void **state) {
    (void)state;
    for (size_t i = 0; i < WATCHERS; i++)
        watch_from(&clients[i], 0);
    change_all_keys();
    for (size_t i = 0; i < WATCHERS; i++)
        assert_int_equal(clients[i].events, EVENTS);
    assert_int_equal(f->lent_count, 2 * EVENTS);
    assert_int_equal(lists, EVENTS / PART_EVENTS);
}

static void watchers_of_different_ranges_share_the_reads(void **state) {
    (void)state;
    for (size_t i = 0; i < WATCHERS; i++)
        watch_from(&clients[i], 3 * i);
    change_all_keys();
    for (size_t i = 0; i < WATCHERS; i++)
        assert_int_equal(clients[i].events, EVENTS - 3 * i);
    assert_int_equal(f->lent_count, 2 * EVENTS);
}

static void watchers_of_one_stream_share_the_reads(void **state) {
    (void)state;
    for (size_t i = 0; i < WATCHERS; i++)
        watch_from(&clients[0], 0);
    change_all_keys();
    assert_int_equal(clients[0].events, WATCHERS * EVENTS);
    assert_int_equal(watch_engine_counts(f->engine).events_total, WATCHERS * EVENTS);
    assert_int_equal(f->lent_count, 2 * EVENTS);
}

static void stalled_watchers_delay_nobody_and_catch_up_together(void **state) {
    (void)state;
    for (size_t i = 0; i < WATCHERS; i++) {
        clients[i].is_stalled = i > 0;
        watch_from(&clients[i], 0);
    }
    change_all_keys();
    assert_int_equal(clients[0].events, EVENTS);
    for (size_t i = 1; i < WATCHERS; i++) {
        clients[i].is_stalled = false;
        watch_stream_unblock(clients[i].stream);
    }
    fixture_settle(f);
    for (size_t i = 0; i < WATCHERS; i++)
        assert_int_equal(clients[i].events, EVENTS);
    assert_int_equal(f->lent_count, 3 * EVENTS - PART_EVENTS);
}

/* These are more matches than the engine collects at once. */
static void many_ranges_get_a_revision_of_one_read_whole(void **state) {
    (void)state;
    f->part_events = 0;
    for (size_t i = 0; i < WATCHERS; i++)
        watch_from(&clients[i], i);
    change_all_keys();
    for (size_t i = 0; i < WATCHERS; i++)
        assert_int_equal(clients[i].events, EVENTS - i);
    assert_int_equal(lists, WATCHERS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_large_revision_is_scanned_once_and_read_once),
        TEST(watchers_of_different_ranges_share_the_reads),
        TEST(watchers_of_one_stream_share_the_reads),
        TEST(stalled_watchers_delay_nobody_and_catch_up_together),
        TEST(many_ranges_get_a_revision_of_one_read_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
