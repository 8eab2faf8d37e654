/* The state machine: revisions, compare-and-set, reads, the hash, flushes. */
#include "kv/machine.h"
#include "node/read_rules.h"
#include "node/revocations.h"
#include "support/death.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void assert_done(struct kv_response response, int64_t revision) {
    assert_int_equal(response.status, STATUS_OK);
    assert_int_equal(response.revision, revision);
    assert_null(response.detail);
}

static void assert_item(struct kv_response response, const char *value, int64_t create, int64_t mod,
                        int64_t version) {
    assert_int_equal(response.status, STATUS_OK);
    assert_true(response.is_found);
    assert_true(bytes_equal(response.item.value, bytes_of_text(value)));
    assert_int_equal(response.item.create_revision, create);
    assert_int_equal(response.item.mod_revision, mod);
    assert_int_equal(response.item.version, version);
}

/* ---- Revisions ----------------------------------------------------------------------------- */

static void a_new_store_is_empty(void **state) {
    struct applier *r = *state;
    struct kv_response get = applier_get(r, "k");
    assert_int_equal(get.status, STATUS_OK);
    assert_false(get.is_found);
    assert_int_equal(applier_scan(r, "", "", 0).item_count, 0);
    assert_int_equal(applier_meta(r)->revision, 1);
    assert_int_equal(applier_meta(r)->hash, 0);
}

static void each_change_gets_the_next_revision(void **state) {
    struct applier *r = *state;
    assert_done(applier_put(r, "a", "1"), 2);
    assert_done(applier_put(r, "b", "1"), 3);
    assert_done(applier_put(r, "a", "1"), 4); /* the same value is a change too */
    assert_done(applier_delete(r, "b"), 5);
    assert_int_equal(applier_meta(r)->revision, 5);
}

static void an_item_tells_when_it_was_made_and_last_changed(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "first");
    applier_put(r, "other", "v");
    assert_item(applier_get(r, "k"), "first", 2, 2, 1);
    applier_put(r, "k", "second");
    assert_item(applier_get(r, "k"), "second", 2, 4, 2);
    applier_delete(r, "k");
    applier_put(r, "k", "third");
    assert_item(applier_get(r, "k"), "third", 6, 6, 1);
}

static void deleting_a_missing_key_changes_nothing(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "v");
    struct kv_meta before = *applier_meta(r);
    struct kv_response response = applier_delete(r, "none");
    assert_done(response, 2);
    assert_false(response.is_found);
    assert_int_equal(applier_meta(r)->revision, 2);
    assert_int_equal(applier_meta(r)->hash, before.hash);
    assert_int_equal(applier_meta(r)->record_count, before.record_count);
}

static void a_delete_tells_whether_there_was_a_key(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "v");
    assert_true(applier_delete(r, "k").is_found);
    assert_false(applier_delete(r, "k").is_found);
    assert_false(applier_get(r, "k").is_found);
}

static void an_empty_value_is_a_value(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "");
    assert_item(applier_get(r, "k"), "", 2, 2, 1);
}

static void only_commands_change_keys(void **state) {
    struct applier *r = *state;
    struct kv_response response;
    assert_int_equal(applier_try(r, RAFT_ENTRY_NOOP, (struct bytes){0}, &response), STATUS_OK);
    assert_int_equal(applier_meta(r)->applied_index, 1);
    assert_int_equal(applier_meta(r)->applied_term, 1);
    assert_int_equal(applier_meta(r)->revision, 1);
    assert_int_equal(applier_meta(r)->record_count, 0);
}

/* ---- Settings ------------------------------------------------------------------------------ */

static void set(struct applier *r, const char *name, const char *value) {
    const struct kv_request request = {.operation = KV_SETTING,
                                       .key = bytes_of_text(name),
                                       .value = bytes_of_text(value)};
    assert_int_equal(applier_write(r, &request).status, STATUS_OK);
}

static void expect_setting(struct applier *r, const char *name, const char *value,
                           uint64_t set_at_ms) {
    struct kv_setting setting;
    assert_int_equal(kv_machine_setting(r->machine, bytes_of_text(name), &setting), STATUS_OK);
    assert_true(bytes_equal(setting.value, bytes_of_text(value)));
    assert_int_equal(setting.set_at_ms, set_at_ms);
}

static void a_setting_is_kept_with_its_time_and_is_no_key(void **state) {
    struct applier *r = *state;
    struct kv_setting setting;
    assert_int_equal(kv_machine_setting(r->machine, bytes_of_text("leader"), &setting),
                     STATUS_NOT_FOUND);
    r->now_ms = 5000;
    set(r, "leader", "auto");
    r->now_ms = 7000;
    set(r, "leader", "off");
    set(r, "leaders", "");
    applier_flush(r);
    applier_restart(r);
    expect_setting(r, "leader", "off", 7000);
    expect_setting(r, "leaders", "", 7000);
    assert_int_equal(applier_meta(r)->revision, 1);
    assert_int_equal(applier_meta(r)->key_count, 0);
    assert_int_equal(applier_scan(r, "", "", 0).item_count, 0);
}

