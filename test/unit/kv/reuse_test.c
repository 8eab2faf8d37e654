/* A write that reuses the request ID of a different write is refused, and a retry never is. */
#include "kv/kv.h"
#include "support/applier.h"
#include "support/chance.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define ALWAYS (-1) /* no condition */

/* A put, or without a value a delete. */
struct write {
    const char *key;
    const char *value;
    int64_t prev_revision;
};

static struct kv_response send_as(struct applier *r, uint64_t client_id, struct write write) {
    struct kv_request request = {
        .operation = write.value ? KV_PUT : KV_DELETE,
        .key = bytes_of_text(write.key),
        .value = bytes_of_text(write.value ? write.value : ""),
        .has_prev_revision = write.prev_revision != ALWAYS,
        .prev_revision = write.prev_revision != ALWAYS ? write.prev_revision : 0,
        .has_request_id = true,
        .client_id = client_id,
        .sequence = 1,
    };
    return applier_write(r, &request);
}

static bool is_refusal(struct kv_response response) {
    return response.status == STATUS_INVALID && response.is_not_applied &&
           strstr(response.detail, "new client_id");
}

static bool is_same_response(struct kv_response a, struct kv_response b) {
    return a.status == b.status && a.revision == b.revision && a.is_found == b.is_found &&
           a.is_not_applied == b.is_not_applied;
}

/* ---- Examples ------------------------------------------------------------------------------ */

/* Before each pair, "a" is written at revision 2 and "b" at revision 3. */
static const struct {
    struct write first;
    struct write second;
    bool is_refused_after_compaction;
} pairs[] = {
    {{"a", "1", ALWAYS}, {"b", "1", ALWAYS}, true},
    {{"a", "1", ALWAYS}, {"a", "2", ALWAYS}, true},
    {{"a", "", ALWAYS}, {"a", NULL, ALWAYS}, true},
    {{"a", "1", ALWAYS}, {"b", NULL, ALWAYS}, true},
    {{"a", "1", 2}, {"a", "1", 3}, true},
    {{"a", "1", 2}, {"a", "1", 0}, true},
    {{"new", "1", 0}, {"new", "1", 2}, true},
    {{"a", NULL, ALWAYS}, {"a", "", ALWAYS}, true},
    {{"a", NULL, ALWAYS}, {"b", NULL, ALWAYS}, false},
    {{"a", NULL, ALWAYS}, {"missing", NULL, ALWAYS}, false},
    {{"a", NULL, 2}, {"a", NULL, 3}, false},
    {{"missing", NULL, ALWAYS}, {"a", NULL, ALWAYS}, true},
    {{"missing", NULL, ALWAYS}, {"missing", NULL, 2}, true},
    {{"missing", NULL, ALWAYS}, {"a", "1", ALWAYS}, true},
    {{"a", "1", 77}, {"a", "1", ALWAYS}, true},
    {{"a", "1", 77}, {"a", "1", 2}, true},
    {{"a", "1", 77}, {"new", "1", 0}, false},
};

static void a_different_write_is_refused_and_the_first_can_still_be_retried(void **state) {
    (void)state;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct applier *r = applier_new();
        applier_put(r, "a", "old");
        applier_put(r, "b", "old");
        struct kv_response first = send_as(r, 1, pairs[i].first);
        uint64_t hash = applier_meta(r)->hash;
        if (!is_refusal(send_as(r, 1, pairs[i].second)))
            fail_msg("pair %zu is not refused", i);
        assert_int_equal(applier_meta(r)->hash, hash);
        assert_true(is_same_response(send_as(r, 1, pairs[i].first), first));

        applier_compact_all(r, applier_put(r, "later", "").revision);
        if (pairs[i].is_refused_after_compaction && !is_refusal(send_as(r, 1, pairs[i].second)))
            fail_msg("pair %zu is not refused after a compaction", i);
        assert_true(is_same_response(send_as(r, 1, pairs[i].first), first));
        applier_free(r);
    }
}

/* ---- Random histories ---------------------------------------------------------------------- */

#define KEYS 4
#define STEPS 1500
#define RUNS 8

static const char *const keys[KEYS] = {"a", "b", "c", "d"};
static const char *const values[] = {NULL, "", "1", "2"};

/* A write with an ID of its own, and the modification revisions of the keys before it. */
struct sent {
    struct write write;
    struct kv_response response;
    int64_t mod_revisions[KEYS];
    bool has_changed_a_key;
};

/* `twin` gets the same log as `r`, but a retry in place of each reuse. */
struct history {
    struct applier *r;
    struct applier *twin;
    struct chance *chance;
    struct sent sent[STEPS];
    size_t count;
    size_t refusals;
};

