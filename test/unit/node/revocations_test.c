/* The pages that take revocations once the first list is full. */
#include "node/revocations.h"

#include <setjmp.h>
#include <stdarg.h>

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

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_page_drops_only_certificates_that_expired_a_day_ago),
        cmocka_unit_test(a_page_keeps_the_later_cutoff_and_begins_with_the_added_user),
        cmocka_unit_test(every_list_has_a_name_of_its_own),
        cmocka_unit_test(a_revocation_stays_on_its_page),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