static enum status revoke_certificate(struct applier *r, const char *user, const char *serial,
                                      uint64_t until_ms) {
    uint8_t value[2 * KEY_BYTES_MAX];
    struct wire_writer w = wire_writer_of(value, sizeof value);
    revocation_put(&w, &(struct revocation){.user = bytes_of_text(user),
                                            .serial = bytes_of_text(serial),
                                            .issued_until_ms = until_ms});
    const struct kv_request request = {.operation = KV_SETTING,
                                       .key = bytes_of_text(REVOCATIONS_SETTING),
                                       .value = bytes_of(value, w.len)};
    return applier_write(r, &request).status;
}

static bool is_revoked(struct applier *r, struct node_certificate certificate) {
    struct kv_setting list;
    assert_int_equal(kv_machine_setting(r->machine, bytes_of_text(REVOCATIONS_SETTING), &list),
                     STATUS_OK);
    return revocations_cover(list.value, &certificate);
}

static void revocations_add_up_and_none_is_taken_back(void **state) {
    struct applier *r = *state;
    assert_int_equal(revoke_certificate(r, "ann", "0A", 0), STATUS_OK);
    assert_int_equal(revoke_certificate(r, "bob", "", 2000), STATUS_OK);
    assert_int_equal(revoke_certificate(r, "bob", "", 1000), STATUS_OK);
    applier_flush(r);
    applier_restart(r);
    assert_true(is_revoked(r, (struct node_certificate){"ann", .serial = "0A"}));
    assert_false(is_revoked(r, (struct node_certificate){"ann", .serial = "0B"}));
    assert_true(is_revoked(r, (struct node_certificate){"bob", .issued_at_ms = 2000}));
    assert_false(is_revoked(r, (struct node_certificate){"bob", .issued_at_ms = 2001}));
    assert_false(is_revoked(r, (struct node_certificate){"cy", .serial = "0A"}));
}

static void a_full_list_of_revocations_refuses_more_and_loses_none(void **state) {
    struct applier *r = *state;
    struct node_certificate next = {0};
    memset(next.user, 'u', KEY_BYTES_MAX);
    unsigned count = 0;
    do {
        snprintf(next.serial, sizeof next.serial, "%X", ++count);
        applier_flush(r);
    } while (revoke_certificate(r, next.user, next.serial, 0) == STATUS_OK);
    assert_in_range(count, 1000, 1100);
    assert_false(is_revoked(r, next));
    strcpy(next.serial, "1");
    assert_true(is_revoked(r, next));
    assert_int_equal(revoke_certificate(r, next.user, next.serial, 0), STATUS_OK);
}

static struct kv_response set_read_rule(struct applier *r, const char *prefix, const char *mode) {
    uint8_t value[READ_RULE_BYTES_MAX];
    size_t len = read_rule_write(bytes_of_text(prefix), bytes_of_text(mode), value);
    const struct kv_request request = {.operation = KV_SETTING,
                                       .key = bytes_of_text(READ_RULE_SETTING),
                                       .value = bytes_of(value, len)};
    return applier_write(r, &request);
}

static void rules_for_reads_are_changed_one_at_a_time(void **state) {
    struct applier *r = *state;
    struct read_rules rules;
    raft_index index;
    assert_int_equal(kv_machine_read_rules(r->machine, &rules, &index), STATUS_OK);
    assert_int_equal(index, 0);
    assert_int_equal(rules.rules[0].mode, READ_NEAR);
    assert_int_equal(set_read_rule(r, "config/", "everywhere").status, STATUS_OK);
    assert_int_equal(set_read_rule(r, "", "leader").status, STATUS_OK);
    struct kv_response refused = set_read_rule(r, "flags/", "");
    assert_int_equal(refused.status, STATUS_PRECONDITION);
    assert_string_equal(refused.detail, "there is no rule for this prefix");
    assert_int_equal(kv_machine_read_rules(r->machine, &rules, &index), STATUS_OK);
    assert_int_equal(index, applier_meta(r)->applied_index - 1);
    assert_int_equal(rules.count, 2);
    assert_int_equal(rules.rules[0].mode, READ_LEADER);
    assert_int_equal(rules.rules[1].mode, READ_EVERYWHERE);
}

/* A later version set them, and members must not answer what only the leader may. */
static void of_unknown_rules_the_leader_answers_alone(void **state) {
    struct applier *r = *state;
    struct read_rules rules;
    raft_index index;
    set(r, READ_RULES_SETTING, "of the future");
    assert_int_equal(kv_machine_read_rules(r->machine, &rules, &index), STATUS_OK);
    assert_int_equal(index, KV_RULES_UNKNOWN);
    assert_int_equal(rules.count, 1);
    assert_int_equal(rules.rules[0].mode, READ_LEADER);
    assert_int_equal(set_read_rule(r, "config/", "everywhere").status, STATUS_OK);
    assert_int_equal(kv_machine_read_rules(r->machine, &rules, &index), STATUS_OK);
    assert_int_equal(index, applier_meta(r)->applied_index);
    assert_int_equal(rules.count, 2);
    assert_int_equal(rules.rules[0].mode, READ_LEADER);
}

/* ---- The configuration --------------------------------------------------------------------- */

static void apply_members(struct applier *r, size_t count) {
    struct raft_configuration configuration = {.count = count};
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    struct kv_response response;
    for (size_t i = 0; i < count; i++)
        configuration.members[i] = (struct raft_member){.id = i + 1, .rights = RAFT_VOTER_NEW};
    size_t len = raft_configuration_encode(&configuration, payload, sizeof payload);
    assert_int_equal(applier_try(r, RAFT_ENTRY_CONFIGURATION, bytes_of(payload, len), &response),
                     STATUS_OK);
}

