/* Locks and elections, recognized by the names of their keys. One walk finds the locks, and each of
 * them then gets a walk for its queue and one for its last handover. */
#include "kv/inspect_internal.h"

#include "kv/lease.h"
#include "kv/lock_key.h"

#define WAITERS_MAX 32
#define VALUE_SHOWN_BYTES_MAX 256

/* No further lock is listed once the result has this size. */
#define RESULT_BYTES_MAX MIB

bool kv_item_is_lock(const struct kv_item *item) {
    return item->lease != 0 &&
           kv__lock_form(item->key, item->lease, item->value.len) != KV_LOCK_NONE;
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

/* Searches from the end: the match is usually last, unless a nested lock's keys lie in between. */
static bool is_listed(const struct kv_inspected *result, struct bytes name, bool is_single) {
    for (size_t i = result->lock_count; i-- > 0;)
        if (result->locks[i].is_single == is_single && bytes_equal(result->locks[i].name, name))
            return true;
    return false;
}

static enum status find_lock(void *context, const struct kv_item *item) {
    struct search *search = context;
    struct kv_inspected *result = search->in->result;
    struct kv_version version;
    enum kv_lock_form form = kv__lock_form(item->key, item->lease, search->walk.value_bytes);
    if (form == KV_LOCK_NONE)
        return STATUS_OK;
    bool is_single = form == KV_LOCK_SINGLE;
    size_t len = is_single ? item->key.len : kv__lock_folder(item->key).len - 1;
    /* The caller's permission covers only the queues that lie wholly within the prefix. */
    if (len + 1 < search->in->inspection->prefix.len ||
        is_listed(result, bytes_of(item->key.data, len), is_single))
        return STATUS_OK;
    result->has_more = result->lock_count == search->limit;
    if (result->has_more)
        return STATUS_STALE;
    enum status status = read_version(search->in->m, search->walk.place, &version);
    if (status == STATUS_OK)
        result->locks[result->lock_count++] =
            (struct kv_lock){.name = bytes_of(version.key.data, len), .is_single = is_single};
    return status;
}

/* ---- The queue of one lock ------------------------------------------------------------------- */

struct position {
    int64_t created;
    struct kv_place place; /* locates the key's current version */
    bool is_waiter;        /* the key belongs to this lock itself, or never expires */
};

struct queue {
    struct kv_walk walk;
    size_t folder_bytes;
    bool has_session; /* a key of this lock has a lease */
    bool has_data;    /* some key is not a lock key */
    struct position oldest;
    struct position first[WAITERS_MAX + 2]; /* the oldest waiters in order, plus a spare slot */
    size_t first_count;
    uint64_t count;
};

static enum status enter(void *context, const struct kv_item *item) {
    struct queue *queue = context;
    enum kv_lock_form form = kv__lock_form(item->key, item->lease, queue->walk.value_bytes);
    bool is_own = form == KV_LOCK_QUEUED && kv__lock_folder(item->key).len == queue->folder_bytes;
    const struct position position = {item->create_revision, queue->walk.place,
                                      is_own || item->lease == 0};
    queue->has_session |= is_own && item->lease != 0;
    queue->has_data |= form == KV_LOCK_NONE;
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

/* `ret_was_free` is set only if it is known whether the key got the lock at once. */
static enum status read_contender(struct kv_inspector *in, const struct position *position,
                                  struct kv_contender *ret_contender, bool *ret_was_free) {
    struct kv_origin origin;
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
    status = kv__lock_key_origin(in->m, version.key, position->created, &origin, ret_was_free);
    if (status == STATUS_NOT_FOUND)
        return kv__inspect_author(in, position->created, &ret_contender->author);
    if (status == STATUS_OK)
        ret_contender->author = kv__inspect_author_of(in, &origin);
    return status;
}

/* ---- When the lock was acquired -------------------------------------------------------------- */

/* The holder got the lock when it queued, or when the last older key was deleted. */
struct handover {
    struct kv_inspector *in;
    int64_t queued;   /* the revision that created the holder's key */
    int64_t deletion; /* the revision that deleted the visited key after the visited version */
    int64_t held;     /* the revision at which the lock was acquired, as known so far */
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
    enum status status =
        lock->is_single ? STATUS_OK : kv__inspect_index(in, span, find_release, &handover);
    lock->is_held_longer = handover.held < compacted;
    if (status == STATUS_OK)
        status = kv__inspect_author(in, lock->is_held_longer ? compacted : handover.held, &author);
    lock->held_at_ms = author.at_ms;
    return status;
}

/* ---- All locks ------------------------------------------------------------------------------- */

/* Leaves the lock's queue empty if the keys are data whose names happen to look like lease IDs. */
static enum status read_lock(struct kv_inspector *in, struct kv_lock *lock) {
    struct arena *memory = &in->m->results;
    const struct bytes prefix =
        bytes_of(lock->name.data, lock->name.len + !lock->is_single); /* with the slash */
    uint8_t *end = arena_take(memory, prefix.len);
    if (!end)
        return STATUS_NO_MEMORY;
    const struct kv_span span =
        lock->is_single ? (struct kv_span){.key = prefix} : kv_prefix_span(prefix, end);
    struct queue queue = {.walk = kv__pin_walk_of(in->pin, span), .folder_bytes = prefix.len};
    enum status status = kv__pin_walk(in->pin, &queue.walk, enter, &queue);
    if (status != STATUS_OK || (queue.has_data && !queue.has_session))
        return status;
    const struct position *waiters = queue.first + queue.oldest.is_waiter;
    lock->waiter_count = queue.count - queue.oldest.is_waiter;
    lock->queue_count = 1 + least(lock->waiter_count, WAITERS_MAX);
    lock->queue = arena_take(memory, lock->queue_count * sizeof *lock->queue);
    if (!lock->queue)
        return STATUS_NO_MEMORY;
    bool was_free = false;
    status = read_contender(in, &queue.oldest, &lock->queue[0], &was_free);
    for (size_t i = 1; i < lock->queue_count && status == STATUS_OK; i++)
        status = read_contender(in, &waiters[i - 1], &lock->queue[i], &(bool){false});
    lock->held_at_ms = lock->queue[0].author.at_ms;
    return status == STATUS_OK && !was_free ? date_lock(in, &span, lock) : status;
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
    result->locks = arena_take_zeroed(&in->m->results, search.limit, sizeof *result->locks);
    if (!result->locks)
        return STATUS_NO_MEMORY;
    enum status status = kv__pin_walk(in->pin, &search.walk, find_lock, &search);
    size_t count = 0, next = 0;
    for (size_t bytes = 0;
         status == STATUS_OK && next < result->lock_count && bytes < RESULT_BYTES_MAX; next++) {
        struct kv_lock lock = result->locks[next];
        status = read_lock(in, &lock);
        if (status != STATUS_OK || lock.queue_count == 0)
            continue;
        result->locks[count++] = lock;
        bytes += size_of(&lock);
    }
    result->has_more |= next < result->lock_count;
    result->lock_count = count;
    return status;
}
