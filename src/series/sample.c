#include "series/sample.h"

#include "base/check.h"

/* Changed numbers are marked in a varint. */
#define NUMBERS_MAX 64

_Static_assert(SERIES_FIGURES_MAX <= NUMBERS_MAX && SERIES_MEMBERS_MAX <= NUMBERS_MAX,
               "a bit each");

static bool is_same_member(const struct series_member *a, const struct series_member *b) {
    return a->identity == b->identity && strcmp(a->name, b->name) == 0 &&
           strcmp(a->region, b->region) == 0;
}

static bool has_same_members(const struct series_sample *a, const struct series_sample *b) {
    if (a->member_count != b->member_count)
        return false;
    for (size_t i = 0; i < a->member_count; i++)
        if (!is_same_member(&a->members[i], &b->members[i]))
            return false;
    return true;
}

/* Keep the members alone. */
static void forget_numbers(struct series_sample *sample) {
    sample->at_ms = 0;
    memset(sample->figures, 0xff, sizeof sample->figures); /* NODE_UNKNOWN */
    for (size_t i = 0; i < sample->member_count; i++) {
        struct series_member *member = &sample->members[i];
        memset(member->figures, 0xff, sizeof member->figures);
        memset(member->trips_us, 0xff, sizeof member->trips_us);
    }
}

/* ---- Numbers: differences, small ones in few bytes ----------------------------------------- */

/* 0, -1, 1, -2, ... become 0, 1, 2, 3, ... */
static uint64_t fold_sign(uint64_t difference) {
    return difference << 1 ^ -(difference >> 63);
}

static uint64_t unfold_sign(uint64_t folded) {
    return folded >> 1 ^ -(folded & 1);
}

static void put_numbers(struct wire_writer *w, const uint64_t *now, const uint64_t *before,
                        size_t count) {
    uint64_t changed = 0;
    for (size_t i = 0; i < count; i++)
        changed |= (uint64_t)(now[i] != before[i]) << i;
    wire_put_varint(w, changed);
    for (size_t i = 0; i < count; i++)
        if (changed >> i & 1)
            wire_put_varint(w, fold_sign(now[i] - before[i]));
}

/* Numbers of a later version, beyond `count`, are skipped. */
static void get_numbers(struct wire_reader *r, uint64_t *numbers, size_t count) {
    uint64_t changed = wire_get_varint(r);
    for (size_t i = 0; i < NUMBERS_MAX; i++) {
        uint64_t difference = changed >> i & 1 ? unfold_sign(wire_get_varint(r)) : 0;
        if (i < count)
            numbers[i] += difference;
    }
}

/* ---- Samples ------------------------------------------------------------------------------- */

static void put_members(struct wire_writer *w, const struct series_sample *sample) {
    for (size_t i = 0; i < sample->member_count; i++) {
        const struct series_member *member = &sample->members[i];
        wire_put_u64(w, member->identity);
        wire_put_text(w, member->name);
        wire_put_text(w, member->region);
    }
}

static void get_members(struct wire_reader *r, size_t count, struct series_sample *sample) {
    r->has_failed = r->has_failed || count > SERIES_MEMBERS_MAX;
    sample->member_count = r->has_failed ? 0 : count;
    for (size_t i = 0; i < sample->member_count; i++) {
        struct series_member *member = &sample->members[i];
        member->identity = wire_get_u64(r);
        wire_get_text(r, member->name, sizeof member->name);
        wire_get_text(r, member->region, sizeof member->region);
    }
}

size_t sample_encode(const struct series_sample *sample, const struct series_sample *before,
                     uint8_t *data, size_t capacity) {
    struct wire_writer w = wire_writer_of(data, capacity);
    struct series_sample base = *before;
    bool has_list = !has_same_members(sample, before);
    CHECK(sample->member_count > 0);
    wire_put_varint(&w, has_list ? sample->member_count : 0);
    if (has_list) {
        put_members(&w, sample);
        base = *sample;
        forget_numbers(&base);
    }
    wire_put_varint(&w, fold_sign(sample->at_ms - base.at_ms));
    put_numbers(&w, sample->figures, base.figures, SERIES_FIGURES_MAX);
    for (size_t i = 0; i < sample->member_count; i++) {
        const struct series_member *now = &sample->members[i], *was = &base.members[i];
        put_numbers(&w, now->figures, was->figures, SERIES_FIGURES_MAX);
        put_numbers(&w, now->trips_us, was->trips_us, SERIES_MEMBERS_MAX);
    }
    CHECK(!w.has_failed);
    return w.len;
}

bool sample_decode(struct bytes bytes, struct series_sample *sample) {
    struct wire_reader r = wire_reader_of(bytes);
    size_t list = wire_get_varint(&r);
    if (list > 0) {
        get_members(&r, list, sample);
        forget_numbers(sample);
    }
    sample->at_ms += unfold_sign(wire_get_varint(&r));
    get_numbers(&r, sample->figures, SERIES_FIGURES_MAX);
    for (size_t i = 0; i < sample->member_count; i++) {
        get_numbers(&r, sample->members[i].figures, SERIES_FIGURES_MAX);
        get_numbers(&r, sample->members[i].trips_us, SERIES_MEMBERS_MAX);
    }
    sample->count = 1;
    return wire_reader_is_done(&r) && sample->member_count > 0;
}

/* ---- Several as one ------------------------------------------------------------------------ */

/* The mean of `count` numbers, of which `b` is the last. */
static uint64_t mean(uint64_t a, uint64_t b, uint64_t count) {
    return b > a ? a + (b - a) / count : a - (a - b) / count;
}

static uint64_t fold(enum series_fold how, uint64_t a, uint64_t b, uint64_t count) {
    if (how == SERIES_LAST || a == NODE_UNKNOWN)
        return b;
    if (b == NODE_UNKNOWN)
        return a;
    if (how == SERIES_MEAN)
        return mean(a, b, count);
    return (how == SERIES_HIGHEST) == (a > b) ? a : b;
}

static void fold_figures(const struct series_figure *table, uint64_t *figures, const uint64_t *next,
                         uint64_t count) {
    for (size_t i = 0; table[i].key; i++)
        figures[i] = fold(table[i].fold, figures[i], next[i], count);
}

void sample_fold(struct series_sample *sample, const struct series_sample *next) {
    if (!has_same_members(sample, next)) {
        bool follows_a_gap = sample->follows_a_gap;
        *sample = *next;
        sample->follows_a_gap = follows_a_gap;
        return;
    }
    sample->at_ms = next->at_ms;
    sample->count += next->count;
    fold_figures(series_cluster_figures, sample->figures, next->figures, sample->count);
    for (size_t i = 0; i < sample->member_count; i++) {
        struct series_member *member = &sample->members[i];
        const struct series_member *then = &next->members[i];
        fold_figures(series_member_figures, member->figures, then->figures, sample->count);
        for (size_t to = 0; to < sample->member_count; to++)
            member->trips_us[to] =
                fold(SERIES_HIGHEST, member->trips_us[to], then->trips_us[to], 0);
    }
}
