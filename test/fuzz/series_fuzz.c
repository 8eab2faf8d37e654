/* Any bytes as samples of a time series: whatever decodes can be encoded again, and says the
 * same. */
#include "series/sample.h"

#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_again(const struct series_sample *sample) {
    static struct series_sample none, again;
    uint8_t record[SAMPLE_BYTES_MAX];
    size_t len = sample_encode(sample, &none, record, sizeof record);
    CHECK(sample_decode(bytes_of(record, len), &again));
    CHECK(again.at_ms == sample->at_ms && again.member_count == sample->member_count);
    CHECK(memcmp(again.figures, sample->figures, sizeof again.figures) == 0);
}

/* A sample, and the next one, which may differ from it in a few numbers alone. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct series_sample sample = {0}, before;
    struct bytes first = bytes_of(data, size / 2);
    struct bytes next = bytes_of(data + first.len, size - first.len);
    if (!sample_decode(first, &sample))
        return 0;
    try_again(&sample);
    before = sample;
    if (!sample_decode(next, &sample))
        return 0;
    try_again(&sample);
    sample_fold(&before, &sample);
    try_again(&before);
    return 0;
}
