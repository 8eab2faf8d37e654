/* What a member with a read lease answers from its own state, and what it asks the leader for. */
#include "replica/internal.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define CONFIG "config/"
#define HELD ((raft_sets)1 << 1)

static raft_term term; /* of the leader */

/* ---- A member -------------------------------------------------------------------------------- */

/* Node 8 leads, and offers a lease with each heartbeat. */
static void hear(struct world *w) {
    struct raft_message heartbeat = from_heartbeat(8, term, 1, 0);
    heartbeat.heartbeat.offers_lease = true;
    world_receive(w, heartbeat);
    world_run(w);
}

static void get_lease_under(struct world *w, raft_sets sets, uint64_t division) {
    hear(w);
    struct raft_message answer = {.kind = RAFT_LEASE_ANSWER, .from = 8, .term = term};
    answer.lease.question = world_sent(w, RAFT_LEASE, 8)->lease.question;
    answer.lease.sets = sets;
    answer.lease.division = division;
    answer.lease.lease_ms = SOLO_TIMEOUT_MS / 4;
    answer.lease.index = world_raft(w)->last_index;
    answer.lease.configuration = world_members(w)->index;
    world_receive(w, answer);
    world_run(w);
}

static void get_lease(struct world *w, raft_sets sets) {
    get_lease_under(w, sets, w->replica->local_reads.division);
}

static void receive(struct world *w, const struct kv_request *request, raft_index commit) {
    uint8_t payload[256];
    raft_index prev = world_raft(w)->last_index;
    size_t size = kv_command_size(request);
    assert_in_range(size, 1, sizeof payload);
    kv_command_encode(request, 1, payload, size);
    struct raft_entry entry = {.index = prev + 1,
                               .term = term,
                               .type = RAFT_ENTRY_COMMAND,
                               .payload = bytes_of(payload, size)};
    world_receive(w, from_append(8, 3, prev, prev == 0 ? 0 : 3, &entry, 1, commit));
    world_settle(w);
}

static void receive_put(struct world *w, const char *key, raft_index commit) {
    struct kv_request put = {.operation = KV_PUT,
                             .key = bytes_of_text(key),
                             .value = bytes_of_text("v")};
    receive(w, &put, commit);
}

/* Follows node 8, and knows these rules and one for keys that begin with CONFIG. */
static struct world *given_a_member_under(struct read_rules rules) {
    static uint8_t value[READ_RULES_BYTES_MAX];
    struct world *w = world_with_peers(3);
    struct read_rule rule = {.prefix_len = strlen(CONFIG), .mode = READ_EVERYWHERE};
    memcpy(rule.prefix, CONFIG, rule.prefix_len);
    assert_true(read_rules_put(&rules, &rule));
    struct kv_request set = {.operation = KV_SETTING, .key = bytes_of_text(READ_RULES_SETTING)};
    set.value = bytes_of(value, read_rules_write(&rules, value));
    world_follow(w);
    term = 3;
    receive(w, &set, 1);
    receive_put(w, CONFIG "a", 2);
    return w;
}

static struct world *given_a_member(void) {
    return given_a_member_under(read_rules_near());
}

static bool answers(struct world *w, const struct kv_request *request) {
    struct world_client *client = world_ask(w, request, 5000);
    world_run(w);
    return client->is_answered;
}

static bool answers_get(struct world *w, const char *key) {
    return answers(w, &(struct kv_request){.operation = KV_GET, .key = bytes_of_text(key)});
}

static bool answers_range(struct world *w, const char *key, const char *end) {
    struct kv_request range = {.operation = KV_RANGE};
    range.range.span = (struct kv_span){bytes_of_text(key), bytes_of_text(end)};
    return answers(w, &range);
}

static void reads_what_its_lease_is_for(void **state) {
    (void)state;
    struct world *w = given_a_member();
    assert_false(answers_get(w, CONFIG "a"));
    get_lease(w, HELD);
    assert_true(answers_get(w, CONFIG "a"));
    assert_true(answers_range(w, CONFIG, "config0"));
    assert_false(answers_get(w, "other"));
    assert_false(answers_range(w, "a", "z"));
    assert_int_equal(w->replica->status.reads_local_total, 2);
    struct kv_request stale = {.operation = KV_GET, .key = bytes_of_text(CONFIG "a")};
    stale.is_stale = true;
    assert_true(answers(w, &stale));
    assert_int_equal(w->replica->status.reads_local_total, 2); /* it needs no lease */
    world_free(w);
}

