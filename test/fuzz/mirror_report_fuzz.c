/* Any bytes as a mirror's report: the decoded report can be encoded, and keeps its meaning. */
#include "base/check.h"
#include "phalanx/shared/mirrors/report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char memory[MIRROR_REPORT_BYTES_MAX];
    const struct mirror_report once = mirror_report_decode(bytes_of(data, size));
    const struct mirror_report twice = mirror_report_decode(mirror_report_encode(&once, memory));
    CHECK(twice.state == once.state && twice.cluster_id == once.cluster_id);
    CHECK(twice.target_revision == once.target_revision && twice.key_count == once.key_count);
    return 0;
}
