/* A message that is too long for its field is shortened without being cut off. */
#include "base/sentence.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOST "my-release-etcd-0.my-release-etcd-headless.production.svc.cluster.local"

static const char *fitted(const char *text, size_t size) {
    static char field[256];
    memset(field, '#', sizeof field);
    sentence_fit(text, field, size);
    assert_non_null(memchr(field, '\0', size));
    assert_int_equal(field[size], '#');
    return field;
}

static void abbreviates_a_name_only_if_the_text_does_not_fit(void **state) {
    (void)state;
    static const char text[] = HOST " is down; start it";
    assert_string_equal(fitted(text, sizeof text), text);
    assert_string_equal(fitted(text, sizeof text - 1),
                        "my-release-etcd-0.my-release-etc...luster.local is down; start it");
}

static void omits_clauses_before_words(void **state) {
    (void)state;
    static const char text[] = "there is no quorum: a is alone; b: refused. See the log";
    assert_string_equal(fitted(text, 43), "there is no quorum: a is alone; b: refused");
    assert_string_equal(fitted(text, 42), "there is no quorum: a is alone");
    assert_string_equal(fitted(text, 30), "there is no quorum: a is...");
    assert_string_equal(fitted(text, 18), "there is no...");
}

#define NO_QUORUM "there is no quorum; 10.0.0.1:9000: "

static void keeps_the_start_of_a_long_cause(void **state) {
    (void)state;
    static const char text[] = NO_QUORUM "the CA is not trusted by this node (issuer A, subject B)";
    assert_string_equal(fitted(text, sizeof text - 1),
                        NO_QUORUM "the CA is not trusted by this node");
    assert_string_equal(fitted(text, 60), NO_QUORUM "the CA is not trusted...");
}

static void keeps_or_omits_a_command_whole(void **state) {
    (void)state;
    static const char text[] = "a voter is missing: run `add " HOST "; promote`. Then wait";
    assert_string_equal(fitted(text, sizeof text - 1),
                        "a voter is missing: run `add " HOST "; promote`");
    assert_string_equal(fitted(text, 105), "a voter is missing: run...");
}

static void any_size_gives_valid_utf8(void **state) {
    (void)state;
    static const char text[] = " x€€€€€€€€€€€€€€€€€€€€€€€€€€€€€€x  has an `open quote ; ";
    for (size_t size = 8; size <= sizeof text; size++)
        assert_true(text_is_utf8(bytes_of_text(fitted(text, size))));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(abbreviates_a_name_only_if_the_text_does_not_fit),
        cmocka_unit_test(omits_clauses_before_words),
        cmocka_unit_test(keeps_the_start_of_a_long_cause),
        cmocka_unit_test(keeps_or_omits_a_command_whole),
        cmocka_unit_test(any_size_gives_valid_utf8),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