static void asks_while_the_key_is_being_written(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, HELD);
    receive_put(w, CONFIG "b", 2);
    assert_false(answers_get(w, CONFIG "b"));
    assert_false(answers_range(w, CONFIG, "config0"));
    assert_true(answers_get(w, CONFIG "a"));
    receive_put(w, "other", 3); /* says that the one before is committed */
    assert_true(answers_get(w, CONFIG "b"));
    assert_true(answers_range(w, CONFIG, "config0"));
    world_free(w);
}

/* The leader's answer never comes, and the lease may end. */
static void answers_once_the_write_is_applied(void **state) {
    (void)state;
    const struct kv_request get = {.operation = KV_GET, .key = bytes_of_text(CONFIG "b")};
    struct world *w = given_a_member();
    get_lease(w, HELD);
    receive_put(w, CONFIG "b", 2);
    receive_put(w, CONFIG "b", 2);
    struct world_client *client = world_ask(w, &get, 5000);
    world_run(w);
    world_elapse(w, SOLO_TIMEOUT_MS / 2);
    receive_put(w, "other", 3);
    assert_false(client->is_answered);
    receive_put(w, "other", 4);
    assert_true(client->is_answered);
    assert_int_equal(client->response.status, STATUS_OK);
    assert_true(client->response.is_found);
    world_free(w);
}

/* Kubernetes reads a key that nobody writes: the answer's revision says how new its cache must
 * be. */
static void asks_for_a_revision_that_may_be_old(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, HELD);
    receive_put(w, CONFIG "b", 2);
    assert_true(answers_range(w, CONFIG "a", ""));
    assert_false(answers_range(w, CONFIG, ""));
    receive_put(w, "other", 3);
    assert_true(answers_range(w, CONFIG, ""));
    world_elapse(w, SOLO_TIMEOUT_MS / 16);
    get_lease(w, 1); /* not for all keys that begin so */
    assert_true(answers_get(w, "config"));
    assert_false(answers_range(w, "config", ""));
    world_free(w);
}

static void asks_while_any_key_may_be_written(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, HELD);
    receive(w, &(struct kv_request){.operation = KV_ALARM}, 2);
    assert_false(answers_get(w, CONFIG "a"));
    receive_put(w, "other", 3);
    assert_true(answers_get(w, CONFIG "a"));
    world_free(w);
}

static void receive_leased(struct world *w, const char *key, int64_t lease, raft_index commit) {
    uint8_t data[128];
    struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = bytes_of_text(key), .lease = lease}};
    struct kv_txn txn = {.success = &put, .success_count = 1};
    size_t len = kv_txn_size(&txn);
    kv_txn_encode(&txn, data, len);
    receive(w, &(struct kv_request){.operation = KV_LEASE_GRANT, .lease = lease}, 0);
    receive(w, &(struct kv_request){.operation = KV_TXN, .txn = bytes_of(data, len)}, commit);
}

static void a_revocation_delays_only_reads_of_its_keys(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, HELD);
    receive_leased(w, CONFIG "b", 6, 4);
    receive_leased(w, CONFIG "c", 5, 6);
    receive(w, &(struct kv_request){.operation = KV_LEASE_REVOKE, .lease = 5}, 6);
    assert_true(answers_get(w, CONFIG "a"));
    assert_true(answers_get(w, CONFIG "b"));
    assert_true(answers_range(w, CONFIG "a", CONFIG "c"));
    assert_false(answers_get(w, CONFIG "c"));
    assert_false(answers_range(w, CONFIG, "config0"));
    assert_false(answers_range(w, CONFIG, "")); /* stands for all keys with this prefix */
    world_free(w);
}

static void a_key_that_is_being_attached_waits_for_the_revocation(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, HELD);
    receive_leased(w, CONFIG "a", 5, 2);
    receive(w, &(struct kv_request){.operation = KV_LEASE_REVOKE, .lease = 5}, 2);
    const struct world_client *client = world_get(w, CONFIG "a");
    world_run(w);
    receive_put(w, "other", 4);
    assert_false(client->is_answered);
    assert_false(answers_get(w, CONFIG "a"));
    receive_put(w, "other", 5);
    assert_true(client->is_answered);
    assert_false(client->response.is_found);
    world_free(w);
}

