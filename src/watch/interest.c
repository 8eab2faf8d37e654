#include "watch/interest.h"

#include "base/check.h"
#include "base/mix.h"

#include <stdlib.h>

#define BUCKETS_MIN ((size_t)64)

/* ---- The order of ranges --------------------------------------------------------------------- */

/* Ends as borders: no end is behind all others. */
static int compare_ends(struct bytes a, struct bytes b) {
    if (a.data == NULL || b.data == NULL)
        return (a.data == NULL) - (b.data == NULL);
    return bytes_compare(a, b);
}

static int kind_of(const struct interest *interest) {
    return interest->wants_previous | interest->drops_puts << 1 | interest->drops_deletes << 2;
}

static int compare(const struct interest *a, const struct interest *b) {
    int order = bytes_compare(a->key, b->key);
    if (order == 0)
        order = compare_ends(a->end, b->end);
    return order != 0 ? order : kind_of(a) - kind_of(b);
}

static void measure(struct interest *interest);
#undef RB_AUGMENT
#define RB_AUGMENT(interest) measure(interest)
RB_GENERATE_INTERNAL(interest_tree, interest, node, compare, __attribute__((unused)) static)

static void reach_child(struct interest *interest, const struct interest *child) {
    if (child != NULL && compare_ends(child->reach, interest->reach) > 0)
        interest->reach = child->reach;
}

static void measure(struct interest *interest) {
    interest->reach = interest->end;
    reach_child(interest, RB_LEFT(interest, node));
    reach_child(interest, RB_RIGHT(interest, node));
}

/* The macros measure only the neighbours of what they change. */
static void measure_up(struct interest *interest) {
    for (; interest != NULL; interest = RB_PARENT(interest, node))
        measure(interest);
}

/* ---- The keys' table ------------------------------------------------------------------------- */

static uint64_t hash_of(struct bytes key) {
    uint64_t hash = key.len;
    for (size_t at = 0; at < key.len; at += 8) {
        uint64_t word = 0;
        memcpy(&word, key.data + at, key.len - at < 8 ? key.len - at : 8);
        hash = mix_bits(hash ^ word) + MIX_STEP;
    }
    return hash;
}

static struct interest_bucket *bucket_of(const struct interests *interests, uint64_t hash) {
    return &interests->buckets[hash & (interests->bucket_count - 1)];
}

static void grow(struct interests *interests) {
    struct interests grown = *interests;
    grown.bucket_count = interests->bucket_count > 0 ? 4 * interests->bucket_count : BUCKETS_MIN;
    grown.buckets = calloc(grown.bucket_count, sizeof *grown.buckets);
    CHECK(grown.buckets != NULL);
    for (size_t i = 0; i < interests->bucket_count; i++) {
        struct interest *interest;
        while ((interest = SLIST_FIRST(&interests->buckets[i])) != NULL) {
            SLIST_REMOVE_HEAD(&interests->buckets[i], link);
            SLIST_INSERT_HEAD(bucket_of(&grown, interest->hash), interest, link);
        }
    }
    free(interests->buckets);
    *interests = grown;
}

static struct interest *find_key(const struct interests *interests, const struct interest *like) {
    struct interest *interest;
    if (interests->bucket_count == 0)
        return NULL;
    SLIST_FOREACH(interest, bucket_of(interests, like->hash), link)
    if (interest->hash == like->hash && compare(interest, like) == 0)
        return interest;
    return NULL;
}

/* ---- Finding and making ---------------------------------------------------------------------- */

/* Without watchers and memory of its own. */
static struct interest interest_of(const struct watch_wish *wish) {
    struct interest interest = {
        .is_range = wish->span.end.len > 0,
        .wants_previous = wish->wants_previous,
        .drops_puts = wish->drops_puts,
        .drops_deletes = wish->drops_deletes,
        .key = wish->span.key.len > 0 ? wish->span.key : kv_smallest_key(),
        .end = wish->span.end,
    };
    if (!interest.is_range || kv_span_is_open(&wish->span))
        interest.end = bytes_of(NULL, 0);
    if (!interest.is_range)
        interest.hash = hash_of(interest.key);
    return interest;
}

