/* What the timeline says when the members change. */
#include "members/members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

/* "abC": the voters a and b, and the learner c. A digit after a letter tells identities apart. */
static struct raft_configuration configuration(const char *members) {
    struct raft_configuration made = {.index = 1};
    for (const char *at = members; *at != '\0'; at++) {
        struct raft_member *member = &made.members[made.count++];
        bool is_learner = *at >= 'A' && *at <= 'Z';
        char name = (char)(is_learner ? *at - 'A' + 'a' : *at);
        *member = (struct raft_member){.id = (raft_id)name, .name = {name}};
        member->rights = is_learner ? RAFT_LEARNER : RAFT_VOTER_NEW;
        if (at[1] >= '0' && at[1] <= '9')
            member->id += 1000 * (raft_id) * ++at;
    }
    return made;
}

static void assert_told(const char *before, const char *after, const char *told) {
    char text[256] = "";
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    struct raft_configuration was = configuration(before), is = configuration(after);
    members_print_difference(&was, &is, &w);
    assert_string_equal(text, told);
}

static void names_who_came_and_who_went(void **state) {
    (void)state;
    assert_told("abc", "abcD", "d joined as a learner");
    assert_told("abcD", "abcd", "d is a voter now");
    assert_told("abcd", "abcD", "d is a learner now");
    assert_told("abc", "abcd", "d joined");
    assert_told("abcd", "abd", "c was removed");
    assert_told("abcDE", "abcde", "d is a voter now, e is a voter now");
}

static void names_who_replaced_whom(void **state) {
    (void)state;
    assert_told("abcD", "abd", "d replaced c");
    assert_told("abcC2", "abc2", "c is back as a new member, without its old data");
}

static void says_nothing_where_nothing_has_changed(void **state) {
    (void)state;
    assert_told("abC", "abC", "");
}

static void lists_all_members(void **state) {
    (void)state;
    char text[64] = "";
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    struct raft_configuration members = configuration("abC");
    members_print(&members, &w);
    assert_string_equal(text, "a, b, c (learner)");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_who_came_and_who_went),
        cmocka_unit_test(names_who_replaced_whom),
        cmocka_unit_test(says_nothing_where_nothing_has_changed),
        cmocka_unit_test(lists_all_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
