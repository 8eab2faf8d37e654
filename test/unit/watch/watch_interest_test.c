/* Which interests a key belongs to, against a look at each one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/chance.h"
#include "watch/interest.h"

#define INTERESTS 400
#define STEPS 20000

struct entry {
    uint8_t key[2];
    uint8_t end[2];
    struct watch_wish wish;
    struct interest *interest; /* NULL: not there */
};

static struct chance chance;
static struct interests interests;
static struct entry entries[INTERESTS];
static size_t found;

static void fill(uint8_t bytes[2]) {
    bytes[0] = (uint8_t)(1 + chance_below(&chance, 20));
    bytes[1] = (uint8_t)chance_below(&chance, 20);
}

static void add(struct entry *entry) {
    bool has_end = !chance_one_in(&chance, 10);
    fill(entry->key);
    fill(entry->end);
    entry->wish = (struct watch_wish){
        .span = {.key = bytes_of(entry->key, 1 + chance_below(&chance, 2)),
                 .end = bytes_of(has_end ? entry->end : (const uint8_t *)"\0", has_end ? 2 : 1)}};
    if (chance_one_in(&chance, 4) || (has_end && entry->key[0] >= entry->end[0]))
        entry->wish.span.end.len = 0;
    entry->interest = watch__interest_get(&interests, &entry->wish);
    entry->interest->count++;
}

static void remove_entry(struct entry *entry) {
    entry->interest->count--;
    watch__interest_drop(&interests, entry->interest);
    entry->interest = NULL;
}

static bool is_in(const struct kv_span *span, struct bytes key) {
    if (span->end.len == 0)
        return bytes_equal(span->key, key);
    return bytes_compare(key, span->key) >= 0 &&
           (span->end.len == 1 || bytes_compare(key, span->end) < 0);
}

/* Interests are shared: each entry counts once, by its interest's count. */
static void count_found(void *context, struct interest *interest) {
    found += interest->count;
    (void)context;
}

static void check(void) {
    uint8_t memory[2];
    fill(memory);
    struct bytes key = bytes_of(memory, 1 + chance_below(&chance, 2));
    size_t expected = 0;
    for (int i = 0; i < INTERESTS; i++)
        expected += entries[i].interest != NULL && is_in(&entries[i].wish.span, key);
    found = 0;
    watch__interests_find(&interests, key, count_found, NULL);
    assert_int_equal(found, expected);
}

static void finds_all_interests_in_a_key(void **state) {
    (void)state;
    chance = chance_new();
    for (int i = 0; i < STEPS; i++) {
        struct entry *entry = &entries[chance_below(&chance, INTERESTS)];
        if (entry->interest == NULL)
            add(entry);
        else if (chance_one_in(&chance, 2))
            remove_entry(entry);
        check();
    }
    for (int i = 0; i < INTERESTS; i++)
        if (entries[i].interest != NULL)
            remove_entry(&entries[i]);
    watch__interests_close(&interests);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(finds_all_interests_in_a_key)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
