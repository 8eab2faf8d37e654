#include "raft/internal.h"

static void refused(struct raft *r, struct raft_progress *peer, const struct raft_message *m) {
    raft_index prev_index = m->append_answer.index;
    bool is_of_check = peer->is_checked && prev_index == raft__progress_last_sent(peer);
    bool is_late =
        peer->state == RAFT_SNAPSHOT || prev_index <= peer->match_index ||
        (peer->state == RAFT_PROBE && prev_index != peer->next_index - 1 && !is_of_check);
    if (is_late)
        return;
    peer->stall.loss_count += is_of_check;
    /* Skip one term at a time (3.5): go back to where the leader's log has no later term than the
     * peer's. */
    raft_index index =
        raft__log_find_term(&r->log, m->append_answer.hint_index, m->append_answer.hint_term);
    if (index > m->append_answer.hint_index)
        index = m->append_answer.hint_index;
    else if (raft__log_term(&r->log, index) > m->append_answer.hint_term)
        index--; /* the logs differ in entries already cut: a snapshot must follow */
    raft__progress_to_probe(peer, index + 1);
}

enum status raft__recv_append_answer(struct raft *r, const struct raft_message *m) {
    struct raft_progress *peer = raft__peer(r, m->from);
    if (r->status.role != RAFT_LEADER || !peer)
        return STATUS_STALE;
    peer->acked_ms = r->now_ms;
    peer->is_lost = false;
    if (!m->append_answer.is_match) {
        refused(r, peer, m);
        return STATUS_OK;
    }
    if (m->append_answer.index > r->log.last_index)
        return STATUS_INVALID;
    if (peer->state == RAFT_SNAPSHOT && m->append_answer.index < r->log.cut_index)
        return STATUS_OK; /* still too far behind */
    if (peer->state == RAFT_SNAPSHOT)
        raft__progress_to_probe(peer, m->append_answer.index + 1);
    raft__progress_matched(peer, m->append_answer.index);
    raft__peer_follow(r, peer);
    raft__commit_advance(r);
    return STATUS_OK;
}
