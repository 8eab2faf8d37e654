#include "phalanx/client/pace.h"

#include "base/bytes.h"

/* Up to 1 MiB, which leaves space for conditions in a request of the default limit. */
#define DOUBLINGS_MAX 2

#define QUICK_MS 1000
#define SLOW_MS 3000

size_t cli_pace_bytes(const struct cli_pace *pace) {
    size_t bytes = CLI_PACE_BYTES_FIRST << pace->doubling_count;
    return pace->refused_bytes > 0 ? least(bytes, pace->refused_bytes / 2) : bytes;
}

void cli_pace_note_sent(struct cli_pace *pace, size_t bytes, uint64_t took_ms) {
    bool was_full = bytes > cli_pace_bytes(pace) / 2;
    if (took_ms > SLOW_MS)
        pace->doubling_count = 0;
    else if (took_ms < QUICK_MS && was_full && pace->doubling_count < DOUBLINGS_MAX)
        pace->doubling_count++;
}
