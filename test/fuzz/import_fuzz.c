/* Any bytes as a JSON file for `phalanx import`, in any encoding that an editor may save. */
#include "fuzz/input.h"
#include "os/text_file.h"
#include "phalanx/migration/items.h"

/* The linker calls this in place of cli_batch_add(), which would send the keys to a cluster. */
enum cli_exit __wrap_cli_batch_add( // NOLINT(bugprone-reserved-identifier)
    struct cli_batch *batch, const struct kv_op *ops, size_t count);

enum cli_exit __wrap_cli_batch_add(struct cli_batch *batch, const struct kv_op *ops, size_t count) {
    (void)batch;
    for (size_t i = 0; i < count; i++)
        CHECK(ops[i].kind == KV_OP_PUT && ops[i].put.key.len > 0);
    return CLI_EXIT_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    int fd = fuzz_file(data, len);
    struct cli_items items = {.in = text_file_open(fd)};
    if (cli_items_next_line(&items))
        (void)cli_items_read_json(&items);
    free(items.line);
    CHECK(fclose(items.in) == 0);
    close(fd);
    return 0;
}
