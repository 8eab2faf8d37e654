/* Linked into every cmocka program. CMOCKA_TEST_FILTER=PATTERN runs only the cases that match.
 * cmocka 2 reads that variable itself, but Debian has cmocka 1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

__attribute__((constructor)) static void select_cases(void) {
    const char *pattern = getenv("CMOCKA_TEST_FILTER");
    if (pattern != NULL && pattern[0] != '\0')
        cmocka_set_test_filter(pattern);
}
