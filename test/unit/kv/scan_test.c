/* Scans with a prefix, a delimiter or without values. machine_test.c has those of plain ranges. */
#include "base/prefix.h"
#include "kv/load.h"
#include "support/arrays.h"
#include "support/assertions.h"
#include "support/chance.h"
#include "support/operations.h"
#include "support/pin_reader.h"

#include <stdio.h>
#include <stdlib.h>

#define LONG_KEY_BYTES (KEY_BYTES_MAX + 2)

#define SLASH .delimiter = bytes_of_text("/")
#define PREFIX(text) .prefix = bytes_of_text(text)
#define AS(name) .caller.user = bytes_of_text(name)
#define SCAN(...) ((struct kv_request){.operation = KV_SCAN, __VA_ARGS__})
#define PUT_ALL(r, ...) put_all(r, (const char *[]){__VA_ARGS__, NULL})

static void put_all(struct applier *r, const char *const *keys) {
    for (; *keys; keys++)
        assert_ok(applier_put(r, *keys, "value").status);
}

static struct kv_response read_page(struct applier *r, struct kv_request request) {
    struct kv_response page;
    assert_null(kv_request_check(&request));
    kv_machine_read(r->machine, &request, &page);
    return page;
}

struct names {
    char text[8192];
};

static void add_name(struct names *names, struct bytes name, bool is_folder) {
    char text[LONG_KEY_BYTES + 4];
    (void)snprintf(text, sizeof text, is_folder ? "[%.*s] " : "%.*s ", (int)name.len, name.data);
    array_append(names->text, text);
}

/* Keys and [folders] in byte order. */
static void add_page(struct names *names, const struct kv_response *page) {
    size_t item = 0;
    for (size_t folder = 0; folder < page->folder_count; folder++) {
        while (item < page->item_count &&
               bytes_compare(page->items[item].key, page->folders[folder]) < 0)
            add_name(names, page->items[item++].key, false);
        add_name(names, page->folders[folder], true);
    }
    while (item < page->item_count)
        add_name(names, page->items[item++].key, false);
}

/* All pages, as text that is valid until the next call. */
static const char *list(struct applier *r, struct kv_request request) {
    static struct names names;
    uint8_t start[LONG_KEY_BYTES];
    names.text[0] = '\0';
    for (;;) {
        const struct kv_response page = read_page(r, request);
        if (page.problem == KV_PROBLEM_PERMISSION_DENIED)
            return "denied";
        assert_ok(page.status);
        if (page.has_more)
            assert_int_equal(page.item_count + page.folder_count, request.limit);
        add_page(&names, &page);
        if (!page.has_more)
            return names.text;
        request.key = bytes_of(memcpy(start, page.next.data, page.next.len), page.next.len);
    }
}

static void change(struct applier *r, enum kv_auth_change_kind kind, const char *name,
                   struct kv_span span) {
    static const uint8_t key[KV_TOKEN_KEY_BYTES] = {1};
    const struct kv_request request = {KV_AUTH_CHANGE, AS("root"),
                                       .auth = {.change = kind,
                                                .user = bytes_of_text(name),
                                                .role = bytes_of_text(name),
                                                .token_key = bytes_of(key, sizeof key),
                                                .permission = {KV_READ, span}}};
    assert_int_equal(applier_write(r, &request).problem, KV_PROBLEM_NONE);
}

/* Enables authentication. The user "app" may read these spans. */
static void permit(struct applier *r, const struct kv_span *spans, size_t count) {
    static const char *const users[] = {"root", "app"};
    for (size_t i = 0; i < 2; i++) {
        change(r, KV_USER_ADD, users[i], (struct kv_span){0});
        change(r, KV_ROLE_ADD, users[i], (struct kv_span){0});
        change(r, KV_USER_GRANT, users[i], (struct kv_span){0});
    }
    for (size_t i = 0; i < count; i++)
        change(r, KV_ROLE_GRANT, "app", spans[i]);
    change(r, KV_AUTH_ENABLE, "", (struct kv_span){0});
}

/* ---- Folders --------------------------------------------------------------------------------- */