static void assert_members(struct applier *r, size_t count, raft_index index) {
    struct raft_configuration configuration;
    assert_int_equal(kv_machine_configuration(r->machine, &configuration), STATUS_OK);
    assert_int_equal(configuration.count, count);
    assert_int_equal(configuration.index, index);
}

static void the_state_holds_the_newest_configuration(void **state) {
    struct applier *r = *state;
    struct raft_configuration none;
    assert_int_equal(kv_machine_configuration(r->machine, &none), STATUS_NOT_FOUND);
    apply_members(r, 3);
    assert_members(r, 3, 1);
    applier_put(r, "k", "v");
    apply_members(r, 2);
    assert_members(r, 2, 3);
    assert_int_equal(applier_meta(r)->record_count, 1 + 2); /* it, and a key with its version */
    assert_int_equal(applier_meta(r)->key_count, 1);
}

static void the_configuration_is_part_of_the_state_on_disk(void **state) {
    struct applier *r = *state;
    apply_members(r, 3);
    applier_flush(r);
    applier_restart(r);
    assert_members(r, 3, 1);
    assert_int_equal(applier_scan(r, "", "", 0).item_count, 0);
}

static void what_is_no_configuration_is_not_applied(void **state) {
    struct applier *r = *state;
    struct kv_response response;
    assert_int_equal(applier_try(r, RAFT_ENTRY_CONFIGURATION, bytes_of("xyz", 3), &response),
                     STATUS_CORRUPT);
    assert_int_equal(applier_meta(r)->applied_index, 0);
}

static void what_is_no_command_is_not_applied(void **state) {
    struct applier *r = *state;
    struct kv_response response = {.revision = 77};
    struct bytes corrupt = bytes_of("\x01 no command", 12);
    struct bytes later = bytes_of("\x7f of a later version", 20);
    assert_int_equal(applier_try(r, RAFT_ENTRY_COMMAND, corrupt, &response), STATUS_CORRUPT);
    assert_int_equal(applier_meta(r)->applied_index, 0);
    applier_forget(r);
    assert_int_equal(applier_try(r, RAFT_ENTRY_COMMAND, later, &response), STATUS_UNSUPPORTED);
    assert_int_equal(applier_meta(r)->applied_index, 0);
    assert_int_equal(response.revision, 77);
}

static void the_largest_key_and_value_come_back(void **state) {
    struct applier *r = *state;
    static uint8_t key[KEY_BYTES_MAX], value[VALUE_BYTES_MAX];
    memset(key, 0xff, sizeof key);
    memset(value, 0xab, sizeof value);
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of(key, sizeof key),
                                 .value = bytes_of(value, sizeof value)};
    assert_done(applier_write(r, &request), 2);
    for (int pass = 0; pass < 2; pass++) {
        request.operation = KV_GET;
        struct kv_response response;
        kv_machine_read(r->machine, &request, &response);
        assert_true(response.is_found);
        assert_true(bytes_equal(response.item.value, bytes_of(value, sizeof value)));
        applier_flush(r);
    }
}

static void keys_hold_any_bytes(void **state) {
    struct applier *r = *state;
    struct kv_request request = {.operation = KV_PUT, .key = bytes_of("\0\xff\0", 3)};
    assert_done(applier_write(r, &request), 2);
    request.key.len = 2;
    request.operation = KV_GET;
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    assert_false(response.is_found);
}

/* ---- Compare and set ----------------------------------------------------------------------- */

/* The mark, and nothing changed but what was applied. */
static void assert_precondition(struct applier *r, struct kv_response response,
                                const struct kv_meta *before) {
    assert_int_equal(response.status, STATUS_PRECONDITION);
    assert_true(response.is_not_applied);
    assert_string_equal(response.detail,
                        "prev_revision: the key's modification revision does not match");
    struct kv_meta expected = *before;
    expected.applied_index++;
    assert_memory_equal(applier_meta(r), &expected, sizeof expected);
}

static void a_put_at_the_right_revision_is_applied(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "1");
    assert_done(applier_put_at(r, "k", "2", 2), 3);
    assert_done(applier_put_at(r, "k", "3", 3), 4);
    assert_string_equal(applier_value(r, "k"), "3");
}

static void a_put_at_another_revision_changes_nothing(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "1");
    applier_put(r, "k", "2");
    struct kv_meta before = *applier_meta(r);
    assert_precondition(r, applier_put_at(r, "k", "x", 2), &before);
    before = *applier_meta(r);
    assert_precondition(r, applier_put_at(r, "k", "x", 4), &before);
    before = *applier_meta(r);
    assert_precondition(r, applier_put_at(r, "none", "x", 2), &before);
    assert_string_equal(applier_value(r, "k"), "2");
}

static void revision_0_means_that_the_key_is_absent(void **state) {
    struct applier *r = *state;
    assert_done(applier_put_at(r, "k", "1", 0), 2);
    struct kv_meta before = *applier_meta(r);
    assert_precondition(r, applier_put_at(r, "k", "2", 0), &before);
    applier_delete(r, "k");
    assert_done(applier_put_at(r, "k", "3", 0), 4);
}

