/* Leases: what is attached to them, and what goes with them. */
#include "kv/lease.h"

#include "support/operations.h"
#include "support/pin_reader.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define LEASE 7

static struct kv_response put_with(struct applier *r, const char *key, int64_t lease) {
    struct kv_op op = a_put(key, "v");
    struct kv_txn txn = {.success = &op, .success_count = 1};
    op.put.lease = lease;
    return applier_txn(r, &txn);
}

static struct kv_response read_lease(struct applier *r, int64_t lease) {
    struct kv_request request = {.operation = KV_LEASE_READ, .lease = lease, .wants_keys = true};
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    assert_int_equal(response.status, STATUS_OK);
    return response;
}

/* The keys that are attached to a lease. */
static const char *keys_of(struct applier *r, int64_t lease) {
    static char text[256];
    struct kv_response response = read_lease(r, lease);
    text[0] = '\0';
    for (size_t i = 0; i < response.item_count; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%.*s ",
                 (int)response.items[i].key.len, (const char *)response.items[i].key.data);
    return text;
}

/* ---- Granting ------------------------------------------------------------------------------ */

static void a_lease_has_its_time_and_no_revision(void **state) {
    struct applier *r = *state;
    struct kv_response grant = applier_grant(r, LEASE, 60);
    assert_int_equal(grant.status, STATUS_OK);
    assert_int_equal(grant.lease, LEASE);
    assert_int_equal(grant.ttl_s, 60);
    assert_int_equal(grant.revision, 1);
    for (int pass = 0; pass < 2; pass++) {
        struct kv_response read = read_lease(r, LEASE);
        assert_true(read.is_found);
        assert_int_equal(read.granted_ttl_s, 60);
        assert_int_equal(applier_meta(r)->lease_count, 1);
        applier_flush(r);
        applier_restart(r);
    }
}

static void the_shortest_time_is_two_seconds(void **state) {
    struct applier *r = *state;
    assert_int_equal(applier_grant(r, 1, 1).ttl_s, 2);
    assert_int_equal(applier_grant(r, 2, -5).ttl_s, 2);
    assert_int_equal(applier_grant(r, 3, KV_LEASE_TTL_S_MAX).ttl_s, KV_LEASE_TTL_S_MAX);
}

static void a_lease_is_granted_once(void **state) {
    struct applier *r = *state;
    applier_grant(r, LEASE, 60);
    struct kv_response again = applier_grant(r, LEASE, 90);
    assert_string_equal(text_of(again), "the lease already exists");
    assert_true(again.is_not_applied);
    assert_int_equal(read_lease(r, LEASE).granted_ttl_s, 60);
    assert_int_equal(applier_meta(r)->lease_count, 1);
}

static void an_unknown_lease_has_no_time(void **state) {
    struct kv_response read = read_lease(*state, LEASE);
    assert_false(read.is_found);
    assert_int_equal(read.ttl_s, -1);
    assert_int_equal(read.item_count, 0);
}

static void all_leases_can_be_listed(void **state) {
    struct applier *r = *state;
    struct kv_request request = {.operation = KV_LEASE_LIST};
    struct kv_response response;
    applier_grant(r, 300, 60);
    applier_grant(r, 2, 60);
    applier_put(r, "k", "v");
    kv_machine_read(r->machine, &request, &response);
    assert_int_equal(response.lease_count, 2);
    assert_int_equal(response.leases[0], 2);
    assert_int_equal(response.leases[1], 300);
}

/* ---- Keys ---------------------------------------------------------------------------------- */

static void a_key_is_attached_by_its_newest_put(void **state) {
    struct applier *r = *state;
    applier_grant(r, LEASE, 60);
    applier_grant(r, 8, 60);
    assert_string_equal(text_of(put_with(r, "a", 99)), "there is no such lease");
    put_with(r, "b", LEASE);
    put_with(r, "a", LEASE);
    put_with(r, "c", LEASE);
    applier_flush(r);
    assert_string_equal(keys_of(r, LEASE), "a b c ");
    put_with(r, "a", 8);     /* another one */
    applier_put(r, "b", ""); /* none */
    assert_string_equal(keys_of(r, LEASE), "c ");
    assert_string_equal(keys_of(r, 8), "a ");
    applier_delete(r, "c");
    applier_put(r, "c", "");
    assert_string_equal(keys_of(r, LEASE), "");
    assert_int_equal(applier_get(r, "a").item.lease, 8);
}

