/* Random writes, watchers, slow clients and compactions. Every watcher is sent each change of its
 * keys once and in order, none after a progress answer that covers it, and all in the end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "support/chance.h"
#include "support/watch_fixture.h"

#define RUNS 200
#define STEPS 1500
#define STREAMS 6
#define IDS 8

/* What a client knows of one of its watchers. */
struct view {
    bool is_live;
    bool has_ended; /* by compaction: its id is free once it is cancelled */
    struct watch_wish wish;
    char key[2];
    char end[2];
    size_t place;     /* in the history: all before it were sent, or are not for it */
    int64_t promised; /* it was told to have seen everything up to here */
};

struct client {
    struct watch_stream *stream;
    size_t room;
    struct view views[IDS];
    struct view asked[IDS]; /* not yet created */
    bool is_blocked;
    const struct view *owner; /* has got a part of a revision, and not yet the last one */
    int64_t large_revision;   /* of the last part */
};

static struct fixture *f;
static struct chance chance;
static struct client clients[STREAMS];

/* ---- The simple way to say what a watcher sees ----------------------------------------------- */

static bool wants(const struct view *view, const struct kv_event *event) {
    const struct watch_wish *wish = &view->wish;
    struct bytes key = event->item.key;
    if (event->item.mod_revision < wish->from ||
        (event->is_delete ? wish->drops_deletes : wish->drops_puts))
        return false;
    if (wish->span.end.len == 0)
        return bytes_equal(key, wish->span.key);
    return bytes_compare(key, wish->span.key) >= 0 &&
           (wish->span.end.data[0] == 0 || bytes_compare(key, wish->span.end) < 0);
}

static size_t find_next(const struct view *view) {
    size_t place = view->place;
    while (place < f->count && !wants(view, &f->events[place]))
        place++;
    return place;
}

static size_t place_of(int64_t revision) {
    size_t place = 0;
    while (place < f->count && f->events[place].item.mod_revision < revision)
        place++;
    return place;
}

/* ---- What clients hear ----------------------------------------------------------------------- */

static void check_event(struct view *view, const struct kv_event *event, bool has_previous) {
    size_t place = find_next(view);
    const struct kv_event *expected = &f->events[place];
    assert_true(place < f->count);
    assert_int_equal(event->item.mod_revision, expected->item.mod_revision);
    assert_true(bytes_equal(event->item.key, expected->item.key));
    assert_true(event->item.mod_revision > view->promised);
    assert_int_equal(has_previous, view->wish.wants_previous);
    if (has_previous)
        assert_int_equal(event->has_previous, expected->has_previous);
    view->place = place + 1;
}

static void check_events(struct view *view, const struct watch_answer *answer) {
    const struct kv_event *last = answer->events[answer->count - 1];
    assert_true(view->is_live && answer->count > 0);
    for (size_t i = 0; i < answer->count; i++)
        check_event(view, answer->events[i], answer->has_previous);
    assert_true(answer->revision >= last->item.mod_revision);
    size_t next = find_next(view);
    assert_int_equal(answer->has_more,
                     next < f->count && f->events[next].item.mod_revision <= answer->revision);
}

static void check_progress(struct client *client, const struct watch_answer *answer) {
    for (int64_t id = 0; id < IDS; id++) {
        struct view *view = &client->views[id];
        if (!view->is_live || (answer->id != WATCH_NO_ID && answer->id != id))
            continue;
        size_t next = find_next(view);
        assert_true(next == f->count || f->events[next].item.mod_revision > answer->revision);
        view->promised = answer->revision;
    }
}

static void begin(struct client *client, const struct watch_answer *answer) {
    struct view *view = &client->views[answer->id];
    int64_t from = client->asked[answer->id].wish.from;
    assert_false(view->is_live);
    *view = client->asked[answer->id];
    view->wish.span.key.data = (uint8_t *)view->key;
    view->wish.span.end.data = (uint8_t *)view->end;
    view->place = place_of(from != 0 ? from : answer->revision + 1);
    view->is_live = true;
    client->asked[answer->id].is_live = false;
}

static enum status hear(void *context, void *user, const struct watch_answer *answer) {
    struct client *client = user;
    struct view *view = answer->id >= 0 ? &client->views[answer->id] : NULL;
    (void)context;
    assert_false(client->is_blocked);
    client->is_blocked = client->room == 0;
    if (client->is_blocked)
        return STATUS_OVERLOAD;
    client->room--;
    assert_true(client->owner == NULL || client->owner == view);
    client->owner = answer->has_more ? view : NULL;
    client->large_revision = answer->is_part ? answer->revision : 0;
    switch (answer->kind) {
    case WATCH_CREATED: begin(client, answer); break;
    case WATCH_REFUSED: break;
    case WATCH_COMPACTED:
        assert_true(view->place == f->count || view->wish.from == 1 ||
                    f->events[view->place].item.mod_revision < answer->compact_revision);
        view->is_live = false;
        view->has_ended = true;
        break;
    case WATCH_CANCELLED:
        assert_true(view->is_live || view->has_ended);
        view->is_live = view->has_ended = false;
        break;
    case WATCH_EVENTS: check_events(view, answer); break;
    case WATCH_PROGRESS: check_progress(client, answer); break;
    }
    return STATUS_OK;
}