static void a_delete_compares_as_well(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "1");
    struct kv_meta before = *applier_meta(r);
    assert_precondition(r, applier_delete_at(r, "k", 3), &before);
    before = *applier_meta(r);
    assert_precondition(r, applier_delete_at(r, "k", 0), &before);
    struct kv_response response = applier_delete_at(r, "k", 2);
    assert_done(response, 3);
    assert_true(response.is_found);
    response = applier_delete_at(r, "k", 0);
    assert_done(response, 3);
    assert_false(response.is_found);
}

/* ---- Counts and hash ------------------------------------------------------------------------ */

/* The hash is a sum over the records: it tells what they are, and not how they came to be. */
static void equal_logs_have_equal_hashes_whatever_came_between(void **state) {
    struct applier *r = *state;
    struct applier *other = applier_new();
    for (int i = 0; i < 2; i++) {
        struct applier *each = i == 0 ? r : other;
        applier_put(each, "a", "1");
        applier_put(each, "passing", "x");
        if (each == other)
            applier_flush(other);
        applier_delete(each, "passing");
        if (each == other)
            applier_restart(other);
        applier_put(each, "passing", "2");
    }
    assert_memory_equal(applier_meta(r), applier_meta(other), sizeof(struct kv_meta));
    applier_free(other);
}

static void what_was_compacted_leaves_no_trace_in_the_hash(void **state) {
    struct applier *r = *state;
    struct applier *other = applier_new();
    applier_put(r, "passing", "x");
    applier_delete(r, "passing");
    applier_put(r, "a", "1");
    applier_put(other, "also passing", "yy");
    applier_flush(other);
    applier_delete(other, "also passing");
    applier_put(other, "a", "1");
    assert_int_not_equal(applier_meta(r)->hash, applier_meta(other)->hash);
    applier_compact_all(r, 4);
    applier_compact_all(other, 4);
    assert_int_equal(applier_meta(r)->hash, applier_meta(other)->hash);
    assert_int_equal(applier_meta(r)->record_count, 2);
    assert_int_equal(applier_meta(other)->record_count, 2);
    applier_free(other);
}

static void a_delete_leaves_its_history_until_compaction(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    uint64_t before = applier_meta(r)->hash;
    applier_put(r, "b", "2");
    assert_int_not_equal(applier_meta(r)->hash, before);
    applier_delete(r, "b");
    assert_int_equal(applier_meta(r)->version_count, 3);
    assert_int_equal(applier_meta(r)->deleted_count, 1);
    applier_delete(r, "a");
    applier_compact_all(r, 5);
    assert_int_equal(applier_meta(r)->version_count, 1); /* the delete at 5 itself */
    assert_int_equal(applier_meta(r)->deleted_count, 1);
    applier_put(r, "c", "3");
    applier_delete(r, "c");
    applier_put(r, "c", "3");
    applier_compact_all(r, 8);
    assert_int_equal(applier_meta(r)->version_count, 1);
    assert_int_equal(applier_meta(r)->deleted_count, 0);
    assert_int_equal(applier_meta(r)->record_count, 2);
}

static uint64_t hash_after(const char *key, const char *value, bool is_twice) {
    struct applier *r = applier_new();
    applier_put(r, key, value);
    if (is_twice)
        applier_put(r, key, value);
    uint64_t hash = applier_meta(r)->hash;
    applier_free(r);
    return hash;
}

static void any_difference_in_a_record_changes_the_hash(void **state) {
    (void)state;
    uint64_t hash = hash_after("key", "value", false);
    assert_int_equal(hash_after("key", "value", false), hash);
    assert_int_not_equal(hash_after("kez", "value", false), hash);
    assert_int_not_equal(hash_after("key", "valud", false), hash);
    assert_int_not_equal(hash_after("key", "value\x01", false), hash);
    assert_int_not_equal(hash_after("keyv", "alue", false), hash);
    assert_int_not_equal(hash_after("key", "value", true), hash); /* another revision */
}

static void the_meta_counts_keys_and_their_bytes(void **state) {
    struct applier *r = *state;
    applier_put(r, "ab", "123");
    applier_put(r, "c", "");
    assert_int_equal(applier_meta(r)->key_count, 2);
    assert_int_equal(applier_meta(r)->key_value_bytes, 6);
    applier_flush(r);
    applier_put(r, "ab", "1");
    assert_int_equal(applier_meta(r)->key_value_bytes, 4);
    applier_delete(r, "ab");
    assert_int_equal(applier_meta(r)->key_count, 1);
    assert_int_equal(applier_meta(r)->key_value_bytes, 1);
    applier_delete(r, "c");
    assert_int_equal(applier_meta(r)->key_count, 0);
    assert_int_equal(applier_meta(r)->key_value_bytes, 0);
    assert_int_equal(applier_meta(r)->version_count, 5);
    assert_int_equal(applier_meta(r)->deleted_count, 2);
    assert_int_equal(applier_meta(r)->record_count, 5 + 2);
}

/* ---- Scans ---------------------------------------------------------------------------------- */

static void assert_keys(struct kv_response response, const char *keys, bool has_more) {
    char text[256] = "";
    assert_int_equal(response.status, STATUS_OK);
    for (size_t i = 0; i < response.item_count; i++) {
        struct bytes key = response.items[i].key;
        snprintf(text + strlen(text), sizeof text - strlen(text), "%.*s ", (int)key.len,
                 (const char *)key.data);
    }
    assert_string_equal(text, keys);
    assert_int_equal(response.has_more, has_more);
}