static void lists_one_level(void **state) {
    struct applier *r = *state;
    PUT_ALL(r, "/lead", "a", "a.b", "a/", "a//x", "a/b", "a/b/c", "a/b/d", "a0", "b/c");
    assert_string_equal(list(r, SCAN(SLASH)), "[/] a a.b [a/] a0 [b/] ");
    assert_string_equal(list(r, SCAN(SLASH, PREFIX("a/"))), "a/ [a//] a/b [a/b/] ");
    assert_string_equal(list(r, SCAN(SLASH, PREFIX("a/b"))), "a/b [a/b/] ");
    assert_string_equal(list(r, SCAN(SLASH, PREFIX("c/"))), "");
    assert_string_equal(list(r, SCAN(PREFIX("a/b/"))), "a/b/c a/b/d ");
    assert_string_equal(list(r, SCAN(.delimiter = bytes_of_text("b/"), PREFIX("a/b"))),
                        "a/b a/b/c a/b/d ");
}

static void a_folder_ends_with_its_last_key(void **state) {
    struct applier *r = *state;
    PUT_ALL(r, "a/1", "a/2", "b");
    applier_flush(r);
    applier_delete(r, "a/1");
    assert_string_equal(list(r, SCAN(SLASH)), "[a/] b ");
    applier_delete(r, "a/2");
    assert_string_equal(list(r, SCAN(SLASH)), "b ");
}

static void the_last_possible_folder_ends_the_scan(void **state) {
    struct applier *r = *state;
    PUT_ALL(r, "a", "\xff", "\xff\xff", "\xffz");
    assert_string_equal(list(r, SCAN(.delimiter = bytes_of_text("\xff"))), "a [\xff] ");
}

static void a_long_key_is_listed_unless_it_is_in_a_folder_with_a_short_name(void **state) {
    struct applier *r = *state;
    char keys[3][LONG_KEY_BYTES + 1] = {0};
    char expected[sizeof keys];
    memset(keys[0], 'b', LONG_KEY_BYTES);
    memset(keys[1], 'b', LONG_KEY_BYTES);
    memset(keys[2], 'i', LONG_KEY_BYTES);
    keys[0][KEY_BYTES_MAX] = keys[2][1] = '/';
    const struct kv_op puts[] = {a_put("a", ""), a_put(keys[0], ""), a_put(keys[1], ""),
                                 a_put(keys[2], "")};
    assert_ok(applier_txn(r, &(struct kv_txn){SUCCESS(puts)}).status);
    (void)snprintf(expected, sizeof expected, "a %s %s [i/] ", keys[0], keys[1]);
    for (int64_t limit = 0; limit < 3; limit++)
        assert_string_equal(list(r, SCAN(SLASH, .limit = limit)), expected);
}

static uint64_t work_of_listing(struct applier *r, int keys_per_folder) {
    char key[32];
    for (int i = 0; i < 10 * keys_per_folder; i++) {
        (void)snprintf(key, sizeof key, "%d/%d", i % 10, i / 10);
        PUT_ALL(r, key);
    }
    applier_flush(r);
    uint64_t before = kv_machine_work(r->machine);
    assert_int_equal(read_page(r, SCAN(SLASH, .is_keys_only = true)).folder_count, 10);
    return kv_machine_work(r->machine) - before;
}

static void the_work_does_not_grow_with_the_keys_below(void **state) {
    uint64_t small = work_of_listing(*state, 5);
    assert_in_range(work_of_listing(*state, 500), 1, 2 * small);
}

/* The machine gives a long listing up, so that a reader thread takes it. */
static void a_pin_lists_the_folders_of_its_moment(void **state) {
    struct applier *r = *state;
    const struct kv_request request = SCAN(SLASH, .is_keys_only = true);
    struct kv_response page;
    struct kv_pin *pin = NULL;
    struct arena memory = {0};
    struct names names = {0};
    PUT_ALL(r, "a/1", "b/1", "c");
    assert_false(kv_machine_try_read(r->machine, &request, 1, &page));
    assert_ok(kv_pin_new(r->machine, &request, &pin));
    applier_delete(r, "a/1");
    page = pin_read_all(pin, &memory);
    add_page(&names, &page);
    assert_string_equal(names.text, "[a/] [b/] c ");
    assert_int_equal(page.value_sizes[0], strlen("value"));
    kv_pin_free(r->machine, pin);
    arena_close(&memory);
}