static struct interest *copy_of(const struct interest *like) {
    struct interest *interest = malloc(sizeof *interest + like->key.len + like->end.len);
    CHECK(interest != NULL);
    *interest = *like;
    memcpy(interest->memory, like->key.data, like->key.len);
    interest->key.data = interest->memory;
    if (like->end.data != NULL) {
        memcpy(interest->memory + like->key.len, like->end.data, like->end.len);
        interest->end.data = interest->memory + like->key.len;
    }
    for (int place = 0; place < WATCH_PLACES; place++)
        LIST_INIT(&interest->watchers[place]);
    return interest;
}

static struct interest *add_range(struct interests *interests, const struct interest *like) {
    struct interest *interest = copy_of(like);
    interest->reach = interest->end;
    CHECK(RB_INSERT(interest_tree, &interests->ranges, interest) == NULL);
    measure_up(interest);
    return interest;
}

static struct interest *add_key(struct interests *interests, const struct interest *like) {
    struct interest *interest = copy_of(like);
    if (interests->key_count >= interests->bucket_count)
        grow(interests);
    interests->key_count++;
    SLIST_INSERT_HEAD(bucket_of(interests, interest->hash), interest, link);
    return interest;
}

struct interest *watch__interest_get(struct interests *interests, const struct watch_wish *wish) {
    struct interest like = interest_of(wish);
    struct interest *interest = like.is_range ? RB_FIND(interest_tree, &interests->ranges, &like)
                                              : find_key(interests, &like);
    if (interest != NULL)
        return interest;
    return like.is_range ? add_range(interests, &like) : add_key(interests, &like);
}

static void remove_range(struct interests *interests, struct interest *interest) {
    struct interest *parent = RB_PARENT(interest, node);
    RB_REMOVE(interest_tree, &interests->ranges, interest);
    measure_up(parent);
}

void watch__interest_drop(struct interests *interests, struct interest *interest) {
    if (interest->count > 0)
        return;
    if (interest->is_range) {
        remove_range(interests, interest);
    } else {
        SLIST_REMOVE(bucket_of(interests, interest->hash), interest, interest, link);
        interests->key_count--;
    }
    free(interest);
}

void watch__interests_close(struct interests *interests) {
    CHECK(interests->key_count == 0 && RB_EMPTY(&interests->ranges));
    free(interests->buckets);
}

/* ---- Matching -------------------------------------------------------------------------------- */

static bool has_key(const struct interest *interest, struct bytes key) {
    if (!interest->is_range)
        return bytes_equal(key, interest->key);
    return bytes_compare(key, interest->key) >= 0 && compare_ends(interest->end, key) > 0;
}

size_t watch__interest_select(const struct interest *interest, const struct kv_event *first,
                              const struct kv_event *end, const struct kv_event **ret_events) {
    size_t count = 0;
    for (const struct kv_event *event = first; event < end; event++)
        if (!watch__interest_drops(interest, event) && has_key(interest, event->item.key))
            ret_events[count++] = event;
    return count;
}

/* Whole subtrees end before the key, or begin behind it. */
static void find_ranges(struct interest *interest, struct bytes key, watch__interest_visit *visit,
                        void *context) {
    struct bytes border = key;
    while (interest != NULL && compare_ends(interest->reach, border) > 0) {
        find_ranges(RB_LEFT(interest, node), key, visit, context);
        if (bytes_compare(interest->key, key) > 0)
            return;
        if (compare_ends(interest->end, border) > 0)
            visit(context, interest);
        interest = RB_RIGHT(interest, node);
    }
}

void watch__interests_find(struct interests *interests, struct bytes key,
                           watch__interest_visit *visit, void *context) {
    struct interest *interest;
    find_ranges(RB_ROOT(&interests->ranges), key, visit, context);
    if (interests->key_count == 0)
        return;
    uint64_t hash = hash_of(key);
    SLIST_FOREACH(interest, bucket_of(interests, hash), link)
    if (interest->hash == hash && bytes_equal(interest->key, key))
        visit(context, interest);
}