static void under_near_for_all_the_header_revision_is_linearizable(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, RAFT_SETS_ALL);
    receive_put(w, "plain", 3);
    assert_true(answers_range(w, "plain", ""));
    receive_put(w, CONFIG "b", 3);
    assert_false(answers_range(w, "plain", ""));
    assert_true(answers_range(w, CONFIG "a", ""));
    receive(w, &(struct kv_request){.operation = KV_LEASE_REVOKE, .lease = 5}, 4);
    assert_false(answers_range(w, "plain", ""));
    receive_put(w, "other", 6);
    assert_true(answers_range(w, "plain", ""));
    world_elapse(w, SOLO_TIMEOUT_MS / 16);
    get_lease(w, 1); /* writes under CONFIG do not wait for this member */
    assert_false(answers_range(w, "plain", ""));
    world_free(w);
}

/* The leader has a later version, and knows which keys members may not read. */
static void asks_under_rules_that_it_cannot_read(void **state) {
    (void)state;
    struct world *w = given_a_member();
    struct kv_request set = {.operation = KV_SETTING, .key = bytes_of_text(READ_RULES_SETTING)};
    set.value = bytes_of_text("of the future");
    hear(w);
    receive(w, &set, 2);
    uint64_t division = world_raft(w)->last_index;
    receive_put(w, "other", 3);
    receive_put(w, "other", 4);
    get_lease_under(w, 1, division);
    assert_false(answers_get(w, CONFIG "a"));
    world_free(w);
}

/* What it acknowledged before it stopped may have been committed since. */
static void asks_until_what_its_log_held_at_the_start_is_applied(void **state) {
    (void)state;
    struct world *w = given_a_member();
    receive_put(w, CONFIG "a", 2);
    world_power_off(w);
    world_boot(w);
    receive_put(w, "other", 0);
    get_lease(w, RAFT_SETS_ALL);
    assert_false(answers_get(w, CONFIG "a"));
    receive_put(w, "other", 4);
    receive_put(w, "other", 5); /* the entry before was noted by the rules of before the start */
    world_elapse(w, SOLO_TIMEOUT_MS /
                        16); /* then it asks for the next lease, by the rules that it has now */
    get_lease(w, HELD);
    assert_true(answers_get(w, CONFIG "a"));
    world_free(w);
}

/* Entries of an old leader are gone: the log may take long to get as far again. */
static void does_not_wait_for_what_was_never_committed(void **state) {
    (void)state;
    struct world *w = given_a_member();
    hear(w);
    raft_index last = world_raft(w)->last_index;
    for (int i = 0; i < 10; i++)
        receive_put(w, CONFIG "a", 0);
    struct raft_entry entry = an_entry(last + 1, ++term);
    entry.type = RAFT_ENTRY_NOOP;
    entry.payload.len = 0;
    world_receive(w, from_append(8, term, last, 3, &entry, 1, last + 1));
    world_settle(w);
    get_lease(w, HELD);
    assert_true(answers_get(w, CONFIG "a"));
    assert_true(answers_range(w, CONFIG, "config0"));
    world_free(w);
}

static void asks_for_an_old_revision(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, HELD);
    struct kv_request range = {.operation = KV_RANGE};
    range.range.span.key = bytes_of_text(CONFIG "a");
    assert_true(answers(w, &range));
    range.range.revision = 3; /* perhaps this node has not come so far */
    assert_false(answers(w, &range));
    world_free(w);
}

/* As from a leader of 2.10. */
static void uses_no_lease_for_keys_without_a_rule(void **state) {
    (void)state;
    struct world *w = given_a_member_under(read_rules_default());
    get_lease(w, RAFT_SETS_ALL);
    assert_true(answers_get(w, CONFIG "a"));
    assert_false(answers_get(w, "other"));
    world_free(w);
}

