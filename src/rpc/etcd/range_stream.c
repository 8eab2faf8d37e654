/* KV.RangeStream: a range as pages at one revision. Each page is a Range inside the server, so it
 * is authorized like one. One page is read while the one before it is sent, and nothing of the
 * state is held between them: as in etcd, a compaction past the revision ends the stream.
 *
 * etcd refuses a sort order, but accepts a sort target without one. Such a range is one page, since
 * its last key may sort first. */
#include "base/wire.h"
#include "rpc/client/codec_client.h"
#include "rpc/codec/codec.h"
#include "rpc/etcd/codec.h"
#include "rpc/etcd/range_wire.h"
#include "rpc/server/authorize.h"
#include "rpc/server/caller.h"
#include "rpc/server/method.h"
#include "rpc/server/send.h"
#include "rpc/server/stream.h"

#include <stdlib.h>

/* This size plus the largest item stays below the 4 MiB that gRPC clients accept. */
#define PAGE_BYTES (512 * KIB)

/* A page that is forwarded to the leader is bounded by its limit alone. So the limit starts low,
 * and follows the size of the items. */
#define FIRST_LIMIT 2

enum { PREFIX, ITEMS, SUMMARY, PIECES };

struct listing {
    struct rpc__stream *stream;
    struct kv_request request; /* for the next page */
    uint8_t *span_memory;
    int64_t items_left;
    bool has_limit;
    struct kv_response summary; /* for the last message; revision 0 before the first page */
    grpc_slice message[PIECES]; /* waits until the one before it is sent */
    bool is_last;
    bool is_over;
};

static void on_page(void *asker, const struct rpc__answer *answer);

/* Copies the span; with `is_after`, it begins right after its key. */
static void set_span(struct listing *l, struct kv_span span, bool is_after) {
    size_t key_len = span.key.len + is_after;
    uint8_t *memory = malloc(key_len + span.end.len);
    CHECK(memory != NULL);
    struct wire_writer w = wire_writer_of(memory, key_len + span.end.len);
    wire_put(&w, span.key.data, span.key.len);
    wire_put(&w, "", is_after);
    wire_put(&w, span.end.data, span.end.len);
    free(l->span_memory);
    l->span_memory = memory;
    l->request.range.span =
        (struct kv_span){bytes_of(memory, key_len), bytes_of(memory + key_len, span.end.len)};
}

static void ask_for_page(struct listing *l) {
    struct rpc__queue *queue = rpc__stream_queue(l->stream);
    const char *path;
    if (l->request.range.limit > l->items_left)
        l->request.range.limit = l->items_left;
    grpc_slice message = rpc__etcd_client_encode(&l->request, NULL, &path);
    struct rpc__route *route = rpc__route_find(queue->server, bytes_of_text(path));
    struct rpc_call *call = rpc__stream_call(l->stream, route, message, on_page, l);
    grpc_slice_unref(message);
    call->origin = rpc__stream_origin(l->stream);
    rpc__call_begin_pipelined(call);
}

static void drop_message(struct listing *l) {
    for (size_t i = 0; i < PIECES; i++) {
        grpc_slice_unref(l->message[i]);
        l->message[i] = grpc_empty_slice();
    }
}

/* The byte length of the items for the next message. Only a sorted page needs several messages. */
static size_t part_len(struct bytes items) {
    struct wire_reader r = wire_reader_of(items);
    while (r.len > 0 && items.len - r.len < 2 * PAGE_BYTES) {
        (void)wire_get_varint(&r); /* the tag */
        (void)wire_get_bytes(&r);
        CHECK(!r.has_failed); /* rpc__etcd_page_parse() has read them */
    }
    return items.len - r.len;
}

/* Sends what comes before the last message of the page. */
static enum status send_parts(struct rpc__stream *stream, grpc_slice *items) {
    enum status status = STATUS_OK;
    for (size_t len; status == STATUS_OK &&
                     (len = part_len(rpc__slice_bytes(items))) < GRPC_SLICE_LENGTH(*items);) {
        grpc_slice part[] = {rpc__etcd_page_prefix(len), grpc_slice_sub(*items, 0, len)};
        status = rpc__stream_send(stream, part, 2);
        grpc_slice_unref(part[0]);
        grpc_slice_unref(part[1]);
        if (status == STATUS_OK)
            grpc_slice_unref(grpc_slice_split_head(items, len));
    }
    return status;
}

static void send_message(struct rpc__stream *stream) {
    struct listing *l = rpc__stream_user(stream);
    enum status status = send_parts(stream, &l->message[ITEMS]);
    grpc_slice_unref(l->message[PREFIX]);
    l->message[PREFIX] = rpc__etcd_page_prefix(GRPC_SLICE_LENGTH(l->message[ITEMS]) +
                                               GRPC_SLICE_LENGTH(l->message[SUMMARY]));
    if (status == STATUS_OK)
        status = rpc__stream_send(stream, l->message, PIECES);
    if (status == STATUS_OVERLOAD)
        return;
    drop_message(l);
    if (status == STATUS_OK && l->is_last)
        rpc__stream_end(stream, GRPC_STATUS_OK, NULL);
    else if (status == STATUS_OK)
        ask_for_page(l);
}

