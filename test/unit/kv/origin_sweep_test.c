/* The origin of a version outlasts compaction for as long as the version does, and no longer. */
#include "base/mix.h"
#include "kv/record.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define NOON_MS UINT64_C(1800000000000)

/* The leader's choice for the next commands. A write with a message always has the new format. */
static bool keeps_origins;

/* The origin of a write follows from its revision. */
struct author {
    char user[16];
    char address[IP_TEXT_BYTES];
    char message[32];
};

static struct author author_of(int64_t revision) {
    struct author author = {0};
    (void)snprintf(author.user, sizeof author.user, "user-%u", (unsigned)revision % 5);
    (void)snprintf(author.address, sizeof author.address, "10.0.0.%u", (unsigned)revision % 200);
    if (revision % 7 == 0)
        (void)snprintf(author.message, sizeof author.message, "ticket %u", (unsigned)revision);
    return author;
}

/* Returns the store's revision. */
static int64_t write_as_author(struct applier *r, struct kv_request request) {
    int64_t revision = applier_meta(r)->revision + 1;
    const struct author author = author_of(revision);
    request.has_origin = true;
    request.wall_at_ms = NOON_MS + (uint64_t)revision;
    request.caller.user = bytes_of_text(author.user);
    request.sender.address = ip_parse(author.address);
    if (request.key.len > 0)
        request.sender.message = bytes_of_text(author.message);
    request.keeps_origins = keeps_origins || request.sender.message.len > 0;
    request.sweeps_little = true;
    return applier_write(r, &request).revision;
}

static int64_t change(struct applier *r, enum kv_operation operation, const char *key) {
    return write_as_author(r, (struct kv_request){operation, .key = bytes_of_text(key)});
}

static void beat(struct applier *r, int count) {
    while (count-- > 0)
        change(r, KV_PUT, "heartbeat");
}

static void begin_compaction(struct applier *r, int64_t revision) {
    write_as_author(r, (struct kv_request){.operation = KV_COMPACT, .revision = revision});
}

static void compact_all(struct applier *r) {
    begin_compaction(r, change(r, KV_PUT, "heartbeat"));
    while (applier_meta(r)->sweep_revision != 0)
        write_as_author(r, (struct kv_request){.operation = KV_SWEEP});
}

static struct kv_origin origin_of(struct applier *r, const char *key, int64_t revision) {
    const struct kv_key_change wanted = {bytes_of_text(key), revision};
    const struct kv_request request = {KV_ORIGINS, .changes = &wanted, .change_count = 1};
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    assert_int_equal(response.origin_count, 1);
    return response.origins[0];
}

static void expect_author(struct applier *r, const char *key, int64_t revision) {
    char address[IP_TEXT_BYTES];
    const struct author author = author_of(revision);
    const struct kv_origin origin = origin_of(r, key, revision);
    assert_int_equal(origin.at_ms, NOON_MS + (uint64_t)revision);
    assert_true(bytes_equal(origin.user, bytes_of_text(author.user)));
    assert_true(bytes_equal(origin.message, bytes_of_text(author.message)));
    assert_string_equal(ip_text(&origin.address, address), author.address);
}

static size_t origin_bytes(struct applier *r) {
    const struct kv_base *base = &r->config.base;
    uint8_t next[KV_INTERNAL_KEY_BYTES_MAX + 1] = {KV_TABLE_CONFIGURATION};
    struct bytes key = {0}, record;
    size_t bytes = 0;
    applier_flush(r);
    while (base->ops->seek(base->context, bytes_of(next, key.len + 1), &key, &record) ==
               STATUS_OK &&
           key.data[0] == KV_TABLE_CONFIGURATION) {
        bytes += key.len + record.len;
        memcpy(next, key.data, key.len);
        next[key.len] = 0;
    }
    return bytes;
}

/* The open page, the newest block and the current names. */
#define FIXED_BYTES (5 * KIB)

