/* What waits until this node has applied more: reads of the history, for the next change; and the
 * leader's answers to forwarded writes, for the write itself. */
#include "replica/internal.h"

/* ---- History ------------------------------------------------------------------------------- */

/* Watchers then resume on another node. */
static bool refuses(const struct replica *r) {
    return r->is_stopping || r->is_removed || r->gate.has_lagged || r->is_diverged;
}

static void answer(struct replica *r, struct replica_history *history) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    history->status = STATUS_OK;
    history->events = NULL;
    history->count = 0;
    history->next = meta->revision + 1;
    history->revision = meta->revision;
    history->compact_revision = meta->compact_revision;
    if (refuses(r))
        history->status = r->is_diverged ? STATUS_CORRUPT : STATUS_UNAVAILABLE;
    else if (history->unread.end > 0)
        history->status =
            kv_machine_history_part(r->machine, history->from, &history->unread,
                                    history->wants_previous, &history->events, &history->count);
    else if (history->from > 0 && history->from <= meta->revision)
        history->status = kv_machine_history(r->machine, history->from, history->bytes_max,
                                             history->wants_previous, &history->events,
                                             &history->count, &history->next);
    r->ports->history(r->ports->context, history);
}

void replica__history(struct replica *r, struct replica_history *history) {
    if (refuses(r) || history->from <= kv_machine_meta(r->machine)->revision)
        answer(r, history);
    else
        TAILQ_INSERT_TAIL(&r->histories, history, link);
}

static void answer_histories(struct replica *r) {
    int64_t revision = kv_machine_meta(r->machine)->revision;
    struct replica_history *history = TAILQ_FIRST(&r->histories);
    while (history) {
        struct replica_history *next = TAILQ_NEXT(history, link);
        if (history->from <= revision || refuses(r)) {
            TAILQ_REMOVE(&r->histories, history, link);
            if (PLANTED(watch_newest))
                history->from = revision;
            answer(r, history);
        }
        history = next;
    }
}

/* ---- Answers of the leader ----------------------------------------------------------------- */

/* A node that is sending its clients away does not keep them waiting for its disk. */
static bool is_caught_up(struct replica *r, const struct replica_catch_up *catch_up) {
    bool is_applied = kv_machine_meta(r->machine)->applied_index >= catch_up->index;
    return (is_applied && !replica__awaits_freeing(r, catch_up->physical_revision)) ||
           replica__is_leaving(r) || r->is_removed || PLANTED(answer_before_applied) ||
           catch_up->cluster_id != r->config.identity.cluster_id;
}

static void end_catch_up(struct replica *r, struct replica_catch_up *catch_up) {
    if (catch_up->physical_revision != 0)
        replica__publish_size(r);
    r->ports->caught_up(r->ports->context, catch_up);
}

/* The leader has applied the entry, so it is committed, and this node need not wait until the
 * leader says so once more. */
void replica__catch_up(struct replica *r, struct replica_catch_up *catch_up) {
    struct raft_event event = {.kind = RAFT_EVENT_COMMITTED, .now_ms = r->now_ms};
    event.committed.index = catch_up->index;
    event.committed.term = catch_up->term;
    if (is_caught_up(r, catch_up)) {
        end_catch_up(r, catch_up);
        return;
    }
    CHECK(replica__step(r, &event) == STATUS_OK);
    TAILQ_INSERT_TAIL(&r->catch_ups, catch_up, link);
    if (catch_up->deadline_ms < r->earliest_deadline_ms)
        r->earliest_deadline_ms = catch_up->deadline_ms;
}

/* Past its deadline the client gets the leader's answer all the same: the write is done. */
static void answer_catch_ups(struct replica *r) {
    struct replica_catch_up *catch_up = TAILQ_FIRST(&r->catch_ups);
    while (catch_up) {
        struct replica_catch_up *next = TAILQ_NEXT(catch_up, link);
        if (is_caught_up(r, catch_up) || catch_up->deadline_ms <= r->now_ms) {
            TAILQ_REMOVE(&r->catch_ups, catch_up, link);
            end_catch_up(r, catch_up);
        } else if (catch_up->deadline_ms < r->earliest_deadline_ms) {
            r->earliest_deadline_ms = catch_up->deadline_ms;
        }
        catch_up = next;
    }
}

void replica__waiting_answer(struct replica *r) {
    answer_histories(r);
    answer_catch_ups(r);
}
