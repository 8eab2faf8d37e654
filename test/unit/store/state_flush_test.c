/* Flushes that take several transactions, and what a crash between them leaves. */
#include "store/defragment.h"
#include "support/state_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#define KEYS 3000

static void open_sliced(struct state_fixture *f, const struct temporary *t) {
    f->options.slice_bytes = 16 * 4 * KIB;
    f->options.journal_bytes = MIB;
    state_open(f, t);
}

static struct kv_flush next_flush(struct state_fixture *f) {
    f->meta.applied_index++;
    f->meta.applied_term = 3;
    return (struct kv_flush){.generation = 1,
                             .number = ++f->flushes,
                             .meta = f->meta,
                             .memtable = f->memtable};
}

/* So many parts of a flush; true when it came to its end. */
static bool write_parts(struct state_fixture *f, const struct kv_flush *flush, int parts) {
    bool is_done = false;
    for (int i = 0; i < parts && !is_done; i++)
        assert_int_equal(store_state_flush(f->state, flush, &is_done), STATUS_OK);
    return is_done;
}

static void write_journal(struct state_fixture *f, const struct kv_flush *flush) {
    const struct store_flush_part all = {.memtable = f->memtable};
    assert_int_equal(store__journal_write(&f->state->journal, flush, &all), STATUS_OK);
}

/* Every third key gets a new body, every third is deleted, and as many are new. */
static void change_all(struct state_fixture *f) {
    for (size_t i = 1; i <= KEYS; i++) {
        char key[32], body[64];
        (void)snprintf(key, sizeof key, "key-%06zu", i % 3 == 0 ? i + KEYS : i);
        (void)snprintf(body, sizeof body, "second body of number %06zu.", i);
        if (i % 3 == 1)
            state_delete(f, key);
        else
            state_put_text(f, key, body);
    }
}

static void assert_body(struct state_fixture *f, const char *key, const char *text) {
    struct bytes body;
    assert_int_equal(state_get(f, key, &body), STATUS_OK);
    assert_true(bytes_equal(body, bytes_of_text(text)));
}

/* A walk over all records agrees with the meta. */
static void assert_sound(struct state_fixture *f) {
    struct store_scrub scrub = {0};
    while (scrub.walks == 0)
        assert_int_equal(store_state_scrub(f->state, &scrub, 1000), STATUS_OK);
    assert_int_equal(scrub.mismatches, 0);
    assert_int_equal(scrub.damaged, 0);
    assert_int_equal(scrub.checked, f->meta.record_count);
}

static void assert_changed(struct state_fixture *f) {
    struct bytes body;
    assert_int_equal(state_get(f, "key-000001", &body), STATUS_NOT_FOUND);
    assert_body(f, "key-000002", "second body of number 000002.");
    assert_body(f, "key-000003", "body of number 000003.");
    assert_body(f, "key-006000", "second body of number 003000.");
    assert_sound(f);
}

/* The state before, and a flush of it into which `parts` transactions have gone. */
static struct kv_flush begin_change(struct state_fixture *f, const struct temporary *t, int parts) {
    open_sliced(f, t);
    state_put_many(f, 1, KEYS);
    state_flush(f);
    change_all(f);
    struct kv_flush flush = next_flush(f);
    assert_false(write_parts(f, &flush, parts));
    return flush;
}

/* As after a crash: what was not flushed is gone, but for what the fixture knows of it. */
static enum status try_crash(struct state_fixture *f, const struct temporary *t) {
    struct kv_meta meta = f->meta;
    struct store_state_options options = f->options;
    state_close(f);
    *f = (struct state_fixture){.options = options};
    enum status status = state_try_open(f, t);
    if (status == STATUS_OK) {
        assert_memory_equal(&f->meta, &meta, sizeof meta);
        f->meta = meta;
    }
    return status;
}

static void large_flush_takes_several_transactions(void **state) {
    struct state_fixture f = {0};
    struct kv_flush flush = begin_change(&f, *state, 3);
    assert_true(write_parts(&f, &flush, 1000));
    struct kv_base base = store_state_base(f.state);
    assert_int_equal(base.ops->renew(base.context), STATUS_OK);
    assert_changed(&f);
    state_close(&f);
}

