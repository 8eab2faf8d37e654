/* /debug/data?view=search: finds keys by a part of their name, in either case of ASCII letters.
 * view=deleted does the same for the deleted keys that still have a history. view=keys is a short
 * search without a text, which lists a small folder.
 *
 * Names have no index, so a search scans them in order. It ends early at a number of matches, or
 * after some time, and then tells where to continue. The caller runs the scans. */
#ifndef PHALANX_SERVER_KEY_SEARCH_H
#define PHALANX_SERVER_KEY_SEARCH_H

#include "base/arena.h"
#include "debug/debug.h"
#include "kv/inspect.h"
#include "kv/kv.h"
#include "server/data_json.h"

/* No scan starts later. `phalanx dashboard` gets no status during a search. */
#define KEY_SEARCH_MS_MAX 1000

/* What a person looks through. */
constexpr size_t KEY_SEARCH_MATCHES_MAX = 200;

struct key_search {
    struct bytes prefix;
    bool wants_deleted;
    size_t matches_max;
    struct kv_inspection inspection; /* of the deleted keys */
    uint8_t text[KEY_BYTES_MAX];     /* in lower case */
    size_t text_len;
    uint8_t next[KEY_BYTES_MAX]; /* the first key that was not examined */
    size_t next_len;             /* 0 after a scan: no key is left */
    uint8_t delimiter[KEY_BYTES_MAX];
    uint64_t scanned_count;
    size_t match_count;
    bool is_full;     /* there is a further match */
    int64_t revision; /* of the first scan; 0: none has succeeded */
    struct data_json_key matches[KEY_SEARCH_MATCHES_MAX];
    struct kv_key_change changes[KEY_SEARCH_MATCHES_MAX]; /* that wrote them */
    const struct kv_origin *origins;                      /* of those; nullptr: unknown */
    struct arena arena;
};

/* Whether the view is a search. */
bool key_search_is_view(const char *view);

/* Borrows the query's prefix. */
void key_search_init(struct key_search *search, const struct debug_query *query);

/* The next scan, which borrows from the search. Pass its response to key_search_take(). */
struct kv_request key_search_request(struct key_search *search);
void key_search_take(struct key_search *search, const struct kv_response *response);

/* After a scan: whether keys are left, and no limit on keys or matches is reached. */
bool key_search_goes_on(const struct key_search *search);

/* After the last scan: the request for the matches' authors. False: none is needed. Pass its
 * response to key_search_take_origins(). */
bool key_search_request_origins(const struct key_search *search, struct kv_request *ret_request);
void key_search_take_origins(struct key_search *search, const struct kv_response *response);

/* Prints the JSON, and frees the search's memory. False: no scan has succeeded, and nothing was
 * written. */
bool key_search_finish(struct key_search *search, struct text_writer *w);

#endif
