/* The hashes that a replica keeps for the comparison with other members. */
#include "kv/load.h"
#include "kv/machine.h"
#include "replica/internal.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct world *given_a_leader(void) {
    struct world *w = world_with_peers(3);
    world_lead(w);
    return w;
}

static raft_index applied_index(const struct world *w) {
    return replica_meta(w->replica)->applied_index;
}

/* 0: the replica has no hash for this index. */
static uint64_t hash_at(const struct world *w, raft_index index) {
    const struct node_hashes *hashes = replica_hashes(w->replica);
    for (size_t level = 0; level < NODE_HASH_LEVELS; level++)
        if (hashes->levels[level].index == index)
            return hashes->levels[level].hash;
    return 0;
}

static uint64_t current_hash(const struct world *w) {
    uint64_t hash = hash_at(w, applied_index(w));
    assert_int_not_equal(hash, 0);
    return hash;
}

static void put(struct world *w, const char *key, const char *value) {
    world_put(w, key, value);
    world_agree(w, 0);
}

static void compact(struct world *w) {
    const struct kv_request request = {.operation = KV_COMPACT,
                                       .revision = replica_meta(w->replica)->revision};
    (void)world_ask(w, &request, REQUEST_WAIT_MS_MAX);
    world_agree(w, 0);
    assert_int_equal(replica_meta(w->replica)->compact_revision, request.revision);
}

static void a_hash_does_not_depend_on_how_entries_are_batched(void **state) {
    (void)state;
    struct world *single = given_a_leader(), *batched = given_a_leader();
    const char *const keys[] = {"a", "b", "c", "d", "e", "f", "g"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        put(single, keys[i], "v");
        world_put(batched, keys[i], "v");
    }
    world_agree(batched, 0);
    assert_int_equal(current_hash(single), current_hash(batched));
    assert_memory_equal(replica_hashes(single->replica), replica_hashes(batched->replica),
                        sizeof(struct node_hashes));
    world_free(single);
    world_free(batched);
}

static void an_overwritten_value_counts_until_it_is_compacted(void **state) {
    (void)state;
    struct world *a = given_a_leader(), *b = given_a_leader();
    put(a, "k", "port=5432");
    put(b, "k", "port=5433");
    assert_int_not_equal(current_hash(a), current_hash(b));
    put(a, "k", "same");
    put(b, "k", "same");
    assert_int_not_equal(current_hash(a), current_hash(b));
    compact(a);
    compact(b);
    assert_int_equal(current_hash(a), current_hash(b));
    world_free(a);
    world_free(b);
}

static void the_revisions_count_although_they_are_in_no_record(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct kv_meta *meta = &w->replica->machine->meta;
    int64_t *const revisions[] = {&meta->revision, &meta->compact_revision};
    for (size_t i = 0; i < 2; i++) {
        uint64_t before = current_hash(w);
        ++*revisions[i];
        replica__hash_note(w->replica);
        assert_int_not_equal(current_hash(w), before);
    }
    world_free(w);
}

static void a_restarted_member_has_a_hash_without_a_new_entry(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    put(w, "k", "v");
    world_elapse_with(w, 5100, 0);
    assert_int_equal(w->meta.applied_index, applied_index(w));
    uint64_t before = current_hash(w);
    world_power_off(w);
    world_boot(w);
    world_run(w);
    assert_int_equal(current_hash(w), before);
    world_free(w);
}

static void a_restored_state_has_no_hash_until_it_has_other_members(void **state) {
    (void)state;
    struct world *w = given_a_leader();
    struct raft_configuration alone = w->members;
    struct replica_change add = world_change_of(REPLICA_CHANGE_ADD, 10);
    alone.count = 1;
    assert_int_equal(kv_load_configuration(w->replica->machine, &alone), STATUS_OK);
    replica__tell_members(w->replica);
    put(w, "k", "v");
    assert_int_equal(hash_at(w, applied_index(w)), 0);
    world_change(w, &add);
    world_agree(w, 0);
    assert_int_not_equal(hash_at(w, applied_index(w)), 0);
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hash_does_not_depend_on_how_entries_are_batched),
        cmocka_unit_test(an_overwritten_value_counts_until_it_is_compacted),
        cmocka_unit_test(the_revisions_count_although_they_are_in_no_record),
        cmocka_unit_test(a_restarted_member_has_a_hash_without_a_new_entry),
        cmocka_unit_test(a_restored_state_has_no_hash_until_it_has_other_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