static void its_keys_go_with_it_in_one_revision(void **state) {
    struct applier *r = *state;
    const struct kv_event *events;
    size_t count;
    int64_t next;
    applier_grant(r, LEASE, 60);
    put_with(r, "b", LEASE);
    put_with(r, "a", LEASE);
    applier_put(r, "other", "v");
    struct kv_response revoke = applier_revoke(r, LEASE);
    assert_int_equal(revoke.status, STATUS_OK);
    assert_int_equal(revoke.revision, 5);
    assert_int_equal(kv_machine_history(r->machine, 5, 0, false, &events, &count, &next),
                     STATUS_OK);
    assert_int_equal(count, 2);
    assert_true(events[0].is_delete && bytes_equal(events[0].item.key, bytes_of_text("a")));
    assert_true(events[1].is_delete && bytes_equal(events[1].item.key, bytes_of_text("b")));
    assert_int_equal(applier_meta(r)->key_count, 1);
    assert_int_equal(applier_meta(r)->lease_count, 0);
    assert_string_equal(text_of(applier_revoke(r, LEASE)), "there is no such lease");
}

static void a_lease_without_keys_goes_without_a_revision(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "v");
    applier_grant(r, LEASE, 60);
    assert_int_equal(applier_revoke(r, LEASE).revision, 2);
    assert_int_equal(applier_meta(r)->record_count, 2);
    assert_int_equal(applier_grant(r, LEASE, 60).status, STATUS_OK);
}

/* The leader ends a lease that ran out. Meanwhile somebody may have revoked it, and got it anew. */
static void an_expiry_ends_only_the_lease_that_it_means(void **state) {
    struct applier *r = *state;
    applier_grant(r, LEASE, 60); /* index 1 */
    applier_revoke(r, LEASE);
    applier_grant(r, LEASE, 60); /* index 3 */
    put_with(r, "k", LEASE);
    struct kv_request expiry = {.operation = KV_LEASE_REVOKE, .lease = LEASE, .lease_index = 1};
    assert_string_equal(text_of(applier_write(r, &expiry)), "there is no such lease");
    assert_string_equal(keys_of(r, LEASE), "k ");
    expiry.lease_index = 3;
    assert_int_equal(applier_write(r, &expiry).status, STATUS_OK);
    assert_false(applier_get(r, "k").is_found);
}

static void compaction_leaves_leases_alone(void **state) {
    struct applier *r = *state;
    applier_grant(r, LEASE, 60);
    put_with(r, "a", LEASE);
    put_with(r, "a", LEASE);
    applier_put(r, "b", "");
    applier_compact_all(r, 4);
    applier_flush(r);
    applier_restart(r);
    assert_string_equal(keys_of(r, LEASE), "a ");
    assert_int_equal(applier_revoke(r, LEASE).revision, 5);
    assert_false(applier_get(r, "a").is_found);
}

/* ---- On a pin ------------------------------------------------------------------------------ */

/* What a pin passes to its output, while a later write changes the state. */
static const char *listed_on_a_pin(struct applier *r, struct kv_request request) {
    static char text[256];
    struct kv_pin *pin;
    struct arena memory = {0};
    assert_int_equal(kv_pin_new(r->machine, &request, &pin), STATUS_OK);
    kv_pin_set_ttl(pin, 9);
    put_with(r, "later", LEASE);
    struct kv_response response = pin_read_all(pin, &memory);
    assert_int_equal(response.status, STATUS_OK);
    snprintf(text, sizeof text, "%d/%d", (int)response.ttl_s, (int)response.granted_ttl_s);
    for (size_t i = 0; i < response.result.item_count; i++) {
        const struct kv_item *item = &response.result.items[i];
        snprintf(text + strlen(text), sizeof text - strlen(text), " %.*s%d", (int)item->key.len,
                 item->key.len > 0 ? (const char *)item->key.data : "", (int)item->lease);
    }
    kv_pin_free(r->machine, pin);
    arena_close(&memory);
    return text;
}

static void a_pin_passes_sorted_keys_and_leases_to_its_output(void **state) {
    struct applier *r = *state;
    struct kv_request keys = {.operation = KV_LEASE_READ, .lease = LEASE, .wants_keys = true};
    applier_grant(r, LEASE, 60);
    applier_grant(r, 2, 60);
    put_with(r, "b", LEASE);
    applier_flush(r);
    put_with(r, "a", LEASE);
    assert_string_equal(listed_on_a_pin(r, keys), "9/60 a0 b0");
    keys.lease = 2;
    assert_string_equal(listed_on_a_pin(r, keys), "9/60");
    assert_string_equal(listed_on_a_pin(r, (struct kv_request){.operation = KV_LEASE_LIST}),
                        "0/0 2 7");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_lease_has_its_time_and_no_revision),
        TEST(the_shortest_time_is_two_seconds),
        TEST(a_lease_is_granted_once),
        TEST(an_unknown_lease_has_no_time),
        TEST(all_leases_can_be_listed),
        TEST(a_key_is_attached_by_its_newest_put),
        TEST(its_keys_go_with_it_in_one_revision),
        TEST(a_lease_without_keys_goes_without_a_revision),
        TEST(an_expiry_ends_only_the_lease_that_it_means),
        TEST(compaction_leaves_leases_alone),
        TEST(a_pin_passes_sorted_keys_and_leases_to_its_output),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
