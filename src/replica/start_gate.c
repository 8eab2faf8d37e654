/* After a start, the state may be older than what this node has shown before, or empty. A watch
 * from now would replay old changes, and a backup would lack acknowledged writes. So both wait, as
 * stale reads do, until the node has applied a read index or has given up looking for a leader. */
#include "replica/internal.h"

static bool is_open(const struct replica *r) {
    return r->has_past || r->is_stopping;
}

bool replica__gate_holds(struct replica *r, struct replica_event *event) {
    if (is_open(r) || (event->kind != REPLICA_HISTORY && event->kind != REPLICA_SNAPSHOT))
        return false;
    STAILQ_INSERT_TAIL(&r->gate.events, event, link);
    return true;
}

/* Every read index of this process was asked for after its start. */
void replica__gate_confirmed(struct replica *r, raft_index read_index) {
    if (r->gate.index == 0)
        r->gate.index = read_index;
}

/* The node asks even if nothing waits: by the time that a backup is needed, the quorum may be lost. */
bool replica__gate_opens(struct replica *r) {
    struct replica_gate *gate = &r->gate;
    if (gate->index != 0 && kv_machine_meta(r->machine)->applied_index >= gate->index)
        r->has_past = true;
    if (!is_open(r) && !gate->has_asked)
        gate->has_asked = replica__ask_for_index(r);
    return is_open(r) && !STAILQ_EMPTY(&gate->events);
}
