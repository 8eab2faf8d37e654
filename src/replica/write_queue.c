/* The leader proposes writes that may be large only as fast as they are applied. Entries are
 * applied in order, so whatever is in the log delays every later write and the expiry of every
 * lease. Here such writes delay only each other.
 *
 *     unmeasured --estimate--> small: proposed while the log holds less than BACKLOG_WORK_MAX
 *                          \-> large_writes: proposed once the one before it is applied */
#include "kv/unapplied.h"
#include "replica/internal.h"

/* The estimated work of all unapplied entries, besides one large write. Less than a second. */
#define BACKLOG_WORK_MAX (128 * KV_STEP_WORK)

/* Limit on the work that one run of the replica spends on estimates. */
#define MEASURING_WORK_MAX (8 * KV_STEP_WORK)

/* Dequeues a request. Its time in the queue does not count against its time to commit. */
static struct replica_request *take_first(struct replica *r, struct replica_requests *list) {
    struct replica_request *request = TAILQ_FIRST(list);
    uint64_t commit_by_ms = least(r->now_ms + REQUEST_WAIT_MS_MAX, request->deadline_ms);
    TAILQ_REMOVE(list, request, link);
    request->apply_ms = least(request->apply_ms, request->deadline_ms - commit_by_ms);
    return request;
}

static bool can_propose_large(const struct replica *r) {
    return !TAILQ_EMPTY(&r->large_writes) && !pending_holds(&r->pending_log, r->large_index);
}

static bool can_measure(const struct replica *r) {
    return !TAILQ_EMPTY(&r->unmeasured) &&
           r->pending_log.work + r->pending_log.unseen_work < BACKLOG_WORK_MAX;
}

static void propose_large(struct replica *r) {
    while (can_propose_large(r))
        if (replica__write_propose(r, take_first(r, &r->large_writes)))
            r->large_index = r->pending_log.last;
}

static void measure_next(struct replica *r) {
    struct replica_request *request = take_first(r, &r->unmeasured);
    uint64_t work_before = kv_machine_work(r->machine);
    size_t work = kv_machine_estimate(r->machine, request->request);
    r->measuring_work += kv_machine_work(r->machine) - work_before;
    const struct pending_log *log = &r->pending_log;
    size_t unseen_work = kv_request_unseen_work(request->request, log->last + 1 - log->first,
                                                log->payload_bytes, log->work);
    if (work == KV_WORK_LARGE || unseen_work > BACKLOG_WORK_MAX) {
        TAILQ_INSERT_TAIL(&r->large_writes, request, link);
        propose_large(r);
    } else if (replica__write_propose(r, request)) {
        pending_add_work(&r->pending_log, work, unseen_work);
    }
}

/* After much measuring in one run, a wide range is soon taken for the largest response. */
bool replica__write_reserve_response(struct replica *r, struct replica_request *request) {
    const struct replica_read_ports *reads = &r->ports->reads;
    if (!reads->reserve || request->is_response_measured || request->request->operation != KV_TXN)
        return true;
    request->is_response_measured = true;
    size_t work_max = r->measuring_work < MEASURING_WORK_MAX ? KV_STEP_WORK : KV_STEP_WORK / 16;
    uint64_t work_before = kv_machine_work(r->machine);
    size_t bytes = kv_machine_estimate_response(r->machine, request->request, work_max);
    r->measuring_work += kv_machine_work(r->machine) - work_before;
    return bytes <= REPLY_SMALL_BYTES_MAX || reads->reserve(reads->context, request, bytes);
}

/* Passes the queued writes on, to be forwarded or refused like new requests. */
static void give_up(struct replica *r, struct replica_requests *list) {
    while (!TAILQ_EMPTY(list))
        replica__request(r, take_first(r, list));
}

static bool must_give_up(const struct replica *r) {
    return r->is_stopping || raft_status(r->raft)->role != RAFT_LEADER;
}

/* Estimates wait until the leader is ready and has the state that the writes will apply to. */
void replica__write_queue_run(struct replica *r) {
    if (must_give_up(r)) {
        give_up(r, &r->large_writes);
        give_up(r, &r->unmeasured);
    } else if (replica_leads(r)) {
        propose_large(r);
        while (can_measure(r) && r->measuring_work < MEASURING_WORK_MAX)
            measure_next(r);
    }
}

bool replica__write_queue_has_work(const struct replica *r) {
    return replica_leads(r) && (can_propose_large(r) || can_measure(r));
}