static void one_read_without_a_rule_makes_the_shared_request_need_a_quorum(void **state) {
    (void)state;
    struct world *w = given_a_member_under(read_rules_default());
    world_answer_read(w, 2); /* the request of its start */
    assert_false(answers_get(w, CONFIG "a"));
    assert_true(world_sent(w, RAFT_READ, 8)->read.may_use_lease);
    world_answer_read(w, 2);
    (void)world_get(w, CONFIG "a");
    (void)world_get(w, "other");
    assert_false(answers_get(w, CONFIG "a"));
    assert_false(world_sent(w, RAFT_READ, 8)->read.may_use_lease);
    world_free(w);
}

/* ---- The leader ------------------------------------------------------------------------------ */

static void set_rules(struct world *w, const char *prefix) {
    static uint8_t value[READ_RULES_BYTES_MAX];
    struct read_rules rules = read_rules_default();
    struct read_rule rule = {.prefix_len = strlen(prefix), .mode = READ_EVERYWHERE};
    memcpy(rule.prefix, prefix, rule.prefix_len);
    assert_true(read_rules_put(&rules, &rule));
    struct kv_request set = {.operation = KV_SETTING, .key = bytes_of_text(READ_RULES_SETTING)};
    set.value = bytes_of(value, read_rules_write(&rules, value));
    (void)world_ask(w, &set, 5000);
    world_run(w);
}

static void entries_are_sorted_by_the_rules_that_all_members_have(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    struct kv_request put = {.operation = KV_PUT, .key = bytes_of_text(CONFIG "a")};
    world_lead(w);
    assert_int_equal(replica__unchanged_sets(w->replica, &put), 0);
    set_rules(w, CONFIG);
    world_agree(w, 0);
    assert_int_equal(replica__unchanged_sets(w->replica, &put), RAFT_SETS_ALL & ~HELD);
    set_rules(w, "other/");
    assert_int_equal(replica__unchanged_sets(w->replica, &put), 0); /* until they are applied */
    world_agree(w, 0);
    assert_int_equal(replica__unchanged_sets(w->replica, &put), RAFT_SETS_ALL & ~1U);
    world_free(w);
}

static const struct world_client *change_rule(struct world *w, const char *prefix, const char *mode,
                                              uint8_t value[static READ_RULE_BYTES_MAX]) {
    struct kv_request set = {.operation = KV_SETTING, .key = bytes_of_text(READ_RULE_SETTING)};
    set.value = bytes_of(value, read_rule_write(bytes_of_text(prefix), bytes_of_text(mode), value));
    return world_ask(w, &set, 5000);
}

/* Which of these a leader with a lease answers without its peers: a get and a range under CONFIG, a
 * get and a range beyond it, a keepalive, a TTL query, and the list of leases. */
static void expect_leased(struct world *w, const char *expected) {
    const struct kv_request renew = {.operation = KV_LEASE_RENEW, .lease = 5};
    const struct kv_request ttl = {.operation = KV_LEASE_READ, .lease = 5};
    const struct kv_request list = {.operation = KV_LEASE_LIST};
    world_elapse_with(w, 100, 0);
    assert_true(raft_has_lease(w->replica->raft, w->now_ms));
    const bool is_leased[] = {answers_get(w, CONFIG "a"), answers_range(w, CONFIG, "config0"),
                              answers_get(w, "other"),    answers_range(w, CONFIG, "z"),
                              answers(w, &renew),         answers(w, &ttl),
                              answers(w, &list)};
    char found[sizeof is_leased + 1] = "";
    for (size_t i = 0; i < sizeof is_leased; i++)
        found[i] = is_leased[i] ? 'y' : '-';
    assert_string_equal(found, expected);
    world_agree(w, 0);
    for (size_t i = 0; i < w->client_count; i++)
        assert_true(w->clients[i].is_answered);
}

static void the_leader_uses_its_lease_only_under_a_rule(void **state) {
    (void)state;
    uint8_t value[READ_RULE_BYTES_MAX];
    struct world *w = world_with_peers(3);
    world_lead(w);
    expect_leased(w, "-------");
    (void)change_rule(w, CONFIG, "leader", value);
    world_agree(w, 0);
    expect_leased(w, "yy-----");
    (void)change_rule(w, "", "near", value);
    world_agree(w, 0);
    expect_leased(w, "yyyyyyy");
    (void)change_rule(w, CONFIG, "quorum", value);
    world_agree(w, 0);
    expect_leased(w, "--y----");
    (void)change_rule(w, "", "", value);
    world_agree(w, 0);
    expect_leased(w, "-------");
    world_free(w);
}

