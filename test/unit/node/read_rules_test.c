/* Rules for reads: which keys belong to which, and what the setting holds. */
#include "node/read_rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct read_rule rule_of(const char *prefix, const char *mode) {
    struct read_rule rule = {.prefix_len = strlen(prefix)};
    memcpy(rule.prefix, prefix, rule.prefix_len);
    assert_true(read_rule_set_mode(&rule, bytes_of_text(mode)));
    return rule;
}

static void put(struct read_rules *rules, const char *prefix, const char *mode) {
    struct read_rule rule = rule_of(prefix, mode);
    assert_true(read_rules_put(rules, &rule));
}

/* 0: all others, 1: config/, 2: config/eu/, 3: routes/ */
static struct read_rules given_rules(void) {
    struct read_rules rules = read_rules_default();
    put(&rules, "config/", "everywhere");
    put(&rules, "config/eu/", "lhr,fra");
    put(&rules, "routes/", "near");
    return rules;
}

static uint32_t sets(const char *key, const char *end) {
    struct read_rules rules = given_rules();
    return read_rules_sets(&rules, bytes_of_text(key), bytes_of_text(end));
}

static void a_key_belongs_to_the_longest_prefix(void **state) {
    (void)state;
    assert_int_equal(sets("config/a", ""), 1 << 1);
    assert_int_equal(sets("config/", ""), 1 << 1);
    assert_int_equal(sets("config/eu/a", ""), 1 << 2);
    assert_int_equal(sets("config", ""), 1 << 0);
    assert_int_equal(sets("a", ""), 1 << 0);
}

static void a_span_may_hold_keys_of_several_rules(void **state) {
    (void)state;
    assert_int_equal(sets("config/", "config0"), 1 << 1 | 1 << 2);
    assert_int_equal(sets("config/a", "config/b"), 1 << 1);
    assert_int_equal(sets("config/a", "config/z"), 1 << 1 | 1 << 2);
    assert_int_equal(sets("config/eu/", "config/eu0"), 1 << 2);
    assert_int_equal(sets("config/a", "config1"), 1 << 0 | 1 << 1 | 1 << 2);
    assert_int_equal(sets("routes/", "routes0"), 1 << 3);
    assert_int_equal(sets("a", "b"), 1 << 0);
    assert_int_equal(sets("a", "z"), 0xf);
}

static void a_span_without_an_end_goes_to_the_last_key(void **state) {
    (void)state;
    struct read_rules rules = given_rules();
    struct bytes open = bytes_of("", 1);
    assert_int_equal(read_rules_sets(&rules, open, open), 0xf);
    assert_int_equal(read_rules_sets(&rules, bytes_of_text("routes/a"), open), 1 << 0 | 1 << 3);
    assert_int_equal(read_rules_sets(&rules, bytes_of_text("z"), open), 1 << 0);
}

static void a_prefix_may_end_with_the_largest_byte(void **state) {
    (void)state;
    struct read_rules rules = read_rules_default();
    put(&rules, "a\xff", "near");
    assert_int_equal(read_rules_sets(&rules, bytes_of_text("a\xff"), bytes_of_text("b")), 1 << 1);
    assert_int_equal(read_rules_sets(&rules, bytes_of_text("a\xff"), bytes_of_text("c")), 3);
}

static void the_setting_holds_them_all(void **state) {
    (void)state;
    static uint8_t data[READ_RULES_BYTES_MAX];
    struct read_rules rules = given_rules(), back;
    put(&rules, "", "near");
    assert_true(read_rules_read(bytes_of(data, read_rules_write(&rules, data)), &back));
    assert_int_equal(back.count, 4);
    assert_string_equal(read_rule_mode_text(&back.rules[0]), "near");
    assert_string_equal(read_rule_mode_text(&back.rules[2]), "lhr,fra");
    assert_memory_equal(back.rules[2].prefix, "config/eu/", 10);
}

static void what_cannot_be_read_is_refused(void **state) {
    (void)state;
    struct read_rules rules;
    struct read_rule rule;
    assert_false(read_rules_read(bytes_of_text("\x02"), &rules)); /* a later format */
    assert_false(read_rules_read((struct bytes){0}, &rules));
    assert_false(read_rules_read(bytes_of_text("\x01\x09short"), &rules));
    assert_false(read_rule_set_mode(&rule, bytes_of_text("lhr,,fra")));
    assert_false(read_rule_set_mode(&rule, (struct bytes){0}));
}

