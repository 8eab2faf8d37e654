#include "phalanx/backup/snapshot.h"

#include "base/date.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

static const char *time_of(const struct store_stamp *stamp, char text[static DATE_TEXT_BYTES]) {
    return stamp->taken_at_unix_s > 0 ? date_print(text, 1000 * stamp->taken_at_unix_s)
                                      : "not recorded";
}

static void put_stamp(struct json *json, const struct store_stamp *stamp) {
    char text[DATE_TEXT_BYTES];
    if (stamp->taken_at_unix_s == 0)
        return;
    json_text(json, "taken_at", time_of(stamp, text));
    json_bool(json, "confirmed_current", stamp->is_current);
    json_u64(json, "missing_entries", stamp->missing_entries);
}

static void print_stamp(const struct store_stamp *stamp) {
    char text[DATE_TEXT_BYTES];
    printf("  taken     %s", time_of(stamp, text));
    if (stamp->taken_at_unix_s != 0 && !stamp->is_current)
        printf(", may be stale: it lacks at least %" PRIu64 " log entries", stamp->missing_entries);
    putchar('\n');
}

void cli_snapshot_json(struct json *json, const char *path,
                       const struct store_snapshot_info *info) {
    json_text(json, "file", path);
    json_u64(json, "format", info->version);
    json_hex(json, "cluster_id", info->cluster_id);
    json_u64(json, "applied_index", info->meta.applied_index);
    json_u64(json, "applied_term", info->meta.applied_term);
    json_i64(json, "revision", info->meta.revision);
    json_u64(json, "key_count", info->meta.key_count);
    json_u64(json, "key_value_bytes", info->meta.key_value_bytes);
    json_u64(json, "session_count", info->meta.session_count);
    json_u64(json, "records", info->records);
    json_u64(json, "bytes", info->bytes);
    json_hex(json, "state_hash", info->hash);
    put_stamp(json, &info->stamp);
}

static void print_json(const char *path, const struct store_snapshot_info *info) {
    struct json json = cli_json_begin();
    cli_snapshot_json(&json, path, info);
    cli_json_end(&json);
}

void cli_snapshot_print(const struct cli_flags *flags, const char *path,
                        const struct store_snapshot_info *info) {
    if (flags->is_json) {
        print_json(path, info);
        return;
    }
    printf("%s: sound, %" PRIu64 " bytes in format %" PRIu32 "\n", path, info->bytes,
           info->version);
    printf("  cluster   %016" PRIx64 "\n", info->cluster_id);
    printf("  applied   index %" PRIu64 " of term %" PRIu64 ", hash %016" PRIx64 "\n",
           (uint64_t)info->meta.applied_index, (uint64_t)info->meta.applied_term, info->hash);
    printf("  keys      %" PRIu64 " with %" PRIu64 " bytes, revision %" PRId64 ", %" PRIu64
           " sessions\n",
           info->meta.key_count, info->meta.key_value_bytes, info->meta.revision,
           info->meta.session_count);
    print_stamp(&info->stamp);
}