static void omitted_values_leave_their_sizes_and_take_no_space(void **state) {
    struct applier *r = *state;
    static char value[VALUE_BYTES_MAX + 1];
    memset(value, 'v', VALUE_BYTES_MAX);
    applier_put(r, "a", value);
    applier_put(r, "b", value);
    applier_put(r, "c", "");
    struct kv_response page = read_page(r, SCAN(.is_keys_only = true));
    assert_int_equal(page.item_count, 3);
    assert_int_equal(page.items[1].value.len, 0);
    assert_int_equal(page.value_sizes[1], VALUE_BYTES_MAX);
    assert_int_equal(page.value_sizes[2], 0);
    page = read_page(r, SCAN(.is_keys_only = false));
    assert_int_equal(page.item_count, 1);
    assert_true(bytes_equal(page.next, bytes_of_text("b")));
}

static void refuses_a_prefix_or_delimiter_that_is_longer_than_a_key(void **state) {
    static const uint8_t text[KEY_BYTES_MAX + 1];
    const struct bytes longest = bytes_of(text, KEY_BYTES_MAX);
    assert_ok(read_page(*state, SCAN(.prefix = longest, .delimiter = longest)).status);
    assert_string_equal(kv_request_check(&SCAN(.prefix = bytes_of(text, sizeof text))),
                        "prefix: at most 480 bytes");
    assert_string_equal(kv_request_check(&SCAN(.delimiter = bytes_of(text, sizeof text))),
                        "delimiter: at most 480 bytes");
}

/* ---- Permissions ----------------------------------------------------------------------------- */

static void a_user_sees_only_what_it_may_read(void **state) {
    struct applier *r = *state;
    const struct kv_span spans[] = {span_of("t/a/", "t/a0"), span_of("t/c/", "t/c0"),
                                    span_of("motd", ""), span_of("u/empty/", "u/empty0")};
    PUT_ALL(r, "motd", "motd2", "secret/1", "t/a/1", "t/b/1", "t/c/1", "t/key", "u/other");
    permit(r, spans, 4);
    assert_string_equal(list(r, SCAN(SLASH, AS("app"))), "motd [t/] ");
    assert_string_equal(list(r, SCAN(SLASH, AS("app"), PREFIX("t/"))), "[t/a/] [t/c/] ");
    assert_string_equal(list(r, SCAN(SLASH, AS("app"), PREFIX("u/"))), "");
    assert_string_equal(list(r, SCAN(SLASH, AS("root"))), "motd motd2 [secret/] [t/] [u/] ");
    assert_int_equal(read_page(r, SCAN(SLASH)).problem, KV_PROBLEM_NO_LOGIN);
}

static void a_folder_with_nothing_readable_is_refused(void **state) {
    struct applier *r = *state;
    const struct kv_span span = span_of("t/a/", "t/a0");
    PUT_ALL(r, "t/a/1", "t/b/1");
    permit(r, &span, 1);
    assert_string_equal(list(r, SCAN(SLASH, AS("app"), PREFIX("t/b/"))), "denied");
    assert_string_equal(list(r, SCAN(SLASH, AS("app"), PREFIX("s/"))), "denied");
    assert_string_equal(list(r, SCAN(SLASH, AS("app"), PREFIX("t/a/missing/"))), "");
}

static void without_a_delimiter_all_of_the_range_must_be_readable(void **state) {
    struct applier *r = *state;
    const struct kv_span span = span_of("t/a/", "t/a0");
    PUT_ALL(r, "t/a/1", "t/b/1");
    permit(r, &span, 1);
    assert_string_equal(list(r, SCAN(AS("app"), PREFIX("t/"))), "denied");
    assert_string_equal(list(r, SCAN(AS("app"), PREFIX("t/a/"))), "t/a/1 ");
}

/* A converted etcd can have this permission, although no API grants it. */
static void a_permission_for_the_empty_key_shows_no_other_key(void **state) {
    struct applier *r = *state;
    struct kv_permission permissions[] = {{KV_READ, span_of("", "")},
                                          {KV_READ, span_of("t/a/", "t/a0")}};
    PUT_ALL(r, "secret", "t/a/1", "t/b/1");
    permit(r, NULL, 0);
    assert_ok(kv_load_role(r->machine, bytes_of_text("app"), permissions, 2));
    assert_string_equal(list(r, SCAN(AS("app"), .is_keys_only = true)), "t/a/1 ");
}

