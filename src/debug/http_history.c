#include "debug/http_history.h"

#include "debug/gzip.h"
#include "debug/http_server.h"
#include "debug/pages.h"
#include "node/client_sums.h"
#include "os/clock.h"

#include <ctype.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>

#define HOUR_MS ((uint64_t)3600 * 1000)

/* More than this are of no use in a chart. */
#define POINTS_MAX ((size_t)1000)
#define POINTS_DEFAULT ((size_t)600)

#define NUMBER_BYTES_MAX 24

/* ---- What is asked for --------------------------------------------------------------------- */

/* A parameter of the query; one that is not there leaves `ret_number` as it is. False: it is no
 * number. */
static bool read_number(const struct http_exchange *exchange, const char *name,
                        uint64_t *ret_number) {
    char text[NUMBER_BYTES_MAX];
    struct bytes value;
    char *end;
    if (!http_parameter(exchange, name, text, sizeof text, &value))
        return false;
    if (!value.data)
        return true;
    if (!isdigit((unsigned char)text[0]))
        return false;
    *ret_number = strtoull(text, &end, 10);
    return *end == '\0';
}

/* By default the hour before its end, which is now. */
static bool read_range(const struct http_exchange *exchange, struct series_range *ret_range) {
    uint64_t until_ms = clock_unix_ms(), points = POINTS_DEFAULT;
    if (!read_number(exchange, "until_ms", &until_ms) || !read_number(exchange, "points", &points))
        return false;
    uint64_t from_ms = until_ms > HOUR_MS ? until_ms - HOUR_MS : 0;
    if (!read_number(exchange, "from_ms", &from_ms) || from_ms > until_ms || points == 0)
        return false;
    *ret_range = (struct series_range){.from_ms = from_ms,
                                       .until_ms = until_ms,
                                       .points = points < POINTS_MAX ? points : POINTS_MAX};
    return true;
}

/* ---- The answer ---------------------------------------------------------------------------- */

/* More than the largest cluster needs. Only what is used takes memory. */
#define TEXT_BYTES_MAX (32 * MIB)

/* From the system and back to it: malloc() would keep megabytes once they are free. */
struct workspace {
    struct debug_history history;
    struct series_sample samples[POINTS_MAX];
};

struct body {
    char text[TEXT_BYTES_MAX];
    uint8_t packed[TEXT_BYTES_MAX];
};

/* Zeros; NULL: no memory. */
static void *take_pages(size_t size) {
    void *pages = mmap(NULL, size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return pages != MAP_FAILED ? pages : NULL;
}

static void give_pages_back(void *pages, size_t size) {
    if (pages)
        (void)munmap(pages, size); /* cannot fail: the same address and size as for mmap() */
}

static bool print(struct recorder *recorder, const struct series_range *range, bool is_limited,
                  struct text_writer *w) {
    struct workspace *space = take_pages(sizeof *space);
    if (!space)
        return false;
    space->history.range = *range;
    space->history.samples = space->samples;
    recorder_read(recorder, &space->history);
    if (is_limited) /* they name clients */
        space->history.loads.len = 0;
    bool is_printed = debug__print_history(&space->history, w) && !w->is_cut;
    give_pages_back(space, sizeof *space);
    return is_printed;
}

/* One at a time, so that many requests take little more memory than one. */
static bool print_in_turn(struct recorder *recorder, const struct series_range *range,
                          bool is_limited, struct text_writer *w) {
    static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
    CHECK(pthread_mutex_lock(&turn) == 0);
    bool is_printed = print(recorder, range, is_limited, w);
    CHECK(pthread_mutex_unlock(&turn) == 0);
    return is_printed;
}

static void send(struct http_exchange *exchange, struct body *body, size_t len) {
    struct http_response answer = {.code = 200,
                                   .type = HTTP_JSON,
                                   .body = bytes_of(body->text, len)};
    size_t packed_len = 0;
    if (http_header_has(exchange, "Accept-Encoding", "gzip"))
        packed_len = debug__gzip(answer.body, body->packed, sizeof body->packed);
    answer.is_gzip = packed_len > 0;
    if (answer.is_gzip)
        answer.body = bytes_of(body->packed, packed_len);
    http_respond(exchange, &answer);
}

static void refuse_range(struct http_exchange *exchange) {
    http_respond_text(
        exchange, 400,
        "from_ms, until_ms and points must be numbers, and from_ms must precede until_ms\n");
}

void debug__http_send_history(struct http_exchange *exchange, struct recorder *recorder) {
    struct series_range range;
    if (!read_range(exchange, &range)) {
        refuse_range(exchange);
        return;
    }
    struct body *body = take_pages(sizeof *body);
    struct text_writer w = text_writer_of(body ? body->text : NULL, body ? TEXT_BYTES_MAX : 0);
    const struct node_viewer *viewer = http_viewer(exchange);
    if (print_in_turn(recorder, &range, viewer && viewer->is_limited, &w))
        send(exchange, body, w.len);
    else
        http_respond_text(exchange, 503, "out of memory\n");
    give_pages_back(body, sizeof *body);
}

/* ---- The cluster --------------------------------------------------------------------------- */

/* What this node hides of its own load, it hides of the others' too. The debug port, which has no
 * viewer, also hides the users, and what a member's own port would refuse. */
static void restrict_loads(struct survey_result *result, const struct node_viewer *viewer,
                           bool hides_prefixes) {
    for (size_t i = 0; i < result->count; i++) {
        struct testimony *testimony = result->members[i].testimony;
        if (!testimony)
            continue;
        result->members[i].is_load_withheld = !viewer && !testimony->has_pages;
        if (result->members[i].is_load_withheld)
            testimony->load = (struct node_load){0};
        if (hides_prefixes)
            testimony->load.read_count = testimony->load.write_count = 0;
        if (!viewer)
            node_load_merge_users(&testimony->load);
        else if (viewer->is_limited)
            testimony->load.client_count = 0;
    }
}

void debug__http_send_cluster(struct http_exchange *exchange, struct survey *survey,
                              const struct node_report *report) {
    struct series_range range;
    if (!read_range(exchange, &range)) {
        refuse_range(exchange);
        return;
    }
    struct survey_result result = survey_ask(survey, report, range.from_ms, range.until_ms);
    restrict_loads(&result, http_viewer(exchange), report->load.hides_prefixes);
    struct body *body = take_pages(sizeof *body);
    struct text_writer w = text_writer_of(body ? body->text : NULL, body ? TEXT_BYTES_MAX : 0);
    debug__print_cluster(&result, &range, &w);
    survey_result_close(&result);
    if (w.is_cut)
        http_respond_text(exchange, 503, "out of memory\n");
    else
        send(exchange, body, w.len);
    give_pages_back(body, sizeof *body);
}
