/* Any bytes as the record of reads in the file `access`. What was decoded can be saved again. */
#include "auth/access_table.h"
#include "fuzz/input.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static struct access_table table, copy;
    struct wire_writer w = wire_counter();
    (void)access_table_decode(&table, bytes_of(data, len)); /* the rows before a fault stay */
    access_table_encode(&table, &w);
    uint8_t *encoded = malloc(w.len);
    CHECK(encoded != nullptr);
    w = wire_writer_of(encoded, w.len);
    access_table_encode(&table, &w);
    CHECK(access_table_decode(&copy, bytes_of(encoded, w.len)) && copy.count <= table.count);
    access_table_close(&table);
    access_table_close(&copy);
    free(encoded);
    return 0;
}