static void put_letters(struct applier *r) {
    for (char letter = 'e'; letter >= 'a'; letter--)
        applier_put(r, (char[]){letter, '\0'}, "v");
}

static void a_scan_takes_its_start_and_leaves_its_end(void **state) {
    struct applier *r = *state;
    put_letters(r);
    assert_keys(applier_scan(r, "", "", 0), "a b c d e ", false);
    assert_keys(applier_scan(r, "b", "d", 0), "b c ", false);
    assert_keys(applier_scan(r, "bb", "dd", 0), "c d ", false);
    assert_keys(applier_scan(r, "d", "", 0), "d e ", false);
    assert_keys(applier_scan(r, "", "b", 0), "a ", false);
    assert_keys(applier_scan(r, "f", "", 0), "", false);
}

static void an_empty_range_has_no_items(void **state) {
    struct applier *r = *state;
    put_letters(r);
    assert_keys(applier_scan(r, "b", "b", 0), "", false);
    assert_keys(applier_scan(r, "b", "b", 1), "", false);
    assert_keys(applier_scan(r, "bb", "bc", 0), "", false);
}

static void a_limit_says_exactly_whether_there_is_more(void **state) {
    struct applier *r = *state;
    put_letters(r);
    assert_keys(applier_scan(r, "", "", 4), "a b c d ", true);
    assert_keys(applier_scan(r, "", "", 5), "a b c d e ", false);
    assert_keys(applier_scan(r, "", "", INT64_MAX), "a b c d e ", false);
    assert_keys(applier_scan(r, "b", "d", 1), "b ", true);
    assert_keys(applier_scan(r, "b", "d", 2), "b c ", false);
    applier_flush(r);
    applier_delete(r, "e");
    assert_keys(applier_scan(r, "", "", 4), "a b c d ", false);
}

static void a_scan_sees_all_three_layers_once(void **state) {
    struct applier *r = *state;
    put_letters(r);
    applier_flush(r);
    applier_put(r, "b", "frozen");
    applier_delete(r, "d");
    applier_freeze(r);
    applier_put(r, "bb", "active");
    applier_delete(r, "a");
    applier_put(r, "d", "risen");
    assert_keys(applier_scan(r, "", "", 0), "b bb c d e ", false);
    assert_string_equal(applier_value(r, "b"), "frozen");
    assert_string_equal(applier_value(r, "d"), "risen");
}

static void a_scan_does_not_see_sessions(void **state) {
    struct applier *r = *state;
    applier_put_as(r, UINT64_MAX, 1, "a", "v");
    assert_keys(applier_scan(r, "", "", 0), "a ", false);
}

static void scanned_items_are_whole(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    applier_put(r, "a", "22");
    struct kv_response response = applier_scan(r, "", "", 0);
    assert_int_equal(response.item_count, 1);
    response.item = response.items[0];
    response.is_found = true;
    assert_item(response, "22", 2, 3, 2);
}

static void put_sized(struct applier *r, const char *key, size_t value_len) {
    static uint8_t value[VALUE_BYTES_MAX];
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text(key),
                                 .value = bytes_of(value, value_len)};
    assert_int_equal(applier_write(r, &request).status, STATUS_OK);
}

static void a_scan_answers_a_mebibyte_at_most_but_one_item_always(void **state) {
    struct applier *r = *state;
    put_sized(r, "a", VALUE_BYTES_MAX);
    put_sized(r, "b", VALUE_BYTES_MAX);
    assert_keys(applier_scan(r, "", "", 0), "a ", true);
    assert_keys(applier_scan(r, "b", "", 0), "b ", false);
    put_sized(r, "c", VALUE_BYTES_MAX / 2);
    put_sized(r, "d", VALUE_BYTES_MAX / 2 - 200);
    put_sized(r, "e", 1);
    put_sized(r, "f", 200);
    assert_keys(applier_scan(r, "c", "", 0), "c d e ", true);
    assert_keys(applier_scan(r, "c", "f", 0), "c d e ", false);
}

static void a_scan_answers_16384_items_at_most(void **state) {
    struct applier *r = *state;
    char key[16];
    for (unsigned i = 0; i <= SCAN_ITEMS_MAX; i++) {
        snprintf(key, sizeof key, "%06u", i);
        applier_put(r, key, "");
    }
    struct kv_response response = applier_scan(r, "", "", 0);
    assert_int_equal(response.item_count, SCAN_ITEMS_MAX);
    assert_true(response.has_more);
    response = applier_scan(r, "", "", INT64_MAX);
    assert_int_equal(response.item_count, SCAN_ITEMS_MAX);
    response = applier_scan(r, "", key, 0);
    assert_int_equal(response.item_count, SCAN_ITEMS_MAX);
    assert_false(response.has_more);
}

/* Keys of the greatest length that differ in their last byte, from 0 to 4. */
static struct bytes long_key(uint8_t memory[KEY_BYTES_MAX], uint8_t last) {
    memset(memory, 0xff, KEY_BYTES_MAX);
    memory[KEY_BYTES_MAX - 1] = last;
    return bytes_of(memory, KEY_BYTES_MAX);
}

