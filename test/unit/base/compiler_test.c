/* What the code of others expects of the compiler's flags, which are the same for all C files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* As upb's message value, whose first member is its smallest. */
union value {
    bool flag;
    uint64_t words[2];
};

[[gnu::noinline]] static void fill_stack() {
    volatile uint64_t words[64];
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        words[i] = UINT64_MAX;
}

[[gnu::noinline]] static uint64_t bits_of_cleared_value() {
    volatile union value value = {0};
    return value.words[0] | value.words[1];
}

/* Otherwise upb's JSON encoder follows a stray pointer, and a range crashes the node. */
static void a_zero_initializer_clears_a_whole_union(void **state) {
    (void)state;
    fill_stack();
    assert_int_equal(bits_of_cleared_value(), 0);
}

int main() {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_zero_initializer_clears_a_whole_union)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
