/* What an import prints when it has succeeded. */
#include "phalanx/migration/copy.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

static void print_json(const struct cli_copy *copy, int64_t revision, const char *left_behind) {
    struct json json = cli_json_begin();
    json_u64(&json, "imported", copy->source_count - copy->present_count);
    json_u64(&json, "present", copy->present_count);
    if (copy->kept_count > 0)
        json_u64(&json, "kept", copy->kept_count);
    json_u64(&json, "leases", cli_leases_held(&copy->leases));
    json_i64(&json, "revision", revision);
    if (copy->raised_revision > 0)
        json_i64(&json, "raised_revision", copy->raised_revision);
    json_text(&json, "not_carried", left_behind);
    cli_json_end(&json);
}

static void print_raise(const struct cli_copy *copy) {
    if (copy->raised_revision > 0)
        printf("the revision was raised to %" PRId64 "%s\n", copy->raised_revision,
               copy->mode == CLI_COPY_MERGE
                   ? ", without a compaction: restart the source's watchers"
                   : " and compacted: watchers will list again");
}

static void warn_of_kept_keys(const struct cli_copy *copy) {
    if (copy->mode == CLI_COPY_ALONE && copy->kept_count > 0)
        cli_error("%s: warning: %" PRIu64
                  " keys that other clients wrote to the target were kept, such as %s",
                  copy->command, copy->kept_count, copy->first_kept.text);
}

void cli_copy_print(const struct cli_copy *copy, bool is_json, int64_t revision,
                    const char *left_behind) {
    warn_of_kept_keys(copy);
    if (is_json) {
        print_json(copy, revision, left_behind);
        return;
    }
    printf("%" PRIu64 " keys", copy->source_count);
    if (copy->present_count > 0)
        printf(" (%" PRIu64 " were there)", copy->present_count);
    printf(" and %zu leases, as they were at revision %" PRId64 "\n",
           cli_leases_held(&copy->leases), revision);
    printf("not carried: %s\n", left_behind);
    print_raise(copy);
    if (copy->leaseless_count > 0)
        printf("%" PRIu64 " keys have no lease any more, as it had ended\n", copy->leaseless_count);
}

void cli_copy_print_in_sync(const struct cli_copy *copy, bool is_json, int64_t revision) {
    size_t lease_count = cli_leases_held(&copy->leases);
    warn_of_kept_keys(copy);
    if (is_json) {
        printf("{\"level\":true,\"revision\":%" PRId64 ",\"keys\":%" PRIu64 ",\"leases\":%zu}\n",
               revision, copy->source_count, lease_count);
        return;
    }
    print_raise(copy);
    printf("level with the source at its revision %" PRId64 ": %" PRIu64 " keys and %zu leases\n",
           revision, copy->source_count, lease_count);
}
