/* Which watchers want to know of a key. Watchers that want exactly the same share an interest.
 * Interests in one key lie in a hash table, those in a range of keys in an interval tree. */
#ifndef PHALANX_WATCH_INTEREST_H
#define PHALANX_WATCH_INTEREST_H

#include "watch/watch.h"

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>

struct watcher;
LIST_HEAD(watchers, watcher);

/* Where a watcher stands: see watch.h. */
enum watch_place {
    WATCH_LEVEL,
    WATCH_BEHIND,
    WATCH_BLOCKED,
    WATCH_SCANNING,
    WATCH_STREAMING,
    WATCH_PLACES,
    WATCH_ENDED = WATCH_PLACES, /* by compaction; only its id is left, until it is cancelled */
};

struct interest {
    union {
        SLIST_ENTRY(interest) link; /* in one key: in its bucket */
        RB_ENTRY(interest) node;
    };
    struct bytes reach; /* the largest end in this subtree; data NULL: no end */
    uint64_t hash;
    struct watchers watchers[WATCH_PLACES];
    size_t count;

    /* While events are delivered: those that match, by their place in the history. */
    STAILQ_ENTRY(interest) touched;
    const struct kv_event **events;
    size_t event_count;
    size_t event_capacity;
    /* Further ones, for which the lists have no space, lie from here to there. NULL: none. */
    const struct kv_event *rest;
    const struct kv_event *rest_end;

    struct kv_positions scanned; /* where its events lie in the large revision that is scanned */

    bool is_range;
    bool wants_previous;
    bool drops_puts;
    bool drops_deletes;
    struct bytes key;
    struct bytes end; /* of a range; data NULL: none */
    uint8_t memory[]; /* for both */
};

SLIST_HEAD(interest_bucket, interest);
RB_HEAD(interest_tree, interest);

static inline struct kv_span watch__interest_span(const struct interest *interest) {
    const bool is_open = interest->is_range && interest->end.data == nullptr;
    return (struct kv_span){interest->key, is_open ? kv_smallest_key() : interest->end};
}

static inline bool watch__interest_drops(const struct interest *interest,
                                         const struct kv_event *event) {
    return event->is_delete ? interest->drops_deletes : interest->drops_puts;
}

struct interests {
    struct interest_bucket *buckets; /* a power of two, or none */
    size_t bucket_count;
    size_t key_count;
    struct interest_tree ranges;
};

/* The interest of a valid wish; made when there is none. Put a watcher into it. */
struct interest *watch__interest_get(struct interests *interests, const struct watch_wish *wish);
/* Free it if it has no watchers. */
void watch__interest_drop(struct interests *interests, struct interest *interest);
void watch__interests_close(struct interests *interests);

/* Lists the events from `first` to `end`, excluded, that it wants. Returns their number. */
size_t watch__interest_select(const struct interest *interest, const struct kv_event *first,
                              const struct kv_event *end, const struct kv_event **ret_events);

typedef void watch__interest_visit(void *context, struct interest *interest);
/* Visits the interests in a key. */
void watch__interests_find(struct interests *interests, struct bytes key,
                           watch__interest_visit *visit, void *context);

#endif
