/* Any bytes as a file for `phalanx import`, in any encoding that an editor may save. */
#include "fuzz/input.h"
#include "os/text_file.h"
#include "phalanx/migration/items.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    int fd = fuzz_file(data, len);
    const struct cli_flags flags = {0};
    struct cli_items items = {&flags, "the input", .in = text_file_open(fd)};
    (void)cli_items_read(&items);
    CHECK(fclose(items.in) == 0);
    close(fd);
    return 0;
}
