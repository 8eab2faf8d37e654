/* Any bytes as a database file of etcd: what is read of it lies inside of them, and reading
 * ends. */
#include "etcd_data/etcd_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* Looks at every byte, so that the sanitizer sees what lies outside. */
static unsigned add(struct bytes bytes) {
    unsigned sum = 0;
    for (size_t i = 0; i < bytes.len; i++)
        sum += bytes.data[i];
    return sum;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct cli_etcd_file file;
    const char *problem = NULL;
    static volatile unsigned sum;
    if (cli_etcd_file_read(bytes_of(data, len), &file, &problem) != STATUS_OK) {
        CHECK(problem != NULL);
        return 0;
    }
    for (size_t i = 0; i < file.item_count; i++)
        sum = sum + add(file.items[i].key) + add(file.items[i].value);
    cli_etcd_file_free(&file);
    return 0;
}