static void there_is_room_for_so_many(void **state) {
    (void)state;
    struct read_rules rules = read_rules_default();
    for (char name[] = "a"; rules.count < READ_RULES_MAX; name[0]++)
        put(&rules, name, "near");
    struct read_rule more = rule_of("z", "near");
    assert_false(read_rules_put(&rules, &more));
    assert_true(read_rules_remove(&rules, bytes_of_text("b")));
    assert_false(read_rules_remove(&rules, bytes_of_text("b")));
    assert_true(read_rules_put(&rules, &more));
    assert_memory_equal(rules.rules[2].prefix, "c", 1);
}

static const char *change(struct read_rules *rules, const char *prefix, const char *mode) {
    uint8_t data[READ_RULE_BYTES_MAX];
    size_t len = read_rule_write(bytes_of_text(prefix), bytes_of_text(mode), data);
    return read_rules_change(rules, bytes_of(data, len));
}

static void without_a_rule_no_key_is_leased(void **state) {
    (void)state;
    struct read_rules rules = read_rules_default();
    assert_int_equal(read_rules_leased(&rules), 0);
    assert_null(change(&rules, "", "leader"));
    assert_string_equal(read_rule_mode_text(&rules.rules[0]), "leader");
    assert_int_equal(read_rules_leased(&rules), 1);
    assert_null(change(&rules, "", ""));
    assert_string_equal(read_rule_mode_text(&rules.rules[0]), "quorum");
    assert_int_equal(rules.count, 1);
}

/* Such an entry may be in a log or a backup. */
static void a_removal_that_2_10_proposed_leaves_near(void **state) {
    (void)state;
    static const uint8_t removal[] = {1, 0, 0};
    struct read_rules rules = read_rules_default();
    assert_null(read_rules_change(&rules, bytes_of(removal, sizeof removal)));
    assert_string_equal(read_rule_mode_text(&rules.rules[0]), "near");
}

static void operators_change_one_rule_at_a_time(void **state) {
    (void)state;
    struct read_rules rules = given_rules();
    assert_null(change(&rules, "flags/", "lhr"));
    assert_null(change(&rules, "config/", "near"));
    assert_null(change(&rules, "", "everywhere"));
    assert_null(change(&rules, "routes/", ""));
    assert_int_equal(rules.count, 4);
    assert_string_equal(read_rule_mode_text(&rules.rules[0]), "everywhere");
    assert_string_equal(read_rule_mode_text(&rules.rules[1]), "near");
    assert_string_equal(read_rule_mode_text(&rules.rules[3]), "lhr");
    assert_string_equal(change(&rules, "routes/", ""), "there is no rule for this prefix");
    assert_non_null(read_rules_change(&rules, bytes_of_text("\x02")));
    for (char name[] = "a"; rules.count < READ_RULES_MAX; name[0]++)
        assert_null(change(&rules, name, "near"));
    assert_non_null(strstr(change(&rules, "more", "near"), "15 prefix rules"));
    assert_int_equal(rules.count, READ_RULES_MAX);
}

static void a_refusal_names_the_limit(void **state) {
    (void)state;
    char text[PLACES_BYTES_MAX + 1];
    memset(text, 'a', sizeof text);
    struct bytes near = bytes_of_text("near");
    assert_null(read_rule_check(bytes_of(text, READ_PREFIX_BYTES_MAX), near));
    assert_non_null(strstr(read_rule_check(bytes_of(text, READ_PREFIX_BYTES_MAX + 1), near), "64"));
    assert_null(read_rule_check(near, bytes_of(text, PLACES_BYTES_MAX - 1)));
    assert_non_null(strstr(read_rule_check(near, bytes_of(text, PLACES_BYTES_MAX)), "255"));
    assert_null(read_rule_check(near, (struct bytes){0}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_belongs_to_the_longest_prefix),
        cmocka_unit_test(a_span_may_hold_keys_of_several_rules),
        cmocka_unit_test(a_span_without_an_end_goes_to_the_last_key),
        cmocka_unit_test(a_prefix_may_end_with_the_largest_byte),
        cmocka_unit_test(the_setting_holds_them_all),
        cmocka_unit_test(what_cannot_be_read_is_refused),
        cmocka_unit_test(there_is_room_for_so_many),
        cmocka_unit_test(without_a_rule_no_key_is_leased),
        cmocka_unit_test(a_removal_that_2_10_proposed_leaves_near),
        cmocka_unit_test(operators_change_one_rule_at_a_time),
        cmocka_unit_test(a_refusal_names_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
