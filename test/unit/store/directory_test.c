#include "store/directory.h"
#include "support/temporary.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static void makes_the_directory_with_its_parents(void **state) {
    struct store_directory *directory;
    struct stat info;
    const char *path = temporary_path(*state, "a/b/c");
    assert_int_equal(store_directory_open(path, &directory), STATUS_OK);
    assert_string_equal(store_directory_path(directory), path);
    assert_int_equal(stat(path, &info), 0);
    assert_int_equal(info.st_mode & 0777, 0750);
    store_directory_close(directory);
}

static void second_opener_is_told_that_it_is_busy(void **state) {
    struct store_directory *first, *second = NULL;
    const char *path = temporary_path(*state, "data");
    assert_int_equal(store_directory_open(path, &first), STATUS_OK);
    assert_int_equal(store_directory_open(path, &second), STATUS_BUSY);
    assert_null(second);
    store_directory_close(first);
    assert_int_equal(store_directory_open(path, &second), STATUS_OK);
    store_directory_close(second);
}

static void lock_is_on_the_directory_and_not_on_a_name(void **state) {
    struct store_directory *first, *second = NULL;
    assert_int_equal(store_directory_open(temporary_path(*state, "data"), &first), STATUS_OK);
    assert_int_equal(unlink(temporary_path(*state, "data/lock")), 0);
    assert_int_equal(store_directory_open(temporary_path(*state, "data"), &second), STATUS_BUSY);
    assert_int_equal(symlink("data", temporary_path(*state, "link")), 0);
    assert_int_equal(store_directory_open(temporary_path(*state, "link"), &second), STATUS_BUSY);
    assert_int_equal(rename(temporary_path(*state, "data"), temporary_path(*state, "moved")), 0);
    assert_int_equal(store_directory_open(temporary_path(*state, "moved"), &second), STATUS_BUSY);
    assert_null(second);
    store_directory_close(first);
}

static void stays_in_its_directory_when_another_takes_the_name(void **state) {
    struct store_directory *first, *second;
    char name[STORE_ASIDE_NAME_BYTES], path[PATH_MAX];
    assert_int_equal(store_directory_open(temporary_path(*state, "data"), &first), STATUS_OK);
    assert_true(store_directory_is_in_place(first));
    assert_int_equal(rename(temporary_path(*state, "data"), temporary_path(*state, "moved")), 0);
    assert_false(store_directory_is_in_place(first));
    assert_int_equal(store_directory_open(temporary_path(*state, "data"), &second), STATUS_OK);
    assert_false(store_directory_is_in_place(first));
    assert_true(store_directory_is_in_place(second));
    assert_int_equal(store__directory_join(first, "log", path), STATUS_OK);
    assert_int_equal(mkdir(path, 0700), 0);
    assert_true(store__path_exists(temporary_path(*state, "moved/log")));
    assert_false(store__path_exists(temporary_path(*state, "data/log")));
    assert_int_equal(store_directory_set_aside(first, name), STATUS_OK);
    assert_true(store__path_exists(temporary_path(*state, "moved/aside-1/log")));
    store_directory_close(second);
    store_directory_close(first);
}

static void log_is_opened_once_whatever_leads_to_it(void **state) {
    const struct store_log_options options = {.default_name = "a", .is_sole_voter = true};
    struct store_directory *first, *second;
    struct store_log_summary summary;
    struct store_log *log, *other = NULL;
    assert_int_equal(store_directory_open(temporary_path(*state, "data"), &first), STATUS_OK);
    assert_int_equal(store_log_open(first, &options, &log, &summary), STATUS_OK);
    assert_int_equal(store_directory_open(temporary_path(*state, "other"), &second), STATUS_OK);
    assert_int_equal(symlink("../data/log", temporary_path(*state, "other/log")), 0);
    assert_int_equal(store_log_open(second, &options, &other, &summary), STATUS_UNAVAILABLE);
    assert_non_null(strstr(store_directory_problem(second), "another process"));
    assert_null(other);
    store_log_close(log);
    assert_int_equal(store_log_open(second, &options, &other, &summary), STATUS_OK);
    store_log_close(other);
    store_directory_close(second);
    store_directory_close(first);
}

static void file_in_the_way_is_an_error_with_its_reason(void **state) {
    struct store_directory *directory;
    FILE *file = fopen(temporary_path(*state, "file"), "w");
    assert_non_null(file);
    (void)fclose(file);
    assert_int_equal(store_directory_open(temporary_path(*state, "file"), &directory), STATUS_IO);
    assert_int_equal(errno, ENOTDIR);
    assert_int_equal(store_directory_open(temporary_path(*state, "file/x"), &directory), STATUS_IO);
    assert_int_equal(errno, ENOTDIR);
}

static void empty_path_is_an_error(void **state) {
    (void)state;
    struct store_directory *directory;
    assert_int_equal(store_directory_open("", &directory), STATUS_IO);
    assert_int_equal(errno, ENOENT);
}

static void takes_a_path_below_the_working_directory(void **state) {
    const struct temporary *t = *state;
    struct store_directory *directory;
    char before[TEMPORARY_PATH_BYTES];
    assert_non_null(getcwd(before, sizeof before));
    assert_int_equal(chdir(t->path), 0);
    assert_int_equal(store_directory_open("data/", &directory), STATUS_OK);
    store_directory_close(directory);
    assert_int_equal(chdir(before), 0);
    assert_true(store__path_exists(temporary_path(t, "data/lock")));
}

static void says_what_the_problem_is(void **state) {
    struct store_directory *directory;
    assert_int_equal(store_directory_open(temporary_path(*state, "data"), &directory), STATUS_OK);
    assert_string_equal(store_directory_problem(directory), "");
    enum status status = store__directory_problem(directory, STATUS_CORRUPT, "entry %d", 7);
    assert_int_equal(status, STATUS_CORRUPT);
    assert_string_equal(store_directory_problem(directory), "entry 7");
    store_directory_close(directory);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(makes_the_directory_with_its_parents),
        TEST(second_opener_is_told_that_it_is_busy),
        TEST(lock_is_on_the_directory_and_not_on_a_name),
        TEST(stays_in_its_directory_when_another_takes_the_name),
        TEST(log_is_opened_once_whatever_leads_to_it),
        TEST(file_in_the_way_is_an_error_with_its_reason),
        TEST(empty_path_is_an_error),
        TEST(takes_a_path_below_the_working_directory),
        TEST(says_what_the_problem_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
