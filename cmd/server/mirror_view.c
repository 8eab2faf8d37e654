#include "server/mirror_view.h"

#include "base/prefix.h"
#include "mirrors/mirrors.h"
#include "os/clock.h"
#include "server/data_json.h"

/* Each folder needs a scan. Those that are left after this time are not compared. */
#define JUDGE_MS_MAX 3000

void mirror_view_take_reports(void *context, const struct kv_response *response) {
    struct mirror_view *view = context;
    struct kv_item *items =
        arena_take_zeroed(&view->arena, response->item_count + 1, sizeof *items);
    CHECK(items != NULL);
    for (size_t i = 0; i < response->item_count; i++) {
        items[i] = response->items[i];
        items[i].key = arena_keep(&view->arena, items[i].key);
        items[i].value = arena_keep(&view->arena, items[i].value);
    }
    view->reports = (struct kv_response){.cluster_id = response->cluster_id,
                                         .revision = response->revision,
                                         .items = items,
                                         .item_count = response->item_count,
                                         .has_more = response->has_more};
}

/* ---- The judge's reads ----------------------------------------------------------------------- */

struct reading {
    bool is_done;
    struct mirror_content content;
    struct kv_moment moment;
};

static void take_content(void *context, const struct kv_response *response) {
    struct reading *r = context;
    r->content = mirror_content_of(r->content.prefix, r->content.revision, response);
    r->is_done = true;
}

static bool read_content(void *context, struct bytes prefix, int64_t revision,
                         struct mirror_content *ret_content) {
    const struct mirror_view *view = context;
    uint8_t memory[KEY_BYTES_MAX];
    struct reading reading = {.content = {.prefix = prefix, .revision = revision}};
    struct kv_request request = mirror_content_request(prefix, revision, memory);
    if (view->read(view->context, &request, take_content, &reading) == KV_PROBLEM_COMPACTED) {
        request.range.revision = 0;
        (void)view->read(view->context, &request, take_content, &reading); /* `is_done` tells */
    }
    if (reading.is_done)
        *ret_content = reading.content;
    return reading.is_done;
}

static void take_moment(void *context, const struct kv_response *response) {
    *(struct reading *)context = (struct reading){.is_done = true, .moment = response->moment};
}

static bool find_moment(void *context, const struct kv_request *request,
                        struct kv_moment *ret_moment) {
    const struct mirror_view *view = context;
    struct reading reading = {0};
    (void)view->read(view->context, request, take_moment, &reading); /* `is_done` tells */
    if (reading.is_done)
        *ret_moment = reading.moment;
    return reading.is_done;
}

/* ---- The view -------------------------------------------------------------------------------- */

/* A report's key is MIRROR_REPORTS, the folder and the host. */
static struct bytes folder_of(struct bytes key) {
    const uint8_t *first = key.data + strlen(MIRROR_REPORTS);
    const uint8_t *slash = memrchr(key.data, '/', key.len);
    return bytes_of(first, (size_t)(slash + 1 - first));
}

static const char *lag_of(struct mirror_judge *judge, const struct kv_item *report) {
    static const char *const names[] = {[MIRROR_LAG_NONE] = "none",
                                        [MIRROR_LAG_BUSY] = "busy",
                                        [MIRROR_LAG_RECENT] = "recent",
                                        [MIRROR_LAG_OVERDUE] = "overdue"};
    struct mirror_position position;
    enum mirror_lag lag;
    bool is_judged = has_prefix(report->key, bytes_of_text(MIRROR_REPORTS)) &&
                     report->key.len <= KEY_BYTES_MAX &&
                     mirror_position_decode(report->value, &position) &&
                     mirror_judge_lag(judge, folder_of(report->key), &position, &lag);
    return is_judged ? names[lag] : NULL;
}

void mirror_view_print(struct mirror_view *view, struct text_writer *w) {
    const struct kv_response *reports = &view->reports;
    const uint64_t deadline_ms = clock_ms() + JUDGE_MS_MAX;
    struct mirror_judge judge = {.cluster_id = reports->cluster_id,
                                 .revision = reports->revision,
                                 .now_ms = clock_unix_ms(),
                                 .context = view,
                                 .read_content = read_content,
                                 .find_moment = find_moment};
    const char **lags = arena_take_zeroed(&view->arena, reports->item_count + 1, sizeof *lags);
    CHECK(lags != NULL);
    for (size_t i = 0; i < reports->item_count && clock_ms() < deadline_ms; i++)
        lags[i] = lag_of(&judge, &reports->items[i]);
    data_json_print_values(reports, lags, w);
}
