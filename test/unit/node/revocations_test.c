/* The pages that take revocations once the first list is full. */
#include "node/revocations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static constexpr uint64_t DAY_MS = 24 * 3600 * 1000;

struct page {
    uint8_t data[256];
    size_t len;
};

static struct revocation revocation_of(const char *user, const char *serial, uint64_t time_ms) {
    return (struct revocation){.user = bytes_of_text(user),
                               .serial = bytes_of_text(serial),
                               .issued_until_ms = time_ms};
}

static void add(struct page *page, struct revocation revocation, uint64_t now_ms) {
    const struct page old = *page;
    struct wire_writer w = wire_writer_of(page->data, sizeof page->data);
    revocations_add_to_page(bytes_of(old.data, old.len), revocation, now_ms, &w);
    assert_false(w.has_failed);
    page->len = w.len;
}

static bool has(const struct page *page, struct revocation revocation) {
    return revocations_have(bytes_of(page->data, page->len), &revocation);
}

static void a_page_drops_only_certificates_that_expired_a_day_ago(void **state) {
    (void)state;
    const struct revocation expired = revocation_of("ann", "0A", DAY_MS);
    const struct revocation kept[] = {revocation_of("ann", "0B", DAY_MS + 1),
                                      revocation_of("ann", "0C", 0), revocation_of("ann", "", 1)};
    struct page page = {0};
    add(&page, expired, 0);
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        add(&page, kept[i], 0);
    assert_true(has(&page, expired));
    add(&page, revocation_of("bob", "", 1), 2 * DAY_MS + 1);
    assert_false(has(&page, expired));
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        assert_true(has(&page, kept[i]));
}

static void a_page_keeps_the_later_cutoff_and_begins_with_the_added_user(void **state) {
    (void)state;
    struct page page = {0};
    add(&page, revocation_of("ann", "", 2000), 0);
    add(&page, revocation_of("bob", "", 1000), 0);
    size_t len = page.len;
    add(&page, revocation_of("ann", "", 1000), 0);
    assert_int_equal(page.len, len);
    assert_true(has(&page, revocation_of("ann", "", 2000)));
    assert_false(has(&page, revocation_of("ann", "", 2001)));
    struct wire_reader r = wire_reader_of(bytes_of(page.data, page.len));
    assert_true(bytes_equal(revocation_get(&r).user, bytes_of_text("ann")));
}

static void every_list_has_a_name_of_its_own(void **state) {
    (void)state;
    uint8_t memory[REVOCATIONS_NAME_BYTES];
    for (size_t number = 0; number < REVOCATION_LISTS; number++)
        assert_int_equal(revocations_number_of(revocations_name(number, memory)), number);
    assert_false(revocations_is_name(bytes_of_text(REVOCATIONS_SETTING "/")));
}

/* Stored pages are found by this hash, so it must never change. */
static void a_revocation_stays_on_its_page(void **state) {
    (void)state;
    assert_int_equal(revocations_page_of(bytes_of_text("ann"), bytes_of_text("0A")), 54);
}

/* ---- Merging --------------------------------------------------------------------------------- */

static void count(void *counts, const struct revocation *, bool is_kept) {
    ((size_t *)counts)[is_kept]++;
}

static struct bytes list_of(struct arena *memory, size_t first, size_t end, size_t step, int width,
                            uint64_t time_ms) {
    const size_t capacity = (end - first) * ((size_t)width + 16);
    struct wire_writer w = wire_writer_of(arena_take(memory, capacity), capacity);
    char user[KEY_BYTES_MAX + 1];
    for (size_t i = first; i < end; i += step) {
        (void)snprintf(user, sizeof user, "%0*zu", width, i);
        const struct revocation revocation = revocation_of(user, i % 3 == 0 ? "0A" : "", time_ms);
        revocation_put(&w, &revocation);
    }
    assert_false(w.has_failed);
    return bytes_of(w.data, w.len);
}

/* As the commands would. */
static bool add_one(struct bytes *lists, struct revocation revocation, struct arena *memory) {
    static uint8_t data[REVOCATIONS_FIRST_BYTES_MAX];
    size_t number = revocations_page_of(revocation.user, revocation.serial);
    if (revocations_have(lists[0], &revocation) || revocations_have(lists[number], &revocation))
        return false;
    struct wire_writer w = wire_writer_of(data, sizeof data);
    revocations_add(lists[0], revocation, &w);
    if (w.has_failed) {
        w = wire_writer_of(data, REVOCATIONS_PAGE_BYTES_MAX);
        revocations_add_to_page(lists[number], revocation, 0, &w);
    } else {
        number = 0;
    }
    lists[number] = arena_keep(memory, bytes_of(data, w.len));
    return true;
}

/* The first list overflows, and both of its earlier rounds get earlier and later cutoffs. */
static void a_merge_has_the_result_of_one_command_for_each_revocation(void **) {
    struct arena memory = {};
    struct bytes merged[REVOCATION_LISTS] = {list_of(&memory, 0, 1050, 1, KEY_BYTES_MAX, 5)};
    struct bytes expected[REVOCATION_LISTS] = {merged[0]};
    for (uint64_t round = 0; round < 3; round++) {
        const uint64_t time_ms = round == 1 ? 4 : 6 + 200 * round;
        const struct bytes added[REVOCATION_LISTS] = {list_of(&memory, 1020 + round, 1400,
                                                              round + 1, KEY_BYTES_MAX, time_ms),
                                                      list_of(&memory, 1040, 1100, 7, KEY_BYTES_MAX,
                                                              time_ms + 1)};
        size_t counts[2] = {}, kept_count = 0;
        assert_true(revocations_merge(merged, added, &memory, count, counts));
        for (size_t number = 0; number < 2; number++)
            for (struct wire_reader r = wire_reader_of(added[number]); r.len > 0;)
                kept_count += add_one(expected, revocation_get(&r), &memory);
        assert_int_equal(counts[true], kept_count);
        assert_int_equal(counts[false], 0);
        for (size_t number = 0; number < REVOCATION_LISTS; number++)
            assert_true(bytes_equal(merged[number], expected[number]));
    }
    arena_close(&memory);
}

/* One command for each would take many minutes. */
static void a_merge_fills_all_lists_and_reports_what_does_not_fit(void **) {
    struct arena memory = {};
    struct bytes lists[REVOCATION_LISTS] = {};
    const struct bytes added[REVOCATION_LISTS] = {
        list_of(&memory, 0, 140'000, 1, KEY_BYTES_MAX, 5)};
    size_t counts[2] = {}, again[2] = {};
    assert_true(revocations_merge(lists, added, &memory, count, counts));
    assert_int_equal(counts[false] + counts[true], 140'000);
    assert_in_range(counts[false], 1, 5000);
    assert_true(revocations_merge(lists, added, &memory, count, again));
    assert_true(again[true] == 0 && again[false] == counts[false]);
    const struct bytes cut[REVOCATION_LISTS] = {bytes_of(added[0].data, 100)};
    assert_false(revocations_merge(lists, cut, &memory, count, again));
    arena_close(&memory);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_page_drops_only_certificates_that_expired_a_day_ago),
        cmocka_unit_test(a_page_keeps_the_later_cutoff_and_begins_with_the_added_user),
        cmocka_unit_test(every_list_has_a_name_of_its_own),
        cmocka_unit_test(a_revocation_stays_on_its_page),
        cmocka_unit_test(a_merge_has_the_result_of_one_command_for_each_revocation),
        cmocka_unit_test(a_merge_fills_all_lists_and_reports_what_does_not_fit),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
