#include "etcd_data/bolt/writer.h"

#include "base/bounds.h"
#include "base/wire.h"
#include "etcd_data/bolt/bolt.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS ((size_t)20000)

struct file {
    uint8_t *data;
    size_t len;
    size_t capacity;
};

static enum status append(void *context, struct bytes bytes) {
    struct file *file = context;
    if (file->len + bytes.len > file->capacity) { /* ASan's realloc() always copies */
        file->capacity = 2 * (file->len + bytes.len);
        file->data = realloc(file->data, file->capacity);
    }
    assert_non_null(file->data);
    memcpy(file->data + file->len, bytes.data, bytes.len);
    file->len += bytes.len;
    return STATUS_OK;
}

/* Mostly small, some larger than a page. */
static size_t size_of_value(size_t number) {
    return number % 1000 == 7 ? 100 * KIB : number % 100 == 7 ? 4096 : number % 50;
}

static struct bytes key_of(size_t number, char key[16]) {
    (void)snprintf(key, 16, "key-%08zu", number);
    return bytes_of_text(key);
}

static void put_keys(struct bolt_writer *writer, size_t count) {
    static const uint8_t value[100 * KIB] = {1, 2, 3};
    char key[16];
    for (size_t i = 0; i < count; i++)
        assert_int_equal(bolt_writer_put(writer, key_of(i, key), bytes_of(value, size_of_value(i))),
                         STATUS_OK);
}

/* Three buckets: one that is empty, one with many keys, one with a single key. */
static enum status write_file(const struct bolt_plan *plan, size_t count, struct file *file,
                              struct bolt_plan *ret_plan) {
    struct bolt_writer *writer;
    assert_int_equal(bolt_writer_new(plan, append, file, &writer), STATUS_OK);
    assert_int_equal(bolt_writer_bucket(writer, "none"), STATUS_OK);
    assert_int_equal(bolt_writer_bucket(writer, "many"), STATUS_OK);
    put_keys(writer, count);
    assert_int_equal(bolt_writer_bucket(writer, "a"), STATUS_OK);
    put_keys(writer, 1);
    enum status status = bolt_writer_finish(writer, ret_plan);
    bolt_writer_free(writer);
    return status;
}

static enum status compare(void *context, struct bytes key, struct bytes value) {
    size_t *number = context;
    char expected[16];
    assert_true(bytes_equal(key, key_of(*number, expected)));
    assert_int_equal(value.len, size_of_value(*number));
    (*number)++;
    return STATUS_OK;
}

static void has_keys(const struct bolt_file *file, const char *name, size_t count) {
    struct bolt_bucket bucket;
    size_t number = 0;
    assert_int_equal(bolt_bucket_find(file, name, &bucket), STATUS_OK);
    assert_int_equal(bolt_bucket_each(file, &bucket, compare, &number), STATUS_OK);
    assert_int_equal(number, count);
}

static void writes_what_the_reader_reads(void **state) {
    (void)state;
    for (size_t count = 1; count <= KEYS; count = count * 7 + 1) {
        struct file file = {0};
        struct bolt_plan plan;
        struct bolt_file bolt;
        const char *problem = NULL;
        assert_int_equal(write_file(NULL, count, &file, &plan), STATUS_OK);
        assert_int_equal(file.len, 0);
        assert_int_equal(write_file(&plan, count, &file, &plan), STATUS_OK);
        assert_int_equal(file.len, plan.page_count * 4096);
        file.data = realloc(file.data, file.len); /* so that ASan sees a read past the end */
        assert_int_equal(bolt_open(bytes_of(file.data, file.len), &bolt, &problem), STATUS_OK);
        has_keys(&bolt, "none", 0);
        has_keys(&bolt, "many", count);
        has_keys(&bolt, "a", 1);
        free(file.data);
    }
}

/* One leaf for each key. */
static struct file write_leaves(size_t count) {
    static const uint8_t value[3000];
    struct bolt_plan plan = {0};
    struct file file = {0};
    struct bolt_writer *writer;
    char key[16];
    for (size_t pass = 0; pass < 2; pass++) {
        assert_int_equal(bolt_writer_new(pass ? &plan : NULL, append, &file, &writer), STATUS_OK);
        assert_int_equal(bolt_writer_bucket(writer, "many"), STATUS_OK);
        for (size_t i = 0; i < count; i++)
            assert_int_equal(bolt_writer_put(writer, key_of(i, key), bytes_of(value, sizeof value)),
                             STATUS_OK);
        assert_int_equal(bolt_writer_finish(writer, &plan), STATUS_OK);
        bolt_writer_free(writer);
    }
    return file;
}

/* bbolt ends the process when it meets a branch with a single child. */
static void branches_have_two_children_at_least(void **state) {
    (void)state;
    for (size_t count = 140; count < 440; count++) {
        struct file file = write_leaves(count);
        size_t branches = 0;
        for (size_t at = 0; at < file.len; at += 4096) {
            struct wire_reader r = wire_reader_of(bytes_of(file.data + at + 8, 8));
            uint32_t flags_and_count = wire_get_u32(&r);
            assert_int_equal(wire_get_u32(&r), 0); /* no page overflows */
            if ((flags_and_count & 0xffff) != 1)
                continue;
            branches++;
            assert_true(flags_and_count >> 16 >= 2);
        }
        assert_true(branches > 0);
        free(file.data);
    }
}

static void notices_that_the_plan_was_another(void **state) {
    (void)state;
    struct file file = {0};
    struct bolt_plan plan, other;
    assert_int_equal(write_file(NULL, 1000, &file, &plan), STATUS_OK);
    assert_int_equal(write_file(&plan, 2000, &file, &other), STATUS_CORRUPT);
    free(file.data);
}

static enum status refuse(void *context, struct bytes bytes) {
    size_t *left = context;
    (void)bytes;
    return (*left)-- > 0 ? STATUS_OK : STATUS_ABORTED;
}

static void ends_when_the_sink_refuses(void **state) {
    (void)state;
    struct bolt_plan plan = {.root = 4, .page_count = 5};
    struct bolt_writer *writer;
    size_t left = 0;
    assert_int_equal(bolt_writer_new(&plan, refuse, &left, &writer), STATUS_ABORTED);
    left = 6; /* the head: two meta pages and the list of free ones, each with zeros behind it */
    assert_int_equal(bolt_writer_new(&plan, refuse, &left, &writer), STATUS_OK);
    assert_int_equal(bolt_writer_bucket(writer, "a"), STATUS_OK);
    assert_int_equal(bolt_writer_finish(writer, &plan), STATUS_ABORTED);
    bolt_writer_free(writer);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_what_the_reader_reads),
        cmocka_unit_test(branches_have_two_children_at_least),
        cmocka_unit_test(notices_that_the_plan_was_another),
        cmocka_unit_test(ends_when_the_sink_refuses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
