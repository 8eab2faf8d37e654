#include "series/series.h"

#include "base/check.h"
#include "series/ring.h"
#include "series/sample.h"

#include <stdlib.h>

/* The head, and one ring after the other. With other sizes, or after a change of what a
 * record means, the number in `head` has to be another one. */
#define HEAD_BYTES (4 * KIB)
#define NEWEST_BLOCKS 144 /* an hour of samples with as many members as there may be */
#define MINUTE_BLOCKS 112
#define EVENT_BLOCKS 10 /* a thousand and more */
#define LOAD_BLOCKS 24  /* some days */
#define FINDING_BLOCKS 16
#define STATE_BLOCKS 4
#define BLOCKS \
    (NEWEST_BLOCKS + MINUTE_BLOCKS + EVENT_BLOCKS + LOAD_BLOCKS + FINDING_BLOCKS + STATE_BLOCKS)

static const char head[] = "phalanx history 2\n";

#define MINUTE_MS 60000

/* When two samples lie so many of their intervals apart, the node did not run in between. */
#define GAP_INTERVALS 5

_Static_assert(RING_BLOCK_BYTES <= SERIES_PIECE_BYTES_MAX, "what changes in a block is a piece");
_Static_assert(SAMPLE_BYTES_MAX <= RING_RECORD_BYTES_MAX, "a sample fits a block");
_Static_assert(SERIES_BYTES == HEAD_BYTES + BLOCKS * RING_BLOCK_BYTES, "all fits");
_Static_assert(SERIES_BYTES == SERIES_STATES_AT + STATE_BLOCKS * RING_BLOCK_BYTES, "they are last");
_Static_assert(SERIES_NOTE_BYTES_MAX <= RING_RECORD_BYTES_MAX, "a note fits a block");
_Static_assert(EVENT_BLOCKS <= LOAD_BLOCKS && FINDING_BLOCKS <= LOAD_BLOCKS &&
                   LOAD_BLOCKS * RING_BLOCK_BYTES <= SERIES_NOTES_BYTES_MAX,
               "the limit holds for each kind");

/* One of the two rings, and what its next record continues. */
struct track {
    struct ring ring;
    uint64_t interval_ms;
    struct series_sample last; /* without members: the next one stands for itself */
};

struct series {
    struct track newest;
    struct track minutes;
    struct series_sample minute; /* the current one, so far; `count` 0: nothing */
    struct ring notes[SERIES_NOTES];
    bool has_new_head; /* it is not in the file yet */
    uint8_t data[SERIES_BYTES];
};

struct series *series_new(void) {
    struct series *series = calloc(1, sizeof *series);
    if (series)
        (void)series_resume(series); /* it is empty */
    return series;
}

void series_free(struct series *series) {
    free(series);
}

const struct series_member *series_find(const struct series_sample *sample, uint64_t identity) {
    for (size_t i = 0; i < sample->member_count; i++)
        if (sample->members[i].identity == identity)
            return &sample->members[i];
    return NULL;
}

/* ---- Adding -------------------------------------------------------------------------------- */

static bool try_to_add(struct track *track, const struct series_sample *sample) {
    uint8_t record[SAMPLE_BYTES_MAX];
    size_t len = sample_encode(sample, &track->last, record, sizeof record);
    return ring_add(&track->ring, bytes_of(record, len));
}

static void add(struct track *track, const struct series_sample *sample) {
    if (!try_to_add(track, sample)) {
        ring_turn(&track->ring);
        track->last.member_count = 0; /* a block can be read without the one before */
        CHECK(try_to_add(track, sample));
    }
    track->last = *sample;
}

static void add_to_minute(struct series *series, const struct series_sample *sample) {
    struct series_sample *minute = &series->minute;
    bool is_over = minute->count > 0 && minute->at_ms / MINUTE_MS != sample->at_ms / MINUTE_MS;
    if (is_over)
        add(&series->minutes, minute);
    if (is_over || minute->count == 0)
        *minute = *sample;
    else
        sample_fold(minute, sample);
}

void series_add(struct series *series, const struct series_sample *sample) {
    if (sample->at_ms == series->newest.last.at_ms)
        return; /* no report was made since then */
    add(&series->newest, sample);
    add_to_minute(series, sample);
}

