/* The conversion of a whole etcd cluster, as one of its members sees it. */
#include "lifecycle/fixture.h"
#include "node/node_source.h"

#define FAMILY 1

/* A log that ends at `last`. One letter for each member of etcd, whose IDs count from 1: a voter, a
 * learner, or a voter whose promotion is not known to be committed. */
static struct lifecycle_value converted(const char *letters, raft_index commit, raft_index last) {
    static const unsigned roles[] = {['v'] = NODE_ETCD_MEMBER | NODE_ETCD_MAY_VOTE,
                                     ['l'] = NODE_ETCD_MEMBER,
                                     ['p'] = NODE_ETCD_MEMBER | NODE_ETCD_VOTER};
    struct node_conversion etcd = {.commit_term = 1, .commit_index = commit};
    for (size_t i = 0; letters[i]; i++)
        node_conversion_set(&etcd, i + 1, roles[(size_t)letters[i]]);
    struct lifecycle_value note = restored((uint8_t)last, FAMILY, last);
    struct wire_writer w = wire_writer_of(note.data + note.len, sizeof note.data - note.len);
    node_conversion_put(&w, &etcd);
    note.len += w.len;
    return note;
}

static void start_converted(struct lifecycle_value note) {
    given_restored(note);
    node.directory.record.etcd.id = SELF;
    start();
}

/* The peer's identity is also its ID in etcd. */
static void meet_member(raft_id id, uint64_t cluster_id, struct lifecycle_value note) {
    const size_t etcd_at = LIFECYCLE_DIGEST_BYTES + ORIGIN_BYTES;
    uint8_t standing[LIFECYCLE_STANDING_BYTES];
    struct wire_writer w = wire_writer_of(standing, sizeof standing);
    wire_put_u8(&w, note.len == 0);
    wire_put(&w, note.data + LIFECYCLE_DIGEST_BYTES, ORIGIN_BYTES);
    node_source_put(&w, &(struct node_source){0}, 0);
    wire_put_u64(&w, id);
    wire_put(&w, note.data + etcd_at, note.len > 0 ? note.len - etcd_at : 0);
    const struct lifecycle_profile profile = {bytes_of(note.data,
                                                       least(note.len, LIFECYCLE_DIGEST_BYTES)),
                                              bytes_of(standing, w.len)};
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_CONNECTED,
                                  .peer = {id, node.config.names[id - 1], cluster_id, profile}});
}

static void assert_proposes_nothing(const char *reason) {
    elapse(LONG_MS);
    assert_waits_for(reason);
    assert_int_equal(node.message_count, 0);
    assert_int_equal(status()->phase, LIFECYCLE_RESTORED);
}

static void a_member_waits_for_a_majority_that_has_its_data(void **unused) {
    (void)unused;
    start_converted(converted("vvv", 10, 10));
    assert_proposes_nothing("1 of the 2 that are needed");
    meet_member(2, 0, blank);
    assert_proposes_nothing("1 of the 2 that are needed");
    meet_member(3, 0, converted("vvv", 9, 9));
    elapse(LONG_MS);
    assert_true(node.message_count > 0);
}

static void a_learner_with_the_newest_log_does_not_found_the_cluster(void **unused) {
    (void)unused;
    start_converted(converted("lvv", 9, 10));
    meet_member(2, 0, converted("lvv", 9, 9));
    meet_member(3, 0, converted("lvv", 9, 9));
    assert_proposes_nothing("waiting for b");
}

static void an_uncommitted_promotion_makes_no_majority(void **unused) {
    (void)unused;
    start_converted(converted("vvp", 9, 10));
    meet_member(3, 0, converted("vvp", 9, 10));
    assert_proposes_nothing("1 of the 2 that are needed");
}

static void the_member_that_knows_a_change_to_be_committed_proposes(void **unused) {
    (void)unused;
    start_converted(converted("vvp", 9, 10));
    meet_member(3, 0, converted("vvv", 10, 10));
    assert_proposes_nothing("waiting for c");
}

static void a_late_member_sets_aside_only_uncommitted_entries(void **unused) {
    (void)unused;
    for (raft_index commit = 9; commit <= 10; commit++) {
        start_converted(converted("vvv", commit, 10));
        meet_member(2, 8, converted("vvv", 9, 9));
        invite(8);
        assert_int_equal(has_done(LIFECYCLE_ACTION_GIVE_UP), commit == 9);
    }
    assert_waits_for("newer writes than b");
}

static void writes_wait_until_a_majority_of_etcd_votes(void **unused) {
    (void)unused;
    given_member("nll");
    node.notes[LIFECYCLE_NOTE_RELATED] = converted("vvv", 10, 10);
    node.directory.record.etcd.id = SELF;
    start();
    assert_int_equal(lifecycle_writes(node.l, node.now_ms), NODE_WRITES_HELD);
    apply(members_of("nnl", 21), members_of("nnl", 21));
    assert_int_equal(lifecycle_writes(node.l, node.now_ms), NODE_WRITES_OPEN);
    apply(members_of("nll", 22), members_of("nll", 22));
    assert_int_equal(lifecycle_writes(node.l, node.now_ms), NODE_WRITES_OPEN);
}

static void the_advice_names_the_member_with_the_newest_log(void **unused) {
    (void)unused;
    start_converted(converted("vvvvv", 9, 9));
    meet_member(2, 0, converted("vvvvv", 9, 10));
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_TEND});
    assert_proposes_nothing("start b once with --force-new-cluster");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_member_waits_for_a_majority_that_has_its_data),
        TEST(a_learner_with_the_newest_log_does_not_found_the_cluster),
        TEST(an_uncommitted_promotion_makes_no_majority),
        TEST(the_member_that_knows_a_change_to_be_committed_proposes),
        TEST(a_late_member_sets_aside_only_uncommitted_entries),
        TEST(writes_wait_until_a_majority_of_etcd_votes),
        TEST(the_advice_names_the_member_with_the_newest_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