static uint64_t round_after(struct world *w, const struct kv_request *request) {
    w->now_ms += 5;
    assert_false(answers(w, request));
    return world_sent(w, RAFT_HEARTBEAT, 8)->heartbeat.round;
}

static void a_keepalive_waits_for_the_open_round_and_a_get_does_not(void **state) {
    (void)state;
    const struct kv_request renew = {.operation = KV_LEASE_RENEW, .lease = 5};
    struct world *w = world_with_peers(3);
    world_lead(w);
    world_agree(w, 0);
    uint64_t round = round_after(w, &renew);
    assert_int_equal(round_after(w, &renew), round);
    (void)world_ask(w, &renew, 5000); /* in the same run as the get */
    const struct kv_request get = {.operation = KV_GET, .key = bytes_of_text("a")};
    assert_int_equal(round_after(w, &get), round + 1);
    world_agree(w, 0);
    for (size_t i = 0; i < w->client_count; i++)
        assert_true(w->clients[i].is_answered);
    world_free(w);
}

static void the_first_two_rules_at_once_both_count(void **state) {
    (void)state;
    uint8_t values[2][READ_RULE_BYTES_MAX];
    uint64_t division;
    struct world *w = world_with_peers(3);
    world_lead(w);
    const struct world_client *first = change_rule(w, "a/", "near", values[0]);
    const struct world_client *second = change_rule(w, "b/", "near", values[1]);
    world_agree(w, 0);
    assert_true(first->is_answered && second->is_answered);
    assert_int_equal(read_rules_leased(replica_read_rules(w->replica, &division)), 1 << 1 | 1 << 2);
    world_free(w);
}

static bool is_local(struct world *w, const char *key) {
    const struct kv_request get = {.operation = KV_GET, .key = bytes_of_text(key)};
    struct world_client *client = world_ask(w, &get, 5000);
    world_settle(w);
    assert_true(client->is_answered);
    return client->response.is_local;
}

/* So it is no reason to have the leader near. But who is near is so because of the leader. */
static void says_that_a_read_needs_no_leader(void **state) {
    (void)state;
    struct world *w = given_a_member();
    get_lease(w, RAFT_SETS_ALL);
    assert_true(is_local(w, CONFIG "a"));
    assert_false(is_local(w, "other"));
    world_free(w);
    w = world_with_peers(1);
    world_lead(w);
    assert_false(is_local(w, CONFIG "a"));
    set_rules(w, CONFIG);
    world_settle(w);
    assert_true(is_local(w, CONFIG "a"));
    assert_false(is_local(w, "other"));
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_what_its_lease_is_for),
        cmocka_unit_test(says_that_a_read_needs_no_leader),
        cmocka_unit_test(asks_while_the_key_is_being_written),
        cmocka_unit_test(answers_once_the_write_is_applied),
        cmocka_unit_test(asks_for_a_revision_that_may_be_old),
        cmocka_unit_test(asks_while_any_key_may_be_written),
        cmocka_unit_test(asks_under_rules_that_it_cannot_read),
        cmocka_unit_test(asks_until_what_its_log_held_at_the_start_is_applied),
        cmocka_unit_test(does_not_wait_for_what_was_never_committed),
        cmocka_unit_test(asks_for_an_old_revision),
        cmocka_unit_test(entries_are_sorted_by_the_rules_that_all_members_have),
        cmocka_unit_test(a_revocation_delays_only_reads_of_its_keys),
        cmocka_unit_test(a_key_that_is_being_attached_waits_for_the_revocation),
        cmocka_unit_test(under_near_for_all_the_header_revision_is_linearizable),
        cmocka_unit_test(uses_no_lease_for_keys_without_a_rule),
        cmocka_unit_test(one_read_without_a_rule_makes_the_shared_request_need_a_quorum),
        cmocka_unit_test(the_leader_uses_its_lease_only_under_a_rule),
        cmocka_unit_test(a_keepalive_waits_for_the_open_round_and_a_get_does_not),
        cmocka_unit_test(the_first_two_rules_at_once_both_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