static void a_quiet_key_keeps_its_origin_in_a_few_bytes_until_it_is_deleted(void **state) {
    enum { KEYS = 100 };
    struct applier *r = *state;
    char keys[KEYS][16];
    int64_t revisions[KEYS];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "%d", i);
        revisions[i] = change(r, KV_PUT, keys[i]);
        beat(r, 700); /* a page for each key, and more than one range of names */
        compact_all(r);
    }
    for (int i = 0; i < 400; i++)
        compact_all(r);
    applier_restart(r);
    for (int i = 0; i < KEYS; i++)
        expect_author(r, keys[i], revisions[i]);
    assert_in_range(origin_bytes(r), 0, FIXED_BYTES + KEYS * 60);
    for (int i = 0; i < KEYS; i++)
        change(r, KV_DELETE, keys[i]);
    for (int i = 0; i < 10; i++)
        compact_all(r);
    assert_in_range(origin_bytes(r), 0, FIXED_BYTES);
}

static void a_replaced_version_has_its_origin_until_a_compaction_discards_it(void **state) {
    struct applier *r = *state;
    int64_t first = change(r, KV_PUT, "k");
    beat(r, 2000);
    compact_all(r);
    int64_t second = change(r, KV_PUT, "k");
    expect_author(r, "k", first);
    assert_int_equal(origin_of(r, "heartbeat", first).at_ms, 0);
    beat(r, 10);
    begin_compaction(r, second); /* the first version is not swept yet */
    assert_int_equal(origin_of(r, "k", first).at_ms, 0);
    expect_author(r, "k", second);
}

/* As during an upgrade, or after a rollback. */
static void a_sweep_of_the_older_format_loses_only_what_it_passes(void **state) {
    struct applier *r = *state;
    keeps_origins = false;
    int64_t before_upgrade = change(r, KV_PUT, "a");
    beat(r, 2000);
    keeps_origins = true;
    compact_all(r);
    beat(r, 2000);
    int64_t passed = change(r, KV_PUT, "b");
    beat(r, 2000);
    keeps_origins = false;
    compact_all(r);
    expect_author(r, "a", before_upgrade);
    assert_int_equal(origin_of(r, "b", passed).at_ms, 0);
}

/* Low keys change often and high ones rarely, so pages of every density occur. */
static void every_current_value_has_its_origin_under_random_writes(void **state) {
    enum { KEYS = 2048 };
    struct applier *r = *state;
    int64_t revisions[KEYS] = {0};
    char key[8];
    uint64_t random = 1;
    for (int step = 1; step <= 80000; step++) {
        uint64_t range = UINT64_C(2) << mix_next(&random) % 11;
        unsigned number = (unsigned)(mix_next(&random) % range);
        bool is_delete = mix_next(&random) % 10 == 0;
        (void)snprintf(key, sizeof key, "%u", number);
        int64_t revision = change(r, is_delete ? KV_DELETE : KV_PUT, key);
        revisions[number] = is_delete ? 0 : revision;
        if (mix_next(&random) % 1000 == 0)
            begin_compaction(r, revision - (int64_t)(mix_next(&random) % 500));
        if (step % 3000 == 0)
            applier_flush(r);
        for (unsigned i = 0; step % 20000 == 0 && i < KEYS; i++) {
            (void)snprintf(key, sizeof key, "%u", i);
            if (revisions[i] != 0)
                expect_author(r, key, revisions[i]);
        }
    }
    uint64_t hash = applier_meta(r)->hash;
    applier_restart(r);
    assert_int_equal(applier_meta(r)->hash, hash);
}

static int setup(void **state) {
    keeps_origins = true;
    return applier_setup(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_quiet_key_keeps_its_origin_in_a_few_bytes_until_it_is_deleted),
        TEST(a_replaced_version_has_its_origin_until_a_compaction_discards_it),
        TEST(a_sweep_of_the_older_format_loses_only_what_it_passes),
        TEST(every_current_value_has_its_origin_under_random_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
