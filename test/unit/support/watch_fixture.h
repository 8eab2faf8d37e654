/* A watch engine with a history in memory, and a record of what clients were sent. */
#ifndef PHALANX_TEST_WATCH_FIXTURE_H
#define PHALANX_TEST_WATCH_FIXTURE_H

#include "watch/watch.h"

#define FIXTURE_EVENTS_MAX 20000
#define FIXTURE_KEY_BYTES_MAX 8

/* The store's changes, and the reads that wait for an answer. */
struct fixture {
    struct watch_engine *engine;
    struct kv_event events[FIXTURE_EVENTS_MAX];
    struct kv_event lent[FIXTURE_EVENTS_MAX]; /* of the last read */
    char keys[FIXTURE_EVENTS_MAX][FIXTURE_KEY_BYTES_MAX];
    size_t count;
    int64_t revision;
    int64_t compact_revision;
    bool is_reading[WATCH_READERS];
    struct watch_read reads[WATCH_READERS];
    size_t read_count;
    size_t revisions_max; /* that one read returns; 0: all */
    size_t part_events;   /* a revision with more is read in parts of so many; 0: none is */
    size_t lent_count;    /* events of all reads */
};

struct fixture *fixture_new(const struct watch_ports *ports, uint64_t progress_ms);
void fixture_free(struct fixture *f);

/* One revision of its own. */
void fixture_put(struct fixture *f, const char *key);
void fixture_delete(struct fixture *f, const char *key);
/* More events of the newest revision. */
void fixture_put_more(struct fixture *f, const char *key);

/* Answer a read, if one of this kind can be answered. */
bool fixture_serve(struct fixture *f, enum watch_reader reader);
/* Answer all reads until only those are left that wait for the next revision. */
void fixture_settle(struct fixture *f);

#endif