static void a_scan_walks_keys_of_the_greatest_length_in_any_layer(void **state) {
    struct applier *r = *state;
    uint8_t start[KEY_BYTES_MAX], end[KEY_BYTES_MAX];
    for (uint8_t last = 0; last < 5; last++) {
        struct kv_request put = {.operation = KV_PUT, .key = long_key(start, last)};
        applier_write(r, &put);
        if (last == 2)
            applier_flush(r);
    }
    struct kv_request scan = {.operation = KV_SCAN,
                              .key = long_key(start, 1),
                              .end = long_key(end, 4)};
    struct kv_response response;
    kv_machine_read(r->machine, &scan, &response);
    assert_int_equal(response.item_count, 3);
    assert_false(response.has_more);
    for (uint8_t i = 0; i < 3; i++)
        assert_true(bytes_equal(response.items[i].key, long_key(start, (uint8_t)(i + 1))));
    scan = (struct kv_request){.operation = KV_SCAN, .key = bytes_of(start, KEY_BYTES_MAX - 1)};
    kv_machine_read(r->machine, &scan, &response);
    assert_int_equal(response.item_count, 5);
}

static void a_scan_leaves_out_longer_keys_only_on_request(void **state) {
    struct applier *r = *state;
    uint8_t key[KEY_BYTES_MAX + 1];
    memset(key, 'k', sizeof key);
    for (size_t len = KEY_BYTES_MAX - 1; len <= sizeof key; len++) {
        struct kv_op op = {.kind = KV_OP_PUT, .put.key = bytes_of(key, len)};
        struct kv_txn txn = {.success = &op, .success_count = 1};
        assert_int_equal(applier_txn(r, &txn).status, STATUS_OK);
    }
    applier_put(r, "l", "v");
    struct kv_response response = applier_scan(r, "", "", 0);
    assert_int_equal(response.item_count, 4);
    assert_true(bytes_equal(response.items[2].key, bytes_of(key, sizeof key)));
    const struct kv_request scan = {.operation = KV_SCAN, .omits_long_keys = true};
    kv_machine_read(r->machine, &scan, &response);
    assert_int_equal(response.item_count, 3);
    assert_int_equal(response.items[1].key.len, KEY_BYTES_MAX);
    assert_true(bytes_equal(response.items[2].key, bytes_of_text("l")));
}

/* ---- Damage --------------------------------------------------------------------------------- */

static void damage_flushed_key(struct applier *r, char letter) {
    const uint8_t key[] = {KV_TABLE_KEY, (uint8_t)letter};
    memory_base_damage(r->base, bytes_of(key, sizeof key));
}

static void a_damaged_record_is_never_answered(void **state) {
    struct applier *r = *state;
    put_letters(r);
    applier_flush(r);
    damage_flushed_key(r, 'c');
    struct kv_response get = applier_get(r, "c");
    assert_int_equal(get.status, STATUS_CORRUPT);
    assert_false(get.is_found);
    assert_int_equal(kv_machine_damaged(r->machine), 1);
    struct kv_response scan = applier_scan(r, "", "", 0);
    assert_int_equal(scan.status, STATUS_CORRUPT);
    assert_int_equal(scan.item_count, 0);
    assert_int_equal(kv_machine_damaged(r->machine), 2);
    assert_keys(applier_scan(r, "", "c", 0), "a b ", false);
    assert_string_equal(applier_value(r, "d"), "v");
}

static enum status try_put(struct applier *r, const char *key) {
    uint8_t payload[64];
    struct kv_request request = {.operation = KV_PUT, .key = bytes_of_text(key)};
    struct kv_response response;
    size_t size = kv_command_size(&request);
    kv_command_encode(&request, 0, payload, size);
    return applier_try(r, RAFT_ENTRY_COMMAND, bytes_of(payload, size), &response);
}

static void a_damaged_record_is_not_built_upon(void **state) {
    struct applier *r = *state;
    put_letters(r);
    applier_flush(r);
    damage_flushed_key(r, 'c');
    assert_int_equal(try_put(r, "c"), STATUS_CORRUPT);
    assert_int_equal(applier_meta(r)->applied_index, 5);
    assert_int_equal(kv_machine_damaged(r->machine), 1);
}

static void a_base_that_cannot_be_read_is_said_so(void **state) {
    struct applier *r = *state;
    put_letters(r);
    applier_flush(r);
    applier_put(r, "f", "in memory");
    memory_base_fail(r->base, STATUS_IO);
    assert_int_equal(applier_get(r, "a").status, STATUS_IO);
    assert_int_equal(applier_scan(r, "", "", 0).status, STATUS_IO);
    assert_string_equal(applier_value(r, "f"), "in memory");
    assert_int_equal(try_put(r, "a"), STATUS_IO);
    assert_int_equal(applier_meta(r)->applied_index, 6);
}

/* ---- Flushes -------------------------------------------------------------------------------- */

static void a_flush_carries_the_records_and_their_meta(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    applier_put(r, "b", "2");
    applier_freeze(r);
    applier_put(r, "c", "3");
    assert_int_equal(r->flush->number, 1);
    assert_int_equal(r->flush->generation, 1);
    assert_int_equal(r->flush->meta.applied_index, 2);
    assert_int_equal(r->flush->meta.key_count, 2);
    assert_true(r->flush->bytes > 2 * 37);
    applier_store(r);
    assert_int_equal(memory_base_count(r->base), 2 * 2);
    applier_finish(r);
    assert_string_equal(applier_value(r, "a"), "1");
    assert_string_equal(applier_value(r, "c"), "3");
}

