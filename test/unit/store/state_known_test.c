/* A start that goes on with the checksums that the process before left. */
#include "support/state_fixture.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define KEYS 2000
#define ROUNDS 100 /* kills; each of two bugs showed within 20 */

static const char *data_file(const struct temporary *t) {
    return temporary_path(t, "data/state/data.mdb");
}

static const char *sums_file(const struct temporary *t) {
    return temporary_path(t, "data/state/sums.journal");
}

static void open_known(struct state_fixture *f, const struct temporary *t) {
    *f = (struct state_fixture){
        .options = {.known_bytes = 1, .slice_bytes = 16 * 4 * KIB, .journal_bytes = MIB}};
    state_open(f, t);
}

static bool is_known(const struct temporary *t) {
    struct store_sums sums;
    store__sums_open(temporary_path(t, "data/state"), &sums);
    bool is_so = store__env_is_known(data_file(t), &sums, 1);
    store__sums_close(&sums);
    return is_so;
}

/* As the replica reads it, page by page. */
static enum status read_all(struct state_fixture *f, uint64_t *ret_count) {
    struct kv_base base = store_state_base(f->state);
    struct bytes key = {0}, record, body;
    uint8_t after[KEY_BYTES_MAX + 2] = {0};
    size_t len = 0;
    enum status status = STATUS_OK;
    for (*ret_count = 0; status == STATUS_OK; ++*ret_count) {
        status = base.ops->seek(base.context, bytes_of(after, len), &key, &record);
        if (status == STATUS_OK)
            status = kv__record_open(key, record, &body);
        if (status == STATUS_OK) {
            memcpy(after, key.data, key.len);
            after[key.len] = 0;
            len = key.len + 1;
        }
    }
    --*ret_count;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static void assert_all_there(struct state_fixture *f) {
    uint64_t count;
    assert_int_equal(read_all(f, &count), STATUS_OK);
    assert_int_equal(count, f->meta.record_count + 1); /* and the meta itself */
}

static void fill(const struct temporary *t) {
    struct state_fixture f;
    open_known(&f, t);
    state_put_many(&f, 1, KEYS);
    state_flush(&f);
    state_close(&f);
}

static void damage_is_found_where_it_is_read(void **state) {
    struct state_fixture f;
    struct bytes body;
    fill(*state);
    temporary_flip(data_file(*state), "body of number 000123.", 22, 3);
    open_known(&f, *state);
    assert_int_equal(state_get(&f, "key-001900", &body), STATUS_OK);
    assert_int_equal(state_get(&f, "key-000123", &body), STATUS_CORRUPT);
    state_close(&f);
    f = (struct state_fixture){0};
    assert_int_equal(state_try_open(&f, *state), STATUS_CORRUPT);
    state_close(&f);
}

static void a_key_that_vanished_is_found_too(void **state) {
    struct state_fixture f;
    struct bytes body;
    fill(*state);
    temporary_flip(data_file(*state), "key-000123", 10, -1);
    open_known(&f, *state);
    assert_int_equal(state_get(&f, "key-000123", &body), STATUS_CORRUPT);
    state_close(&f);
}

/* The oldest list of free pages names one page only, which is in use. */
static void damage_free_pages(const struct temporary *t) {
    struct stat info;
    struct store_pages pages;
    struct store_page leaf;
    struct store_node list;
    int fd = open(data_file(t), O_RDWR);
    assert_int_equal(fstat(fd, &info), 0);
    size_t len = (size_t)info.st_size;
    uint8_t *file = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert_true(file != MAP_FAILED);
    assert_int_equal(store__pages_open(bytes_of(file, len), &pages), STATUS_OK);
    assert_int_equal(store__page_open(&pages, pages.free.root, &leaf), STATUS_OK);
    assert_int_equal(store__page_node(&pages, &leaf, 0, &list), STATUS_OK);
    const uint64_t numbers[] = {1, pages.main.root};
    assert_true(list.value.len >= sizeof numbers);
    memcpy(file + (list.value.data - file), numbers, sizeof numbers);
    assert_int_equal(munmap(file, len), 0);
    assert_int_equal(close(fd), 0);
}

static void a_page_in_use_is_not_taken_for_free(void **state) {
    struct state_fixture f;
    fill(*state);
    open_known(&f, *state);
    for (size_t i = 0; i < 4; i++) {
        state_put_many(&f, 1, KEYS / 4);
        state_flush(&f);
    }
    state_close(&f);
    damage_free_pages(*state);
    f = (struct state_fixture){.options = f.options};
    assert_int_equal(state_try_open(&f, *state), STATUS_CORRUPT);
    state_close(&f);
}

/* Before the key of the mark that a partly written flush leaves: the record's length, no flags, and
 * the key's length. */
static const char mark_node[] = {12, 0, 0, 0, 0, 0, 2, 0, KV_TABLE_META, 'f'};

static void a_flush_whose_mark_vanished_is_not_taken_for_finished(void **state) {
    struct state_fixture f = {
        .options = {.known_bytes = 1, .slice_bytes = 4 * KIB, .journal_bytes = MIB}};
    bool is_done = false;
    fill(*state);
    state_open(&f, *state);
    state_put_many(&f, 1, KEYS);
    struct kv_flush flush = {.number = 1, .meta = f.meta, .memtable = f.memtable};
    flush.meta.applied_index++;
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(store_state_flush(f.state, &flush, &is_done), STATUS_OK);
    assert_false(is_done);
    state_close(&f);
    temporary_flip(data_file(*state), mark_node, sizeof mark_node, sizeof mark_node - 1);
    assert_int_equal(state_try_open(&f, *state), STATUS_CORRUPT);
    state_close(&f);
}

/* ---- After a kill ---------------------------------------------------------------------------- */

static void change_until_killed(const struct temporary *t, size_t round) {
    struct state_fixture f;
    char key[32];
    open_known(&f, t);
    for (size_t i = round;; i++) {
        for (size_t n = 0; n < 200; n++) {
            (void)snprintf(key, sizeof key, "key-%06zu", (i * 200 + n * 7) % KEYS);
            if ((i + n) % 5 == 0)
                state_delete(&f, key);
            else
                state_put_text(&f, key, i % 3 == 0 ? "short" : "a body that takes more space");
        }
        state_flush(&f);
    }
}

static void a_start_after_a_kill_at_any_moment_goes_on(void **state) {
    struct state_fixture f;
    fill(*state);
    for (size_t round = 0; round < ROUNDS; round++) {
        pid_t child = fork();
        assert_true(child >= 0);
        if (child == 0)
            change_until_killed(*state, round);
        assert_int_equal(usleep((useconds_t)(3000 + round * 613 % 9000)), 0);
        assert_int_equal(kill(child, SIGKILL), 0);
        assert_int_equal(waitpid(child, NULL, 0), child);
        assert_true(is_known(*state));
        open_known(&f, *state);
        assert_all_there(&f);
        state_close(&f);
    }
}

/* ---- When they do not count ------------------------------------------------------------------ */

static void copy_file(const char *from, const char *to) {
    char memory[64 * KIB];
    FILE *in = fopen(from, "rb");
    FILE *out = fopen(to, "wb");
    assert_true(in && out);
    size_t len = fread(memory, 1, sizeof memory, in);
    assert_int_equal(fwrite(memory, 1, len, out), len);
    assert_int_equal(fclose(in), 0);
    assert_int_equal(fclose(out), 0);
}

/* The checksums that were right `flushes` transactions ago. */
static void leave_behind(const struct temporary *t, size_t flushes) {
    struct state_fixture f;
    fill(t);
    copy_file(sums_file(t), temporary_path(t, "sums"));
    open_known(&f, t);
    for (size_t i = 0; i < flushes; i++) {
        state_put_many(&f, 100 * i + 1, 100 * i + 50);
        state_flush(&f);
    }
    state_close(&f);
    copy_file(temporary_path(t, "sums"), sums_file(t));
}

static void one_transaction_is_made_up_for(void **state) {
    struct state_fixture f;
    leave_behind(*state, 1);
    assert_true(is_known(*state));
    open_known(&f, *state);
    assert_all_there(&f);
    state_close(&f);
}

static void older_ones_are_not_used(void **state) {
    struct state_fixture f;
    leave_behind(*state, 2);
    assert_false(is_known(*state));
    open_known(&f, *state);
    assert_all_there(&f);
    state_close(&f);
    assert_true(is_known(*state));
}

/* Pages that were in the tree when the old ones were written, and are free now. */
static void nothing_is_left_of_older_ones(void **state) {
    struct state_fixture f;
    leave_behind(*state, 2);
    open_known(&f, *state); /* reads all */
    state_close(&f);
    open_known(&f, *state);
    for (size_t i = 0; i < 10; i++) {
        state_put_many(&f, 1, KEYS / 4);
        state_flush(&f);
        assert_all_there(&f);
    }
    state_close(&f);
}

/* As when data.mdb alone was replaced. */
static void those_of_another_state_are_not_used(void **state) {
    struct state_fixture f;
    struct store_sums sums;
    uint32_t values[KEYS] = {0};
    fill(*state);
    store__sums_open(temporary_path(*state, "data/state"), &sums);
    assert_int_equal(store__sums_load(&sums, values, KEYS), STATUS_OK);
    for (size_t page = 0; page < KEYS; page++)
        store__sums_set(&sums, page, 7);
    store__sums_end(&sums, sums.transaction);
    store__sums_close(&sums);
    assert_true(is_known(*state));
    open_known(&f, *state);
    assert_all_there(&f);
    state_close(&f);
}

static enum status install_chunk(void *install, struct bytes chunk) {
    return store_install_write(install, chunk);
}

static void an_installed_snapshot_is_checked_where_it_is_read(void **state) {
    struct state_fixture f;
    struct store_install *install;
    struct store_snapshot_info info;
    struct bytes body;
    open_known(&f, *state);
    state_put_many(&f, 1, KEYS);
    for (int i = 0; i < 12000; i++) /* several transactions */
        state_put_version(&f, 2048);
    state_flush(&f);
    assert_int_equal(store_install_new(f.directory, 1, &install), STATUS_OK);
    assert_int_equal(store_snapshot_save(f.state, 1, 0, install_chunk, install), STATUS_OK);
    assert_int_equal(store_install_finish(install, &info), STATUS_OK);
    store_install_free(install);
    store_state_close(f.state);
    temporary_flip(temporary_path(*state, "data/state.1/data.mdb"), "key-001000", 10, -1);
    assert_int_equal(store_state_open(f.directory, 1, &f.options, &f.state, &f.meta), STATUS_OK);
    assert_int_equal(state_get(&f, "key-001000", &body), STATUS_CORRUPT);
    for (int i = 0; i < 3; i++) { /* which reuse the pages that the installation freed */
        state_put_version(&f, 2048);
        state_flush(&f);
    }
    assert_int_equal(state_get(&f, "key-001900", &body), STATUS_OK);
    state_close(&f);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_installed_snapshot_is_checked_where_it_is_read),
        TEST(damage_is_found_where_it_is_read),
        TEST(a_key_that_vanished_is_found_too),
        TEST(a_page_in_use_is_not_taken_for_free),
        TEST(a_flush_whose_mark_vanished_is_not_taken_for_finished),
        TEST(a_start_after_a_kill_at_any_moment_goes_on),
        TEST(one_transaction_is_made_up_for),
        TEST(older_ones_are_not_used),
        TEST(nothing_is_left_of_older_ones),
        TEST(those_of_another_state_are_not_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