static bool hear_again(void *context, void *user, int64_t id) {
    struct client *client = user;
    struct view *view = &client->views[id];
    (void)context;
    if (chance_one_in(&chance, 3))
        return false;
    assert_null(client->owner);
    assert_int_equal(f->events[find_next(view)].item.mod_revision, client->large_revision);
    view->place = place_of(client->large_revision + 1);
    return true;
}

static void fail_test(void *context, void *user, enum status status) {
    (void)context;
    (void)user;
    fail_msg("%s", status_text(status));
}

/* ---- What happens ---------------------------------------------------------------------------- */

static const char *random_key(void) {
    static const char *const keys[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    return keys[chance_below(&chance, 8)];
}

static void write_something(void) {
    if (chance_one_in(&chance, 4))
        fixture_delete(f, random_key());
    else
        fixture_put(f, random_key());
    while (chance_one_in(&chance, 3))
        fixture_put_more(f, random_key());
}

static int64_t random_revision(void) {
    int64_t revision = f->revision - (int64_t)chance_below(&chance, 40) + 5;
    return chance_one_in(&chance, 2) || revision < 1 ? 0 : revision;
}

/* Ids are the test's own, so that it knows which answer belongs to which wish. */
static void create(struct client *client) {
    int64_t id = 1 + (int64_t)chance_below(&chance, IDS - 1);
    struct view *view = &client->asked[id];
    if (client->views[id].is_live || view->is_live)
        return;
    if (client->views[id].has_ended)
        watch_stream_cancel(client->stream, id);
    *view = (struct view){.is_live = true};
    view->key[0] = *random_key();
    view->end[0] = *random_key();
    size_t end_len = 1;
    if (chance_one_in(&chance, 3))
        view->end[0] = 0;
    else if (view->end[0] <= view->key[0])
        end_len = 0;
    view->wish = (struct watch_wish){
        .id = id,
        .span = {.key = bytes_of(view->key, 1), .end = bytes_of(view->end, end_len)},
        .from = random_revision(),
        .wants_previous = chance_one_in(&chance, 2),
        .drops_puts = chance_one_in(&chance, 8),
        .drops_deletes = chance_one_in(&chance, 8),
        .wants_progress = chance_one_in(&chance, 2),
    };
    watch_stream_create(client->stream, &view->wish);
}

static void unblock(struct client *client) {
    client->room = chance_below(&chance, 30);
    if (!client->is_blocked)
        return;
    client->is_blocked = false;
    watch_stream_unblock(client->stream);
}

static void open_again(struct client *client) {
    watch_stream_close(client->stream);
    *client = (struct client){.room = 10};
    client->stream = watch_stream_open(f->engine, client);
}

static void ask_something(struct client *client) {
    switch (chance_below(&chance, 8)) {
    case 0: watch_stream_cancel(client->stream, (int64_t)chance_below(&chance, IDS)); return;
    case 1: watch_stream_ask_progress(client->stream); return;
    case 2:
    case 3: unblock(client); return;
    case 4:
        if (chance_one_in(&chance, 10))
            open_again(client);
        return;
    default: create(client);
    }
}

static void step(uint64_t now_ms) {
    uint64_t dice = chance_below(&chance, 100);
    f->revisions_max = chance_below(&chance, 6);
    if (dice < 30)
        write_something();
    else if (dice < 55)
        ask_something(&clients[chance_below(&chance, STREAMS)]);
    else if (dice < 57 && f->compact_revision < f->revision)
        f->compact_revision = f->revision - (int64_t)chance_below(&chance, 10);
    else if (dice < 60)
        watch_engine_tick(f->engine, now_ms);
    else
        (void)fixture_serve(f, (enum watch_reader)chance_below(&chance, WATCH_READERS));
}

/* Everybody reads again, and is sent all that is left. */
static void finish(void) {
    for (int i = 0; i < STREAMS; i++) {
        clients[i].room = SIZE_MAX;
        if (clients[i].is_blocked) {
            clients[i].is_blocked = false;
            watch_stream_unblock(clients[i].stream);
        }
        watch_stream_ask_progress(clients[i].stream);
    }
    fixture_settle(f);
    for (int i = 0; i < STREAMS; i++)
        for (int id = 0; id < IDS; id++)
            if (clients[i].views[id].is_live)
                assert_int_equal(find_next(&clients[i].views[id]), f->count);
    assert_int_equal(watch_engine_counts(f->engine).behind, 0);
}

static void run(void) {
    f = fixture_new(&(struct watch_ports){.send = hear, .repeat = hear_again, .fail = fail_test},
                    50);
    f->part_events = chance_below(&chance, 3);
    for (int i = 0; i < STREAMS; i++) {
        clients[i] = (struct client){.room = 10};
        clients[i].stream = watch_stream_open(f->engine, &clients[i]);
    }
    for (uint64_t i = 0; i < STEPS; i++)
        step(i);
    finish();
    for (int i = 0; i < STREAMS; i++)
        watch_stream_close(clients[i].stream);
    fixture_free(f);
}

static void every_watcher_sees_every_change_once_and_in_order(void **state) {
    (void)state;
    chance = chance_new();
    for (int i = 0; i < RUNS; i++)
        run();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_watcher_sees_every_change_once_and_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