static void a_flush_ends_only_for_its_own_number_and_generation(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    assert_int_equal(kv_machine_flushed(r->machine, 1, 0), STATUS_STALE);
    applier_flush(r);
    assert_int_equal(kv_machine_flushed(r->machine, 1, 1), STATUS_STALE);
    applier_put(r, "a", "2");
    applier_freeze(r);
    assert_int_equal(kv_machine_flushed(r->machine, 1, 1), STATUS_STALE);
    assert_int_equal(kv_machine_flushed(r->machine, 1, 3), STATUS_STALE);
    assert_int_equal(kv_machine_flushed(r->machine, 2, 2), STATUS_STALE);
    assert_int_equal(kv_machine_flushed(r->machine, 0, 2), STATUS_STALE);
    assert_string_equal(applier_value(r, "a"), "2");
    applier_store(r);
    applier_finish(r);
    assert_string_equal(applier_value(r, "a"), "2");
}

static void a_base_that_cannot_renew_keeps_the_frozen_table(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    applier_freeze(r);
    applier_store(r);
    memory_base_fail(r->base, STATUS_IO);
    assert_int_equal(kv_machine_flushed(r->machine, 1, 1), STATUS_IO);
    assert_string_equal(applier_value(r, "a"), "1");
    memory_base_fail(r->base, STATUS_OK);
    applier_finish(r);
    assert_string_equal(applier_value(r, "a"), "1");
}

static void freeze_again(void *context) {
    (void)kv_machine_freeze(context);
}

static void there_is_one_flush_at_a_time(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    applier_freeze(r);
    assert_true(death_follows(freeze_again, r->machine));
}

static void apply_the_same_entry_again(void *context) {
    struct applier *r = context;
    struct kv_response response;
    enum status status = kv_machine_apply(r->machine, &r->log[0], &response);
    (void)status; /* it does not come to that */
}

static void entries_are_applied_one_after_the_other(void **state) {
    struct applier *r = *state;
    applier_put(r, "a", "1");
    assert_true(death_follows(apply_the_same_entry_again, r));
}

static void it_is_dirty_from_the_first_entry_to_the_freeze(void **state) {
    struct applier *r = *state;
    struct kv_response response;
    assert_false(kv_machine_is_dirty(r->machine));
    assert_int_equal(applier_try(r, RAFT_ENTRY_NOOP, (struct bytes){0}, &response), STATUS_OK);
    assert_true(kv_machine_is_dirty(r->machine));
    applier_freeze(r);
    assert_false(kv_machine_is_dirty(r->machine));
    applier_put(r, "a", "1");
    assert_true(kv_machine_is_dirty(r->machine));
    applier_store(r);
    applier_finish(r);
    assert_true(kv_machine_is_dirty(r->machine));
    applier_flush(r);
    applier_restart(r);
    assert_false(kv_machine_is_dirty(r->machine));
}

static void restart_with(struct applier *r, size_t memtable_bytes) {
    r->config.memtable_bytes = memtable_bytes;
    applier_restart(r);
}

static void at_the_tables_budget_it_wants_a_flush_and_takes_no_more(void **state) {
    struct applier *r = *state;
    restart_with(r, MIB);
    put_sized(r, "a", MIB - 10 * KIB);
    assert_false(kv_machine_wants_flush(r->machine));
    assert_true(kv_machine_has_room(r->machine));
    put_sized(r, "b", 10 * KIB);
    assert_true(kv_machine_wants_flush(r->machine));
    assert_false(kv_machine_has_room(r->machine));

    applier_freeze(r);
    assert_false(kv_machine_wants_flush(r->machine));
    assert_true(kv_machine_has_room(r->machine));
    put_sized(r, "a", MIB);
    assert_false(kv_machine_wants_flush(r->machine)); /* one is under way */
    assert_false(kv_machine_has_room(r->machine));
    applier_store(r);
    applier_finish(r);
    assert_true(kv_machine_wants_flush(r->machine));
}

/* How large the memtable is when it wants a flush. */
static size_t fill_until_due(struct applier *r) {
    while (!kv_machine_wants_flush(r->machine)) {
        assert_true(kv_machine_has_room(r->machine));
        put_sized(r, "a", 10 * KIB);
    }
    return kv_machine_unflushed_bytes(r->machine);
}

/* What a flush asks for in a store with that many keys of that size. */
static size_t growth_with(struct applier *r, uint64_t keys, uint64_t item_bytes) {
    struct kv_meta *meta = &r->machine->meta;
    put_sized(r, "a", 1);
    meta->key_count = keys;
    meta->key_value_bytes = keys * item_bytes;
    applier_freeze(r);
    size_t bytes = r->flush->growth_bytes;
    applier_store(r);
    applier_finish(r);
    return bytes;
}

static void memtable_grows_with_many_small_keys_up_to_its_limit(void **state) {
    struct applier *r = *state;
    r->config.growth_bytes_max = 3 * MIB;
    restart_with(r, MIB);
    assert_int_equal(growth_with(r, 100000, 100), 0);
    assert_int_equal(growth_with(r, 1000000, 100), MIB);
    assert_int_equal(growth_with(r, 10000000, 100), 3 * MIB);
    assert_int_equal(growth_with(r, 10000000, 4000), 0);

    kv_machine_grow(r->machine, 3 * MIB);
    assert_int_equal(growth_with(r, 1000000, 100), MIB); /* growth does not compound */
    assert_in_range(fill_until_due(r), 4 * MIB, 4 * MIB + 20 * KIB);
    applier_flush(r);
    kv_machine_grow(r->machine, 0);
    assert_in_range(fill_until_due(r), MIB, MIB + 20 * KIB);
}