static struct write random_write(struct history *h, const int64_t mod_revisions[KEYS]) {
    size_t key = chance_below(h->chance, KEYS);
    const int64_t conditions[] = {ALWAYS, ALWAYS, 0, mod_revisions[key], mod_revisions[0]};
    return (struct write){keys[key], values[chance_below(h->chance, 4)],
                          conditions[chance_below(h->chance, 5)]};
}

static void send_new(struct history *h) {
    struct sent *sent = &h->sent[h->count++];
    int64_t revision = applier_meta(h->r)->revision;
    for (size_t i = 0; i < KEYS; i++)
        sent->mod_revisions[i] = applier_get(h->r, keys[i]).item.mod_revision;
    sent->write = random_write(h, sent->mod_revisions);
    sent->response = send_as(h->r, h->count, sent->write);
    sent->has_changed_a_key = sent->response.revision > revision;
    assert_true(is_same_response(send_as(h->twin, h->count, sent->write), sent->response));
}

/* Whether `other` would have had the same effect and response in place of the write that was
 * sent. */
static bool is_equivalent(const struct sent *sent, struct write other) {
    int64_t mod_revision = sent->mod_revisions[other.key[0] - 'a'];
    if (other.prev_revision != ALWAYS && other.prev_revision != mod_revision)
        return sent->response.status == STATUS_PRECONDITION;
    if (!other.value && mod_revision == 0)
        return sent->response.status == STATUS_OK && !sent->has_changed_a_key;
    return sent->has_changed_a_key && other.key == sent->write.key &&
           other.value == sent->write.value;
}

/* The response to a put looks like that to a delete which found no key. So such a delete can pass
 * for a retry of the put that made its revision, and that put for a retry of the delete. */
static bool is_ambiguous(const struct sent *sent, struct write other) {
    int64_t mod_revision = sent->mod_revisions[other.key[0] - 'a'];
    if (sent->response.status != STATUS_OK || sent->response.is_found)
        return false;
    if (sent->has_changed_a_key)
        return !other.value && other.key != sent->write.key && mod_revision == 0;
    return other.value && mod_revision == sent->response.revision;
}

static void send_again(struct history *h, bool is_retry) {
    size_t reach = chance_one_in(h->chance, 4) || h->count < 10 ? h->count : 10;
    size_t client_id = h->count - chance_below(h->chance, reach);
    const struct sent *sent = &h->sent[client_id - 1];
    struct write write = is_retry ? sent->write : random_write(h, sent->mod_revisions);
    struct kv_response response = send_as(h->r, client_id, write);
    assert_true(is_same_response(send_as(h->twin, client_id, sent->write), sent->response));
    bool has_history = sent->response.revision > applier_meta(h->r)->compact_revision;
    if (is_retry || is_equivalent(sent, write))
        assert_true(is_same_response(response, sent->response));
    else if (has_history && !is_ambiguous(sent, write))
        assert_true(is_refusal(response));
    else
        assert_true(is_refusal(response) || is_same_response(response, sent->response));
    h->refusals += is_refusal(response);
}

/* The removal of the compacted versions is left to the commands that follow. */
static void compact(struct history *h) {
    int64_t revision = applier_meta(h->r)->revision - (int64_t)chance_below(h->chance, 4);
    if (revision <= applier_meta(h->r)->compact_revision)
        return;
    assert_int_equal(applier_compact(h->r, revision).status, STATUS_OK);
    assert_int_equal(applier_compact(h->twin, revision).status, STATUS_OK);
}

static void take_step(struct history *h) {
    uint64_t choice = h->count == 0 ? 0 : chance_below(h->chance, 100);
    if (choice < 35)
        send_new(h);
    else if (choice < 92)
        send_again(h, choice < 65);
    else if (choice < 95)
        compact(h);
    else if (choice < 98)
        applier_flush(h->r);
    else
        applier_restart(h->r);
}

static void no_retry_is_refused_and_no_refusal_changes_the_state(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct history *h = malloc(sizeof *h);
    assert_non_null(h);
    for (int run = 0; run < RUNS; run++) {
        *h = (struct history){.r = applier_new(), .twin = applier_new(), .chance = &chance};
        for (int step = 0; step < STEPS; step++) {
            h->r->now_ms = h->twin->now_ms += chance_below(&chance, 1000);
            take_step(h);
            assert_memory_equal(applier_meta(h->r), applier_meta(h->twin), sizeof(struct kv_meta));
        }
        assert_true(h->refusals > STEPS / 20);
        applier_free(h->r);
        applier_free(h->twin);
    }
    free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_different_write_is_refused_and_the_first_can_still_be_retried),
        cmocka_unit_test(no_retry_is_refused_and_no_refusal_changes_the_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
