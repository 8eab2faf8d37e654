/* What a restore tells the operator when its disk is too small. */
#include "base/excess.h"
#include "base/text.h"
#include "store/restore.h"

/* A record may take this many times its size in pages. */
#define PAGE_FACTOR 2

/* A restore allocates space for a whole transaction, so it can fail before it has read as much. */
#define READ_BYTES_MIN (8 * MIB)

/* The log and the reserves of the restored node, with default settings. Until the node starts, this
 * space holds the changes that the restore has read but not yet written. */
#define NODE_BYTES (200 * MIB)

/* The part that was read has filled the free space. The rest may be as dense, or denser. */
static uint64_t missing_bytes(uint64_t free_bytes, uint64_t read_bytes, uint64_t total_bytes) {
    uint64_t rest_bytes = total_bytes > 0 ? excess(total_bytes, read_bytes) : read_bytes;
    double factor = (double)free_bytes / (double)(read_bytes + READ_BYTES_MIN);
    if (factor < PAGE_FACTOR)
        factor = PAGE_FACTOR;
    return (uint64_t)((double)rest_bytes * factor) + NODE_BYTES;
}

void store_restore_explain_full_disk(const struct store_directory *directory, uint64_t read_bytes,
                                     uint64_t total_bytes, struct failure *failure) {
    char needed[TEXT_SIZE_BYTES], available[TEXT_SIZE_BYTES], missing[TEXT_SIZE_BYTES];
    uint64_t free_bytes = 0, volume_bytes = 0;
    (void)store_directory_space(directory, &free_bytes, &volume_bytes); /* else none counts */
    uint64_t more_bytes = missing_bytes(free_bytes, read_bytes, total_bytes);
    failure_print(failure,
                  "%s: %s: the restore and the restored node need %s %s of free space, and the "
                  "volume has %s. Extend the volume by %s, or free that "
                  "much, for example by moving folders aside-N to another disk. Then try again",
                  store_directory_path(directory), status_text(STATUS_DISK_FULL),
                  total_bytes > 0 ? "about" : "at least",
                  text_print_size(needed, free_bytes + more_bytes),
                  text_print_size(available, free_bytes), text_print_size(missing, more_bytes));
}