static void members_flush_at_different_moments(void **state) {
    struct applier *r = *state;
    size_t sizes[2];
    for (uint64_t seed = 1; seed <= 2; seed++) {
        r->config.flush_seed = seed;
        restart_with(r, MIB);
        sizes[seed - 1] = fill_until_due(r);
        assert_in_range(sizes[seed - 1], MIB / 3 * 2, MIB);
        assert_true(kv_machine_has_room(r->machine)); /* it goes on meanwhile */
        applier_freeze(r);
        applier_store(r);
        applier_finish(r);
    }
    assert_int_not_equal(sizes[0], sizes[1]);
}

/* A compare-and-set that never matches. */
static void put_in_vain(struct applier *r, size_t value_len) {
    static uint8_t value[4 * KIB];
    struct kv_request request = {.operation = KV_PUT,
                                 .key = bytes_of_text("k"),
                                 .value = bytes_of(value, value_len),
                                 .has_prev_revision = true,
                                 .prev_revision = 1000000};
    assert_int_equal(applier_write(r, &request).status, STATUS_PRECONDITION);
}

static void a_long_log_that_changed_little_wants_a_flush(void **state) {
    struct applier *r = *state;
    restart_with(r, 64 * KIB);
    for (int i = 0; i < 3 * 16 - 3; i++)
        put_in_vain(r, 4 * KIB);
    assert_false(kv_machine_wants_flush(r->machine));
    for (int i = 0; i < 3; i++)
        put_in_vain(r, 4 * KIB);
    assert_true(kv_machine_wants_flush(r->machine));
    assert_true(kv_machine_has_room(r->machine));
    applier_flush(r);
    assert_false(kv_machine_wants_flush(r->machine));
}

static void what_changes_nothing_fills_no_budget(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "12345");
    applier_flush(r);
    restart_with(r, KIB);
    for (int i = 0; i < 1000; i++) {
        put_in_vain(r, 5);
        applier_delete(r, "none");
    }
    assert_true(kv_machine_has_room(r->machine));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_new_store_is_empty),
        TEST(each_change_gets_the_next_revision),
        TEST(an_item_tells_when_it_was_made_and_last_changed),
        TEST(deleting_a_missing_key_changes_nothing),
        TEST(a_delete_tells_whether_there_was_a_key),
        TEST(a_setting_is_kept_with_its_time_and_is_no_key),
        TEST(revocations_add_up_and_none_is_taken_back),
        TEST(a_full_list_of_revocations_refuses_more_and_loses_none),
        TEST(rules_for_reads_are_changed_one_at_a_time),
        TEST(of_unknown_rules_the_leader_answers_alone),
        TEST(an_empty_value_is_a_value),
        TEST(only_commands_change_keys),
        TEST(the_state_holds_the_newest_configuration),
        TEST(the_configuration_is_part_of_the_state_on_disk),
        TEST(what_is_no_configuration_is_not_applied),
        TEST(what_is_no_command_is_not_applied),
        TEST(the_largest_key_and_value_come_back),
        TEST(keys_hold_any_bytes),
        TEST(a_put_at_the_right_revision_is_applied),
        TEST(a_put_at_another_revision_changes_nothing),
        TEST(revision_0_means_that_the_key_is_absent),
        TEST(a_delete_compares_as_well),
        TEST(equal_logs_have_equal_hashes_whatever_came_between),
        TEST(what_was_compacted_leaves_no_trace_in_the_hash),
        TEST(a_delete_leaves_its_history_until_compaction),
        TEST(any_difference_in_a_record_changes_the_hash),
        TEST(the_meta_counts_keys_and_their_bytes),
        TEST(a_scan_takes_its_start_and_leaves_its_end),
        TEST(an_empty_range_has_no_items),
        TEST(a_limit_says_exactly_whether_there_is_more),
        TEST(a_scan_sees_all_three_layers_once),
        TEST(a_scan_does_not_see_sessions),
        TEST(scanned_items_are_whole),
        TEST(a_scan_answers_a_mebibyte_at_most_but_one_item_always),
        TEST(a_scan_answers_16384_items_at_most),
        TEST(a_scan_walks_keys_of_the_greatest_length_in_any_layer),
        TEST(a_scan_leaves_out_longer_keys_only_on_request),
        TEST(a_damaged_record_is_never_answered),
        TEST(a_damaged_record_is_not_built_upon),
        TEST(a_base_that_cannot_be_read_is_said_so),
        TEST(a_flush_carries_the_records_and_their_meta),
        TEST(a_flush_ends_only_for_its_own_number_and_generation),
        TEST(a_base_that_cannot_renew_keeps_the_frozen_table),
        TEST(there_is_one_flush_at_a_time),
        TEST(entries_are_applied_one_after_the_other),
        TEST(it_is_dirty_from_the_first_entry_to_the_freeze),
        TEST(at_the_tables_budget_it_wants_a_flush_and_takes_no_more),
        TEST(memtable_grows_with_many_small_keys_up_to_its_limit),
        TEST(members_flush_at_different_moments),
        TEST(a_long_log_that_changed_little_wants_a_flush),
        TEST(what_changes_nothing_fills_no_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
