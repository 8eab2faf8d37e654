#include "phalanx/shared/dotenv/dotenv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static void expect_read(const char *text, const char *value) {
    struct cli_dotenv dotenv = {0};
    if (!cli_dotenv_parse(&dotenv, text))
        fail_msg("%s: %s", text, dotenv.refusal.text);
    assert_string_equal(cli_dotenv_find(&dotenv, "A"), value);
    cli_dotenv_close(&dotenv);
}

static void expect_refusal(const char *text, const char *line, const char *advice) {
    struct cli_dotenv dotenv = {0};
    const char *refusal = dotenv.refusal.text;
    if (cli_dotenv_parse(&dotenv, text) || strstr(refusal, line) != refusal ||
        strstr(refusal, advice) == NULL)
        fail_msg("%s: %s", text, refusal);
    cli_dotenv_close(&dotenv);
}

/* NULL: it cannot be printed. The caller frees the result. */
static char *printed(struct bytes value) {
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    bool is_printed = cli_dotenv_print(out, bytes_of_text("A"), value);
    assert_int_equal(fclose(out), 0);
    assert_int_equal(is_printed, len > 0);
    if (!is_printed)
        free(text);
    return is_printed ? text : NULL;
}

static void reads_what_the_three_readers_agree_on(void **state) {
    static const char *const cases[][2] = {
        {"A=", ""},
        {"# B='\n\n\t export  A = a b \t\n", "a b"},
        {"export=1\na.b=2\nA=old\nA=new", "new"},
        {"A=a#b # it's $5", "a#b"},
        {"A=#fff", "#fff"},
        {"A=C:\\new\\ \"it's\" =", "C:\\new\\ \"it's\" ="},
        {"A=5$ or $-$(ls)$", "5$ or $-$(ls)$"},
        {"A=a\u3000b", "a\u3000b"},
        {"A=' $B $$ \\n \" # '# note # more", " $B $$ \\n \" # "},
        {"A='one\n# two'\n", "one\n# two"},
        {"A=\"\\n\\r\\\"\\\\n'\t\n\" # note", "\n\r\"\\n'\t\n"},
        {"B_1='$x'\nA=${B_1}\nB_1=later\nA=\"<${A}${B_1}>\"", "<$xlater>"},
        {"D='$'\nA=\"it's ${D}{\"", "it's ${"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++)
        expect_read(cases[i][0], cases[i][1]);
}

static void refuses_what_they_disagree_on_and_says_what_to_write(void **state) {
    static const char *const cases[][2] = {
        {"A", "NAME=value"},
        {"A: 1", "NAME=value"},
        {"=1", "NAME=value"},
        {"1A=1", "NAME=value"},
        {"a-b=1", "NAME=value"},
        {"A=$B", "single quotes"},
        {"A=pa$$", "single quotes"},
        {"A=\"$1\"", "single quotes"},
        {"A=$(B)", "single quotes"},
        {"A=\\${B}", "single quotes"},
        {"A=\"\\$\"", "single quotes"},
        {"A=\"\\\\${B}\"", "single quotes"},
        {"A=\"\\t\"", "the character itself"},
        {"A=\"say \\\"hi\\\"\"", "single quotes"},
        {"A=\"dir\\\\\"", "without quotes"},
        {"A='a\\\\b'", "double quotes"},
        {"A='it\\'s'", "double quotes"},
        {"A='${B}'", "double quotes"},
        {"A=${LATER}\nLATER=1", "earlier line"},
        {"A=${b}", "capitals"},
        {"A=${B:-1}", "just the name"},
        {"A=${B", "just the name"},
        {"A= # note", "comment"},
        {"A=1\t# note", "comment"},
        {"A=1 # note # more", "comment"},
        {"A=1\u00a0", "unusual space"},
        {"A=1\u3000# note", "unusual space"},
        {"A='1\n2", "closing quote is missing"},
        {"A=\"1\nC=\"2\"", "follows"},
        {"A='it''s'", "follows"},
        {"A=\xe9", "UTF-8"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        char text[100];
        (void)snprintf(text, sizeof text, "B=1\nb='\n'\n%s", cases[i][0]);
        expect_refusal(text, "line 4: ", cases[i][1]);
    }
}

static void references_cannot_multiply_a_value_without_bound(void **state) {
    char text[1000] = "A=1\n", *end = strchr(text, '\0');
    (void)state;
    for (int i = 0; i < 40; i++)
        end = stpcpy(end, "A=${A}${A}${A}${A}\n");
    expect_refusal(text, "line 14: ", "limit");
}

static void prints_the_plainest_spelling(void **state) {
    static const char *const cases[][2] = {
        {"", "A=\n"},
        {"[::1]:9000,db:9000", "A=[::1]:9000,db:9000\n"},
        {"pa$$ \"word\"", "A='pa$$ \"word\"'\n"},
        {"it's", "A=\"it's\"\n"},
        {"one\ntwo\r\n", "A=\"one\\ntwo\\r\\n\"\n"},
        {"$one\n$two", "A='$one\n$two'\n"},
        {"C:\\dir\\", "A=C:\\dir\\\n"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        char *text = printed(bytes_of_text(cases[i][0]));
        assert_string_equal(text, cases[i][1]);
        free(text);
    }
    assert_null(printed(bytes_of("a\0b", 3)));
    assert_null(printed(bytes_of_text("\xff")));
}

/* All values of four troublesome characters. */
static void prints_any_text_without_a_backslash_before_a_dollar(void **state) {
    static const char characters[] = "A$\\'\"{ #\n\r";
    const size_t base = strlen(characters);
    (void)state;
    for (size_t number = 0; number < base * base * base * base; number++) {
        char value[5] = "";
        for (size_t i = 0, rest = number; i < 4; i++, rest /= base)
            value[i] = characters[rest % base];
        char *text = printed(bytes_of_text(value));
        if (text != NULL)
            expect_read(text, value);
        else if (strstr(value, "\\$") == NULL)
            fail_msg("%s", value);
        free(text);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_what_the_three_readers_agree_on),
        cmocka_unit_test(refuses_what_they_disagree_on_and_says_what_to_write),
        cmocka_unit_test(references_cannot_multiply_a_value_without_bound),
        cmocka_unit_test(prints_the_plainest_spelling),
        cmocka_unit_test(prints_any_text_without_a_backslash_before_a_dollar),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