void series_add_note(struct series *series, enum series_notes kind, struct bytes note) {
    CHECK(note.len <= SERIES_NOTE_BYTES_MAX);
    if (ring_add(&series->notes[kind], note))
        return;
    ring_turn(&series->notes[kind]);
    CHECK(ring_add(&series->notes[kind], note));
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* The samples of a track, in the order in which they were added. */
struct reader {
    const struct ring *ring;
    struct ring_cursor cursor;
    struct series_sample sample;
};

static struct reader reader_of(const struct track *track) {
    return (struct reader){.ring = &track->ring, .cursor = ring_start(&track->ring)};
}

static bool next_sample(struct reader *reader) {
    struct bytes record;
    while (ring_next(reader->ring, &reader->cursor, &record))
        if (sample_decode(record, &reader->sample))
            return true;
    return false;
}

/* The range is cut into as many equal pieces as there may be points. */
struct points {
    struct series_range range;
    uint64_t piece_ms;
    size_t count;
    struct series_sample *samples;
};

static uint64_t piece_of(const struct points *points, const struct series_sample *sample) {
    return (sample->at_ms - points->range.from_ms) / points->piece_ms;
}

/* Points that lie after a newer sample go: they were measured before the clock was set back, or the
 * newest samples tell the same in more detail. */
static void add_point(struct points *points, const struct series_sample *sample) {
    while (points->count > 0 && points->samples[points->count - 1].at_ms >= sample->at_ms)
        points->count--;
    if (sample->at_ms < points->range.from_ms || sample->at_ms > points->range.until_ms)
        return;
    struct series_sample *next = &points->samples[points->count];
    if (points->count > 0 && piece_of(points, next - 1) == piece_of(points, sample)) {
        sample_fold(next - 1, sample);
        return;
    }
    *next = *sample;
    points->count++;
}

static void read_track(const struct track *track, struct points *points) {
    struct reader reader = reader_of(track);
    uint64_t before_ms = UINT64_MAX;
    while (next_sample(&reader)) {
        uint64_t at_ms = reader.sample.at_ms;
        reader.sample.follows_a_gap =
            at_ms > before_ms && at_ms - before_ms > GAP_INTERVALS * track->interval_ms;
        add_point(points, &reader.sample);
        before_ms = at_ms;
    }
}

size_t series_read(const struct series *series, const struct series_range *range,
                   struct series_sample *ret_samples) {
    CHECK(range->from_ms <= range->until_ms && range->points > 0);
    struct points points = {.range = *range, .samples = ret_samples};
    points.piece_ms = (range->until_ms - range->from_ms) / range->points + 1;
    read_track(&series->minutes, &points);
    read_track(&series->newest, &points);
    return points.count;
}

static uint64_t oldest_ms(const struct track *track) {
    struct reader reader = reader_of(track);
    return next_sample(&reader) ? reader.sample.at_ms : UINT64_MAX;
}

uint64_t series_oldest_ms(const struct series *series) {
    uint64_t minute_ms = oldest_ms(&series->minutes), newest_ms = oldest_ms(&series->newest);
    uint64_t ms = minute_ms < newest_ms ? minute_ms : newest_ms;
    return ms == UINT64_MAX ? 0 : ms;
}

static uint64_t newest_ms(const struct track *track) {
    struct reader reader = reader_of(track);
    uint64_t at_ms = 0;
    while (next_sample(&reader))
        at_ms = reader.sample.at_ms;
    return at_ms;
}

uint64_t series_newest_ms(const struct series *series) {
    return newest_ms(&series->newest);
}

void series_each_note(const struct series *series, enum series_notes kind, series_visit *visit,
                      void *context) {
    struct ring_cursor cursor = ring_start(&series->notes[kind]);
    struct bytes note;
    while (ring_next(&series->notes[kind], &cursor, &note))
        visit(context, note);
}

/* ---- In a file ----------------------------------------------------------------------------- */

uint8_t *series_memory(struct series *series) {
    return series->data;
}

/* Minutes that an earlier run has begun, and did not end. */
static void resume_minute(struct series *series) {
    uint64_t known_ms = newest_ms(&series->minutes);
    struct reader reader = reader_of(&series->newest);
    while (next_sample(&reader))
        if (reader.sample.at_ms > known_ms)
            add_to_minute(series, &reader.sample);
}

/* Returns where the next one begins. */
static uint8_t *open_ring(struct ring *ring, uint8_t *data, size_t blocks) {
    ring_open(ring, data, blocks);
    return data + blocks * RING_BLOCK_BYTES;
}

bool series_resume(struct series *series) {
    uint8_t *data = series->data;
    bool is_known = memcmp(data, head, sizeof head) == 0;
    if (!is_known) {
        memset(data, 0, SERIES_BYTES);
        memcpy(data, head, sizeof head);
    }
    series->has_new_head = !is_known;
    series->newest = (struct track){.interval_ms = SERIES_SAMPLE_MS};
    series->minutes = (struct track){.interval_ms = MINUTE_MS};
    series->minute.count = 0;
    data = open_ring(&series->newest.ring, data + HEAD_BYTES, NEWEST_BLOCKS);
    data = open_ring(&series->minutes.ring, data, MINUTE_BLOCKS);
    data = open_ring(&series->notes[SERIES_EVENTS], data, EVENT_BLOCKS);
    data = open_ring(&series->notes[SERIES_LOADS], data, LOAD_BLOCKS);
    data = open_ring(&series->notes[SERIES_FINDINGS], data, FINDING_BLOCKS);
    data = open_ring(&series->notes[SERIES_STATES], data, STATE_BLOCKS);
    CHECK(data == series->data + SERIES_BYTES);
    resume_minute(series);
    return is_known;
}

void series_renew(struct series *series) {
    series->has_new_head = true;
    ring_renew(&series->newest.ring);
    ring_renew(&series->minutes.ring);
    for (size_t i = 0; i < SERIES_NOTES; i++)
        ring_renew(&series->notes[i]);
}

/* The head last, so that a file that has it is complete. */
static struct bytes take_news(struct series *series) {
    struct ring *rings[] = {&series->newest.ring,
                            &series->minutes.ring,
                            &series->notes[SERIES_EVENTS],
                            &series->notes[SERIES_LOADS],
                            &series->notes[SERIES_FINDINGS],
                            &series->notes[SERIES_STATES]};
    for (size_t i = 0; i < sizeof rings / sizeof rings[0]; i++) {
        struct bytes news = ring_take_news(rings[i]);
        if (news.len > 0)
            return news;
    }
    bool has_head = series->has_new_head;
    series->has_new_head = false;
    return bytes_of(series->data, has_head ? HEAD_BYTES : 0);
}

bool series_take_piece(struct series *series, struct series_piece *ret_piece) {
    struct bytes news = take_news(series);
    if (news.len == 0)
        return false;
    ret_piece->offset = (size_t)(news.data - series->data);
    ret_piece->len = news.len;
    memcpy(ret_piece->data, news.data, news.len);
    return true;
}