/* ---- Random stores --------------------------------------------------------------------------- */

#define KEYS 60

struct word {
    char text[8];
};

/* "." sorts directly before the slash, and "0" directly after it. */
static struct word draw(struct chance *chance, size_t len_min, size_t len_max) {
    struct word word = {0};
    size_t len = len_min + chance_below(chance, len_max - len_min + 1);
    for (size_t i = 0; i < len; i++)
        word.text[i] = "./0a"[chance_below(chance, 4)];
    return word;
}

static int word_order(const void *a, const void *b) {
    return strcmp(a, b);
}

/* Looks at every key. */
static void list_slowly(const struct word *keys, const struct kv_span *spans,
                        const struct kv_request *request, struct names *names) {
    struct bytes previous = {0};
    for (size_t i = 0; i < KEYS; i++) {
        struct bytes key = bytes_of_text(keys[i].text);
        if (!has_prefix(key, request->prefix) || bytes_compare(key, request->key) < 0 ||
            (request->end.len > 0 && bytes_compare(key, request->end) >= 0) ||
            (!kv_span_contains(&spans[0], key) && !kv_span_contains(&spans[1], key)))
            continue;
        const char *slash = strchr(keys[i].text + request->prefix.len, '/');
        key.len = slash ? (size_t)(slash + 1 - keys[i].text) : key.len;
        if (!bytes_equal(key, previous))
            add_name(names, key, slash != NULL);
        previous = key;
    }
}

static void compare_once(struct applier *r, struct chance *chance, const struct word *keys,
                         const struct kv_span *spans) {
    struct word bounds[] = {draw(chance, 0, 1), draw(chance, 1, 3)};
    const struct word prefix = draw(chance, 0, 2);
    struct names expected = {0};
    qsort(bounds, 2, sizeof *bounds, word_order);
    const struct kv_request request =
        SCAN(SLASH, AS("app"), PREFIX(prefix.text), .key = bytes_of_text(bounds[0].text),
             .end = bytes_of_text(chance_one_in(chance, 2) ? "" : bounds[1].text),
             .limit = (int64_t)chance_below(chance, 4));
    list_slowly(keys, spans, &request, &expected);
    const char *listed = list(r, request);
    assert_string_equal(strcmp(listed, "denied") == 0 ? "" : listed, expected.text);
}

static void pages_add_up_to_what_a_look_at_every_key_gives(void **state) {
    (void)state;
    struct chance chance = chance_new();
    for (int run = 0; run < 100; run++) {
        struct applier *r = applier_new();
        struct word keys[KEYS];
        for (size_t i = 0; i < KEYS; i++) {
            keys[i] = draw(&chance, 1, 5);
            PUT_ALL(r, keys[i].text);
            if (chance_one_in(&chance, 20))
                applier_flush(r);
        }
        qsort(keys, KEYS, sizeof *keys, word_order);
        const struct word first = draw(&chance, 1, 2);
        const struct word second = draw(&chance, 1, 3);
        uint8_t memory[sizeof first];
        const struct kv_span spans[] = {kv_prefix_span(bytes_of_text(first.text), memory),
                                        span_of(second.text, chance_one_in(&chance, 2) ? "*" : "")};
        permit(r, spans, 2);
        for (int i = 0; i < 50; i++)
            compare_once(r, &chance, keys, spans);
        applier_free(r);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(lists_one_level),
        TEST(a_folder_ends_with_its_last_key),
        TEST(the_last_possible_folder_ends_the_scan),
        TEST(a_long_key_is_listed_unless_it_is_in_a_folder_with_a_short_name),
        TEST(the_work_does_not_grow_with_the_keys_below),
        TEST(a_pin_lists_the_folders_of_its_moment),
        TEST(omitted_values_leave_their_sizes_and_take_no_space),
        TEST(refuses_a_prefix_or_delimiter_that_is_longer_than_a_key),
        TEST(a_user_sees_only_what_it_may_read),
        TEST(a_folder_with_nothing_readable_is_refused),
        TEST(without_a_delimiter_all_of_the_range_must_be_readable),
        TEST(a_permission_for_the_empty_key_shows_no_other_key),
        cmocka_unit_test(pages_add_up_to_what_a_look_at_every_key_gives),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
