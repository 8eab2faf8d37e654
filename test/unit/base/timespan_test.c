/* Which texts are durations, in each syntax. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/timespan.h"

#define SECOND_NS TIMESPAN_SECOND_NS
#define INVALID UINT64_MAX

static uint64_t parsed_ns(const char *text, enum timespan_syntax syntax) {
    uint64_t ns = 0;
    return timespan_parse(text, syntax, &ns) ? ns : INVALID;
}

static void the_extended_syntax_includes_that_of_go(void **state) {
    (void)state;
    static const struct {
        const char *text;
        uint64_t ns;
        bool is_go;
    } cases[] = {
        {"1h30m", 5400 * SECOND_NS, true},
        {"1.5h0m0s", 5400 * SECOND_NS, true},
        {".5s", SECOND_NS / 2, true},
        {"1ms2us3ns", 1002003, true},
        {"2\u00b5s", 2000, true},
        {"0", 0, false},
        {"1d", 86400 * SECOND_NS, false},
        {"2 weeks", 1209600 * SECOND_NS, false},
        {"1h 30m", 5400 * SECOND_NS, false},
        {"5sec", 5 * SECOND_NS, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(parsed_ns(cases[i].text, TIMESPAN_EXTENDED), cases[i].ns);
        assert_int_equal(parsed_ns(cases[i].text, TIMESPAN_GO),
                         cases[i].is_go ? cases[i].ns : INVALID);
    }
}

static void ambiguous_and_malformed_texts_are_refused(void **state) {
    (void)state;
    static const char *const texts[] = {"",        "5",    "1h30",   "s",      "-1s",
                                        "1e3s",    "0x1s", "1,5h",   "1.2.3s", "1M",
                                        "1 month", "1 2s", "5m ago", "99999w"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_int_equal(parsed_ns(texts[i], TIMESPAN_EXTENDED), INVALID);
        assert_int_equal(parsed_ns(texts[i], TIMESPAN_GO), INVALID);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_extended_syntax_includes_that_of_go),
        cmocka_unit_test(ambiguous_and_malformed_texts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
