/* KVService.Watch: one request, then answers for as long as the client likes. */
#include "rpc/native/codec_watch.h"
#include "rpc/native/service.h"
#include "rpc/server/watch.h"

#include <inttypes.h>
#include <stdio.h>

/* The client learns when it has been told all that had happened before it asked. */
static void ask_progress(struct rpc_watch *watch) {
    atomic_fetch_add(&watch->request_count, 1);
    watch->handlers->on_ask_progress(watch->client);
}

static bool on_message(struct rpc_watch *watch, struct bytes message) {
    uint8_t memory[KEY_BYTES_MAX];
    struct rpc__watch_request request;
    const char *problem = NULL;
    if (watch->has_asked)
        problem = "a watch has one request";
    else if (!rpc__watch_decode(message, &request))
        problem = "the body is not a WatchRequest";
    else if (request.key.len > KEY_BYTES_MAX)
        problem = "key: longer than 480 bytes";
    else if (request.key.len == 0 && !request.is_prefix)
        problem = "key: empty";
    else if (request.from < 0)
        problem = "from_revision: negative";
    if (problem != NULL) {
        rpc__stream_end(watch->stream, GRPC_STATUS_INVALID_ARGUMENT, problem);
        return false;
    }
    struct watch_wish wish = {.span.key = request.key,
                              .from = request.from,
                              .wants_progress = true};
    if (request.is_prefix)
        wish.span = kv_prefix_span(request.key, memory);
    watch->has_asked = true;
    watch->from = request.from;
    rpc__watch_create(watch, &wish);
    return true;
}

static void create(struct rpc_watch *watch, const struct watch_wish *wish) {
    watch->handlers->on_create(watch->client, wish);
    if (wish->from != 0)
        ask_progress(watch);
}

static void refuse(struct rpc_watch *watch, const struct rpc__answer *answer) {
    rpc__stream_end(watch->stream, answer->code, answer->detail);
}

static enum status send_revision(struct rpc_watch *watch, int64_t revision, grpc_slice *pieces,
                                 size_t count) {
    pieces[0] = rpc__watch_encode_revision(revision);
    enum status status = rpc__stream_send(watch->stream, pieces, count);
    grpc_slice_unref(pieces[0]);
    return status;
}

/* A client that resumes after a part of a revision has to get that revision again. */
static enum status send_events(struct rpc_watch *watch, const struct watch_answer *answer,
                               struct rpc__watch_pieces *pieces) {
    return send_revision(watch, answer->revision - answer->has_more, pieces->pieces, pieces->count);
}

/* Nothing was told yet. Where to go on after a failure is where the client wants to begin. */
static enum status send_created(struct rpc_watch *watch, int64_t newest) {
    grpc_slice only;
    return send_revision(watch, watch->from != 0 ? watch->from - 1 : newest, &only, 1);
}

static void end_compacted(struct rpc_watch *watch, const struct watch_answer *answer) {
    char detail[128];
    (void)snprintf(detail, sizeof detail,
                   "revisions before %" PRId64 " %s: read the keys, then watch again",
                   answer->compact_revision,
                   answer->is_hidden ? "are hidden from this user" : "were compacted");
    rpc__stream_end(watch->stream, GRPC_STATUS_OUT_OF_RANGE, detail);
}

static enum status send(struct rpc_watch *watch, const struct watch_answer *answer,
                        struct rpc__watch_pieces *pieces) {
    grpc_slice only;
    switch (answer->kind) {
    case WATCH_CREATED: return send_created(watch, answer->revision);
    case WATCH_PROGRESS: return send_revision(watch, answer->revision, &only, 1);
    case WATCH_EVENTS: return send_events(watch, answer, pieces);
    case WATCH_COMPACTED: end_compacted(watch, answer); return STATUS_OK;
    case WATCH_REFUSED:
        rpc__stream_end(watch->stream, GRPC_STATUS_INVALID_ARGUMENT, answer->reason);
        return STATUS_OK;
    case WATCH_CANCELLED: /* nobody asks for it */ break;
    }
    CHECK(false);
}

void rpc__watch_on_call(struct rpc_call *call) {
    static const struct rpc__watch_api api = {.on_message = on_message,
                                              .encode_events = rpc__watch_encode_events,
                                              .send = send,
                                              .create = create,
                                              .refuse = refuse};
    rpc__watch_open(call, &api);
}
