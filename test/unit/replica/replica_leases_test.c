/* When leases end, and when old history goes: only a leader decides that. */
#include "replica/internal.h"
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define LEASE 5

static struct world_client *ask(struct world *w, enum kv_operation operation, int64_t ttl_s) {
    const struct kv_request request = {.operation = operation, .lease = LEASE, .ttl_s = ttl_s};
    return world_ask(w, &request, 4000);
}

/* A leader of `voters`, with a lease of so many seconds. */
static struct world *given_a_lease(size_t voters, int64_t ttl_s) {
    struct world *w = world_with_peers(voters);
    world_lead(w);
    const struct world_client *grant = ask(w, KV_LEASE_GRANT, ttl_s);
    world_agree(w, 0);
    assert_int_equal(grant->response.status, STATUS_OK);
    return w;
}

static bool has_lease(const struct world *w) {
    return kv_machine_meta(w->replica->machine)->lease_count > 0;
}

static int64_t renew(struct world *w) {
    const struct world_client *client = ask(w, KV_LEASE_RENEW, 0);
    world_agree(w, 0);
    assert_int_equal(client->response.status, STATUS_OK);
    return client->response.ttl_s;
}

static void it_ends_when_its_time_is_over(void **state) {
    (void)state;
    struct world *w = given_a_lease(1, 2);
    world_elapse_with(w, 1900, 0);
    assert_true(has_lease(w));
    world_elapse_with(w, 200, 0);
    assert_false(has_lease(w));
    assert_int_equal(renew(w), 0);
    world_free(w);
}

static void renewed_it_has_its_full_time_again(void **state) {
    (void)state;
    struct world *w = given_a_lease(1, 2);
    world_elapse_with(w, 1900, 0);
    assert_int_equal(renew(w), 2);
    world_elapse_with(w, 1900, 0);
    assert_true(has_lease(w));
    world_elapse_with(w, 200, 0);
    assert_false(has_lease(w));
    world_free(w);
}

static void the_time_that_is_left_can_be_read(void **state) {
    (void)state;
    struct world *w = given_a_lease(1, 60);
    const struct world_client *read = ask(w, KV_LEASE_READ, 0);
    world_settle(w);
    assert_int_equal(read->response.ttl_s, 59);
    world_elapse_with(w, 10500, 0);
    read = ask(w, KV_LEASE_READ, 0);
    world_settle(w);
    assert_int_equal(read->response.ttl_s, 49);
    assert_int_equal(read->response.granted_ttl_s, 60);
    world_free(w);
}

/* Also if it had led before, and knows how much was left then. */
static void a_new_leader_gives_it_its_full_time(void **state) {
    (void)state;
    struct world *w = given_a_lease(3, 4);
    world_elapse_with(w, 3000, 0);
    (void)world_put(w, "k", "v"); /* has the logged time */
    world_agree(w, 0);
    world_depose(w);
    world_lead_again(w);
    world_agree(w, 0);
    world_elapse_with(w, 3800, 0);
    assert_true(has_lease(w));
    world_elapse_with(w, 400, 0);
    assert_false(has_lease(w));
    world_free(w);
}

static void a_restart_gives_it_its_full_time(void **state) {
    (void)state;
    struct world *w = given_a_lease(1, 2);
    world_elapse_with(w, 1500, 0);
    world_power_off(w);
    world_lead(w);
    world_elapse_with(w, 1900, 0);
    assert_true(has_lease(w));
    world_elapse_with(w, 200, 0);
    assert_false(has_lease(w));
    world_free(w);
}

/* Otherwise another leader might end it meanwhile. */
static void a_leader_renews_only_while_it_knows_that_it_leads(void **state) {
    (void)state;
    struct world *w = given_a_lease(3, 60);
    world_elapse(w, 900);
    const struct world_client *client = ask(w, KV_LEASE_RENEW, 0);
    world_run(w);
    assert_false(client->is_answered);
    world_agree(w, 0);
    assert_int_equal(client->response.ttl_s, 60);
    world_free(w);
}

static void a_follower_passes_renewals_on(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_follow(w);
    const struct world_client *client = ask(w, KV_LEASE_RENEW, 0);
    world_run(w);
    assert_int_equal(client->forwarded_to, 8);
    world_free(w);
}

/* ---- History --------------------------------------------------------------------------------- */

static void history_goes_when_it_is_old_enough(void **state) {
    (void)state;
    struct world *w = world_new();
    w->config.history_ms = 5 * UINT64_C(60000);
    world_lead(w);
    for (int minute = 0; minute < 4; minute++) {
        (void)world_put(w, "k", "v");
        world_elapse_with(w, 60000, 0);
    }
    const struct kv_meta *meta = kv_machine_meta(w->replica->machine);
    assert_int_equal(meta->compact_revision, 0);
    assert_int_equal(meta->version_count, 4);
    world_elapse_with(w, 10 * 60000, 0);
    assert_int_equal(meta->compact_revision, 5);
    assert_int_equal(meta->version_count, 1); /* nobody else writes, and the sweep goes on */
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_ends_when_its_time_is_over),
        cmocka_unit_test(renewed_it_has_its_full_time_again),
        cmocka_unit_test(the_time_that_is_left_can_be_read),
        cmocka_unit_test(a_new_leader_gives_it_its_full_time),
        cmocka_unit_test(a_restart_gives_it_its_full_time),
        cmocka_unit_test(a_leader_renews_only_while_it_knows_that_it_leads),
        cmocka_unit_test(a_follower_passes_renewals_on),
        cmocka_unit_test(history_goes_when_it_is_old_enough),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
