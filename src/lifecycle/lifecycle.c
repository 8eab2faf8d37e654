#include "lifecycle/internal.h"

#include "base/deadline.h"

#include <stdlib.h>

static void configure(struct lifecycle *l, const struct lifecycle_config *config) {
    CHECK(config->name_count <= MEMBERS_MAX);
    l->config = *config;
    for (size_t i = 0; i < config->name_count; i++) {
        (void)snprintf(l->names[i], sizeof l->names[i], "%s", config->names[i]);
        l->config.names[i] = l->names[i];
    }
}

struct lifecycle *lifecycle_new(const struct lifecycle_config *config) {
    struct lifecycle *l = calloc(1, sizeof *l);
    if (!l || !(l->backup = lifecycle__backup_new())) {
        free(l);
        return NULL;
    }
    configure(l, config);
    return l;
}

void lifecycle_free(struct lifecycle *l) {
    if (!l)
        return;
    bootstrap_free(l->bootstrap);
    free(l->backup);
    free(l);
}

/* ---- Events in ------------------------------------------------------------------------------- */

static void tend(struct lifecycle *l, const struct lifecycle_event *e) {
    l->has_leader = e->tend.has_leader;
    l->is_transferring = e->tend.is_transferring;
    l->standing.is_empty &= e->tend.last_index == 0;
    lifecycle__tend_serving(l, e->tend.leads, e->tend.write_count);
    lifecycle__tend_absent(l, e->tend.removed_absent);
    lifecycle__retry_notes(l);
    if (l->store == LIFECYCLE_WRITE_FAILED)
        lifecycle__store_cluster(l);
    lifecycle__tend_rebuild(l);
    lifecycle__tend_deletion(l, e->tend.has_leader);
    lifecycle__tend_advice(l, (struct lifecycle_position){e->tend.last_term, e->tend.last_index});
}

static enum status follow_membership(struct lifecycle *l, const struct lifecycle_event *e) {
    if (e->members.has_had_leader)
        lifecycle__cancel_deletion(l);
    if (e->kind == LIFECYCLE_EVENT_CONFIGURATION)
        return lifecycle__configuration(l, e->members.applied, e->members.newest);
    if (e->kind == LIFECYCLE_EVENT_OUTSIDE)
        lifecycle__outside(l, e->members.index, e->members.newest);
    else
        lifecycle__removed(l, e->members.index, e->members.newest);
    return STATUS_OK;
}

/* A restored node gives its data up, or an empty cluster could take the place of that data. */
static void close_directory(struct lifecycle *l) {
    CHECK(l->status.phase == LIFECYCLE_STOPPING && !l->is_closed);
    enum lifecycle_reason reason = l->status.reason;
    bool is_void = reason == LIFECYCLE_REASON_NEVER_STARTED || reason == LIFECYCLE_REASON_ALL_EMPTY;
    l->is_closed = true;
    if (reason == LIFECYCLE_REASON_RESTORED)
        lifecycle__install_backup(l);
    else if (is_void && !l->standing.is_restored)
        lifecycle__ask(l, LIFECYCLE_ACTION_SET_ASIDE);
    else if (is_void || reason == LIFECYCLE_REASON_SUPERSEDED ||
             reason == LIFECYCLE_REASON_ADDED_AGAIN)
        lifecycle__give_up(l);
    lifecycle__end(l);
}

static enum status dispatch(struct lifecycle *l, const struct lifecycle_event *e) {
    switch (e->kind) {
    case LIFECYCLE_EVENT_DIRECTORY_OPENED:
        configure(l, e->directory.config);
        lifecycle__directory_opened(l, e->directory.found);
        break;
    case LIFECYCLE_EVENT_CONVERTED:
        lifecycle__converted(l, &e->converted.log, e->converted.fingerprint);
        break;
    case LIFECYCLE_EVENT_LOG_OPENED: lifecycle__log_opened(l, &e->log); break;
    case LIFECYCLE_EVENT_STATE_OPENED: lifecycle__state_opened(l, &e->state); break;
    case LIFECYCLE_EVENT_NOTES_READ:
        configure(l, e->notes.config);
        l->aside = e->notes.aside;
        lifecycle__notes_read(l, e->notes.values);
        break;
    case LIFECYCLE_EVENT_STARTED:
        l->self = e->self != 0 ? e->self : l->self;
        return lifecycle__started(l);
    case LIFECYCLE_EVENT_TIMEOUT:
        return lifecycle__tell_bootstrap(l,
                                         (struct bootstrap_event){.kind = BOOTSTRAP_EVENT_TIMEOUT});
    case LIFECYCLE_EVENT_TEND: tend(l, e); break;
    case LIFECYCLE_EVENT_CONNECTED: return lifecycle__connected(l, &e->peer);
    case LIFECYCLE_EVENT_DISCONNECTED: return lifecycle__disconnected(l, e->disconnected);
    case LIFECYCLE_EVENT_RECEIVE:
        return lifecycle__tell_bootstrap(l,
                                         (struct bootstrap_event){.kind = BOOTSTRAP_EVENT_RECEIVE,
                                                                  .receive = {e->receive.from,
                                                                              e->receive.bytes}});
    case LIFECYCLE_EVENT_INVITED: l->invited_id = e->cluster_id; break;
    case LIFECYCLE_EVENT_NOTE_WRITTEN:
        lifecycle__note_written(l, e->written.note, e->written.is_done);
        break;
    case LIFECYCLE_EVENT_CLUSTER_STORED: lifecycle__cluster_stored(l, e->written.is_done); break;
    case LIFECYCLE_EVENT_CONFIGURATION:
    case LIFECYCLE_EVENT_OUTSIDE:
    case LIFECYCLE_EVENT_REMOVED: return follow_membership(l, e);
    case LIFECYCLE_EVENT_STATE_OFFERED: return lifecycle__state_offered(l, e->offered_index);
    case LIFECYCLE_EVENT_STATE_INSTALLED: l->is_rebuilt |= e->written.is_done; break;
    case LIFECYCLE_EVENT_VISITED: lifecycle__visited(l, &e->survey); break;
    case LIFECYCLE_EVENT_BACKUP_REPLAYED: lifecycle__backup_replayed(l, &e->replay); break;
    case LIFECYCLE_EVENT_STOP: lifecycle__stop(l, e->reason); break;
    case LIFECYCLE_EVENT_FAILED: lifecycle__fail(l, e->exit_status); break;
    case LIFECYCLE_EVENT_CLOSED: close_directory(l); break;
    }
    return STATUS_OK;
}