/* The first page fixes the revision. With a limit, that page also has the total count; otherwise
 * the count is the sum of all pages' items. */
static void summarize(struct listing *l, const struct kv_response *page) {
    int64_t items = (int64_t)page->result.item_count;
    if (l->summary.revision == 0) {
        l->summary = (struct kv_response){.revision = page->revision, .term = page->term};
        l->summary.result.count = l->has_limit ? page->result.count : 0;
    }
    l->summary.result.count += l->has_limit ? 0 : items;
    l->summary.result.has_more = page->result.has_more;
    l->items_left -= items;
    l->is_last = !page->result.has_more || l->items_left <= 0;
}

/* Once this node has the revision, later pages need no round trip to the leader. */
static void advance(struct listing *l, const struct rpc__etcd_page *page) {
    struct kv_range *range = &l->request.range;
    size_t items = page->response.result.item_count;
    if (range->revision <= 0)
        range->revision = l->summary.revision;
    l->request.is_stale = rpc__etcd_revision(rpc__stream_server(l->stream)) >= l->summary.revision;
    range->limit = (int64_t)least(16 * items, PAGE_BYTES * items / page->items.len + 1);
    rpc__stream_origin(l->stream)->skips_count = true;
    set_span(l, (struct kv_span){page->last_key, range->span.end}, true);
}

static void take_page(struct listing *l, const grpc_slice *body) {
    struct rpc__stream *stream = l->stream;
    struct rpc__etcd_page page;
    if (!rpc__etcd_page_parse(rpc__slice_bytes(body), &page)) {
        rpc__stream_end(stream, GRPC_STATUS_INTERNAL, "the leader's response is malformed");
        return;
    }
    summarize(l, &page.response);
    if (l->is_last)
        l->message[SUMMARY] = rpc__etcd_encode_for(rpc__stream_server(stream),
                                                   rpc__stream_route(stream)->method, &l->summary);
    else
        advance(l, &page);
    if (page.items.len > 0)
        l->message[ITEMS] = rpc__slice_part(body, page.items);
    send_message(stream);
}

static void on_page(void *asker, const struct rpc__answer *answer) {
    struct listing *l = asker;
    if (answer->code != GRPC_STATUS_OK)
        rpc__stream_end(l->stream, answer->code, answer->detail);
    else if (!l->is_over)
        take_page(l, &answer->body);
    grpc_slice_unref(answer->body);
    rpc__stream_unref(l->stream);
}

static void on_over(struct rpc__stream *stream) {
    struct listing *l = rpc__stream_user(stream);
    l->is_over = true;
    drop_message(l);
    rpc__stream_unref(stream);
}

static void on_drain(struct rpc__stream *stream) {
    (void)stream; /* the stream ends with its last page, or with the first refused page */
}

static void on_free(struct rpc__stream *stream) {
    struct listing *l = rpc__stream_user(stream);
    free(l->span_memory);
}

static const struct rpc__stream_kind kind = {
    .user_bytes = sizeof(struct listing),
    .request_copies = 2, /* the listing's span, and the request for a page */
    .on_room = send_message,
    .on_drain = on_drain,
    .on_over = on_over,
    .on_free = on_free,
};

static struct rpc__error decode(struct rpc_call *call) {
    const struct kv_range *range = &call->request.range;
    struct rpc__error error = rpc__api(call)->decode(call, rpc__call_body(call));
    if (error.code == GRPC_STATUS_OK && range->order != KV_SORT_NONE &&
        !kv_range_is_in_key_order(range))
        return (struct rpc__error){GRPC_STATUS_UNIMPLEMENTED,
                                   "RangeStream does not support custom sort orders"};
    if (error.code == GRPC_STATUS_OK && kv_range_has_filter(range))
        return (struct rpc__error){GRPC_STATUS_UNIMPLEMENTED,
                                   "RangeStream does not support revision filters"};
    return error;
}

void rpc__etcd_range_stream_on_call(struct rpc_call *call) {
    const struct kv_range *range = &call->request.range;
    struct rpc__error error = decode(call);
    if (error.code != GRPC_STATUS_OK) {
        rpc__call_refuse(call, error.code, error.detail);
        return;
    }
    bool is_paged = kv_range_is_in_key_order(range);
    struct listing first = {.request = call->request,
                            .items_left = range->limit > 0 ? range->limit : INT64_MAX,
                            .has_limit = range->limit > 0 || range->is_count_only};
    set_span(&first, range->span, false);
    if (is_paged)
        first.request.range.limit = FIRST_LIMIT;
    first.stream = rpc__stream_open(call, &kind);
    if (first.stream == NULL) {
        free(first.span_memory);
        return;
    }
    rpc__stream_origin(first.stream)->page_bytes = is_paged ? PAGE_BYTES : SIZE_MAX;
    rpc__stream_origin(first.stream)->skips_count = !first.has_limit;
    struct listing *l = rpc__stream_user(first.stream);
    *l = first;
    ask_for_page(l);
}
