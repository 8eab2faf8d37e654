/* Locks and elections, recognized by the names of their keys. One walk finds the locks, and each of
 * them then gets a walk for its queue and one for its last handover. */
#include "kv/inspect_internal.h"

#include "kv/lease.h"

#define WAITERS_MAX 32
#define VALUE_SHOWN_BYTES_MAX 256

/* No further lock is listed once the result has this size. */
#define RESULT_BYTES_MAX MIB

/* The length of NAME in a key NAME/LEASE, with the lease as Go's %x prints it. SIZE_MAX: it is no
 * such key. */
static size_t name_length(const struct kv_item *item) {
    const uint8_t *key = item->key.data;
    size_t len = item->key.len;
    uint64_t digits = item->lease < 0 ? -(uint64_t)item->lease : (uint64_t)item->lease;
    for (; digits != 0; digits /= 16)
        if (len == 0 || key[--len] != (uint8_t) "0123456789abcdef"[digits % 16])
            return SIZE_MAX;
    if (item->lease < 0 && (len == 0 || key[--len] != '-'))
        return SIZE_MAX;
    return item->lease != 0 && len > 0 && key[len - 1] == '/' ? len - 1 : SIZE_MAX;
}

/* The key index refers to this version, so it has to exist. */
static enum status read_version(struct kv_machine *m, struct kv_place place,
                                struct kv_version *ret_version) {
    enum status status = kv__version_get(m, place, ret_version);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

/* ---- Finding the locks ----------------------------------------------------------------------- */

struct search {
    struct kv_inspector *in;
    struct kv_walk walk;
    size_t limit;
};

/* Mostly it is the last one, but the keys of a nested lock can lie between those of another. */
static bool is_listed(const struct kv_inspected *result, struct bytes name) {
    for (size_t i = result->lock_count; i-- > 0;)
        if (bytes_equal(result->locks[i].name, name))
            return true;
    return false;
}

static enum status find_lock(void *context, const struct kv_item *item) {
    struct search *search = context;
    struct kv_inspected *result = search->in->result;
    struct kv_version version;
    size_t len = name_length(item);
    /* The caller's permission covers only the queues that lie wholly within the prefix. */
    if (len == SIZE_MAX || len + 1 < search->in->inspection->prefix.len ||
        is_listed(result, bytes_of(item->key.data, len)))
        return STATUS_OK;
    result->has_more = result->lock_count == search->limit;
    if (result->has_more)
        return STATUS_STALE;
    enum status status = read_version(search->in->m, search->walk.place, &version);
    if (status == STATUS_OK)
        result->locks[result->lock_count++].name = bytes_of(version.key.data, len);
    return status;
}

/* ---- The queue of one ------------------------------------------------------------------------ */

struct position {
    int64_t created;
    struct kv_place place; /* of the key's current version */
    bool is_waiter;        /* a key of this very lock */
};

struct queue {
    struct kv_walk walk;
    size_t name_bytes;
    struct position oldest;
    struct position first[WAITERS_MAX + 2]; /* the lock's own keys in order, and one to drop */
    size_t first_count;
    uint64_t count;
};

static enum status enter(void *context, const struct kv_item *item) {
    struct queue *queue = context;
    const struct position position = {item->create_revision, queue->walk.place,
                                      name_length(item) == queue->name_bytes};
    if (queue->oldest.created == 0 || position.created < queue->oldest.created)
        queue->oldest = position;
    if (!position.is_waiter)
        return STATUS_OK;
    size_t at = queue->first_count;
    for (; at > 0 && queue->first[at - 1].created > position.created; at--)
        queue->first[at] = queue->first[at - 1];
    queue->first[at] = position;
    queue->first_count = least(queue->first_count + 1, WAITERS_MAX + 1);
    queue->count++;
    return STATUS_OK;
}

static enum status read_contender(struct kv_inspector *in, const struct position *position,
                                  struct kv_contender *ret_contender) {
    struct kv_version version;
    struct kv_lease lease = {0};
    enum status status = read_version(in->m, position->place, &version);
    if (status == STATUS_OK && version.lease != 0)
        status = kv__lease_find(in->m, version.lease, &lease);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) /* a paused entry revokes the lease */
        return status;
    *ret_contender = (struct kv_contender){
        .key = version.key,
        .value = bytes_of(version.value.data, least(version.value.len, VALUE_SHOWN_BYTES_MAX)),
        .revision = position->created,
        .lease = {.id = version.lease, .granted_s = lease.ttl_s, .remaining_s = -1},
    };
    return kv__inspect_author(in, position->created, &ret_contender->author);
}

