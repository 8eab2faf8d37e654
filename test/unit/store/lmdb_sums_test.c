/* The file that hands the checksums of a state's pages to the next process. */
#include "store/lmdb/sums.h"

#include "kv/record.h"
#include "support/chance.h"
#include "support/temporary.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define PAGES ((size_t)20000)
#define MAGIC_BYTES ((size_t)8)
#define HEAD_BYTES ((size_t)48)
#define RECORD_HEAD_BYTES ((size_t)16)
#define CHANGE_BYTES ((size_t)8)

/* ---- One process after the other ------------------------------------------------------------- */

struct process {
    struct store_sums sums;
    uint32_t values[PAGES];
};

static const char *file(const struct temporary *t) {
    return temporary_path(t, "sums.journal");
}

static size_t file_bytes(const struct temporary *t) {
    struct stat info;
    assert_int_equal(stat(file(t), &info), 0);
    return (size_t)info.st_size;
}

static struct process *process_start(const struct temporary *t) {
    struct process *p = calloc(1, sizeof *p);
    assert_non_null(p);
    store__sums_open(t->path, &p->sums);
    assert_int_equal(store__sums_load(&p->sums, p->values, PAGES), STATUS_OK);
    return p;
}

static void process_stop(struct process *p) {
    store__sums_close(&p->sums);
    free(p);
}

static void process_kill(struct process *p) {
    if (p->sums.fd >= 0) {
        assert_int_equal(close(p->sums.fd), 0);
        assert_int_equal(close(p->sums.folder), 0);
        free(p->sums.record);
    }
    free(p);
}

/* Sets the checksums of `count` pages from `first` on, all to `sum`. */
static void commit(struct process *p, uint64_t transaction, uint64_t first, size_t count,
                   uint32_t sum) {
    for (size_t i = 0; i < count; i++)
        store__sums_set(&p->sums, first + i, sum);
    store__sums_end(&p->sums, transaction);
}

/* The next process knows what `transaction` left: that page 3 has the checksum `sum`. */
static void assert_known(const struct temporary *t, uint64_t transaction, uint32_t sum) {
    struct process *p = process_start(t);
    assert_int_equal(p->sums.transaction, transaction);
    assert_int_equal(p->values[3], sum);
    process_kill(p);
}

static void assert_nothing_known(const struct temporary *t) {
    assert_known(t, 0, 0);
}

/* ---- What counts ----------------------------------------------------------------------------- */

static void a_commit_counts_once_it_is_complete(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    store__sums_set(&p->sums, 3, 80);
    process_kill(p);
    assert_known(*state, 7, 70);
}

static void a_torn_last_record_does_not_count(void **state) {
    for (size_t torn = 1; torn <= RECORD_HEAD_BYTES + 2 * CHANGE_BYTES; torn++) {
        struct process *p = process_start(*state);
        store__sums_clear(&p->sums);
        commit(p, 7, 3, 1, 70);
        commit(p, 8, 3, 2, 80);
        process_kill(p);
        temporary_truncate(file(*state), file_bytes(*state) - torn);
        assert_known(*state, 7, 70);
    }
}

static void commits_go_on_after_a_torn_one(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    commit(p, 8, 3, 2, 80);
    process_kill(p);
    temporary_truncate(file(*state), file_bytes(*state) - 1);
    p = process_start(*state);
    commit(p, 8, 3, 1, 81);
    process_kill(p);
    assert_known(*state, 8, 81);
}

/* It takes several records. What was written of it is not mistaken for a part of the next one. */
static void a_large_commit_counts_as_a_whole(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    commit(p, 8, 0, PAGES, 80);
    process_kill(p);
    temporary_truncate(file(*state), file_bytes(*state) - 1);
    p = process_start(*state);
    assert_int_equal(p->sums.transaction, 7);
    commit(p, 8, 4, 1, 81);
    process_kill(p);
    assert_known(*state, 8, 70);
}

static void nothing_counts_from_a_damaged_record_on(void **state) {
    const uint32_t damaged = 0x80818283;
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    commit(p, 8, 3, 1, damaged);
    commit(p, 9, 4, 1, 90);
    process_kill(p);
    temporary_flip(file(*state), &damaged, sizeof damaged, 0);
    p = process_start(*state);
    assert_false(store__sums_fit(&p->sums, 9));
    process_kill(p);
    assert_known(*state, 7, 70);
}

static void nothing_counts_after_a_damaged_head(void **state) {
    for (size_t i = 0; i < HEAD_BYTES; i++) {
        struct process *p = process_start(*state);
        commit(p, 7, 3, 1, 70);
        process_kill(p);
        temporary_flip(file(*state), "phlxsum2", 8, (long)i);
        assert_nothing_known(*state);
    }
}

/* Also one of the format before, which began with other letters. */
static void a_file_of_anything_else_does_not_count(void **state) {
    const char other[PAGES] = "phlxsums";
    int fd = open(file(*state), O_WRONLY | O_CREAT, 0600);
    assert_int_equal(write(fd, other, sizeof other), sizeof other);
    assert_int_equal(close(fd), 0);
    assert_nothing_known(*state);
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    process_kill(p);
    assert_known(*state, 7, 70);
}

static void what_was_cleared_does_not_count(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    store__sums_clear(&p->sums);
    process_stop(p);
    assert_nothing_known(*state);
}

