/* The watch engine, driven through its door with a history in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "support/watch_fixture.h"

/* A client writes down what it is sent:
 *
 *     +ID@REV   created              !REASON   refused           -ID        cancelled
 *     xID@REV   compacted            =ID@REV   progress          ID:+a,-b   events */
struct client {
    char heard[512];
    size_t room; /* answers that it takes before it blocks */
    size_t handled;
    size_t freed_bytes;
    enum status failed;
    uint64_t content;
    bool has_previous;
    struct watch_stream *stream;
};

static struct fixture *f;
static struct client client;
static struct client other;

static void hear(struct client *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void hear(struct client *c, const char *format, ...) {
    size_t len = strlen(c->heard);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(c->heard + len, sizeof c->heard - len, format, arguments);
    va_end(arguments);
}

static void hear_events(struct client *c, const struct watch_answer *answer) {
    c->content = answer->content;
    c->has_previous = answer->has_previous;
    hear(c, " %d:", (int)answer->id);
    for (size_t i = 0; i < answer->count; i++)
        hear(c, "%s%c%.*s", i > 0 ? "," : "", answer->events[i]->is_delete ? '-' : '+',
             (int)answer->events[i]->item.key.len, (const char *)answer->events[i]->item.key.data);
}

static enum status hear_answer(void *context, void *user, const struct watch_answer *answer) {
    (void)context;
    struct client *c = user;
    int id = (int)answer->id;
    int revision = (int)answer->revision;
    if (c->room == 0)
        return STATUS_OVERLOAD;
    c->room--;
    switch (answer->kind) {
    case WATCH_CREATED: hear(c, " +%d@%d", id, revision); break;
    case WATCH_REFUSED:
        hear(c, " !%s", answer->reason);
        assert_int_equal(id, WATCH_NO_ID);
        break;
    case WATCH_CANCELLED: hear(c, " -%d", id); break;
    case WATCH_COMPACTED: hear(c, " x%d@%d", id, (int)answer->compact_revision); break;
    case WATCH_EVENTS: hear_events(c, answer); break;
    case WATCH_PROGRESS: hear(c, " =%d@%d", id, revision); break;
    }
    return STATUS_OK;
}

static void count_handled(void *context, void *user) {
    (void)context;
    ((struct client *)user)->handled++;
}

static void count_freed(void *context, void *user, size_t bytes) {
    (void)context;
    ((struct client *)user)->freed_bytes += bytes;
}

static void note_failure(void *context, void *user, enum status status) {
    (void)context;
    ((struct client *)user)->failed = status;
}

static void enter(struct client *c) {
    *c = (struct client){.room = SIZE_MAX};
    c->stream = watch_stream_open(f->engine, c);
}

static int start(void **state) {
    (void)state;
    f = fixture_new(&(struct watch_ports){.send = hear_answer,
                                          .handled = count_handled,
                                          .freed = count_freed,
                                          .fail = note_failure},
                    1000);
    enter(&client);
    enter(&other);
    return 0;
}

static int stop(void **state) {
    (void)state;
    watch_stream_close(client.stream);
    watch_stream_close(other.stream);
    fixture_free(f);
    return 0;
}

static struct watch_wish wish_of(const char *key, const char *end, int64_t from) {
    return (struct watch_wish){.span = {.key = bytes_of_text(key), .end = bytes_of_text(end)},
                               .from = from};
}

static void watch(struct client *c, const char *key, const char *end, int64_t from) {
    struct watch_wish wish = wish_of(key, end, from);
    watch_stream_create(c->stream, &wish);
}

static void watch_settled(struct client *c, const char *key, const char *end, int64_t from) {
    watch(c, key, end, from);
    fixture_settle(f);
}

/* All that the client has heard since the last time. */
static void expect(struct client *c, const char *heard) {
    fixture_settle(f);
    assert_string_equal(c->heard, heard);
    c->heard[0] = '\0';
}

/* ---- What a watcher sees --------------------------------------------------------------------- */

static void sends_changes_of_its_key_from_the_next_revision_on(void **state) {
    (void)state;
    fixture_put(f, "a");
    watch(&client, "a", "", 0);
    expect(&client, " +0@2");
    fixture_put(f, "a");
    fixture_put(f, "b");
    fixture_delete(f, "a");
    expect(&client, " 0:+a,-a");
}

static void sends_changes_of_a_range(void **state) {
    (void)state;
    watch_settled(&client, "b", "d", 0);
    watch_settled(&client, "c", (const char[]){'\0', '\0'}, 0);
    struct watch_wish all = wish_of("", "", 0);
    all.span.end = bytes_of("\0", 1);
    watch_stream_create(client.stream, &all);
    expect(&client, " +0@1 +1@1 +2@1");
    fixture_put(f, "a");
    expect(&client, " 2:+a");
    fixture_put(f, "b");
    fixture_put(f, "d");
    fixture_settle(f);
    assert_non_null(strstr(client.heard, " 0:+b"));
    assert_non_null(strstr(client.heard, " 2:+b,+d"));
    client.heard[0] = '\0';
}

static void reads_history_from_an_old_revision(void **state) {
    (void)state;
    fixture_put(f, "a");
    fixture_put(f, "b");
    fixture_delete(f, "a");
    f->revisions_max = 1;
    watch(&client, "a", "z", 3);
    expect(&client, " +0@4 0:+b 0:-a");
    fixture_put(f, "a");
    expect(&client, " 0:+a");
}

static void waits_for_a_revision_to_come(void **state) {
    (void)state;
    watch(&client, "a", "", 4);
    expect(&client, " +0@1");
    fixture_put(f, "a");
    fixture_put(f, "a");
    fixture_put(f, "a");
    expect(&client, " 0:+a");
}

static void filters_puts_or_deletes(void **state) {
    (void)state;
    struct watch_wish wish = wish_of("a", "", 0);
    wish.drops_puts = true;
    watch_stream_create(client.stream, &wish);
    wish.drops_deletes = true;
    watch_stream_create(client.stream, &wish);
    fixture_settle(f);
    fixture_put(f, "a");
    fixture_delete(f, "a");
    expect(&client, " +0@1 +1@1 0:-a");
}

static void sends_previous_items_to_those_who_want_them(void **state) {
    (void)state;
    fixture_put(f, "a");
    watch_settled(&client, "a", "", 0);
    struct watch_wish wish = wish_of("a", "", 0);
    wish.wants_previous = true;
    watch_stream_create(other.stream, &wish);
    expect(&other, " +0@2");
    for (int i = 0; i < 2; i++) {
        fixture_put(f, "a");
        expect(&other, " 0:+a");
        assert_true(other.has_previous);
        assert_false(client.has_previous);
    }
    expect(&client, " +0@2 0:+a 0:+a");
}

static void reads_previous_items_only_where_a_lagging_watcher_has_events(void **state) {
    (void)state;
    for (int i = 0; i < 40; i++)
        fixture_put(f, i == 21 ? "a" : "b");
    struct watch_wish wish = wish_of("a", "", 2);
    size_t costly_reads = 0;
    wish.wants_previous = true;
    f->revisions_max = 2;
    watch_stream_create(client.stream, &wish);
    assert_true(fixture_serve(f, WATCH_READER_NEWEST));
    do
        costly_reads += f->reads[WATCH_READER_BEHIND].wants_previous;
    while (fixture_serve(f, WATCH_READER_BEHIND));
    expect(&client, " +0@41 0:+a");
    assert_true(client.has_previous);
    assert_int_equal(costly_reads, 3); /* the first, the event's and the next */
}

/* The first read was begun before anybody wanted previous items. */

static void never_divides_a_revision(void **state) {
    (void)state;
    fixture_put(f, "a");
    fixture_put_more(f, "b");
    fixture_put_more(f, "c");
    f->revisions_max = 1;
    watch(&client, "a", "c", 1);
    expect(&client, " +0@2 0:+a,+b");
}

static void ends_a_watcher_whose_past_was_compacted(void **state) {
    (void)state;
    for (int i = 0; i < 5; i++)
        fixture_put(f, "a");
    f->compact_revision = 4;
    watch_settled(&client, "a", "", 3);
    watch_settled(&client, "a", "", 4);
    expect(&client, " +0@6 x0@4 +1@6 1:+a,+a,+a");
    watch_stream_ask_progress(client.stream);
    expect(&client, " =-1@6");
}

static void watch_hidden(const char *key, int64_t from, int64_t hidden_until) {
    struct watch_wish wish = wish_of(key, "", from);
    wish.hidden_until = hidden_until;
    watch_stream_create(client.stream, &wish);
    fixture_settle(f);
}

static void a_hiding_ends_only_a_watcher_that_has_missed_an_event(void **state) {
    (void)state;
    fixture_put(f, "early");
    fixture_put(f, "quiet");
    fixture_put(f, "other");
    fixture_put(f, "last");
    watch_hidden("early", 2, 5);
    watch_hidden("last", 4, 5);
    watch_hidden("last", 5, 5);
    watch_hidden("quiet", 4, 5);
    expect(&client, " +0@5 x0@5 +1@5 x1@5 +2@5 2:+last +3@5");
    fixture_put(f, "quiet");
    fixture_put(f, "early");
    expect(&client, " 3:+quiet");
}

static void a_blocked_client_gets_no_hidden_event(void **state) {
    (void)state;
    fixture_put(f, "a");
    fixture_put(f, "a");
    client.room = 1;
    watch_hidden("a", 2, 3);
    client.room = SIZE_MAX;
    watch_stream_unblock(client.stream);
    expect(&client, " +0@3 x0@3");
}

static void reports_the_memory_of_watchers_that_are_gone(void **state) {
    (void)state;
    for (int i = 0; i < 5; i++)
        fixture_put(f, "a");
    f->compact_revision = 4;
    watch_settled(&client, "compacted", "", 3);
    assert_int_equal(client.freed_bytes, strlen("compacted"));
    watch_settled(&client, "a", "b", 0);
    client.room = 0;
    watch_settled(&client, "z", "refused", 0);
    watch_stream_cancel(client.stream, 0);
    watch_stream_cancel(client.stream, 1);
    fixture_settle(f);
    assert_int_equal(client.freed_bytes, strlen("compacted"));
    client.room = SIZE_MAX;
    watch_stream_unblock(client.stream);
    fixture_settle(f);
    assert_int_equal(client.freed_bytes, 3 * WATCH_WATCHER_BYTES + strlen("compactedabzrefused"));
}

static void refuses_a_watcher_without_memory_in_its_turn(void **state) {
    (void)state;
    watch(&client, "a", "", 0);
    watch_stream_create(client.stream, &(struct watch_wish){.lacks_memory = true});
    watch(&client, "b", "", 0);
    expect(&client, " +0@1 !" WATCH_LACKS_MEMORY_TEXT " +1@1");
    assert_int_equal(client.freed_bytes, 0);
}

static void the_id_of_an_ended_watcher_is_free_once_it_is_cancelled(void **state) {
    (void)state;
    struct watch_wish wish = wish_of("a", "", 1);
    wish.id = 7;
    for (int i = 0; i < 5; i++)
        fixture_put(f, "a");
    f->compact_revision = 6;
    watch_stream_create(client.stream, &wish);
    fixture_settle(f);
    wish.from = 0;
    watch_stream_create(client.stream, &wish);
    watch_stream_cancel(client.stream, 7);
    watch_stream_create(client.stream, &wish);
    expect(&client, " +7@6 x7@6 !mvcc: duplicate watch ID provided on the WatchStream -7 +7@6");
}

/* ---- Ids and refusals ------------------------------------------------------------------------ */

static void chooses_ids_that_are_free(void **state) {
    (void)state;
    struct watch_wish wish = wish_of("a", "", 0);
    wish.id = 1;
    watch_stream_create(client.stream, &wish);
    watch(&client, "a", "", 0);
    watch(&client, "a", "", 0);
    watch_stream_create(client.stream, &wish);
    expect(&client, " +1@1 +0@1 +2@1 !mvcc: duplicate watch ID provided on the WatchStream");
    watch(&other, "a", "", 0);
    expect(&other, " +0@1");
}

static void refuses_what_makes_no_sense(void **state) {
    (void)state;
    watch(&client, "b", "a", 0);
    expect(&client, " !mvcc: watcher range is empty");
    watch(&client, "b", "a", -1);
    expect(&client, " !etcdserver: mvcc: required revision has been compacted");
    assert_int_equal(client.handled, 2);
}

static void cancels_in_the_order_of_requests(void **state) {
    (void)state;
    watch(&client, "a", "", 0);
    watch_stream_cancel(client.stream, 0);
    watch_stream_cancel(client.stream, 0);
    watch_stream_cancel(client.stream, 7);
    expect(&client, " +0@1 -0");
    fixture_put(f, "a");
    expect(&client, "");
    assert_int_equal(client.handled, 4);
}

/* ---- Progress -------------------------------------------------------------------------------- */

static void answers_progress_after_all_events(void **state) {
    (void)state;
    watch_settled(&client, "a", "", 0);
    fixture_put(f, "a");
    watch_stream_ask_progress(client.stream);
    assert_true(fixture_serve(f, WATCH_READER_NEWEST));
    assert_string_equal(client.heard, " +0@1");
    expect(&client, " +0@1 0:+a =-1@2");
}

static void answers_progress_once_history_is_read(void **state) {
    (void)state;
    fixture_put(f, "a");
    watch(&client, "a", "", 1);
    watch(&client, "b", "", 0);
    watch_stream_ask_progress(client.stream);
    assert_true(fixture_serve(f, WATCH_READER_NEWEST));
    expect(&client, " +0@2 +1@2 0:+a =-1@2");
}

static void answers_no_progress_without_a_watcher_that_has_begun(void **state) {
    (void)state;
    watch_stream_ask_progress(client.stream);
    expect(&client, "");
    watch(&client, "a", "", 3);
    watch_stream_ask_progress(client.stream);
    expect(&client, " +0@1");
    fixture_put(f, "b");
    fixture_put(f, "b");
    expect(&client, "");
    watch_stream_ask_progress(client.stream);
    expect(&client, " =-1@3");
}

static void tells_idle_watchers_of_progress(void **state) {
    (void)state;
    struct watch_wish wish = wish_of("a", "", 0);
    watch_engine_tick(f->engine, 500);
    assert_int_equal(watch_engine_deadline_ms(f->engine), UINT64_MAX);
    watch_settled(&client, "a", "", 0);
    wish.wants_progress = true;
    watch_stream_create(client.stream, &wish);
    fixture_settle(f);
    assert_int_equal(watch_engine_deadline_ms(f->engine), 1500);
    fixture_put(f, "b");
    fixture_settle(f);
    watch_engine_tick(f->engine, 1499);
    expect(&client, " +0@1 +1@1");
    watch_engine_tick(f->engine, 1500);
    expect(&client, " =1@2");
    fixture_put(f, "a");
    fixture_settle(f);
    client.heard[0] = '\0';
    watch_engine_tick(f->engine, 2500);
    expect(&client, "");
    watch_engine_tick(f->engine, 3500);
    expect(&client, " =1@3");
    watch_stream_cancel(client.stream, 1);
    fixture_settle(f);
    watch_engine_tick(f->engine, 4500);
    assert_int_equal(watch_engine_deadline_ms(f->engine), UINT64_MAX);
}

/* ---- Slow clients, and none ------------------------------------------------------------------ */

static void a_client_that_does_not_read_reads_history_later(void **state) {
    (void)state;
    watch_settled(&client, "a", "", 0);
    watch_settled(&client, "b", "", 0);
    watch_settled(&other, "a", "", 0);
    client.room = 1;
    for (int i = 0; i < 3; i++) {
        fixture_put(f, "a");
        fixture_settle(f);
    }
    watch_stream_ask_progress(client.stream);
    expect(&other, " +0@1 0:+a 0:+a 0:+a");
    expect(&client, " +0@1 +1@1 0:+a");
    assert_int_equal(watch_engine_counts(f->engine).behind, 1);
    client.room = SIZE_MAX;
    watch_stream_unblock(client.stream);
    expect(&client, " 0:+a,+a =-1@4");
    assert_int_equal(watch_engine_counts(f->engine).behind, 0);
}

static void requests_wait_for_a_blocked_client(void **state) {
    (void)state;
    client.room = 1;
    watch(&client, "a", "", 0);
    watch(&client, "b", "", 0);
    watch_stream_cancel(client.stream, 0);
    expect(&client, " +0@1");
    assert_int_equal(client.handled, 1);
    client.room = SIZE_MAX;
    watch_stream_unblock(client.stream);
    expect(&client, " +1@1 -0");
}

static void a_blocked_client_learns_of_compaction_later(void **state) {
    (void)state;
    watch_settled(&client, "a", "", 0);
    client.room = 0;
    for (int i = 0; i < 3; i++) {
        fixture_put(f, "a");
        fixture_settle(f);
    }
    f->compact_revision = 4;
    client.room = SIZE_MAX;
    watch_stream_unblock(client.stream);
    expect(&client, " +0@1 x0@4");
}

static void compaction_may_overtake_those_that_are_level(void **state) {
    (void)state;
    watch_settled(&client, "a", "", 0);
    watch_settled(&client, "a", "", 4);
    for (int i = 0; i < 4; i++)
        fixture_put(f, "a");
    f->compact_revision = 3;
    expect(&client, " +0@1 +1@1 x0@3 1:+a,+a");
}

static void reads_nothing_while_nobody_watches(void **state) {
    (void)state;
    assert_int_equal(f->read_count, 0);
    watch_settled(&client, "a", "", 0);
    watch_stream_cancel(client.stream, 0);
    fixture_settle(f);
    fixture_put(f, "a");
    fixture_settle(f);
    size_t reads = f->read_count;
    for (int i = 0; i < 10; i++) {
        fixture_put(f, "a");
        fixture_settle(f);
    }
    assert_int_equal(f->read_count, reads);
    watch(&client, "a", "", 0);
    expect(&client, " +0@1 -0 +1@12");
    fixture_put(f, "a");
    expect(&client, " 1:+a");
}

static void equal_watchers_share_what_is_encoded(void **state) {
    (void)state;
    watch_settled(&client, "a", "", 0);
    watch_settled(&other, "a", "", 0);
    fixture_put(f, "a");
    fixture_settle(f);
    uint64_t content = client.content;
    assert_int_equal(other.content, content);
    fixture_put(f, "a");
    fixture_settle(f);
    assert_int_not_equal(client.content, content);
    assert_int_equal(other.content, client.content);
}

static void ends_all_streams_when_history_cannot_be_read(void **state) {
    (void)state;
    watch_settled(&client, "a", "", 0);
    f->is_reading[WATCH_READER_LEVEL] = false;
    watch_engine_take(f->engine, WATCH_READER_LEVEL,
                      &(struct watch_history){.status = STATUS_CORRUPT});
    assert_int_equal(client.failed, STATUS_CORRUPT);
    assert_int_equal(other.failed, STATUS_CORRUPT);
    assert_int_equal(watch_engine_counts(f->engine).watchers, 0);
    watch(&client, "a", "", 0);
    expect(&client, " +0@1");
}

#define WATCH_TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void) {
    const struct CMUnitTest tests[] = {
        WATCH_TEST(sends_changes_of_its_key_from_the_next_revision_on),
        WATCH_TEST(sends_changes_of_a_range),
        WATCH_TEST(reads_history_from_an_old_revision),
        WATCH_TEST(waits_for_a_revision_to_come),
        WATCH_TEST(filters_puts_or_deletes),
        WATCH_TEST(sends_previous_items_to_those_who_want_them),
        WATCH_TEST(reads_previous_items_only_where_a_lagging_watcher_has_events),
        WATCH_TEST(never_divides_a_revision),
        WATCH_TEST(ends_a_watcher_whose_past_was_compacted),
        WATCH_TEST(a_hiding_ends_only_a_watcher_that_has_missed_an_event),
        WATCH_TEST(a_blocked_client_gets_no_hidden_event),
        WATCH_TEST(the_id_of_an_ended_watcher_is_free_once_it_is_cancelled),
        WATCH_TEST(reports_the_memory_of_watchers_that_are_gone),
        WATCH_TEST(refuses_a_watcher_without_memory_in_its_turn),
        WATCH_TEST(chooses_ids_that_are_free),
        WATCH_TEST(refuses_what_makes_no_sense),
        WATCH_TEST(cancels_in_the_order_of_requests),
        WATCH_TEST(answers_progress_after_all_events),
        WATCH_TEST(answers_progress_once_history_is_read),
        WATCH_TEST(answers_no_progress_without_a_watcher_that_has_begun),
        WATCH_TEST(tells_idle_watchers_of_progress),
        WATCH_TEST(a_client_that_does_not_read_reads_history_later),
        WATCH_TEST(requests_wait_for_a_blocked_client),
        WATCH_TEST(a_blocked_client_learns_of_compaction_later),
        WATCH_TEST(compaction_may_overtake_those_that_are_level),
        WATCH_TEST(reads_nothing_while_nobody_watches),
        WATCH_TEST(equal_watchers_share_what_is_encoded),
        WATCH_TEST(ends_all_streams_when_history_cannot_be_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