/* ---- When the holder got it ------------------------------------------------------------------ */

/* The holder got the lock when it queued, or when the last older key was deleted. */
struct handover {
    struct kv_inspector *in;
    int64_t queued;   /* revisions: that created the holder's key, */
    int64_t deletion; /* that deleted the key being walked after the visited version, */
    int64_t held;     /* and the result so far */
};

static enum status note_release(void *context, const struct kv_version *version) {
    struct handover *handover = context;
    if (version->is_tombstone) {
        handover->deletion = version->place.revision;
        return version->place.revision > handover->queued ? STATUS_OK : STATUS_STALE;
    }
    if (version->create_revision >= handover->queued)
        return STATUS_OK;
    if (handover->deletion > handover->held)
        handover->held = handover->deletion;
    return STATUS_STALE;
}

static enum status find_release(void *context, struct bytes name, size_t key_bytes,
                                const struct kv_entry *entry) {
    struct handover *handover = context;
    (void)name;
    (void)key_bytes;
    if (entry->count == 1 || entry->place.revision <= handover->queued)
        return STATUS_OK;
    handover->deletion = 0;
    return kv__inspect_versions(handover->in, entry->place, note_release, handover);
}

static enum status date_lock(struct kv_inspector *in, const struct kv_span *span,
                             struct kv_lock *lock) {
    int64_t queued = lock->queue[0].revision;
    int64_t compacted = in->m->meta.compact_revision;
    struct handover handover = {.in = in, .queued = queued, .held = queued};
    struct kv_author author = {0};
    enum status status = kv__inspect_index(in, span, find_release, &handover);
    lock->is_held_longer = handover.held < compacted;
    if (status == STATUS_OK)
        status = kv__inspect_author(in, lock->is_held_longer ? compacted : handover.held, &author);
    lock->held_at_ms = author.at_ms;
    return status;
}

/* ---- All of them ----------------------------------------------------------------------------- */

static enum status read_lock(struct kv_inspector *in, struct kv_lock *lock) {
    struct arena *memory = &in->m->results;
    const struct bytes prefix = bytes_of(lock->name.data, lock->name.len + 1); /* with the slash */
    uint8_t *end = arena_take(memory, prefix.len);
    if (!end)
        return STATUS_NO_MEMORY;
    const struct kv_span span = kv_prefix_span(prefix, end);
    struct queue queue = {.walk = kv__pin_walk_of(in->pin, span), .name_bytes = lock->name.len};
    enum status status = kv__pin_walk(in->pin, &queue.walk, enter, &queue);
    if (status != STATUS_OK)
        return status;
    const struct position *waiters = queue.first + queue.oldest.is_waiter;
    lock->waiter_count = queue.count - queue.oldest.is_waiter;
    lock->queue_count = 1 + least(lock->waiter_count, WAITERS_MAX);
    lock->queue = arena_take(memory, lock->queue_count * sizeof *lock->queue);
    if (!lock->queue)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < lock->queue_count && status == STATUS_OK; i++)
        status = read_contender(in, i == 0 ? &queue.oldest : &waiters[i - 1], &lock->queue[i]);
    return status == STATUS_OK ? date_lock(in, &span, lock) : status;
}

static size_t size_of(const struct kv_lock *lock) {
    size_t bytes = lock->name.len;
    for (size_t i = 0; i < lock->queue_count; i++)
        bytes += sizeof lock->queue[i] + lock->queue[i].key.len + lock->queue[i].value.len +
                 lock->queue[i].author.user.len;
    return bytes;
}

enum status kv__inspect_locks(struct kv_inspector *in) {
    struct kv_inspected *result = in->result;
    struct search search = {.in = in,
                            .walk = kv__pin_walk_of(in->pin, in->pin->request->range.span),
                            .limit = kv__inspect_limit(in, KV_INSPECTION_LIMIT_MAX)};
    if (in->m->meta.lease_count == 0)
        return STATUS_OK;
    result->locks = arena_take_zeroed(&in->m->results, search.limit, sizeof *result->locks);
    if (!result->locks)
        return STATUS_NO_MEMORY;
    enum status status = kv__pin_walk(in->pin, &search.walk, find_lock, &search);
    size_t count = 0;
    for (size_t bytes = 0;
         status == STATUS_OK && count < result->lock_count && bytes < RESULT_BYTES_MAX; count++) {
        status = read_lock(in, &result->locks[count]);
        bytes += status == STATUS_OK ? size_of(&result->locks[count]) : 0;
    }
    result->has_more |= count < result->lock_count;
    result->lock_count = count;
    return status;
}