static void pages_beyond_the_state_are_not_taken(void **state) {
    struct store_sums sums;
    uint32_t values[4] = {0};
    struct process *p = process_start(*state);
    commit(p, 7, 4, 1, 70);
    process_kill(p);
    store__sums_open(((struct temporary *)*state)->path, &sums);
    assert_int_equal(store__sums_load(&sums, values, 4), STATUS_CORRUPT);
    store__sums_close(&sums);
}

static void those_that_the_disk_cannot_read_are_not_used(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    assert_int_equal(close(p->sums.fd), 0);
    p->sums.fd = open(((struct temporary *)*state)->path, O_RDONLY);
    assert_int_equal(store__sums_load(&p->sums, p->values, PAGES), STATUS_CORRUPT);
    process_kill(p);
}

/* Write into the head that another boot of the machine uses the file. */
static void set_other_boot(const struct temporary *t) {
    uint8_t head[HEAD_BYTES];
    int fd = open(file(t), O_RDWR);
    assert_int_equal(pread(fd, head, sizeof head, 0), sizeof head);
    head[MAGIC_BYTES] ^= 1;
    uint32_t crc = kv__crc32c(0, bytes_of(head, sizeof head - sizeof crc));
    memcpy(head + sizeof head - sizeof crc, &crc, sizeof crc);
    assert_int_equal(pwrite(fd, head, sizeof head, 0), sizeof head);
    assert_int_equal(close(fd), 0);
}

static void after_another_boot_only_what_was_closed_in_order_counts(void **state) {
    struct process *p = process_start(*state);
    set_other_boot(*state);
    commit(p, 7, 3, 1, 70);
    process_stop(p);
    assert_known(*state, 7, 70);
    p = process_start(*state);
    set_other_boot(*state);
    commit(p, 8, 3, 1, 80);
    process_kill(p);
    assert_nothing_known(*state);
}

/* ---- Written anew ---------------------------------------------------------------------------- */

/* A commit changes random pages, and frees some. */
static void commit_some(struct process *p, uint64_t transaction, struct chance *chance) {
    for (size_t i = 0; i < 3000; i++) {
        uint32_t sum = chance_one_in(chance, 3) ? 0 : (uint32_t)chance_next(chance);
        store__sums_set(&p->sums, chance_below(chance, PAGES), sum);
    }
    store__sums_end(&p->sums, transaction);
}

static void a_long_file_is_written_anew_and_loses_nothing(void **state) {
    struct chance chance = chance_new();
    struct process *p = process_start(*state);
    size_t len = 0, times = 0;
    for (uint64_t transaction = 1; transaction < 200; transaction++) {
        commit_some(p, transaction, &chance);
        times += file_bytes(*state) < len;
        len = file_bytes(*state);
        assert_true(len < 1000000);
        if (transaction % 10 != 0)
            continue;
        struct process *next = process_start(*state);
        assert_int_equal(next->sums.transaction, transaction);
        assert_memory_equal(next->values, p->values, sizeof p->values);
        process_kill(p);
        p = next;
    }
    assert_true(times > 5);
    process_stop(p);
}

static void a_new_file_that_is_not_complete_does_not_count(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    process_kill(p);
    const char *unfinished = temporary_path(*state, "sums.new.journal");
    assert_int_equal(close(open(unfinished, O_WRONLY | O_CREAT, 0600)), 0);
    assert_known(*state, 7, 70);
    assert_int_equal(access(unfinished, F_OK), -1);
}

/* ---- Without a file -------------------------------------------------------------------------- */

static void a_full_disk_costs_the_next_start_its_time_only(void **state) {
    struct process *p = process_start(*state);
    commit(p, 7, 3, 1, 70);
    assert_int_equal(close(p->sums.fd), 0);
    p->sums.fd = open("/dev/full", O_RDWR);
    commit(p, 8, 3, 1, 80);
    assert_int_equal(p->sums.fd, -1);
    commit(p, 9, 3, 1, 90);
    assert_int_equal(p->values[3], 90);
    process_stop(p);
    assert_nothing_known(*state);
}

static void without_a_new_file_the_old_one_is_given_up(void **state) {
    struct process *p = process_start(*state);
    assert_int_equal(mkdir(temporary_path(*state, "sums.new.journal"), 0700), 0);
    for (uint64_t transaction = 1; p->sums.fd >= 0; transaction++)
        commit(p, transaction, 3, 5000, 70);
    assert_int_equal(p->values[3], 70);
    process_stop(p);
    assert_nothing_known(*state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_commit_counts_once_it_is_complete),
        TEST(a_torn_last_record_does_not_count),
        TEST(commits_go_on_after_a_torn_one),
        TEST(a_large_commit_counts_as_a_whole),
        TEST(nothing_counts_from_a_damaged_record_on),
        TEST(nothing_counts_after_a_damaged_head),
        TEST(a_file_of_anything_else_does_not_count),
        TEST(what_was_cleared_does_not_count),
        TEST(pages_beyond_the_state_are_not_taken),
        TEST(those_that_the_disk_cannot_read_are_not_used),
        TEST(after_another_boot_only_what_was_closed_in_order_counts),
        TEST(a_long_file_is_written_anew_and_loses_nothing),
        TEST(a_new_file_that_is_not_complete_does_not_count),
        TEST(a_full_disk_costs_the_next_start_its_time_only),
        TEST(without_a_new_file_the_old_one_is_given_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
