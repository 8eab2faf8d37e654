/* Any bytes as a small stored or replicated value: a record of the state or of the log, a setting
 * of the cluster, a member's digest or an event. Records get a valid checksum first. */
#include "debug/timeline.h"
#include "fuzz/input.h"
#include "kv/auth.h"
#include "kv/lease.h"
#include "kv/origin_block.h"
#include "kv/version.h"
#include "members/roster.h"
#include "node/read_rules.h"
#include "node/revocations.h"
#include "peers/digest.h"
#include "store/log/record.h"

static void expect_verdict(enum status status) {
    CHECK(status == STATUS_OK || status == STATUS_CORRUPT || status == STATUS_UNSUPPORTED);
}

static void read_state_record(struct bytes record) {
    struct kv_stored_origin origins[KV_ORIGIN_BLOCK_BYTES_MAX];
    struct kv_internal_key key;
    struct arena arena = {0};
    size_t count;
    kv__version_key((struct kv_place){.revision = 1000}, &key);
    expect_verdict(kv__version_decode(kv__internal_key(&key), record, &(struct kv_version){0}));
    expect_verdict(kv__auth_decode(record, &(struct kv_auth_status){0}));
    expect_verdict(kv__user_decode(record, &arena, &(struct kv_user){0}));
    expect_verdict(kv__role_decode(record, &arena, &(struct kv_role){0}));
    expect_verdict(kv__meta_decode(record, &(struct kv_meta){0}));
    expect_verdict(kv__meta_decode_1(record, &(struct kv_meta){0}));
    expect_verdict(kv__configuration_decode(record, &(struct raft_configuration){0}));
    expect_verdict(kv__origin_block_decode(record, origins, &count));
    arena_close(&arena);
}

static struct bytes seal(enum store_log_meta meta, uint8_t *record, size_t len) {
    uint8_t key[STORE_LOG_META_BYTES_MAX];
    kv__record_seal(store__log_meta_key(meta, key), record, len);
    return bytes_of(record, len);
}

static void read_log_record(uint8_t *record, size_t len) {
    struct raft_hard_state hard;
    struct kv_identity identity;
    struct store_cut_point cut;
    struct store_segments segments;
    struct raft_configuration members;
    expect_verdict(store__log_hard_decode(seal(STORE_LOG_HARD, record, len), &hard));
    expect_verdict(store__log_identity_decode(seal(STORE_LOG_IDENTITY, record, len), &identity));
    expect_verdict(store__log_cut_decode(seal(STORE_LOG_CUT, record, len), &cut));
    expect_verdict(store__log_segments_decode(seal(STORE_LOG_SEGMENTS, record, len), &segments));
    expect_verdict(store__log_bootstrap_decode(seal(STORE_LOG_BOOTSTRAP, record, len), &members));
}

static void read_settings(struct bytes value) {
    static struct roster roster;
    static uint8_t roster_bytes[ROSTER_BYTES_MAX], rules_bytes[READ_RULES_BYTES_MAX];
    struct read_rules rules = read_rules_default();
    if (roster_decode(value, &roster))
        CHECK(roster_decode(roster_encode(&roster, roster_bytes), &roster));
    if (read_rules_change(&rules, value) == NULL || read_rules_read(value, &rules))
        CHECK(
            read_rules_read(bytes_of(rules_bytes, read_rules_write(&rules, rules_bytes)), &rules));
    (void)revocations_cover(value, &(struct node_certificate){0});
}

static void read_reports(struct bytes value) {
    uint8_t digest_bytes[DIGEST_BYTES_MAX], event_bytes[TIMELINE_RECORD_BYTES_MAX];
    struct node_digest digest;
    struct timeline_event event;
    if (digest_decode(value, &digest) == STATUS_OK) {
        size_t len = digest_encode(&digest, digest_bytes, sizeof digest_bytes);
        CHECK(digest_decode(bytes_of(digest_bytes, len), &digest) == STATUS_OK);
    }
    if (timeline_decode(value, &event))
        CHECK(timeline_decode(bytes_of(event_bytes, timeline_encode(&event, event_bytes)), &event));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    read_state_record(bytes_of(data, len));
    read_settings(bytes_of(data, len));
    read_reports(bytes_of(data, len));
    if (len >= KV_SEAL_BYTES) {
        char *record = fuzz_text(data, len);
        read_log_record((uint8_t *)record, len);
        free(record);
    }
    return 0;
}