static void small_flush_takes_one(void **state) {
    struct state_fixture f = {0};
    open_sliced(&f, *state);
    state_put_many(&f, 1, 10);
    struct kv_flush flush = next_flush(&f);
    assert_true(write_parts(&f, &flush, 1));
    state_close(&f);
}

static void each_transaction_stays_small(void **state) {
    struct state_fixture f = {0};
    bool is_done = false;
    open_sliced(&f, *state);
    state_put_many(&f, 1, KEYS);
    state_flush(&f);
    change_all(&f);
    struct kv_flush flush = next_flush(&f);
    int parts = 0;
    for (; !is_done; parts++)
        assert_int_equal(store_state_flush(f.state, &flush, &is_done), STATUS_OK);
    /* Two thirds of some 60 leaves at least, 16 at a time. */
    assert_in_range(parts, 3, 30);
    state_close(&f);
}

/* The kernel writes as much as a file may have, then nothing: as a full disk does where blocks that
 * the file has are no room (copy on write). */
static void limit_files(rlim_t bytes) {
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    limit.rlim_cur = bytes;
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

static void journal_that_finds_no_room_is_written_later(void **state) {
    struct state_fixture f = {0};
    bool is_done = false;
    open_sliced(&f, *state);
    state_put_many(&f, 1, KEYS);
    state_flush(&f);
    change_all(&f);
    struct kv_flush flush = next_flush(&f);
    limit_files(64 * KIB);
    enum status status = store_state_flush(f.state, &flush, &is_done);
    limit_files(RLIM_INFINITY);
    assert_int_equal(status, STATUS_DISK_FULL);
    assert_true(write_parts(&f, &flush, 1000));
    struct kv_base base = store_state_base(f.state);
    assert_int_equal(base.ops->renew(base.context), STATUS_OK);
    assert_changed(&f);
    state_close(&f);
}

static void crash_after(const struct temporary *t, int parts) {
    struct state_fixture f = {0};
    (void)begin_change(&f, t, parts);
    assert_int_equal(try_crash(&f, t), STATUS_OK);
    assert_changed(&f);
    state_close(&f);
}

static void crash_after_the_first_part_is_made_up_for(void **state) {
    crash_after(*state, 1);
}

static void crash_after_further_parts_is_made_up_for(void **state) {
    crash_after(*state, 3);
}

static void crash_before_the_first_part_leaves_the_past(void **state) {
    struct state_fixture f = {0};
    open_sliced(&f, *state);
    state_put_many(&f, 1, KEYS);
    state_flush(&f);
    struct kv_meta before = f.meta;
    change_all(&f);
    struct kv_flush flush = next_flush(&f);
    write_journal(&f, &flush);
    f.meta = before;
    assert_int_equal(try_crash(&f, *state), STATUS_OK);
    assert_body(&f, "key-000001", "body of number 000001.");
    assert_sound(&f);
    state_close(&f);
}

/* ---- New versions of keys -------------------------------------------------------------------- */

#define VERSIONS 900

/* All keys are changed, and their new versions are most of the flush. */
static struct kv_flush begin_versions(struct state_fixture *f, const struct temporary *t) {
    open_sliced(f, t);
    state_put_many(f, 1, KEYS);
    for (int i = 0; i < VERSIONS; i++)
        state_put_version(f, 1000);
    state_flush(f);
    change_all(f);
    for (int i = 0; i < VERSIONS; i++)
        state_put_version(f, 1000);
    return next_flush(f);
}

/* Whatever the last transaction was, a start finds all of the flush or nothing. */
static bool crash_among_versions(const struct temporary *t, int parts) {
    struct state_fixture f = {0};
    struct kv_flush flush = begin_versions(&f, t);
    struct kv_meta after = f.meta;
    bool is_done = write_parts(&f, &flush, parts);
    struct store_state_options options = f.options;
    state_close(&f);
    f = (struct state_fixture){.options = options};
    assert_int_equal(state_try_open(&f, t), STATUS_OK);
    bool is_there = f.meta.applied_index == after.applied_index;
    assert_int_equal(f.meta.revision, is_there ? 2 * VERSIONS : VERSIONS);
    assert_true(is_there || !is_done);
    if (is_there)
        assert_changed(&f);
    else
        assert_sound(&f);
    state_close(&f);
    return is_there;
}

static void a_crash_leaves_all_of_a_flush_or_nothing(void **state) {
    struct temporary *t;
    int parts = 0;
    bool is_there = false;
    (void)state;
    for (; !is_there; parts++) {
        assert_int_equal(temporary_setup((void **)&t), 0);
        is_there = crash_among_versions(t, parts);
        assert_int_equal(temporary_teardown((void **)&t), 0);
    }
    assert_in_range(parts, 10, 100); /* some 230 pages with versions, 16 at a time */
}

static void the_journal_lacks_new_versions(void **state) {
    struct state_fixture f = {0};
    struct kv_flush flush = begin_versions(&f, *state);
    struct kv_meta meta;
    uint8_t *body;
    size_t len;
    assert_true(write_parts(&f, &flush, 1000));
    assert_int_equal(store__journal_read(&f.state->journal, &meta, &body, &len), STATUS_OK);
    assert_in_range(len, KEYS * 10, KEYS * 100);
    assert_int_equal(meta.revision, 2 * VERSIONS);
    free(body);
    state_close(&f);
}

/* ---- On a full disk -------------------------------------------------------------------------- */

#define MANY 20000 /* versions of 100 bytes, some 3 MB */

static void put_versions(struct state_fixture *f, int count) {
    for (int i = 0; i < count; i++)
        state_put_version(f, 100);
}

/* Write the flush, as far as the state's file has blocks. */
static enum status write_into_file(struct state_fixture *f, const struct kv_flush *flush) {
    struct kv_base base = store_state_base(f->state);
    enum status status = STATUS_OK;
    bool is_done = false;
    limit_files((rlim_t)store__env_file_len(f->state->env));
    while (status == STATUS_OK && !is_done) {
        status = store_state_flush(f->state, flush, &is_done);
        assert_int_equal(base.ops->renew(base.context), STATUS_OK);
    }
    return status;
}

static void old_versions_make_space_for_new_ones(void **state) {
    struct state_fixture f = {.options.slice_bytes = MIB, .options.journal_bytes = 4 * MIB};
    state_open(&f, *state);
    put_versions(&f, MANY);
    state_flush(&f);
    for (int i = 1; i <= MANY; i++)
        state_remove_version(&f, i);
    put_versions(&f, MANY);
    struct kv_flush flush = next_flush(&f);
    enum status status = write_into_file(&f, &flush);
    limit_files(RLIM_INFINITY);
    assert_int_equal(status, STATUS_OK);
    assert_sound(&f);
    state_close(&f);
}

static void a_start_removes_what_filled_the_disk(void **state) {
    struct state_fixture f = {0};
    open_sliced(&f, *state);
    state_put_many(&f, 1, KEYS);
    state_flush(&f);
    struct kv_meta before = f.meta;
    put_versions(&f, MANY);
    struct kv_flush flush = next_flush(&f);
    enum status status = write_into_file(&f, &flush);
    f.meta = before;
    enum status opened = try_crash(&f, *state);
    limit_files(RLIM_INFINITY);
    assert_int_equal(status, STATUS_DISK_FULL);
    assert_int_equal(opened, STATUS_OK);
    assert_sound(&f);
    state_close(&f);
}

/* ---- Space for a second copy ----------------------------------------------------------------- */

#define DISK_BYTES (64 * MIB)
#define RESERVE_BYTES (4 * MIB)

static struct state_fixture given_a_small_disk(struct temporary *t) {
    if (!temporary_mount(t, DISK_BYTES)) {
        print_message("skipped: no permission to mount a tmpfs\n");
        skip();
    }
    return (struct state_fixture){.options.reserve_bytes = RESERVE_BYTES};
}

static uint64_t free_bytes_of(const struct state_fixture *f) {
    uint64_t free_bytes, total_bytes;
    assert_true(store_directory_space(f->directory, &free_bytes, &total_bytes));
    return free_bytes;
}

/* Trims the closed state while `spare_bytes` are free, and opens it. Returns the bytes freed. */
static uint64_t trim(struct state_fixture *f, const struct temporary *t, size_t spare_bytes) {
    store_state_close(f->state);
    f->state = NULL;
    temporary_fill(t, spare_bytes);
    uint64_t before = free_bytes_of(f);
    store_directory_trim(f->directory);
    uint64_t after = free_bytes_of(f);
    temporary_unfill(t);
    assert_int_equal(try_crash(f, t), STATUS_OK);
    return after - before;
}

static void only_a_short_disk_trims_the_reserve_and_the_journal(void **state) {
    struct state_fixture f = given_a_small_disk(*state);
    struct kv_flush flush = begin_change(&f, *state, 1);
    assert_true(write_parts(&f, &flush, 1000));
    assert_int_equal(trim(&f, *state, DISK_BYTES), 0);
    uint64_t file_bytes = store_state_file_bytes(f.state);
    /* The journal is larger than the records that stay in the file. */
    assert_in_range(trim(&f, *state, MIB), file_bytes, file_bytes + f.options.journal_bytes);
    assert_changed(&f);
    state_close(&f);
}

static void trimming_keeps_the_journal_of_a_half_flush(void **state) {
    struct state_fixture f = given_a_small_disk(*state);
    (void)begin_change(&f, *state, 3);
    assert_in_range(trim(&f, *state, MIB), RESERVE_BYTES / 2, DISK_BYTES);
    assert_changed(&f);
    state_close(&f);
}

static void an_abandoned_defragmentation_leaves_the_space_as_it_was(void **state) {
    struct state_fixture f = given_a_small_disk(*state);
    open_sliced(&f, *state);
    for (int is_short = 0; is_short < 2; is_short++) {
        struct store_defragment *copy;
        temporary_fill(*state, is_short ? 2 * RESERVE_BYTES : DISK_BYTES);
        assert_true(store_state_has_room(f.state));
        uint64_t room_bytes = store_state_room(f.state).bytes;
        assert_int_equal(store_defragment_new(f.directory, f.state, 0, &copy), STATUS_OK);
        assert_int_equal(store_state_file_bytes(f.state) < RESERVE_BYTES, is_short);
        store_defragment_free(copy);
        assert_true(store_state_file_bytes(f.state) >= RESERVE_BYTES);
        assert_int_equal(store_state_room(f.state).bytes, room_bytes);
    }
    state_close(&f);
}

/* ---- Damage ---------------------------------------------------------------------------------- */

static void damaged_journal_of_a_half_flush_is_refused(void **state) {
    struct state_fixture f = {0};
    (void)begin_change(&f, *state, 1);
    state_close(&f);
    temporary_flip(temporary_path(*state, "data/state/flush.journal"),
                   "second body of number 002000.", 29, 3);
    f = (struct state_fixture){.options = f.options};
    assert_int_equal(state_try_open(&f, *state), STATUS_CORRUPT);
    state_close(&f);
}

static void lost_journal_of_a_half_flush_is_refused(void **state) {
    struct state_fixture f = {0};
    (void)begin_change(&f, *state, 1);
    state_close(&f);
    assert_int_equal(unlink(temporary_path(*state, "data/state/flush.journal")), 0);
    f = (struct state_fixture){.options = f.options};
    assert_int_equal(state_try_open(&f, *state), STATUS_CORRUPT);
    state_close(&f);
}

/* Its records are of another time than those that are there already. */
static void journal_of_another_flush_is_refused(void **state) {
    struct state_fixture f = {0};
    struct kv_flush flush = begin_change(&f, *state, 1);
    flush.meta.applied_index++;
    write_journal(&f, &flush);
    state_close(&f);
    f = (struct state_fixture){.options = f.options};
    assert_int_equal(state_try_open(&f, *state), STATUS_CORRUPT);
    state_close(&f);
}

static void scrub_waits_for_the_end_of_a_flush(void **state) {
    struct state_fixture f = {0};
    struct store_scrub scrub = {0};
    struct kv_flush flush = begin_change(&f, *state, 1);
    assert_int_equal(store_state_scrub(f.state, &scrub, 10 * KEYS), STATUS_OK);
    assert_int_equal(scrub.checked, 0);
    assert_true(write_parts(&f, &flush, 1000));
    assert_int_equal(store_state_scrub(f.state, &scrub, 10 * KEYS), STATUS_OK);
    assert_int_equal(scrub.checked, f.meta.record_count);
    assert_int_equal(scrub.walks, 1);
    state_close(&f);
}

static void walk_that_a_flush_came_into_proves_nothing(void **state) {
    struct state_fixture f = {0};
    struct store_scrub scrub = {0};
    open_sliced(&f, *state);
    state_put_many(&f, 1, KEYS);
    state_flush(&f);
    assert_int_equal(store_state_scrub(f.state, &scrub, KEYS / 2), STATUS_OK);
    change_all(&f);
    struct kv_flush flush = next_flush(&f);
    assert_false(write_parts(&f, &flush, 2));
    while (scrub.walks == 0)
        assert_int_equal(store_state_scrub(f.state, &scrub, 1000), STATUS_OK);
    assert_int_equal(scrub.mismatches, 0);
    state_close(&f);
}

static enum status count_bytes(void *context, struct bytes chunk) {
    *(size_t *)context += chunk.len;
    return STATUS_OK;
}

static void *save(void *context) {
    struct store_state *state = context;
    size_t bytes = 0;
    return store_snapshot_save(state, 1, 0, count_bytes, &bytes) == STATUS_OK ? state : NULL;
}

/* Else its count and hash would not be those of its records. */
static void snapshot_waits_for_the_end_of_a_flush(void **state) {
    struct state_fixture f = {0};
    pthread_t thread;
    void *saved = NULL;
    struct kv_flush flush = begin_change(&f, *state, 1);
    assert_int_equal(pthread_create(&thread, NULL, save, f.state), 0);
    assert_true(write_parts(&f, &flush, 1000));
    assert_int_equal(pthread_join(thread, &saved), 0);
    assert_ptr_equal(saved, f.state);
    state_close(&f);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        TEST(large_flush_takes_several_transactions),
        TEST(small_flush_takes_one),
        TEST(each_transaction_stays_small),
        TEST(journal_that_finds_no_room_is_written_later),
        TEST(crash_after_the_first_part_is_made_up_for),
        TEST(crash_after_further_parts_is_made_up_for),
        TEST(crash_before_the_first_part_leaves_the_past),
        cmocka_unit_test(a_crash_leaves_all_of_a_flush_or_nothing),
        TEST(the_journal_lacks_new_versions),
        TEST(old_versions_make_space_for_new_ones),
        TEST(a_start_removes_what_filled_the_disk),
        TEST(damaged_journal_of_a_half_flush_is_refused),
        TEST(lost_journal_of_a_half_flush_is_refused),
        TEST(journal_of_another_flush_is_refused),
        TEST(scrub_waits_for_the_end_of_a_flush),
        TEST(walk_that_a_flush_came_into_proves_nothing),
        TEST(snapshot_waits_for_the_end_of_a_flush),
    };
    const struct CMUnitTest mounting[] = {
        TEST(only_a_short_disk_trims_the_reserve_and_the_journal),
        TEST(trimming_keeps_the_journal_of_a_half_flush),
        TEST(an_abandoned_defragmentation_leaves_the_space_as_it_was),
    };
    if (argc > 1 && strcmp(argv[1], "--mounts") == 0)
        return cmocka_run_group_tests(mounting, NULL, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