/* The invariants of the header. */
static void check(const struct lifecycle *l) {
    const struct lifecycle_status *s = &l->status;
    bool runs_replica = s->phase == LIFECYCLE_SERVING || s->phase == LIFECYCLE_REMOVED;
    CHECK((s->phase == LIFECYCLE_STOPPING) == (s->reason != LIFECYCLE_REASON_NONE));
    CHECK(s->phase == LIFECYCLE_STOPPING || runs_replica == l->has_replica);
    CHECK(!l->has_replica || (s->cluster_id != 0 && !l->needs_state));
    CHECK(!lifecycle__seeks_cluster(l) || (s->cluster_id == 0 && l->bootstrap));
    CHECK(s->phase != LIFECYCLE_RESTORED || l->standing.is_restored);
    CHECK(s->phase != LIFECYCLE_JOINING || l->join_id != 0);
    CHECK(s->phase != LIFECYCLE_REBUILDING || (s->cluster_id != 0 && l->needs_state));
    CHECK(!s->may_upload || lifecycle_writes(l, l->now_ms) == NODE_WRITES_OPEN);
    CHECK(!runs_replica || (s->phase == LIFECYCLE_REMOVED) == (s->outside_index != 0));
}

enum status lifecycle_step(struct lifecycle *l, const struct lifecycle_event *event) {
    lifecycle__notice_pause(l, event->now_ms);
    if (event->now_ms > l->now_ms)
        l->now_ms = event->now_ms;
    l->unix_ms = event->unix_ms;
    enum status status = dispatch(l, event);
    lifecycle__tend_seal(l);
    lifecycle__tend_standing(l);
    lifecycle__notice_mistakes(l);
    lifecycle__tend_archive(l);
    lifecycle__plan(l);
    lifecycle__accept_invitation(l);
    check(l);
    return status;
}

/* ---- Actions out ----------------------------------------------------------------------------- */

bool lifecycle_ready(struct lifecycle *l, struct lifecycle_ready *ret_ready) {
    l->offered = (struct bootstrap_ready){0};
    if (l->bootstrap && !l->is_closed)
        bootstrap_ready(l->bootstrap, &l->offered);
    *ret_ready = (struct lifecycle_ready){.messages = l->offered.messages,
                                          .message_count = l->offered.message_count};
    if (l->action_count > 0)
        ret_ready->action = l->actions[0];
    return l->action_count > 0 || l->offered.message_count > 0 || l->offered.has_record ||
           l->offered.has_decision;
}

void lifecycle_advance(struct lifecycle *l) {
    if (l->action_count > 0)
        memmove(l->actions, l->actions + 1, --l->action_count * sizeof *l->actions);
    if (l->bootstrap && !l->is_closed)
        lifecycle__take_bootstrap(l, &l->offered);
    lifecycle__accept_invitation(l);
    check(l);
}

uint64_t lifecycle_deadline_ms(const struct lifecycle *l) {
    uint64_t deadline_ms = l->bootstrap ? bootstrap_deadline_ms(l->bootstrap) : UINT64_MAX;
    deadline_ms = earliest(deadline_ms, lifecycle__backup_deadline_ms(l));
    return l->propose_at_ms > l->now_ms ? earliest(deadline_ms, l->propose_at_ms) : deadline_ms;
}

const struct lifecycle_status *lifecycle_status(const struct lifecycle *l) {
    return &l->status;
}

bool lifecycle_is_new(const struct lifecycle *l) {
    bool is_entering = lifecycle__seeks_cluster(l) || l->status.phase == LIFECYCLE_STORING;
    return is_entering && l->status.cluster_id == 0 && !lifecycle__has_set_aside(l);
}
