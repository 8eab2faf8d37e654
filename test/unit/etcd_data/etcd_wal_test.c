/* Given a WAL of etcd, written here record by record: which entries count, and what tells an
 * interrupted write from corruption. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv/record.h"
#include "support/etcd_reading.h"

enum { METADATA = 1, ENTRY, HARD_STATE, CRC, SNAPSHOT };

struct file {
    uint8_t bytes[4096];
    size_t len;
    uint32_t crc;
};

static void put_record(struct file *file, uint8_t type, const void *data, size_t len) {
    struct wire_writer head = wire_writer_of(file->bytes + file->len, 8);
    struct wire_writer w = wire_writer_of(head.data + 8, sizeof file->bytes - file->len - 8);
    file->crc = kv__crc32c(file->crc, bytes_of(data, len));
    wire_put(&w, (uint8_t[]){0x08, type, 0x10}, 3);
    wire_put_varint(&w, file->crc);
    if (len > 0) {
        wire_put_u8(&w, 0x1a);
        wire_put_bytes(&w, bytes_of(data, len));
    }
    uint64_t padding = -w.len % 8;
    wire_put_u64(&head, w.len | (padding > 0 ? (0x80 | padding) << 56 : 0));
    file->len += 8 + w.len + padding;
}

static void begin(struct file *file, uint32_t crc) {
    *file = (struct file){.crc = crc};
    put_record(file, CRC, "", 0);
    put_record(file, METADATA, "\x08\x01\x10\x02", 4);
}

static void put_entries(struct file *file, uint8_t term, uint8_t first, uint8_t last) {
    for (uint8_t index = first; index <= last; index++) {
        uint8_t entry[106] = {0x10, term, 0x18, index, 0x22, 100};
        memset(entry + 6, 0xff, 100);
        put_record(file, ENTRY, entry, sizeof entry);
    }
}

static enum status read_file(struct etcd_wal *wal, const struct file *file, bool is_last) {
    struct failure failure = {0};
    enum status status =
        etcd_wal_read(wal, bytes_of(file->bytes, sizeof file->bytes), is_last, &failure);
    assert_true(status == STATUS_OK || strstr(failure.text, "corrupt"));
    return status;
}

static void a_later_entry_replaces_all_from_its_index_on(void **state) {
    (void)state;
    struct file file;
    begin(&file, 0);
    put_entries(&file, 1, 1, 9);
    put_entries(&file, 2, 4, 5);
    for (raft_index wanted = 1; wanted <= 6; wanted++) {
        struct etcd_wal wal = {.first_wanted = wanted};
        assert_int_equal(read_file(&wal, &file, true), STATUS_OK);
        assert_int_equal(wal.count, 6 - wanted);
        assert_true(wal.last_index == 5 && wal.last_term == 2);
        etcd_wal_close(&wal);
    }
}

static void a_snapshot_drops_only_entries_that_contradict_it(void **state) {
    (void)state;
    for (uint8_t term = 1; term <= 2; term++) {
        struct file file;
        struct etcd_wal wal = {.first_wanted = 5};
        begin(&file, 0);
        put_entries(&file, 1, 1, 9);
        put_record(&file, SNAPSHOT, (uint8_t[]){0x08, 5, 0x10, term}, 4);
        put_record(&file, HARD_STATE, "\x18\x05", 2);
        assert_int_equal(read_file(&wal, &file, true), STATUS_OK);
        assert_int_equal(wal.last_index, term == 1 ? 9 : 5);
        assert_int_equal(wal.count, term == 1 ? 5 : 0);
        assert_int_equal(wal.last_term, term);
        etcd_wal_close(&wal);
    }
}

static void only_the_last_file_may_be_torn(void **state) {
    (void)state;
    struct file file;
    struct etcd_wal wal = {0};
    begin(&file, 0);
    put_entries(&file, 1, 1, 9);
    memset(file.bytes + 512, 0, sizeof file.bytes - 512);
    assert_int_equal(read_file(&wal, &file, true), STATUS_OK);
    assert_true(wal.is_torn && wal.last_index == 3);
    etcd_wal_close(&wal);
    assert_int_equal(read_file(&wal, &file, false), STATUS_CORRUPT);
    etcd_wal_close(&wal);
}

static void a_zeroed_sector_before_other_records_is_corruption(void **state) {
    (void)state;
    struct file file;
    struct etcd_wal wal = {0};
    begin(&file, 0);
    put_entries(&file, 1, 1, 20);
    memset(file.bytes + 512, 0, 512);
    assert_int_equal(read_file(&wal, &file, true), STATUS_CORRUPT);
    etcd_wal_close(&wal);
}

static void no_flipped_bit_loses_an_entry_unnoticed(void **state) {
    (void)state;
    struct file file;
    begin(&file, 0);
    put_entries(&file, 1, 1, 5);
    for (size_t bit = 0; bit < 8 * file.len; bit++) {
        struct etcd_wal wal = {0};
        file.bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        if (read_file(&wal, &file, true) == STATUS_OK)
            assert_int_equal(wal.count, 5);
        file.bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        etcd_wal_close(&wal);
    }
}

static void a_missing_file_breaks_the_checksum(void **state) {
    (void)state;
    struct file files[3];
    struct etcd_wal wal = {0};
    for (uint8_t i = 0; i < 3; i++) {
        begin(&files[i], i == 0 ? 77 : files[i - 1].crc);
        put_entries(&files[i], 1, i + 1, i + 1);
    }
    assert_int_equal(read_file(&wal, &files[0], false), STATUS_OK);
    assert_int_equal(read_file(&wal, &files[2], true), STATUS_CORRUPT);
    assert_int_equal(read_file(&wal, &files[1], true), STATUS_OK);
    etcd_wal_close(&wal);
}

static void an_unknown_request_is_refused(void **state) {
    (void)state;
    struct etcd_reading reading;
    const struct etcd_entry entry = {.data = bytes_of("\x7a\x00", 2)}; /* field 15 */
    etcd_reading_init(&reading);
    assert_int_equal(etcd_entry_apply(&entry, &reading.target, &reading.failure),
                     STATUS_UNSUPPORTED);
    etcd_reading_close(&reading);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_entry_replaces_all_from_its_index_on),
        cmocka_unit_test(a_snapshot_drops_only_entries_that_contradict_it),
        cmocka_unit_test(only_the_last_file_may_be_torn),
        cmocka_unit_test(a_zeroed_sector_before_other_records_is_corruption),
        cmocka_unit_test(no_flipped_bit_loses_an_entry_unnoticed),
        cmocka_unit_test(a_missing_file_breaks_the_checksum),
        cmocka_unit_test(an_unknown_request_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
